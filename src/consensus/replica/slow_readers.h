/* Cancels readers that keep a compaction from freeing space, before a writer would be refused.
 *
 * Pinned bytes do not count against the quota (mvcc/space.h), and the relief goes on beside them.
 * But they take disk space, and no sweep of ended leases can pass a sweep that waits. So the
 * readers in a compaction's way are cancelled once
 *
 *  - the disk is full, or the writes since it began to wait have taken half of its free space, or
 *  - those writes amount to half of the quota; to all of it if a snapshot is among the readers,
 *    because etcd takes up to that much beside one, or
 *  - ended leases wait for their sweep, and those writes amount to half of the free quota.
 *
 * Neither a large compaction nor a full quota is a reason: just then an operator needs a backup.
 * Each member decides for its own readers, and nothing enters the log.
 *
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct slow_readers {
    int64_t revision;        /* of the compaction that waits; 0: none */
    uint64_t appended_bytes; /* tail_appended_bytes when it began to */
    uint64_t cancel_ms;      /* not before */
};

void slow_readers_run(struct replica *self);
