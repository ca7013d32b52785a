#include "revlog/revlog.h"

#include "base/check.h"
#include "base/pages.h"
#include "base/pause.h"

#include <pthread.h>
#include <stdlib.h>

#define AHEAD_ROWS  (32 * SEGMENT_ROWS_PER_PAGE)
#define AHEAD_BYTES ((size_t)512 << 10)
/* A record's ends hold all fields of its KeyValue except the value, if the key is a usual one. */
#define END_BYTES         1024
#define END_KEY_BYTES_MAX (END_BYTES - 128)

/* Apart from the log, because readers change it. */
struct damage {
    atomic_bool any;
    pthread_mutex_t lock; /* of all changes */
    bool is_lasting;
    struct revlog_fault latest;
    void (*found)(const struct revlog_fault *fault);
};

struct revlog {
    struct damage *damage;
    struct epoch *epoch;
    _Atomic(struct tail *) tail;
    _Atomic(struct segment_table *) table;
    uint64_t marked_bytes;
};

struct revlog *revlog_new(struct epoch *epoch, struct tail *tail)
{
    struct revlog *self = calloc(1, sizeof(*self));
    CHECK(self != NULL);
    self->damage = calloc(1, sizeof(*self->damage));
    CHECK(self->damage != NULL && pthread_mutex_init(&self->damage->lock, NULL) == 0);
    self->epoch = epoch;
    atomic_init(&self->tail, tail);
    atomic_init(&self->table, segment_table_new(0));
    return self;
}

void revlog_free(struct revlog *self)
{
    if (!self)
        return;
    struct segment_table *table = atomic_load_explicit(&self->table, memory_order_relaxed);
    for (unsigned i = 0; i < table->count; i++)
        segment_unref(table->segments[i]);
    free(table);
    pthread_mutex_destroy(&self->damage->lock);
    free(self->damage);
    free(self);
}

void revlog_set_tail(struct revlog *self, struct tail *tail)
{
    atomic_store_explicit(&self->tail, tail, memory_order_release);
}

static const struct tail *tail_of(const struct revlog *self)
{
    return atomic_load_explicit(&self->tail, memory_order_acquire);
}

const struct segment_table *revlog_table(const struct revlog *self)
{
    return atomic_load_explicit(&self->table, memory_order_acquire);
}

void revlog_on_damage(struct revlog *self, void (*found)(const struct revlog_fault *fault))
{
    self->damage->found = found;
}

static void note(struct damage *damage, const struct revlog_fault *fault, bool is_lasting)
{
    pthread_mutex_lock(&damage->lock);
    damage->latest = *fault;
    damage->is_lasting |= is_lasting;
    atomic_store(&damage->any, true);
    pthread_mutex_unlock(&damage->lock);
    if (damage->found)
        damage->found(fault);
}

void revlog_note_damage(const struct revlog *self, const struct revlog_fault *fault)
{
    note(self->damage, fault, true);
}

void revlog_note_finding(const struct revlog *self, const struct revlog_fault *fault)
{
    note(self->damage, fault, false);
}

void revlog_withdraw_findings(const struct revlog *self)
{
    struct damage *damage = self->damage;
    pthread_mutex_lock(&damage->lock);
    atomic_store(&damage->any, damage->is_lasting);
    pthread_mutex_unlock(&damage->lock);
}

bool revlog_is_damaged(const struct revlog *self, struct revlog_fault *ret_fault)
{
    struct damage *damage = self->damage;
    if (!atomic_load(&damage->any))
        return false;
    if (ret_fault) {
        pthread_mutex_lock(&damage->lock);
        *ret_fault = damage->latest;
        pthread_mutex_unlock(&damage->lock);
    }
    return true;
}

/* The row or its record is damaged. */
__attribute__((cold)) static err corrupt(const struct revlog *self, const struct segment *segment,
                                         uint32_t row, uint64_t seq, struct revlog_fault *fault)
{
    struct revlog_fault found;
    segment_fault_at(segment, row, &found);
    found.seq = seq;
    revlog_note_damage(self, &found);
    if (fault)
        *fault = found;
    return ERR_CORRUPT;
}

static err row_check(const struct revlog *self, const struct segment *segment, uint32_t row,
                     uint64_t seq, struct revlog_fault *fault)
{
    return err_ok(segment_row_check(segment, row)) ? OK : corrupt(self, segment, row, seq, fault);
}

static err rows_check_around(const struct revlog *self, const struct segment *segment, uint32_t row,
                             uint64_t seq, struct revlog_fault *fault)
{
    uint32_t bad;
    TRY(segment_rows_touch(segment, row ? row - 1 : 0, row + 1));
    if (err_ok(segment_row_check_around(segment, row, &bad)))
        return OK;
    return corrupt(self, segment, bad, seq, fault);
}

/* The row that claims seq; the caller checks it, or its record. If there is none the rows around
 * are checked, so that a bad row is never taken for a change that cleaning dropped. */
static err row_locate(const struct revlog *self, uint64_t seq, const struct segment **ret_segment,
                      uint32_t *ret_row, struct revlog_fault *fault)
{
    const struct segment_table *table = revlog_table(self);
    unsigned at = segment_table_find(table, seq);
    if (at == table->count)
        return ERR_NOT_FOUND;
    const struct segment *segment = table->segments[at];
    uint32_t row = segment_row_find(segment, seq);
    TRY(segment_rows_touch(segment, row, row + 1));
    if (row < segment_row_count(segment) && segment_row_seq(segment, row) == seq) {
        *ret_segment = segment;
        *ret_row = row;
        return OK;
    }
    TRY(rows_check_around(self, segment, row, seq, fault));
    return ERR_NOT_FOUND;
}

static err read_whole(const struct segment *segment, uint32_t row, struct mvcc_record *ret_record)
{
    TRY(revlog_slice_touch(segment, segment_record_place(segment, row), 0));
    return segment_record_read(segment, row, ret_record);
}

static err peek_whole(const struct segment *segment, uint32_t row, struct mvcc_record *ret_record)
{
    TRY(revlog_slice_touch(segment, segment_record_place(segment, row), 0));
    return segment_record_peek(segment, row, ret_record);
}

static err peek_ends(const struct segment *segment, uint32_t row, struct mvcc_record *ret_record)
{
    struct bytes place = segment_record_place(segment, row), key;
    struct mvcc_record record;
    if (place.len <= REVLOG_UNIT_BYTES)
        return peek_whole(segment, row, ret_record);
    TRY(revlog_slice_touch(segment, bytes_of(place.data, END_BYTES), 0));
    TRY(revlog_slice_touch(segment, bytes_skip(place, place.len - END_BYTES), END_BYTES));
    TRY(segment_record_peek(segment, row, &record));
    if (err_ok(mvcc_record_key(&record, &key)) && key.len > END_KEY_BYTES_MAX) {
        TRY(revlog_slice_touch(segment, pages_part(place, 0, key.len + END_BYTES), 0));
        revlog_slice_charge(key.len);
    }
    *ret_record = record;
    return OK;
}

static err record_of(const struct revlog *self, uint64_t seq,
                     err (*read)(const struct segment *, uint32_t, struct mvcc_record *),
                     struct mvcc_record *ret_record, struct revlog_fault *fault)
{
    const struct tail *tail = tail_of(self);
    const struct mvcc_record *fresh = tail ? tail_find(tail, seq) : NULL;
    if (fresh) {
        *ret_record = *fresh;
        return OK;
    }
    PAUSE_HERE("revlog read behind the tail");
    const struct segment *segment;
    uint32_t row;
    TRY(row_locate(self, seq, &segment, &row, fault));
    err e = read(segment, row, ret_record);
    return err_is(e, ERR_CORRUPT) ? corrupt(self, segment, row, seq, fault) : e;
}

err revlog_read(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                struct revlog_fault *fault)
{
    TRY(record_of(self, seq, read_whole, ret_record, fault));
    revlog_slice_charge(ret_record->blob.len);
    return OK;
}

err revlog_peek(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                struct revlog_fault *fault)
{
    return record_of(self, seq, peek_whole, ret_record, fault);
}

err revlog_peek_key(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                    struct revlog_fault *fault)
{
    return record_of(self, seq, peek_ends, ret_record, fault);
}

bool revlog_is_in_tail(const struct revlog *self, uint64_t seq)
{
    const struct tail *tail = tail_of(self);
    return tail && seq >= tail_first(tail) && seq <= tail_last(tail);
}

err revlog_check_soon(const struct revlog *self, uint64_t seq, struct revlog_fault *fault)
{
    const struct segment *segment;
    struct mvcc_record record;
    uint32_t row;
    if (revlog_is_in_tail(self, seq))
        return OK;
    TRY(row_locate(self, seq, &segment, &row, fault));
    struct bytes place = segment_record_place(segment, row);
    bool is_fetched;
    TRY(revlog_slice_want(segment, place, seq, &is_fetched));
    if (is_fetched)
        return OK;
    err e = segment_record_read(segment, row, &record);
    revlog_slice_charge(place.len);
    return err_is(e, ERR_CORRUPT) ? corrupt(self, segment, row, seq, fault) : e;
}

err revlog_prefetch(const struct revlog *self, uint64_t seq)
{
    const struct segment *segment;
    uint32_t row;
    if (revlog_is_in_tail(self, seq))
        return OK;
    TRY(row_locate(self, seq, &segment, &row, NULL));
    struct bytes place = segment_record_place(segment, row);
    bool is_fetched;
    return revlog_slice_want(segment, place, 0, &is_fetched);
}

void revlog_expect(const struct revlog *self, uint64_t seq)
{
    (void)revlog_prefetch(self, seq);
}

uint64_t revlog_first_cached(const struct revlog *self, uint64_t cache_bytes)
{
    const struct segment_table *table = revlog_table(self);
    uint64_t first = UINT64_MAX, sum = 0;
    for (unsigned at = 0; at < table->count; at++)
        sum += atomic_load_explicit(&table->segments[at]->end, memory_order_relaxed);
    sum = sum > cache_bytes ? sum - cache_bytes : 0;
    for (unsigned at = table->count; at-- > 0; first = table->firsts[at]) {
        sum += atomic_load_explicit(&table->segments[at]->end, memory_order_relaxed);
        if (sum > cache_bytes)
            break;
    }
    return first;
}

struct bytes revlog_want_place(const struct revlog *self, const struct revlog_want *want,
                               bool widened)
{
    const struct segment_table *table = revlog_table(self);
    unsigned at = segment_table_find(table, want->segment_first);
    if (at == table->count)
        return BYTES_NONE;
    const struct segment *segment = table->segments[at];
    /* A sealed file may be shorter than its mapping. */
    struct bytes used = pages_part(segment->map, 0, atomic_load(&segment->end));
    struct bytes map = want->in_rows ? segment->row_map : used;
    struct bytes place = pages_part(map, want->offset, want->bytes);
    return widened ? pages_widen(map, place) : place;
}

static void ahead_move(struct revlog_ahead *self, struct bytes map, struct bytes record)
{
    uintptr_t from = (uintptr_t)record.data;
    if (from < self->from || from > self->to)
        self->from = self->to = from;
    while (self->to < from + record.len)
        self->to += pages_read_ahead(bytes_skip(map, self->to - (uintptr_t)map.data));
}

err revlog_read_ahead(const struct revlog *self, uint64_t seq, struct revlog_ahead *ahead,
                      struct mvcc_record *ret_record, struct revlog_fault *fault)
{
    const struct tail *tail = tail_of(self);
    if (tail && seq >= tail_first(tail))
        return revlog_read(self, seq, ret_record, fault);
    const struct segment *segment;
    uint32_t row;
    TRY(row_locate(self, seq, &segment, &row, fault));
    struct bytes place = segment_record_place(segment, row);
    TRY(revlog_slice_touch(segment, place, AHEAD_BYTES));
    if (!revlog_slice_fetches())
        ahead_move(ahead, segment->map, place);
    revlog_slice_charge(place.len);
    if (!err_ok(segment_record_read(segment, row, ret_record)))
        return corrupt(self, segment, row, seq, fault);
    return OK;
}

bool revlog_is_resident(const struct revlog *self, uint64_t seq, uint64_t now_ms)
{
    const struct tail *tail = tail_of(self);
    if (tail && seq >= tail_first(tail))
        return true;
    const struct segment_table *table = revlog_table(self);
    unsigned at = segment_table_find(table, seq);
    return at == table->count || segment_is_resident(table->segments[at], seq, now_ms);
}

struct bytes revlog_place(const struct revlog *self, uint64_t seq)
{
    const struct segment *segment;
    uint32_t row;
    if (!err_ok(row_locate(self, seq, &segment, &row, NULL)))
        return BYTES_NONE;
    return segment_record_place(segment, row);
}

static void row_from_record(const struct mvcc_record *record, struct revlog_row *ret_row)
{
    *ret_row = (struct revlog_row){
        .seq = record->seq,
        .prev = record->prev,
        .main = record->main,
        .blob_bytes = (uint32_t)record->blob.len,
        .crc = record->crc,
        .kind = record->kind,
        .bucket = record->bucket,
        .birth = record->birth,
        .death = record->kind == MVCC_TOMBSTONE,
    };
}

static void row_from_segment(const struct segment *segment, uint32_t i, struct revlog_row *ret_row)
{
    const struct segment_row *row = segment_row_at(segment, i);
    enum mvcc_kind kind = segment_row_kind(row);
    *ret_row = (struct revlog_row){
        .seq = segment->name.first + row->seq_delta,
        .prev = segment_row_prev(row),
        .main = row->main,
        .blob_bytes = row->blob_bytes,
        .crc = row->crc,
        .kind = (uint8_t)kind,
        .bucket = segment_row_bucket(row),
        .birth = segment_row_is_birth(row),
        .death = kind == MVCC_TOMBSTONE,
        .dead = segment_dead_get(segment->dead, i),
    };
}

err revlog_row(const struct revlog *self, uint64_t seq, struct revlog_row *ret_row,
               struct revlog_fault *fault)
{
    /* Look in the segments first. Only they know whether a change is dead, even if the tail still
     * has it. */
    const struct segment *segment;
    uint32_t row;
    err e = row_locate(self, seq, &segment, &row, fault);
    if (err_is(e, ERR_NOT_FOUND)) {
        PAUSE_HERE("revlog row behind the segments");
        const struct tail *tail = tail_of(self);
        const struct mvcc_record *fresh = tail ? tail_find(tail, seq) : NULL;
        if (fresh) {
            row_from_record(fresh, ret_row);
            return OK;
        }
        e = row_locate(self, seq, &segment, &row, fault); /* written and trimmed meanwhile */
    }
    TRY(e);
    TRY(row_check(self, segment, row, seq, fault));
    row_from_segment(segment, row, ret_row);
    return OK;
}

uint64_t revlog_written_seq(const struct revlog *self)
{
    const struct segment_table *table = revlog_table(self);
    if (!table->count)
        return 0;
    const struct segment *newest = table->segments[table->count - 1];
    if (newest->name.last != SEGMENT_OPEN)
        return newest->name.last;
    return newest->name.first + segment_row_count(newest) - 1;
}

static uint64_t tail_seq_of_revision(const struct tail *tail, int64_t revision, uint64_t max_seq)
{
    uint64_t lo = tail_first(tail), hi = tail_last(tail);
    hi = hi > max_seq ? max_seq + 1 : hi + 1;
    uint64_t begin = lo;
    while (lo < hi) {
        uint64_t mid = lo + (hi - lo) / 2;
        const struct mvcc_record *record = tail_find(tail, mid);
        /* Trimmed meanwhile: the answer is not below what is gone unless the segments say so. */
        if (!record || record->main <= revision)
            lo = mid + 1;
        else
            hi = mid;
    }
    if (lo == begin || !tail_find(tail, lo - 1))
        return 0;
    return lo - 1;
}

/* Segments of the table that begin before the revision and max_seq: the answer is in the last. */
static unsigned segments_before(const struct segment_table *table, int64_t revision,
                                uint64_t max_seq)
{
    unsigned lo = 0, hi = table->count;
    while (lo < hi) { /* the first segment that begins behind revision or max_seq */
        unsigned mid = lo + (hi - lo) / 2;
        const struct segment *segment = table->segments[mid];
        bool before = segment->name.first <= max_seq &&
                      (!segment_row_count(segment) || segment_row_probe(segment, 0) <= revision);
        if (before)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Each search ends between two rows that it has looked at: where these are right, so is its end. */
err revlog_find_revision(const struct revlog *self, int64_t revision, uint64_t max_seq,
                         uint64_t *ret_seq, struct revlog_fault *fault)
{
    const struct tail *tail = tail_of(self);
    *ret_seq = tail ? tail_seq_of_revision(tail, revision, max_seq) : 0;
    if (*ret_seq)
        return OK;
    PAUSE_HERE("revlog revision behind the tail");
    const struct segment_table *table = revlog_table(self);
    unsigned at = segments_before(table, revision, max_seq);
    if (at < table->count)
        TRY(rows_check_around(self, table->segments[at], 0, table->segments[at]->name.first,
                              fault));
    while (at-- > 0 && !*ret_seq) { /* more than once only where segments are empty */
        const struct segment *segment = table->segments[at];
        uint32_t rows = segment_row_find_main(segment, revision);
        uint32_t bound = max_seq < segment->name.last ? segment_row_find(segment, max_seq + 1)
                                                      : segment_row_count(segment);
        TRY(rows_check_around(self, segment, 0, segment->name.first, fault));
        TRY(rows_check_around(self, segment, rows, segment->name.first, fault));
        TRY(rows_check_around(self, segment, bound, segment->name.first, fault));
        if (bound < rows)
            rows = bound;
        if (rows)
            *ret_seq = segment_row_seq(segment, rows - 1);
    }
    return OK;
}

/* Fixes this reader's end of the segment. The store thread may append rows at any time, and a
 * position that was found among fewer rows would be wrong among more. */
static void rows_enter(struct revlog_rows *self, unsigned at)
{
    self->segment = at;
    self->row = self->row_count = 0;
    self->entered = false;
    if (at < self->table->count)
        self->row_count = segment_row_count(self->table->segments[at]);
}

void revlog_rows_begin(struct revlog_rows *self, const struct revlog *log, uint64_t from,
                       uint64_t to)
{
    *self = (struct revlog_rows){
        .log = log, .table = revlog_table(log), .next = from ? from : 1, .to = to};
    rows_enter(self, segment_table_find(self->table, self->next));
    if (self->segment < self->table->count)
        self->row = segment_row_find(self->table->segments[self->segment], self->next);
    else
        self->in_tail = true;
}

/* A scan of a sealed segment comes to the first row of a page. */
static err rows_turn_page(const struct segment *segment, uint32_t row, uint32_t row_count)
{
    const struct segment_row *first = segment->rows + row;
    if (row % AHEAD_ROWS == 0 && !revlog_slice_fetches())
        (void)pages_read_ahead(bytes_of(first, (row_count - row) * sizeof(*first)));
    return revlog_slice_touch(segment, bytes_of(first, sizeof(*first)), AHEAD_BYTES);
}

/* Rows that were appended since the segment was entered are found in the tail, or by a new look
 * (revlog_rows_next). */
static err next_in_segments(struct revlog_rows *self, struct revlog_row *ret_row, bool *ret_found,
                            struct revlog_fault *fault)
{
    *ret_found = false;
    while (self->segment < self->table->count) {
        const struct segment *segment = self->table->segments[self->segment];
        PAUSE_HERE("revlog rows next");
        if (segment->rows && self->row % SEGMENT_ROWS_PER_PAGE == 0 && self->row < self->row_count)
            TRY(rows_turn_page(segment, self->row, self->row_count));
        /* Also where a search has come to the end, past a row that it took for a smaller one. */
        if (!self->entered)
            TRY(rows_check_around(self->log, segment, self->row, self->next, fault));
        else if (self->row % SEGMENT_ROWS_PER_GROUP == 0 && self->row < self->row_count)
            TRY(row_check(self->log, segment, self->row, self->next, fault));
        self->entered = true;
        if (self->row >= self->row_count) {
            rows_enter(self, self->segment + 1);
            continue;
        }
        uint64_t seq = segment_row_seq(segment, self->row);
        if (seq > self->to)
            return OK;
        row_from_segment(segment, self->row++, ret_row);
        self->next = seq + 1;
        *ret_found = true;
        return OK;
    }
    self->in_tail = true;
    return OK;
}

err revlog_rows_next(struct revlog_rows *self, struct revlog_row *ret_row, bool *ret_found,
                     struct revlog_fault *fault)
{
    bool found = false;
    bool again = true;
    while (self->next <= self->to) {
        if (!self->in_tail) {
            TRY(next_in_segments(self, ret_row, &found, fault));
            if (found || !self->in_tail)
                break;
        }
        PAUSE_HERE("revlog rows behind the segments");
        const struct tail *tail = tail_of(self->log);
        const struct mvcc_record *fresh = tail ? tail_find(tail, self->next) : NULL;
        if (fresh) {
            row_from_record(fresh, ret_row);
            self->next++;
            found = true;
            break;
        }
        /* The end, or it was written and trimmed since the table was taken. */
        if (!again)
            break;
        again = false;
        revlog_rows_begin(self, self->log, self->next, self->to);
    }
    *ret_found = found;
    return OK;
}

err revlog_mark_dead(struct revlog *self, uint64_t seq, struct revlog_fault *fault)
{
    const struct segment *segment;
    uint32_t row;
    err e = row_locate(self, seq, &segment, &row, fault);
    if (!err_ok(e))
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    TRY(row_check(self, segment, row, seq, fault));
    if (segment_mark_dead(segment, row))
        self->marked_bytes += mvcc_record_bytes(segment_row_at(segment, row)->blob_bytes);
    return OK;
}

uint64_t revlog_marked_bytes(const struct revlog *self)
{
    return self->marked_bytes;
}

err revlog_written_row(const struct revlog *self, uint64_t seq, struct revlog_row *ret_row,
                       struct revlog_fault *fault)
{
    const struct segment *segment;
    uint32_t row;
    TRY(row_locate(self, seq, &segment, &row, fault));
    TRY(row_check(self, segment, row, seq, fault));
    row_from_segment(segment, row, ret_row);
    return OK;
}

bool revlog_is_dead(const struct revlog *self, uint64_t seq)
{
    struct revlog_row row;
    return err_ok(revlog_row(self, seq, &row, NULL)) && row.dead;
}

void revlog_sizes(const struct revlog *self, struct revlog_sizes *ret_sizes)
{
    const struct segment_table *table = revlog_table(self);
    struct revlog_sizes sizes = {0};
    for (unsigned i = 0; i < table->count; i++) {
        const struct segment *segment = table->segments[i];
        uint64_t dead = segment_dead_bytes(segment);
        sizes.size_bytes += atomic_load_explicit(&segment->end, memory_order_relaxed);
        sizes.in_use_bytes +=
            atomic_load_explicit(&segment->record_bytes, memory_order_relaxed) - dead;
    }
    const struct tail *tail = tail_of(self);
    if (tail) /* the segments may already hold changes that the tail takes for unwritten */
        sizes.in_use_bytes += tail_bytes_after(tail, revlog_written_seq(self));
    if (!sizes.size_bytes)
        sizes.size_bytes = SEGMENT_HEADER_BYTES;
    if (sizes.in_use_bytes > sizes.size_bytes)
        sizes.size_bytes = sizes.in_use_bytes;
    *ret_sizes = sizes;
}

static void table_free(struct epoch_item *item)
{
    struct segment_table *self =
        (struct segment_table *)(void *)((char *)item - offsetof(struct segment_table, retired));
    for (unsigned i = 0; i < self->count; i++)
        segment_unref(self->segments[i]);
    free(self);
}

static void table_check(const struct segment_table *self)
{
    for (unsigned i = 0; i < self->count; i++) {
        const struct segment_name *name = &self->segments[i]->name;
        CHECK(i == 0 || self->segments[i - 1]->name.last + 1 == name->first);
        CHECK(name->first <= name->last);
    }
}

void revlog_install(struct revlog *self, uint64_t first, uint64_t last,
                    struct segment *const added[], unsigned count)
{
    struct segment_table *old = atomic_load_explicit(&self->table, memory_order_relaxed);
    unsigned begin = 0;
    while (begin < old->count && old->segments[begin]->name.first < first)
        begin++;
    unsigned end = begin;
    while (end < old->count && old->segments[end]->name.last <= last)
        end++;
    struct segment_table *table = segment_table_new(begin + count + (old->count - end));
    for (unsigned i = 0; i < begin; i++)
        segment_table_put(table, old->segments[i]);
    for (unsigned i = 0; i < count; i++)
        segment_table_put(table, added[i]);
    for (unsigned i = end; i < old->count; i++)
        segment_table_put(table, old->segments[i]);
    /* The new table counts what it keeps; the old one gives its counts back when it is freed. */
    for (unsigned i = 0; i < old->count; i++)
        if (i < begin || i >= end)
            old->segments[i]->refs++;
    table_check(table);
    PAUSE_HERE("segments publish");
    atomic_store_explicit(&self->table, table, memory_order_release);
    epoch_retire(self->epoch, &old->retired, table_free);
}
