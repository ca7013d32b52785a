/* Reads a log back: segment after segment, bytes in, state out. The bytes are hostile.
 *
 * How a segment's bytes are checked (x: the first frame that cannot be read or whose crc is wrong):
 *     not the last segment                           corrupt: it was closed after a sync
 *     last, a good mark behind x                     corrupt: what is marked was durable
 *     last, none, marks were seen before             torn: the log ends at x
 *     last, none, no mark seen (written by etcd)     torn where a 512-byte sector's part of the
 *                                                    frame is all zero or the file ends in it,
 *                                                    else corrupt
 * A clean end (length 0) is followed by zeros only; whatever else lies there falls under the same
 * rule, x being the end. A mark does not count if an entry that was committed before x continues
 * it: on GlusterFS, earlier releases have left such records in recycled segments.
 *
 * What the records mean:
 *     an entry replaces everything from its index on; a gap is corrupt, except if the next
 *     snapshot record closes it: etcd 3.3 and `etcdctl backup` write that record last;
 *     a snapshot record that the log does not contain drops all entries read before it, once a
 *     state's commit or the entry that follows it says that it was installed;
 *     a valid snapshot record is one whose index <= the last state's commit;
 *     a vote in term 1 is written by restores alone, because the first election has term 2.
 *
 * Thread: any; never blocks.  Owns: copies of metadata, state, snapshots and places; nothing of
 * the segments. */
#pragma once

#include "base/buf.h"
#include "raft/types.h"
#include "wal/format.h"
#include "wal/places.h"
#include "wal/plan.h"

/* Where and why a log was refused or cut. */
struct wal_fault {
    struct wal_name segment;
    uint64_t offset;
    uint64_t index; /* of the last good entry before it */
    const char *what;
};

struct wal_snapshot_row {
    uint64_t index, term;
    uint8_t *conf_state; /* owned; raftpb.ConfState bytes or NULL */
    size_t conf_state_len;
};

struct wal_replay {
    bool started;
    bool marks_seen;
    uint64_t next_sequence;
    uint32_t crc;
    struct buf metadata;
    bool has_metadata;
    struct raft_hard_state state;
    uint64_t first_vote_commit; /* of the first state with a vote in term 1; 0: none */
    struct wal_places entries;
    bool base_known; /* what precedes the first entry: index 0, or a snapshot */
    bool base_is_snapshot;
    bool install_pending; /* a snapshot record that the log does not contain */
    uint64_t install_index, install_term;
    struct wal_fault
        gap; /* that no snapshot record has closed yet; `what` is NULL if there is none */
    struct wal_snapshot_row *snapshots; /* in the order of the log */
    size_t snapshot_count, snapshot_cap;
    struct wal_fault fault; /* filled on ERR_CORRUPT and by a cut */
};

/* Where appending goes on. */
struct wal_tail {
    uint64_t offset;
    uint32_t crc;
    bool cut;           /* bytes other than zero lie at or behind offset: zero them first */
    uint64_t cut_bytes; /* from offset to the last of them */
};

/* The position in the sorted names at which the last run of consecutive segments begins. Segments
 * before a gap were being removed: they go oldest first, but a crash may keep any of them.
 * wal/start.h decides whether the run reaches back far enough. */
size_t wal_names_run(const struct wal_name *names, size_t count);

void wal_replay_init(struct wal_replay *self);
void wal_replay_done(struct wal_replay *self);
/* One segment, in order; `bytes` is the whole file, zeros at its end may be left out. ret_tail
 * only for the last.
 * Fails: ERR_CORRUPT, `fault` says where; a torn tail is no error. */
err wal_replay_segment(struct wal_replay *self, struct wal_name name, struct bytes bytes,
                       bool is_last, struct wal_tail *ret_tail);
/* In place of wal_replay_segment, for bytes that were once durable: one record, in order. It is the
 * segment's record of this number, lies at `offset`, and begins `rest`. Gives its length.
 * Fails: ERR_TORN if `rest` ends inside the record; ERR_CORRUPT. */
err wal_replay_record(struct wal_replay *self, struct wal_name name, unsigned number,
                      uint64_t offset, struct bytes rest, size_t *ret_len);
/* The newest valid snapshot record; index 0 where there is none but the first. */
struct wal_snapshot wal_replay_snapshot(const struct wal_replay *self);
/* The index at which a restore began this log. 0 if none did, or if the first segment is gone. */
uint64_t wal_replay_restored_index(const struct wal_replay *self);
/* Decodes the entry at a place of a segment's bytes and verifies it.
 * Fails: ERR_CORRUPT. The entry's data lies in `segment`. */
err wal_entry_at(struct bytes segment, struct wal_place place, uint64_t index, uint64_t term,
                 struct raft_entry *ret_entry);
