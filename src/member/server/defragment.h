/* Defragments the store at a client's request, without stopping anything. The store's thread seals
 * the open segment and, between its other work, cleans segments that are more than 5 % dead. The
 * client is answered when that is done, or after DEFRAGMENT_ANSWER_MS while the work goes on.
 *
 *     asked ──a running compaction has finished its sweep──> store ──cleaned──> answered
 *
 * Thread: the core's. */
#pragma once

#include "mvcc/store.h"
#include "replica/replica.h"
#include "storage/storage.h"

#define DEFRAGMENT_ANSWER_MS   2000
#define DEFRAGMENT_WAITING_MAX 64

struct defragment {
    uint64_t waiting[DEFRAGMENT_WAITING_MAX]; /* tokens */
    unsigned waiting_count;
    bool waits; /* for a compaction's marks */
    bool runs;
    uint64_t answer_ms; /* those who wait are answered by then */
    uint64_t begin_ms;
    struct mvcc_space before;
};

/* Once, before threads start. */
void defragment_register_metrics(void);
void defragment_ask(struct defragment *self, struct replica *replica, uint64_t token,
                    uint64_t now_ms);
/* The store says `cleaned`. */
void defragment_cleaned(struct defragment *self, struct replica *replica,
                        const struct mvcc_store *mvcc, uint64_t now_ms);
/* Call in each pass. Begins a waiting defragmentation, and answers clients that have waited long
 * enough. Returns the time by which to call again, or UINT64_MAX. */
uint64_t defragment_tick(struct defragment *self, struct replica *replica,
                         struct storage_store *store, const struct mvcc_store *mvcc,
                         uint64_t now_ms);
