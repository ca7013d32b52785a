#include "revlog/cleaning.h"

#include "base/check.h"
#include "base/crc.h"
#include "base/pages.h"

#define DEAD_MAGIC        UINT64_C(0x3144454441524f43) /* CORADED1 */
#define DEAD_HEADER_BYTES 48

/* Passing over a dropped row takes about as long as copying so many bytes. */
#define DROPPED_ROW_BYTES 8

struct use {
    uint64_t useful; /* bytes of records that a cleaning would keep, at most */
    uint64_t waste;
    bool due;
    bool small;
};

/* The size of a result without any record. */
static uint64_t empty_bytes(void)
{
    return SEGMENT_HEADER_BYTES + mvcc_frame_bytes(&(struct mvcc_frame){0});
}

/* How many of a kind's dead_bytes may lie above its limit. A sweep marks records long before it
 * reports its floor, and deletions wait for two checkpoints. If these counted as waste, they would
 * all be copied into one huge segment, for nothing. */
static uint64_t held_bytes(const struct segment *segment, unsigned kind, uint64_t limit,
                           uint64_t dead_bytes)
{
    if (dead_bytes == 0 || limit >= segment->name.last)
        return 0;
    uint32_t row = segment_row_find(segment, limit + 1), bad;
    if (row == 0 || !err_ok(segment_row_check_around(segment, row, &bad)))
        return dead_bytes;
    if (row >= atomic_load(&segment->dead->end_row[kind]))
        return 0;
    uint64_t above = segment->end - (uint64_t)segment_row_at(segment, row)->offset8 * 8;
    return above < dead_bytes ? above : dead_bytes;
}

static struct use use_of(const struct segment *segment, const struct cleaning_limits *limits)
{
    uint64_t end = segment->end, dead = 0, held = 0;
    for (unsigned kind = 0; kind < SEGMENT_KINDS; kind++) {
        uint64_t bytes = atomic_load(&segment->dead->bytes[kind]);
        dead += bytes;
        held += held_bytes(segment, kind, limits->drop_up_to[kind], bytes);
    }
    struct use use = {.useful = segment->record_bytes - (dead - held)};
    uint64_t result = empty_bytes() + use.useful;
    use.waste = end > result ? end - result : 0;
    /* Earlier releases left segments with gigabytes of dead records. Such a segment waits until
     * they can go, or its result would be as huge. */
    use.due = use.waste * 100 > (uint64_t)limits->dead_percent * end && held <= SEGMENT_BYTES_LARGE;
    use.small = use.useful <= limits->small_bytes;
    return use;
}

bool cleaning_pick(const struct segment_table *table, const struct cleaning_limits *limits,
                   struct cleaning_plan *ret_plan)
{
    bool found = false;
    struct cleaning_plan best = {0};
    for (unsigned first = 0; first < table->count; first++) {
        uint64_t useful = 0, input_bytes = 0;
        bool due = false;
        for (unsigned i = first; i < table->count && i - first < CLEANING_RUN_MAX; i++) {
            const struct segment *segment = table->segments[i];
            if (segment->name.last == SEGMENT_OPEN ||
                segment->name.last - table->segments[first]->name.first > SEGMENT_SPAN_MAX)
                break;
            struct use use = use_of(segment, limits);
            if (use.due && limits->oldest_only) {
                *ret_plan = (struct cleaning_plan){i, 1, use.waste};
                return true;
            }
            if (!use.due && (!use.small || limits->oldest_only))
                break;
            if (i > first && useful + use.useful > limits->segment_bytes)
                break;
            useful += use.useful;
            input_bytes += segment->end;
            due = due || use.due;
            uint64_t result_bytes = empty_bytes() + useful;
            uint64_t gain = input_bytes > result_bytes ? input_bytes - result_bytes : 0;
            if ((due || i > first) && (!found || gain > best.gain_bytes)) {
                best = (struct cleaning_plan){first, i - first + 1, gain};
                found = true;
            }
        }
    }
    if (found)
        *ret_plan = best;
    return found;
}

bool cleaning_has_dead_value(const struct segment *segment)
{
    return atomic_load(&segment->dead->bytes[MVCC_PUT]) ||
           atomic_load(&segment->dead->bytes[MVCC_BUCKET_PUT]);
}

bool cleaning_plan_one(const struct segment_table *table, unsigned index,
                       const struct cleaning_limits *limits, struct cleaning_plan *ret_plan)
{
    struct use use = use_of(table->segments[index], limits);
    if (!use.due && !cleaning_has_dead_value(table->segments[index]))
        return false;
    *ret_plan = (struct cleaning_plan){index, 1, use.waste};
    return true;
}

void cleaning_run_init(struct cleaning_run *self, const struct segment_table *table,
                       const struct cleaning_plan *plan, const struct cleaning_limits *limits)
{
    CHECK(plan->count > 0 && plan->count <= CLEANING_RUN_MAX);
    CHECK(plan->first + plan->count <= table->count);
    CHECK(limits->drop_up_to[MVCC_TOMBSTONE] <= limits->drop_up_to[MVCC_PUT] &&
          limits->drop_up_to[MVCC_BUCKET_DELETE] <= limits->drop_up_to[MVCC_BUCKET_PUT]);
    *self = (struct cleaning_run){.count = plan->count};
    memcpy(self->drop_up_to, limits->drop_up_to, sizeof(self->drop_up_to));
    for (unsigned i = 0; i < plan->count; i++) {
        self->inputs[i] = table->segments[plan->first + i];
        self->result_bytes += self->inputs[i]->end;
    }
    /* An input may end without the frame that the result needs. */
    self->result_bytes = plan->gain_bytes ? self->result_bytes - plan->gain_bytes
                                          : self->result_bytes + empty_bytes();
}

uint64_t cleaning_run_save_floor(const struct cleaning_run *self, enum mvcc_kind kind)
{
    uint64_t last = self->inputs[self->count - 1]->name.last;
    return last < self->drop_up_to[kind] ? last : self->drop_up_to[kind];
}

struct segment_name cleaning_run_name(const struct cleaning_run *self)
{
    uint32_t generation = 0;
    for (unsigned i = 0; i < self->count; i++)
        if (self->inputs[i]->name.generation > generation)
            generation = self->inputs[i]->name.generation;
    return (struct segment_name){self->inputs[0]->name.first,
                                 self->inputs[self->count - 1]->name.last, generation + 1};
}

uint64_t cleaning_run_bytes(const struct cleaning_run *self)
{
    return self->result_bytes;
}

struct bytes cleaning_run_window(const struct cleaning_run *self, uint64_t budget_bytes)
{
    const struct segment *from = self->inputs[self->input];
    if (self->row == segment_row_count(from))
        return BYTES_NONE;
    const struct segment_row *row = segment_row_at(from, self->row);
    /* Half of a due segment is usually dead. */
    return pages_part(from->map, (uint64_t)row->offset8 * 8,
                      mvcc_record_bytes(row->blob_bytes) + 2 * budget_bytes);
}

/* Fails: ERR_AGAIN if the record stays, and lies outside the window; ERR_CORRUPT. */
static err copy_row(struct cleaning_run *self, const struct segment *from, struct bytes window,
                    struct segment_writer *writer)
{
    const struct segment_row *row = segment_row_at(from, self->row);
    uint64_t seq = segment_row_seq(from, self->row);
    bool dead = segment_dead_get(from->dead, self->row);
    unsigned kind = segment_row_kind(row);
    if (kind >= SEGMENT_KINDS)
        return ERR_CORRUPT;
    bool must_stay = dead && seq > self->drop_up_to[kind];
    if (dead && !must_stay)
        return OK;
    struct bytes place = segment_record_place(from, self->row);
    if (place.len && (place.len > window.len ||
                      (uintptr_t)place.data - (uintptr_t)window.data > window.len - place.len))
        return ERR_AGAIN;
    struct mvcc_record record;
    TRY(segment_record_read(from, self->row, &record));
    uint32_t at = writer->rows;
    /* The plan is too small only if a row was misread when it was marked. */
    if (empty_bytes() + writer->record_bytes + mvcc_record_bytes(record.blob.len) >
        self->result_bytes)
        return ERR_CORRUPT;
    CHECK(segment_writer_record(writer, &record));
    if (must_stay)
        segment_mark_dead(writer->segment, at);
    return OK;
}

err cleaning_run_copy(struct cleaning_run *self, struct segment_writer *writer,
                      uint64_t budget_bytes)
{
    CHECK(!self->done);
    const struct bytes window = cleaning_run_window(self, budget_bytes);
    bool checked = false; /* the group of self->row, in this slice */
    uint64_t rows = 0;
    while (self->input < self->count) {
        const struct segment *from = self->inputs[self->input];
        if (self->row == segment_row_count(from)) {
            self->input++;
            self->row = 0;
            continue;
        }
        if (segment_writer_planned(writer).len >= budget_bytes ||
            rows++ > budget_bytes / DROPPED_ROW_BYTES)
            return OK;
        if (!checked || self->row % SEGMENT_ROWS_PER_GROUP == 0)
            TRY(segment_row_check(from, self->row));
        checked = true;
        err e = copy_row(self, from, window, writer);
        if (!err_ok(e))
            return err_is(e, ERR_AGAIN) ? OK : e;
        self->row++;
    }
    struct mvcc_frame end = {.seq = self->inputs[self->count - 1]->name.last};
    CHECK(segment_writer_frame(writer, &end));
    self->done = true;
    return OK;
}

err cleaning_run_carry(const struct cleaning_run *self, struct segment *result, uint32_t *row,
                       uint32_t budget, bool *ret_more)
{
    uint32_t count = segment_row_count(result);
    unsigned input = 0;
    for (; *row < count && budget; (*row)++, budget--) {
        TRY(segment_row_check(result, *row));
        uint64_t seq = segment_row_seq(result, *row);
        while (self->inputs[input]->name.last < seq)
            input++;
        const struct segment *from = self->inputs[input];
        uint32_t i = segment_row_find(from, seq);
        if (i >= segment_row_count(from) || segment_row_seq(from, i) != seq)
            return ERR_CORRUPT; /* it was there when it was copied */
        TRY(segment_row_check(from, i));
        if (segment_dead_get(from->dead, i))
            segment_mark_dead(result, *row);
    }
    *ret_more = *row < count;
    return OK;
}

size_t dead_file_bytes(const struct segment *segment)
{
    return DEAD_HEADER_BYTES + ((size_t)segment_row_count(segment) + 63) / 64 * 8;
}

void dead_file_encode(const struct segment *segment, const struct dead_file *about, struct buf *out)
{
    uint64_t behind = about->synced > about->floor ? about->synced - about->floor : 0;
    uint32_t rows = segment_row_count(segment);
    size_t words = ((size_t)rows + 63) / 64;
    size_t bytes = dead_file_bytes(segment);
    CHECK(err_ok(buf_reserve(out, bytes)));
    uint8_t *p = out->data + out->len;
    memset(p, 0, DEAD_HEADER_BYTES);
    bytes_put_le64(p, DEAD_MAGIC);
    bytes_put_le32(p + 12, segment->name.generation);
    bytes_put_le64(p + 16, segment->name.first);
    bytes_put_le64(p + 24, segment->name.last);
    bytes_put_le64(p + 32, about->floor);
    bytes_put_le32(p + 40, rows);
    bytes_put_le32(p + 44, behind < UINT32_MAX ? (uint32_t)behind : UINT32_MAX);
    for (size_t i = 0; i < words; i++)
        bytes_put_le64(p + DEAD_HEADER_BYTES + i * 8,
                       atomic_load_explicit(&segment->dead->words[i], memory_order_relaxed));
    bytes_put_le32(p + 8, crc32c(0, bytes_of(p + 12, bytes - 12)));
    out->len += bytes;
}

void dead_words_apply(struct segment *segment, uint32_t rows, struct bytes words)
{
    uint32_t count = segment_row_count(segment);
    if (rows > count)
        rows = count;
    for (uint32_t row = 0; row < rows && row / 64 * 8 < words.len; row++) {
        uint64_t word = bytes_get_le64(words.data + (size_t)(row / 64) * 8);
        if (!word) {
            row |= 63;
            continue;
        }
        if (word >> (row % 64) & 1)
            segment_mark_dead(segment, row);
    }
}

err dead_file_check(const struct segment *segment, struct bytes file)
{
    const uint8_t *p = file.data;
    uint32_t rows = segment_row_count(segment);
    size_t bytes = dead_file_bytes(segment);
    if (file.len != bytes || bytes_get_le64(p) != DEAD_MAGIC ||
        bytes_get_le32(p + 8) != crc32c(0, bytes_of(p + 12, bytes - 12)) ||
        bytes_get_le32(p + 12) != segment->name.generation ||
        bytes_get_le64(p + 16) != segment->name.first ||
        bytes_get_le64(p + 24) != segment->name.last || bytes_get_le32(p + 40) != rows)
        return ERR_CORRUPT;
    return bytes_get_le64(p + 32) > UINT64_MAX - UINT32_MAX ? ERR_CORRUPT : OK;
}

err dead_file_apply(struct segment *segment, struct bytes file, struct dead_file *ret_about)
{
    TRY(dead_file_check(segment, file));
    uint64_t floor = bytes_get_le64(file.data + 32);
    dead_words_apply(segment, segment_row_count(segment), bytes_skip(file, DEAD_HEADER_BYTES));
    *ret_about = (struct dead_file){floor, floor + bytes_get_le32(file.data + 44)};
    return OK;
}
