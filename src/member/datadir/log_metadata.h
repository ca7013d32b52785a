/* What a write-ahead log says of itself, at the head of each segment. It never changes. The bytes
 * are etcdserverpb.Metadata with two more fields, which etcd and earlier releases ignore and keep:
 *
 *     1 varint  member id      1000 varint  the log's id
 *     2 varint  cluster id     1001 bytes   the origin, as origin_format writes it
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/arena.h"
#include "state/origin.h"

struct log_metadata {
    uint64_t member_id, cluster_id;
    uint64_t log_id;      /* random; 0: made by etcd or an earlier release */
    struct origin origin; /* of the cluster, as known when the log was made */
};

/* An id for a new log; never 0. */
uint64_t log_id_new(uint64_t seed);
struct bytes log_metadata_encode(const struct log_metadata *self, struct arena *arena);
/* Fails: ERR_CORRUPT. */
err log_metadata_decode(struct bytes bytes, struct log_metadata *ret_metadata);
