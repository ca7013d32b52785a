/* What a context trusts or has revoked, in a form that two members can compare.
 * Thread: any; it does not wait for the disk.  Owns: nothing. */
#pragma once

#include "tls/context.h"

/* Of certificates, or of revoked serial numbers. Their order and the dates of a list do not count.
 */
struct tls_summary {
    uint32_t count, fingerprint;
};

/* Of the files in use, which may be older than those on the disk. Zeros if the group is not set. */
struct tls_summary tls_context_summary(struct tls_context *self, enum tls_group which);
