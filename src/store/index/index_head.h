/* How a head lies in memory, and how a tree word points to one.
 *
 *     word   bit 0 (TREE_DEAD)   the key is dead
 *            bit 1 (HEAD_WIDE)   the head is a wide one
 *            the other bits      the head's address
 *
 * A narrow head holds what a plain key needs, in 24 bytes. A lease, a ladder or a number that does
 * not fit takes a wide one. Heads are immutable once a word points to them.
 *
 * Thread: decoding, any under a guard. */
#pragma once

#include "index/index.h"

#define HEAD_WIDE       UINT64_C(2)
#define HEAD_STEPS_BITS 16 /* a seq has 48 bits (record.h) */
#define HEAD_STEPS_MAX  UINT64_C(0xffff)
#define HEAD_LOW_BITS   24
#define HEAD_LOW_MAX    UINT64_C(0xffffff)

struct head_narrow {
    uint64_t seq_steps;      /* seq << 16 | steps */
    uint64_t main_bytes;     /* main << 24 | blob_bytes */
    uint64_t create_version; /* create << 24 | version */
};

/* The seqs of every MVCC_LADDER_STEP-th change of a key. It is appended to in place, which is safe
 * because a reader looks no further than its own head's count. It holds the key, so that its head
 * can be found when a compaction has made the ladder useless. */
struct head_ladder {
    struct head_ladder *next; /* of all ladders of the index */
    struct head_ladder *prev;
    uint32_t cap;
    uint32_t key_bytes;
    uint64_t seqs[]; /* cap of them, then the key */
};

struct head_wide {
    uint64_t seq_steps;
    int64_t main;
    int64_t create;
    int64_t version;
    int64_t lease;
    struct head_ladder *ladder;
    uint32_t rung_first;
    uint32_t rung_count;
    uint32_t blob_bytes;
};

static inline void *word_head(uint64_t word)
{
    return (void *)(uintptr_t)(word & ~(uint64_t)7);
}

static inline uint64_t word_seq(uint64_t word)
{
    const uint64_t *seq_steps = word_head(word); /* the first field of both forms */
    return *seq_steps >> HEAD_STEPS_BITS;
}

static inline uint32_t word_blob_bytes(uint64_t word)
{
    if (word & HEAD_WIDE)
        return ((const struct head_wide *)word_head(word))->blob_bytes;
    return (uint32_t)(((const struct head_narrow *)word_head(word))->main_bytes & HEAD_LOW_MAX);
}

static inline void head_decode(uint64_t word, struct mvcc_head *ret_head)
{
    if (!(word & HEAD_WIDE)) {
        const struct head_narrow *narrow = word_head(word);
        *ret_head = (struct mvcc_head){
            .seq = narrow->seq_steps >> HEAD_STEPS_BITS,
            .main = (int64_t)(narrow->main_bytes >> HEAD_LOW_BITS),
            .create = (int64_t)(narrow->create_version >> HEAD_LOW_BITS),
            .version = (int64_t)(narrow->create_version & HEAD_LOW_MAX),
            .blob_bytes = (uint32_t)(narrow->main_bytes & HEAD_LOW_MAX),
            .steps = (uint32_t)(narrow->seq_steps & HEAD_STEPS_MAX),
        };
        return;
    }
    const struct head_wide *wide = word_head(word);
    *ret_head = (struct mvcc_head){
        .seq = wide->seq_steps >> HEAD_STEPS_BITS,
        .main = wide->main,
        .create = wide->create,
        .version = wide->version,
        .lease = wide->lease,
        .blob_bytes = wide->blob_bytes,
        .steps = (uint32_t)(wide->seq_steps & HEAD_STEPS_MAX),
        .rungs = wide->ladder ? wide->ladder->seqs + wide->rung_first : NULL,
        .rung_count = wide->rung_count,
    };
}

/* Turns a live head into that of its tombstone. If a rung is due, the key's next change adds it. */
static inline void head_kill(struct mvcc_head *head, struct mvcc_death death)
{
    *head = (struct mvcc_head){
        .seq = death.seq,
        .main = death.main,
        .steps = head->steps + (head->steps < MVCC_LADDER_STEP),
        .rungs = head->rungs,
        .rung_count = head->rung_count,
    };
}
