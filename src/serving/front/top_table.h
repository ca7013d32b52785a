/* Finds the heaviest names in a stream of any number of names, in fixed memory. It is the
 * Space-Saving method (Metwally, Agrawal and El Abbadi, 2005), run in 64 sets of 16 rows. A name's
 * hash, its *tag*, picks the set. In a full set, a newcomer replaces the lightest row and inherits
 * its weight. Small sets need neither an index nor a heap.
 *
 * A row's weight is its processor time plus what it has inherited. Then:
 *  1. The counts of a row belong to its name alone, so nobody is blamed for another's load.
 *  2. A name with a row has used at most `inherited_ns` more than the row says.
 *  3. A name without a row has used at most the weight of the set's last replaced row.
 *  4. So a name with more than a 16th of its set's load has a row.
 *
 * Thread: one thread writes. Others may read a set if a lock keeps out top_table_admit and
 * top_table_clear meanwhile; finding and adding need no lock. A zeroed table is empty. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

#include <stdatomic.h>

#define TOP_SETS       64
#define TOP_WAYS       16
#define TOP_NAME_BYTES 64
#define TOP_IP_BYTES   16

enum top_count {
    TOP_CALLS,
    TOP_CPU_NS,
    TOP_WRITTEN_BYTES,
    TOP_SENT_BYTES,
    TOP_WATCHES,
    TOP_ERRORS,
    TOP_COUNTS
};

struct top_name {
    uint8_t len, ip_len;
    bool cut;
    uint8_t ip[TOP_IP_BYTES];
    uint8_t text[TOP_NAME_BYTES];
};

struct top_row {
    _Atomic uint64_t counts[TOP_COUNTS];
    uint64_t inherited_ns;
    struct top_name name;
};

struct top_table {
    uint64_t tags[TOP_SETS][TOP_WAYS]; /* 0: free. A set is filled from its start. */
    uint64_t replaced_ns[TOP_SETS];
    struct top_row rows[TOP_WAYS][TOP_SETS]; /* in this order, few names touch few pages */
};

static inline unsigned top_set_of(uint64_t tag)
{
    return (unsigned)(tag / (UINT64_MAX / TOP_SETS + 1));
}

/* NULL if the name has no row. A tag is never 0. */
static inline struct top_row *top_table_find(struct top_table *self, uint64_t tag)
{
    unsigned set = top_set_of(tag);
    for (unsigned way = 0; way < TOP_WAYS; way++)
        if (self->tags[set][way] == tag)
            return &self->rows[way][set];
    return NULL;
}

/* There is one writer, so this needs no atomic addition. */
static inline void top_row_add(struct top_row *self, enum top_count count, uint64_t n)
{
    uint64_t sum = atomic_load_explicit(&self->counts[count], memory_order_relaxed) + n;
    atomic_store_explicit(&self->counts[count], sum, memory_order_relaxed);
}

/* Makes a row for a name that has none. */
struct top_row *top_table_admit(struct top_table *self, uint64_t tag, const struct top_name *name);
void top_table_clear(struct top_table *self);

/* ── Merging tables that use the same tags ──────────────────────────────────────────────────── */

struct top_entry {
    uint64_t tag;
    uint64_t counts[TOP_COUNTS];
    uint64_t missed_ns; /* the name has used at most so much more */
    struct top_name name;
};

/* For each set: top_report_take from every table, then top_report_end_set. */
struct top_report {
    struct top_entry *entries; /* after top_report_finish: the heaviest, in order */
    size_t count, limit;
    struct top_entry total;
    uint64_t unlisted_ns; /* no name without an entry has used more */
    struct buf taken;     /* the rows of the current set */
    uint64_t replaced_ns; /* of the current set, summed over the tables */
};

/* The entries lie in the arena. */
void top_report_init(struct top_report *self, size_t limit, struct arena *arena);
void top_report_done(struct top_report *self);
void top_report_take(struct top_report *self, const struct top_table *table, unsigned set);
/* Adds the rows of a set to the total alone. */
void top_report_take_total(struct top_report *self, const struct top_table *table, unsigned set);
void top_report_end_set(struct top_report *self);
void top_report_finish(struct top_report *self);
