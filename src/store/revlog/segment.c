#include "revlog/segment.h"
#include "base/bug.h"

#include "base/check.h"
#include "base/crc.h"
#include "base/number.h"
#include "base/pages.h"
#include "base/prefetch.h"
#include "revlog/segment_format.h"
#include "revlog/slice.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NARROW_ROWS_MIN 64
/* Rows are small, and their neighbours are often needed next. */
#define ROWS_AHEAD_BYTES ((size_t)32 << 10)
#define GROUPS_PER_PAGE  (SEGMENT_ROWS_PER_PAGE / SEGMENT_ROWS_PER_GROUP)
#define GROUP_BYTES      (SEGMENT_ROWS_PER_GROUP * sizeof(struct segment_row))

void segment_name_print(const struct segment_name *self, const char *suffix,
                        char out[SEGMENT_NAME_BYTES])
{
    int n = snprintf(out, SEGMENT_NAME_BYTES, "%016" PRIx64 "-%016" PRIx64 "-%08" PRIx32 "%s",
                     self->first, self->last, self->generation, suffix);
    CHECK(n > 0 && n < SEGMENT_NAME_BYTES);
}

/* Exactly `digits` lower-case hex digits, then `after`. */
static bool take_hex(const char **text, unsigned digits, char after, uint64_t *ret_number)
{
    uint64_t number;
    if (!number_from_name(*text, digits, &number) || (*text)[digits] != after)
        return false;
    *text += digits + 1;
    *ret_number = number;
    return true;
}

bool segment_name_parse(const char *text, const char *suffix, struct segment_name *ret_name)
{
    uint64_t first, last, generation;
    if (!take_hex(&text, 16, '-', &first) || !take_hex(&text, 16, '-', &last) ||
        !take_hex(&text, 8, suffix[0], &generation) || strcmp(text, suffix + 1) != 0)
        return false;
    /* first = last + 1: a range of its own in which no record is left cannot be named, so it is
     * never made */
    if (first == 0 || first > last || (last != SEGMENT_OPEN && last > MVCC_SEQ_MAX))
        return false;
    *ret_name = (struct segment_name){first, last, (uint32_t)generation};
    return true;
}

err segment_rows_touch(const struct segment *self, uint32_t from, uint32_t to)
{
    uint32_t count = segment_row_count(self), end = to < count ? to : count;
    struct bytes rows = BYTES_NONE;
    if (self->rows && from < end)
        rows = bytes_of(self->rows + from, (end - from) * sizeof(self->rows[0]));
    return revlog_slice_touch(self, rows, ROWS_AHEAD_BYTES);
}

int64_t segment_row_probe(const struct segment *self, uint32_t i)
{
    return err_ok(segment_rows_touch(self, i, i + 1)) ? segment_row_at(self, i)->main : 0;
}

/* The rows that the coarse table leaves to search. */
static void coarse_bounds(const struct segment *self, uint64_t delta, uint32_t *lo, uint32_t *hi)
{
    if (!self->coarse)
        return;
    uint64_t i = delta >> self->coarse_shift;
    uint32_t from = self->coarse[i];
    uint32_t to = i + 1 < SEGMENT_COARSE_COUNT ? self->coarse[i + 1] : *hi;
    /* Checked when the file was opened: ascending and at most the row count. */
    *lo = from;
    *hi = to;
}

/* Whether no row has been dropped, so that a seq says which row it has. */
static bool is_dense(const struct segment *self, uint32_t rows)
{
    return self->name.last == SEGMENT_OPEN || self->name.last - self->name.first + 1 == rows;
}

uint32_t segment_row_find(const struct segment *self, uint64_t seq)
{
    uint32_t lo = 0, hi = segment_row_count(self);
    if (seq <= self->name.first)
        return 0;
    uint64_t delta = seq - self->name.first;
    if (delta > SEGMENT_SPAN_MAX || (hi && seq > self->name.last))
        return hi;
    if (delta < hi && is_dense(self, hi))
        return (uint32_t)delta;
    coarse_bounds(self, delta, &lo, &hi);
    if (!err_ok(segment_rows_touch(self, lo, hi)))
        return lo;
    while (lo < hi) {
        uint32_t mid = lo + (hi - lo) / 2;
        if (segment_row_at(self, mid)->seq_delta < delta)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Narrows [lo, hi) around where the revision would be if revisions were spread evenly: they nearly
 * are, so that the search touches a few neighbouring rows and not a page at each step. */
static void main_narrow(const struct segment *self, int64_t revision, uint32_t *lo, uint32_t *hi)
{
    if (*hi < NARROW_ROWS_MIN)
        return;
    int64_t first = segment_row_probe(self, 0), last = segment_row_probe(self, *hi - 1);
    if (revision <= first || revision >= last)
        return;
    /* Subtract first: above 2^53, neighbouring revisions are the same double. */
    double share =
        (double)((uint64_t)revision - (uint64_t)first) / (double)((uint64_t)last - (uint64_t)first);
    uint32_t count = *hi, at = (uint32_t)(share * (double)(count - 1));
    if (segment_row_probe(self, at) > revision) {
        *hi = at;
        for (uint64_t step = NARROW_ROWS_MIN; step <= at; step *= 4) {
            if (segment_row_probe(self, at - (uint32_t)step) <= revision) {
                *lo = at - (uint32_t)step;
                return;
            }
            *hi = at - (uint32_t)step;
        }
    } else {
        *lo = at + 1;
        for (uint64_t step = NARROW_ROWS_MIN; step < count - at; step *= 4) {
            if (segment_row_probe(self, at + (uint32_t)step) > revision) {
                *hi = at + (uint32_t)step;
                return;
            }
            *lo = at + (uint32_t)step + 1;
        }
    }
}

uint32_t segment_row_find_main(const struct segment *self, int64_t revision)
{
    uint32_t lo = 0, hi = segment_row_count(self);
    main_narrow(self, revision, &lo, &hi);
    while (lo < hi) {
        uint32_t mid = lo + (hi - lo) / 2;
        if (segment_row_probe(self, mid) <= revision)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static bool page_is_checked(const struct segment *self, uint32_t page)
{
    uint64_t word = atomic_load_explicit(&self->pages_checked[page / 64], memory_order_acquire);
    return word >> (page % 64) & 1;
}

/* Threads that come here together store the same checksums. */
static err page_check(const struct segment *self, uint32_t page, const uint8_t *bytes)
{
    uint32_t crcs[GROUPS_PER_PAGE], crc = 0;
    for (size_t i = 0; i < GROUPS_PER_PAGE; i++)
        crcs[i] = crc = crc32c(crc, bytes_of(bytes + i * GROUP_BYTES, GROUP_BYTES));
    if (crc != self->page_crcs[page])
        return ERR_CORRUPT;
    for (size_t i = 0; i < GROUPS_PER_PAGE; i++)
        atomic_store_explicit(&self->group_crcs[(size_t)page * GROUPS_PER_PAGE + i], crcs[i],
                              memory_order_relaxed);
    atomic_fetch_or_explicit(&self->pages_checked[page / 64], UINT64_C(1) << (page % 64),
                             memory_order_release);
    return OK;
}

static uint32_t group_crc(const struct segment *self, uint32_t group)
{
    return atomic_load_explicit(&self->group_crcs[group], memory_order_relaxed);
}

err segment_row_check(const struct segment *self, uint32_t i)
{
    if (!self->rows)
        return OK;
    const uint8_t *rows = (const uint8_t *)self->rows;
    uint32_t page = i / SEGMENT_ROWS_PER_PAGE, group = i / SEGMENT_ROWS_PER_GROUP;
    if (!page_is_checked(self, page))
        return page_check(self, page, rows + (size_t)page * SEGMENT_ROW_PAGE_BYTES);
    uint32_t before = group % GROUPS_PER_PAGE ? group_crc(self, group - 1) : 0;
    uint32_t crc = crc32c(before, bytes_of(rows + group * GROUP_BYTES, GROUP_BYTES));
    return crc == group_crc(self, group) ? OK : ERR_CORRUPT;
}

err segment_row_check_around(const struct segment *self, uint32_t i, uint32_t *ret_row)
{
    bool exists = i < segment_row_count(self);
    bool shares_group = exists && i % SEGMENT_ROWS_PER_GROUP != 0;
    if (i > 0 && !shares_group && !err_ok(segment_row_check(self, i - 1))) {
        *ret_row = i - 1;
        return ERR_CORRUPT;
    }
    if (exists && !err_ok(segment_row_check(self, i))) {
        *ret_row = i;
        return ERR_CORRUPT;
    }
    return OK;
}

err segment_row_check_pages(const struct segment *self, uint32_t first, struct bytes pages)
{
    for (uint32_t page = first; pages.len; page++) {
        CHECK(pages.len >= SEGMENT_ROW_PAGE_BYTES);
        TRY(page_check(self, page, pages.data));
        pages = bytes_skip(pages, SEGMENT_ROW_PAGE_BYTES);
    }
    return OK;
}

err segment_record_peek(const struct segment *self, uint32_t i, struct mvcc_record *ret_record)
{
    const struct segment_row *row = segment_row_at(self, i);
    uint64_t offset = (uint64_t)row->offset8 * 8;
    if (offset >= self->map.len)
        return ERR_CORRUPT;
    struct mvcc_record record;
    if (!err_ok(mvcc_record_peek(bytes_skip(self->map, offset), &record)))
        return ERR_CORRUPT;
    struct segment_row again;
    if (BUG(misdirected_record_accepted)) {
        *ret_record = record;
        return OK;
    }
    if (record.seq != segment_row_seq(self, i) || record.kind == MVCC_FRAME)
        return ERR_CORRUPT;
    segment_row_make(&record, self->name.first, offset, &again);
    if (memcmp(&again, row, sizeof(again)) != 0)
        return ERR_CORRUPT;
    *ret_record = record;
    return OK;
}

err segment_record_read(const struct segment *self, uint32_t i, struct mvcc_record *ret_record)
{
    struct mvcc_record record;
    prefetch_start(segment_record_place(self, i)); /* the blob comes while the header is checked */
    TRY(segment_record_peek(self, i, &record));
    if (mvcc_record_crc(&record) != record.crc)
        return ERR_CORRUPT;
    *ret_record = record;
    return OK;
}

void segment_fault_at(const struct segment *self, uint32_t i, struct revlog_fault *ret_fault)
{
    const struct segment_row *row = segment_row_at(self, i);
    bool in_row = !err_ok(segment_row_check(self, i));
    *ret_fault = (struct revlog_fault){
        .offset = in_row ? SEGMENT_ROW_HEADER_BYTES + i * sizeof(*row) : (uint64_t)row->offset8 * 8,
        .seq = segment_row_seq(self, i)};
    segment_name_print(&self->name, in_row ? ".row" : ".seg", ret_fault->file);
}

struct bytes segment_record_place(const struct segment *self, uint32_t i)
{
    const struct segment_row *row = segment_row_at(self, i);
    return pages_part(self->map, (uint64_t)row->offset8 * 8, mvcc_record_bytes(row->blob_bytes));
}

/* Covers what segment_row_find reads of a sealed segment. */
static bool rows_are_resident(const struct segment *self, uint64_t seq, uint64_t now_ms)
{
    uint32_t lo = 0, hi = segment_row_count(self);
    uint64_t delta = seq - self->name.first;
    if (is_dense(self, hi)) {
        lo = (uint32_t)delta;
        hi = lo + 1;
    } else {
        coarse_bounds(self, delta, &lo, &hi);
    }
    struct bytes rows = bytes_of(self->rows + lo, (hi - lo) * sizeof(self->rows[0]));
    return pages_are_resident(self->row_memo, self->row_map, rows, now_ms);
}

bool segment_is_resident(const struct segment *self, uint64_t seq, uint64_t now_ms)
{
    if (self->rows && !rows_are_resident(self, seq, now_ms))
        return false;
    uint32_t row = segment_row_find(self, seq);
    return row >= segment_row_count(self) ||
           pages_are_resident(self->map_memo, self->map, segment_record_place(self, row), now_ms);
}

void segment_row_make(const struct mvcc_record *record, uint64_t first, uint64_t offset,
                      struct segment_row *ret_row)
{
    CHECK(record->seq >= first && record->seq - first <= SEGMENT_SPAN_MAX);
    CHECK(offset % 8 == 0 && offset / 8 <= UINT32_MAX);
    *ret_row = (struct segment_row){
        .seq_delta = (uint32_t)(record->seq - first),
        .offset8 = (uint32_t)(offset / 8),
        .blob_bytes = (uint32_t)record->blob.len,
        .crc = record->crc,
        .main = record->main,
        .prev_kind = record->prev << 16 | (uint64_t)record->bucket << 8 |
                     (uint64_t)record->birth << 4 | record->kind,
    };
}

struct segment_dead *segment_dead_new(uint32_t capacity)
{
    size_t words = ((size_t)capacity + 63) / 64;
    struct segment_dead *self = calloc(1, sizeof(*self) + words * sizeof(self->words[0]));
    CHECK(self != NULL);
    self->capacity = capacity;
    return self;
}

bool segment_dead_get(const struct segment_dead *self, uint32_t row)
{
    CHECK(row < self->capacity);
    uint64_t word = atomic_load_explicit(&self->words[row / 64], memory_order_relaxed);
    return word >> (row % 64) & 1;
}

bool segment_mark_dead(const struct segment *self, uint32_t row)
{
    struct segment_dead *dead = self->dead;
    CHECK(row < dead->capacity);
    uint64_t bit = UINT64_C(1) << (row % 64);
    uint64_t before = atomic_fetch_or_explicit(&dead->words[row / 64], bit, memory_order_relaxed);
    if (before & bit)
        return false;
    const struct segment_row *marked = segment_row_at(self, row);
    uint64_t bytes = mvcc_record_bytes(marked->blob_bytes);
    atomic_fetch_add_explicit(&dead->count, 1, memory_order_relaxed);
    unsigned kind = segment_row_kind(marked);
    if (kind >= SEGMENT_KINDS) /* the row has changed since it was checked */
        return true;
    uint32_t end = atomic_load_explicit(&dead->end_row[kind], memory_order_relaxed);
    while (end <= row && !atomic_compare_exchange_weak(&dead->end_row[kind], &end, row + 1))
        ;
    atomic_fetch_add_explicit(&dead->bytes[kind], bytes, memory_order_release);
    return true;
}

uint64_t segment_dead_bytes(const struct segment *self)
{
    uint64_t bytes = 0;
    for (unsigned kind = 0; kind < SEGMENT_KINDS; kind++)
        bytes += atomic_load_explicit(&self->dead->bytes[kind], memory_order_relaxed);
    return bytes;
}

static err row_file_check(struct segment_name name, struct bytes map, uint32_t *ret_rows,
                          uint64_t *ret_end)
{
    const uint8_t *p = map.data;
    if (map.len < SEGMENT_ROW_HEADER_BYTES || bytes_get_le64(p) != SEGMENT_ROW_MAGIC ||
        bytes_get_le32(p + 8) != crc32c(0, bytes_of(p + 12, SEGMENT_ROW_HEADER_BYTES - 12)) ||
        bytes_get_le32(p + 12) != name.generation || bytes_get_le64(p + 16) != name.first ||
        bytes_get_le64(p + 24) != name.last || bytes_get_le32(p + 40) > 31)
        return ERR_CORRUPT;
    uint32_t rows = bytes_get_le32(p + 32);
    size_t pages = ((size_t)rows + SEGMENT_ROWS_PER_PAGE - 1) / SEGMENT_ROWS_PER_PAGE;
    if (map.len != segment_row_file_bytes(rows))
        return ERR_CORRUPT;
    const uint8_t *crcs = p + SEGMENT_ROW_HEADER_BYTES + pages * SEGMENT_ROW_PAGE_BYTES;
    if (bytes_get_le32(crcs + pages * 4) != crc32c(0, bytes_of(crcs, pages * 4)))
        return ERR_CORRUPT;
    uint32_t before = 0;
    for (unsigned i = 0; i < SEGMENT_COARSE_COUNT; i++) {
        uint32_t at = bytes_get_le32(p + 64 + (size_t)i * 4);
        if (at < before || at > rows)
            return ERR_CORRUPT;
        before = at;
    }
    *ret_rows = rows;
    *ret_end = (uint64_t)bytes_get_le32(p + 36) * 8;
    return OK;
}

err segment_owner_read(struct bytes head, struct segment_owner *ret_owner)
{
    struct segment_header header;
    TRY(segment_header_decode(head, &header));
    *ret_owner = header.owner;
    return OK;
}

err segment_open_sealed(struct segment_name name, struct segment_owner owner, struct bytes map,
                        struct bytes row_map, struct segment_dead *dead,
                        struct segment **ret_segment)
{
    struct segment_header header;
    TRY(segment_header_decode(map, &header));
    if (header.owner.cluster_id != owner.cluster_id || header.owner.member_id != owner.member_id)
        return ERR_MISMATCH;
    if (header.first != name.first || header.generation != name.generation)
        return ERR_CORRUPT;
    CHECK(name.last != SEGMENT_OPEN);
    if (name.last - name.first > SEGMENT_SPAN_MAX)
        return ERR_CORRUPT;
    uint32_t rows;
    uint64_t end;
    TRY(row_file_check(name, row_map, &rows, &end));
    if (end < SEGMENT_HEADER_BYTES || end > map.len || (dead && dead->capacity < rows))
        return ERR_CORRUPT;
    struct segment *self = calloc(1, sizeof(*self));
    CHECK(self != NULL);
    self->name = name;
    self->owner = owner;
    self->synced = header.synced;
    self->nonce = header.nonce;
    self->map = map;
    self->row_map = row_map;
    self->map_memo = pages_memo_new(map.len);
    self->row_memo = pages_memo_new(row_map.len);
    atomic_init(&self->end, end);
    atomic_init(&self->record_bytes, bytes_get_le64(row_map.data + 48));
    atomic_init(&self->row_count, rows);
    const uint8_t *p = row_map.data;
    size_t pages = ((size_t)rows + SEGMENT_ROWS_PER_PAGE - 1) / SEGMENT_ROWS_PER_PAGE;
    self->rows = (const struct segment_row *)(const void *)(p + SEGMENT_ROW_HEADER_BYTES);
    self->page_crcs = (const uint32_t *)(const void *)(p + SEGMENT_ROW_HEADER_BYTES +
                                                       pages * SEGMENT_ROW_PAGE_BYTES);
    self->coarse = malloc(SEGMENT_COARSE_COUNT * sizeof(self->coarse[0]));
    CHECK(self->coarse != NULL);
    memcpy(self->coarse, p + 64, SEGMENT_COARSE_COUNT * sizeof(self->coarse[0]));
    self->coarse_shift = bytes_get_le32(p + 40);
    self->dead = dead ? dead : segment_dead_new(rows);
    self->pages_checked = calloc(pages / 64 + 1, sizeof(self->pages_checked[0]));
    self->group_crcs = calloc(pages * GROUPS_PER_PAGE + 1, sizeof(self->group_crcs[0]));
    CHECK(self->pages_checked != NULL && self->group_crcs != NULL);
    self->refs = 1;
    *ret_segment = self;
    return OK;
}

void segment_free(struct segment *self)
{
    if (!self)
        return;
    if (self->pages) {
        for (struct segment_row **page = self->pages; *page; page++)
            free(*page);
        free(self->pages);
    }
    free(self->map_memo);
    free(self->row_memo);
    free(self->dead);
    free(self->pages_checked);
    free(self->group_crcs);
    free(self->coarse);
    free(self);
}

void segment_unref(struct segment *self)
{
    CHECK(self->refs > 0);
    if (--self->refs == 0) {
        if (self->release)
            self->release(self);
        else
            segment_free(self);
    }
}

struct segment_table *segment_table_new(unsigned count)
{
    size_t pointers = sizeof(struct segment_table) + count * sizeof(struct segment *);
    struct segment_table *self = calloc(1, pointers + count * sizeof(uint64_t));
    CHECK(self != NULL);
    self->firsts = (uint64_t *)(void *)((char *)self + pointers);
    return self;
}

void segment_table_put(struct segment_table *self, struct segment *segment)
{
    self->firsts[self->count] = segment->name.first;
    self->segments[self->count++] = segment;
}

unsigned segment_table_find(const struct segment_table *self, uint64_t seq)
{
    unsigned lo = 0, hi = self->count;
    while (lo < hi) { /* the first that begins behind seq */
        unsigned mid = lo + (hi - lo) / 2;
        if (self->firsts[mid] <= seq)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo && seq <= self->segments[lo - 1]->name.last ? lo - 1 : self->count;
}
