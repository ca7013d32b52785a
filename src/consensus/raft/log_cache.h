/* The durable part of the log, as raft reads it: the newest entries from memory, up to a bound in
 * bytes, and older ones from the log's files.
 *
 *     first_index (storage) … | cached first … last |
 *
 * An entry is added when its batch is durable; until then raft keeps it. Entries that a batch
 * replaces are dropped at the same time. The owner evicts those that it is done with.
 * Entries lie in chunks, because doubling one large array would stop the core while it touches the
 * fresh memory: 13 ms at 16,384 entries in a small virtual machine.
 * Thread: the core's.  Owns: references to cached entries. */
#pragma once

#include "raft/storage.h"

/* Reads durable entries that are no longer in memory. The functions behave like raft_storage's of
 * the same names (raft/storage.h). They run on the core's thread and may block only on mapped
 * files. */
struct log_cache_source {
    void *ctx;
    err (*entries)(void *ctx, uint64_t lo, uint64_t hi, uint64_t max_bytes, size_t space,
                   struct raft_entry *ret_entries, size_t *ret_count);
    err (*term)(void *ctx, uint64_t index, uint64_t *ret_term);
    /* The oldest entry that can still be read; last + 1 where none can. */
    uint64_t (*first_index)(void *ctx);
    /* The oldest entry such that it and all behind it lie in the newest `bytes` of the log. */
    uint64_t (*first_within)(void *ctx, uint64_t bytes);
    uint64_t (*free_bytes)(void *ctx); /* on the log's disk */
    bool (*prefetch)(void *ctx, uint64_t lo, uint64_t max_bytes);
};

/* The log at a start. It begins behind snapshot_index. */
struct log_cache_start {
    struct raft_hard_state hard_state;
    struct raft_conf_state conf;
    uint64_t snapshot_index, snapshot_term, last_index;
    const struct raft_entry *entries; /* the newest ones */
    size_t entry_count;
};

struct log_cache {
    struct log_cache_source older;
    /* As raft_storage's; set before raft begins. */
    err (*snapshot)(void *ctx, struct raft_snapshot *ret_snapshot);
    void *snapshot_ctx;
    struct raft_hard_state hard_state;
    struct raft_conf_state conf;
    uint64_t snapshot_index; /* what precedes the first entry of all */
    uint64_t snapshot_term;
    uint64_t last;              /* durable */
    struct raft_entry **chunks; /* a ring of them, as many as a power of two; NULL: not made */
    size_t chunk_cap;
    size_t first; /* slot of the oldest; slots are counted on and on */
    size_t count;
    size_t bytes;
    size_t bytes_max;
};

/* Fails: ERR_CORRUPT if the entries are not one run that ends at last_index. */
err log_cache_init(struct log_cache *self, const struct log_cache_source *older,
                   const struct log_cache_start *start, size_t bytes_max);
void log_cache_done(struct log_cache *self);
/* Durable from now on; replaces what is at and after the first. entries[0].index <= last + 1. */
void log_cache_append(struct log_cache *self, const struct raft_entry *entries, size_t count);
/* Drops the entries up to this index from memory, except the newest `kept_bytes` and the last
 * entry. */
void log_cache_evict(struct log_cache *self, uint64_t index, size_t kept_bytes);
/* The oldest entry of the log's newest `bytes`. */
uint64_t log_cache_first_within(const struct log_cache *self, uint64_t bytes);
/* raft's table over it. */
struct raft_storage log_cache_storage(struct log_cache *self);
