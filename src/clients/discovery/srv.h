/* Finds members in DNS SRV records (RFC 2782), with the name servers of /etc/resolv.conf.
 *
 * A service has two sets of records. SUFFIX tells the clusters of one domain apart.
 *
 *     _SERVICE-ssl[-SUFFIX]._tcp.DOMAIN    targets that speak https
 *     _SERVICE[-SUFFIX]._tcp.DOMAIN        targets that speak http
 *
 * Thread: any; lookups block.  Owns: nothing; results live in the caller's arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#define SRV_SERVICE_PEERS   "etcd-server"
#define SRV_SERVICE_CLIENTS "etcd-client"

struct srv_record {
    const char *url;  /* SCHEME://HOST:PORT */
    const char *host; /* letters, digits, '-', '_' and '.' only; no final dot */
    uint16_t port, priority, weight;
    bool tls;
};

struct srv_records {
    struct srv_record *items; /* the https set first; each set by priority, then by URL */
    unsigned count;
    const char *tls_failure, *plain_failure; /* why that set is missing; NULL if it was found */
};

/* Looks both sets up. A set that cannot be found adds no records. suffix may be empty. */
struct srv_records srv_lookup(const char *service, const char *suffix, const char *domain,
                              struct arena *arena);
/* The error for people if neither set was found, else NULL. */
const char *srv_records_failure(const struct srv_records *self, struct arena *arena);
/* Appends the records of one DNS answer. Records without a host name or a port are left out.
 * Fails: ERR_NOT_FOUND if none is left; ERR_SYNTAX. */
err srv_records_parse(struct srv_records *self, struct bytes answer, bool tls, struct arena *arena);
