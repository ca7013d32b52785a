/* Whether OpenSSL has the digests that IDs, snapshots and backups need. The system's openssl.cnf
 * can take them away, as with `fips=yes` and no FIPS provider. A program asks before it begins such
 * work, so a digest that fails later is a bug.
 * Thread: any. */
#pragma once

#include "base/err.h"

/* Fails: ERR_USAGE, with a static text. */
err tls_providers_check(const char **ret_reason);
/* For a process that may exit while other threads use TLS: OpenSSL would free its state under
 * them. Has an effect only before the process first uses OpenSSL. */
void tls_providers_keep_at_exit(void);
