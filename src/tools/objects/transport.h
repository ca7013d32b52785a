/* What all our requests through libcurl share. The program must ignore SIGPIPE. Thread: any. */
#pragma once

#include <curl/curl.h>
#include <stdint.h>

/* Comes before any other call of libcurl, and may be repeated. */
void transport_start(void);
/* Sets up a new or reset handle. libcurl follows no redirect unless it is told to, so a secret
 * reaches only this URL's host. A `ca_bundle` replaces the system's authorities; it may be NULL. */
void transport_configure(CURL *curl, const char *url, const char *ca_bundle, uint64_t connect_ms,
                         char reason[CURL_ERROR_SIZE]);
/* Whether another attempt could succeed. */
bool transport_may_pass(CURLcode code);
