/* The authorities that the system trusts, found where Go finds them: in one bundle, and in all
 * files of the folders of certificates. SSL_CERT_FILE replaces the bundle. SSL_CERT_DIR, a list
 * with colons, replaces the folders.
 * Thread: any; waits for the disk, and parses for 50 ms. */
#pragma once

#include "tls/files.h"

/* The path of the file with the system's authorities, or NULL if there is none. */
const char *tls_system_bundle(void);
/* Fills `certs` of zeroed contents. What cannot be read is skipped, so the list may be empty. */
void tls_system_authorities_load(struct tls_contents *contents);
