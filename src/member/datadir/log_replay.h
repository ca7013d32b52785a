/* Applies entries of the write-ahead log to a state while no replica runs: when a directory of etcd
 * is taken over, and when a directory is exported. A start without a store asks only for the
 * members.
 *
 * Thread: any one, which may block. */
#pragma once

#include "state/state.h"
#include "wal/log.h"

enum log_replay_scope {
    LOG_REPLAY_ALL,
    LOG_REPLAY_OUTSIDE_BACKEND, /* see state_run_outside_backend */
};

/* Applies the entry with this index, which must be committed. The caller publishes the state.
 * Fails: ERR_CORRUPT, and as wal_log_entries. */
err log_replay_entry(struct wal_log *log, uint64_t index, enum log_replay_scope scope,
                     struct state *state);
/* The same for an entry that is in no log. Fails: ERR_CORRUPT. */
err log_replay_apply(const struct raft_entry *entry, enum log_replay_scope scope,
                     struct state *state);

struct log_outlook {
    struct membership *members; /* the caller's */
    bool writes_keys;           /* an entry may */
};

/* What the entries after applied_index, committed or not, would make of a store with these members.
 * Fails: as wal_log_entries. */
err log_replay_outlook(struct wal_log *log, uint64_t applied_index, const struct membership *stored,
                       struct log_outlook *ret_outlook);
/* The members that the log's entries have added and not removed. Only the founders have names.
 * The caller owns the result. Fails: as wal_log_entries. */
err log_replay_members(struct wal_log *log, struct membership **ret_members);
/* Raft's configuration at the end of the log, from the one that was stored at `index`. It includes
 * changes that are not committed, or that the state refuses. Fails: as wal_log_entries. */
err log_replay_conf(struct wal_log *log, uint64_t index, struct bytes stored,
                    struct raft_conf_state *ret_conf);
/* Raft's configuration for these members. */
struct raft_conf_state conf_state_of_members(const struct membership *members);
