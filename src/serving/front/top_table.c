/* Choices, with their reasons:
 *  - A row keeps what it has inherited apart from what it has counted, and reports rank by the
 *    latter. Otherwise the newest light client would appear as heavy as the row that it has
 *    replaced.
 *  - Counters are written without a lock. A lock guards only the change of a row's name.
 *    Reports are rare, and calls are not. */
#include "front/top_table.h"

#include "base/check.h"

#include <stdlib.h>

static uint64_t count_of(const struct top_row *row, unsigned count)
{
    return atomic_load_explicit(&row->counts[count], memory_order_relaxed);
}

/* Chooses a free row, or else the lightest. */
static unsigned make_space(struct top_table *self, unsigned set)
{
    for (unsigned way = 0; way < TOP_WAYS; way++)
        if (self->tags[set][way] == 0)
            return way;
    unsigned lightest = 0;
    uint64_t least_ns = UINT64_MAX;
    for (unsigned way = 0; way < TOP_WAYS; way++) {
        const struct top_row *row = &self->rows[way][set];
        uint64_t weight_ns = row->inherited_ns + count_of(row, TOP_CPU_NS);
        if (weight_ns < least_ns) {
            least_ns = weight_ns;
            lightest = way;
        }
    }
    self->replaced_ns[set] = least_ns;
    return lightest;
}

struct top_row *top_table_admit(struct top_table *self, uint64_t tag, const struct top_name *name)
{
    CHECK(tag != 0);
    unsigned set = top_set_of(tag), way = make_space(self, set);
    struct top_row *row = &self->rows[way][set];
    self->tags[set][way] = tag;
    for (unsigned i = 0; i < TOP_COUNTS; i++)
        atomic_store_explicit(&row->counts[i], 0, memory_order_relaxed);
    row->inherited_ns = self->replaced_ns[set];
    row->name = *name;
    return row;
}

void top_table_clear(struct top_table *self)
{
    memset(self->tags, 0, sizeof(self->tags));
    memset(self->replaced_ns, 0, sizeof(self->replaced_ns));
}

/* ── Merging ────────────────────────────────────────────────────────────────────────────────── */

struct taken_row {
    struct top_entry entry; /* missed_ns is what the row has inherited */
    uint64_t replaced_ns;   /* of its table's set */
};

void top_report_init(struct top_report *self, size_t limit, struct arena *arena)
{
    CHECK(limit > 0);
    /* Twice the limit, so that they are rarely sorted. */
    *self = (struct top_report){.entries = ARENA_ARRAY(arena, struct top_entry, 2 * limit),
                                .limit = limit};
    buf_init(&self->taken, 0);
}

void top_report_done(struct top_report *self)
{
    buf_done(&self->taken);
}

void top_report_take(struct top_report *self, const struct top_table *table, unsigned set)
{
    self->replaced_ns += table->replaced_ns[set];
    for (unsigned way = 0; way < TOP_WAYS && table->tags[set][way]; way++) {
        const struct top_row *row = &table->rows[way][set];
        struct taken_row taken = {
            .entry = {.tag = table->tags[set][way],
                      .missed_ns = row->inherited_ns,
                      .name = row->name},
            .replaced_ns = table->replaced_ns[set],
        };
        for (unsigned i = 0; i < TOP_COUNTS; i++)
            taken.entry.counts[i] = count_of(row, i);
        CHECK(err_ok(buf_append(&self->taken, bytes_of(&taken, sizeof(taken)))));
    }
}

void top_report_take_total(struct top_report *self, const struct top_table *table, unsigned set)
{
    for (unsigned way = 0; way < TOP_WAYS && table->tags[set][way]; way++)
        for (unsigned i = 0; i < TOP_COUNTS; i++)
            self->total.counts[i] += count_of(&table->rows[way][set], i);
}

static int by_tag(const void *a, const void *b)
{
    const struct taken_row *x = a, *y = b;
    return (x->entry.tag > y->entry.tag) - (x->entry.tag < y->entry.tag);
}

static int heaviest_first(const void *a, const void *b)
{
    const struct top_entry *x = a, *y = b;
    if (x->counts[TOP_CPU_NS] != y->counts[TOP_CPU_NS])
        return x->counts[TOP_CPU_NS] > y->counts[TOP_CPU_NS] ? -1 : 1;
    return (x->tag > y->tag) - (x->tag < y->tag);
}

static void note_unlisted(struct top_report *self, uint64_t most_ns)
{
    if (most_ns > self->unlisted_ns)
        self->unlisted_ns = most_ns;
}

void top_report_finish(struct top_report *self)
{
    qsort(self->entries, self->count, sizeof(self->entries[0]), heaviest_first);
    while (self->count > self->limit) {
        const struct top_entry *dropped = &self->entries[--self->count];
        note_unlisted(self, dropped->counts[TOP_CPU_NS] + dropped->missed_ns);
    }
}

void top_report_end_set(struct top_report *self)
{
    struct taken_row *rows = (void *)self->taken.data;
    size_t count = self->taken.len / sizeof(*rows);
    if (count > 1)
        qsort(rows, count, sizeof(*rows), by_tag);
    for (size_t at = 0; at < count;) {
        /* Rule 3 bounds the name in every table, except where it has a row and rule 2 does. */
        struct top_entry sum = {
            .tag = rows[at].entry.tag, .missed_ns = self->replaced_ns, .name = rows[at].entry.name};
        for (; at < count && rows[at].entry.tag == sum.tag; at++) {
            sum.missed_ns -= rows[at].replaced_ns - rows[at].entry.missed_ns;
            for (unsigned i = 0; i < TOP_COUNTS; i++)
                sum.counts[i] += rows[at].entry.counts[i];
        }
        if (self->count == 2 * self->limit)
            top_report_finish(self);
        self->entries[self->count++] = sum;
    }
    note_unlisted(self, self->replaced_ns);
    buf_clear(&self->taken);
    self->replaced_ns = 0;
}
