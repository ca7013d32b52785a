/* Defragments the store at a client's request, without stopping anything. The client is answered
 * when no file of the store holds a value that had been compacted before its request. The work goes
 * on if the client gives up.
 *
 *     asked ──those compactions are swept──> the store rewrites its files ──cleaned──> answered
 *
 * A sweep waits for slow readers, and for a sync. Of those readers, only stalled watches are given
 * up, and the log names the others. A full disk may never get to that sync, so there the store
 * first frees what it can.
 *
 * Thread: the core's. */
#pragma once

#include "mvcc/store.h"
#include "replica/replica.h"
#include "storage/storage.h"

#define DEFRAGMENT_WAITING_MAX 64

struct defragment {
    struct defragment_request {
        uint64_t token;
        uint64_t compact_seq;          /* what must be swept first */
    } waiting[DEFRAGMENT_WAITING_MAX]; /* oldest first */
    unsigned waiting_count;
    unsigned served_count; /* the first so many are answered when the store is done */
    bool runs;
    bool has_run_early; /* for a full disk, since a request last came */
    uint64_t begin_ms;
    uint64_t log_ms; /* when to name the slow readers; 0: no request waits for a sweep */
    struct mvcc_space before;
};

/* Once, before threads start. */
void defragment_register_metrics(void);
void defragment_ask(struct defragment *self, struct replica *replica, const struct mvcc_store *mvcc,
                    uint64_t token);
/* The store says `cleaned`, with this result. */
void defragment_cleaned(struct defragment *self, struct replica *replica,
                        const struct mvcc_store *mvcc, err result, uint64_t now_ms);
/* Begins a waiting defragmentation. Call it after each pass, once the store has been told how far
 * the sweep has come. */
void defragment_tick(struct defragment *self, const struct replica *replica,
                     struct storage_store *store, struct mvcc_store *mvcc, bool is_disk_full,
                     uint64_t now_ms);
