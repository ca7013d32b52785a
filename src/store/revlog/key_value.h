/* The blob of a change: an encoded mvccpb.KeyValue. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

/* The fields of a stored KeyValue; key and value are lent out of the blob. */
struct mvcc_kv {
    struct bytes key;
    struct bytes value;
    int64_t create;
    int64_t mod;
    int64_t version;
    int64_t lease;
};
/* Fails: ERR_CORRUPT if the bytes are no mvccpb.KeyValue. */
MUST err mvcc_kv_decode(struct bytes blob, struct mvcc_kv *ret_kv);
/* Canonical bytes: fields ascending, zero ones left out. */
size_t mvcc_kv_bytes(const struct mvcc_kv *self);
void mvcc_kv_encode(const struct mvcc_kv *self, uint8_t *out);
