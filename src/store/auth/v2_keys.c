#include "auth/v2_keys.h"

#include "base/buf.h"
#include "base/check.h"
#include "lease/lease.h"

bool v2_keys_overlap(const struct mvcc_span *span)
{
    if (bytes_compare(span->key, V2_KEYS_BEGIN) < 0)
        return mvcc_span_has(span, V2_KEYS_BEGIN);
    return bytes_compare(span->key, V2_KEYS_END) < 0;
}

bool v2_keys_own_lease(const struct tree_node *lease_keys, int64_t lease_id)
{
    if (lease_id >> 32 == V2_LEASE_TAG)
        return true;
    /* Moved nodes, and those from before v2 authentication, have leases without the tag. */
    struct lease_keys at;
    lease_keys_seek(&at, lease_keys, lease_id, V2_KEYS_BEGIN);
    if (!lease_keys_valid(&at))
        return false;
    AUTO(buf_done) struct buf key = {0};
    CHECK(err_ok(buf_reserve(&key, LEASE_KEY_BYTES + lease_keys_bytes(&at))));
    return bytes_compare(lease_keys_key(&at, key.data), V2_KEYS_END) < 0;
}
