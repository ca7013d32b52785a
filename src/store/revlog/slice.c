/* Five reads lie outside a slice: v2 accounts, the base of v2 indices, the one move of etcd's
 * v2 nodes, a repeated Campaign's own value, and a corruption check's search for its revision.
 * Each step reads a bounded number of records, in the middle of work that cannot be repeated. */
#include "revlog/slice.h"

#include "base/check.h"
#include "base/pages.h"

/* One fetch is small, so that a long list neither holds a worker nor fills the disk's queue. */
#define FETCH_BYTES ((size_t)512 << 10)
#define SLICE_NS    UINT64_C(2000000)
/* Pages that are touched between two looks at the clock. */
#define CLOCK_PAGES 32
/* Bounds a look ahead that finds little to fetch. */
#define AHEAD_STEPS 1024

static thread_local struct revlog_slice *current;

void revlog_slice_begin(struct revlog_slice *self, struct revlog_reader *reader,
                        const struct revlog *log, unsigned *budget, uint64_t now_ms)
{
    memset(self, 0, offsetof(struct revlog_slice, wants));
    self->outer = current;
    self->reader = reader;
    self->log = log;
    self->budget = budget;
    self->now_ms = now_ms;
    current = self;
}

/* Brent's cycle detection: compares each miss with the one whose number was the last power of 2. */
static bool closes_circle(struct revlog_reader *reader, uint64_t miss)
{
    if (!miss || miss == reader->marked_miss) {
        reader->miss_count = reader->marked_miss = 0;
        return miss != 0;
    }
    reader->miss_count++;
    if ((reader->miss_count & (reader->miss_count - 1)) == 0)
        reader->marked_miss = miss;
    return false;
}

err revlog_slice_end(struct revlog_slice *self, err outcome)
{
    CHECK(current == self);
    current = self->outer;
    if (outcome.code && !err_is(outcome, ERR_AGAIN))
        return outcome;
    struct revlog_reader *reader = self->reader;
    if (!reader || reader->is_waiting)
        return OK;
    reader->may_block = closes_circle(reader, self->miss);
    if (self->want_count) {
        reader->is_waiting = true;
        reader->ops->fetch(reader, self);
    }
    return OK;
}

/* ── Cost ───────────────────────────────────────────────────────────────────────────────────── */

static void spend(struct revlog_slice *self, size_t units)
{
    if (*self->budget > 0)
        *self->budget = units < *self->budget ? *self->budget - (unsigned)units : 1;
}

void revlog_slice_charge(size_t bytes)
{
    if (bytes >= REVLOG_UNIT_BYTES && current)
        spend(current, bytes / REVLOG_UNIT_BYTES);
}

bool revlog_slice_is_spent(void)
{
    return current && *current->budget <= 1;
}

static void watch_clock(struct revlog_slice *self, size_t bytes)
{
    self->pages += 1 + bytes / REVLOG_UNIT_BYTES;
    if (self->pages < CLOCK_PAGES || !self->reader->ops->clock_ns)
        return;
    self->pages = 0;
    uint64_t now_ns = self->reader->ops->clock_ns();
    if (!self->deadline_ns)
        self->deadline_ns = now_ns + SLICE_NS;
    else if (now_ns > self->deadline_ns)
        spend(self, SIZE_MAX);
}

/* ── Cold pages ─────────────────────────────────────────────────────────────────────────────── */

static bool is_in_rows(const struct segment *segment, struct bytes part)
{
    return (uintptr_t)part.data - (uintptr_t)segment->row_map.data < segment->row_map.len;
}

static bool is_cold(const struct revlog_slice *self, const struct segment *segment,
                    struct bytes part)
{
    const struct revlog_reader_ops *ops = self->reader->ops;
    if (!part.len)
        return false;
    if (is_in_rows(segment, part))
        return !ops->are_resident(segment->row_memo, segment->row_map, part, self->now_ms);
    return !ops->are_resident(segment->map_memo, segment->map, part, self->now_ms);
}

static void add_want(struct revlog_slice *self, const struct segment *segment, struct bytes part,
                     size_t ahead_bytes, uint64_t check_seq)
{
    bool in_rows = is_in_rows(segment, part);
    CHECK(self->want_count < REVLOG_WANTS_MAX);
    self->wants[self->want_count++] = (struct revlog_want){
        .segment_first = segment->name.first,
        .offset = (uint64_t)(part.data - (in_rows ? segment->row_map : segment->map).data),
        .check_seq = check_seq,
        .bytes = (uint32_t)(part.len + ahead_bytes),
        .in_rows = in_rows,
    };
    self->want_bytes += part.len;
}

err revlog_slice_touch(const struct segment *segment, struct bytes part, size_t ahead_bytes)
{
    struct revlog_slice *self = current;
    if (!self || !self->reader)
        return OK;
    if (self->miss)
        return ERR_AGAIN;
    if (!is_cold(self, segment, part)) {
        watch_clock(self, part.len);
        return OK;
    }
    if (self->reader->may_block && !self->reader->is_waiting) {
        pages_request(part);
        spend(self, SIZE_MAX);
        return OK;
    }
    self->miss = (uintptr_t)part.data ^ (uint64_t)part.len << 40;
    add_want(self, segment, part, ahead_bytes, 0);
    return ERR_AGAIN;
}

/* The last place is kept for a miss. */
static bool is_full(const struct revlog_slice *self)
{
    return self->want_count + 1 >= REVLOG_WANTS_MAX || self->want_bytes >= FETCH_BYTES;
}

void revlog_slice_look_ahead(bool (*step)(void *ctx), void *ctx)
{
    struct revlog_slice *self = current;
    if (!self || !self->miss || self->reader->is_waiting)
        return;
    uint64_t miss = self->miss;
    bool more = true;
    for (unsigned i = 0; more && i < AHEAD_STEPS && !is_full(self); i++) {
        self->miss = 0;
        more = step(ctx);
    }
    self->miss = miss;
}

void revlog_slice_withdraw(void)
{
    if (!current)
        return;
    current->miss = 0;
    current->want_bytes = current->want_count = 0;
}

err revlog_slice_want(const struct segment *segment, struct bytes part, uint64_t check_seq,
                      bool *ret_added)
{
    struct revlog_slice *self = current;
    *ret_added = false;
    if (!self || !self->reader || self->reader->may_block || self->miss || is_full(self))
        return revlog_slice_touch(segment, part, 0);
    *ret_added = is_cold(self, segment, part);
    if (*ret_added)
        add_want(self, segment, part, 0, check_seq);
    else
        watch_clock(self, part.len);
    return OK;
}

bool revlog_slice_fetches(void)
{
    return current && current->reader && pages_has_mincore();
}

err revlog_slice_checked(void)
{
    if (!current || !current->reader)
        return OK;
    if (current->reader->found_damage)
        return ERR_CORRUPT;
    return current->want_count ? ERR_AGAIN : OK;
}
