#include "watch/watch_event.h"
#include "base/bug.h"

#include "wire/numbers.h"
#include "wire/splice.h"

/* Fields of mvccpb.Event, of KeyValue, and of WatchResponse. */

/* A tombstone's stored bytes hold the key alone. */
static size_t kv_extra(const struct watch_event *self)
{
    return self->is_delete ? wire_varint_field_size(KV_FIELD_MOD_REVISION, (uint64_t)self->revision)
                           : 0;
}

static size_t event_inner(const struct watch_event *self, size_t kv_bytes, size_t before_bytes)
{
    size_t before = before_bytes ? wire_message_field_size(EVENT_FIELD_PREV_KV, before_bytes) : 0;
    return wire_varint_field_size(EVENT_FIELD_TYPE, self->is_delete) +
           wire_message_field_size(EVENT_FIELD_KV, kv_bytes + kv_extra(self)) + before;
}

size_t watch_event_size(const struct watch_event *self, size_t kv_bytes, size_t before_bytes)
{
    return wire_message_field_size(WATCH_FIELD_EVENTS, event_inner(self, kv_bytes, before_bytes));
}

static uint8_t *put_head(const struct watch_event *self, uint8_t *at)
{
    at = wire_put_prefix(at, WATCH_FIELD_EVENTS, event_inner(self, self->kv.len, self->before.len));
    at = wire_put_varint_field(at, EVENT_FIELD_TYPE, self->is_delete);
    return wire_put_prefix(at, EVENT_FIELD_KV, self->kv.len + kv_extra(self));
}

static uint8_t *put_mid(const struct watch_event *self, uint8_t *at)
{
    if (self->is_delete)
        at = wire_put_varint_field(at, KV_FIELD_MOD_REVISION, (uint64_t)self->revision);
    return self->before.len ? wire_put_prefix(at, EVENT_FIELD_PREV_KV, self->before.len) : at;
}

void watch_event_split(const struct watch_event *self, struct watch_event_parts *ret_parts)
{
    ret_parts->kv = self->kv;
    ret_parts->before = self->before;
    ret_parts->head_len = (unsigned)(put_head(self, ret_parts->head) - ret_parts->head);
    ret_parts->mid_len = (unsigned)(put_mid(self, ret_parts->mid) - ret_parts->mid);
}

static uint8_t *put_bytes(uint8_t *at, struct bytes what)
{
    if (what.len)
        memcpy(at, what.data, what.len);
    return at + what.len;
}

uint8_t *watch_event_put(const struct watch_event *self, uint8_t *out)
{
    out = put_bytes(put_head(self, out), self->kv);
    return put_bytes(put_mid(self, out), self->before);
}

static bool is_creation(const struct revlog_row *change)
{
    return change->kind == MVCC_PUT && change->birth;
}

bool watch_before_is_compacted(const struct revlog_row *change, int64_t floor)
{
    return change->main <= floor && !is_creation(change) && !BUG(watch_prev_kv_below_floor);
}

err watch_before(const struct mvcc_view *view, const struct revlog_row *change, int64_t floor,
                 uint64_t *ret_seq, uint32_t *ret_bytes)
{
    struct revlog_row row = *change;
    *ret_seq = 0;
    *ret_bytes = 0;
    if (is_creation(change) || watch_before_is_compacted(change, floor))
        return OK;
    /* Skip earlier changes of the key within the same revision. */
    while (row.main == change->main) {
        if (row.prev == 0)
            return OK;
        if (row.prev >= row.seq)
            return ERR_CORRUPT;
        TRY(revlog_row(view->log, row.prev, &row, NULL));
    }
    if (row.death)
        return OK;
    *ret_seq = row.seq;
    *ret_bytes = row.blob_bytes;
    return OK;
}

static bool reader_wants(const struct watch_reader *self, const struct revlog_row *row)
{
    unsigned filter = row->kind == MVCC_PUT ? WATCH_NO_PUT : WATCH_NO_DELETE;
    return watch_is_event(row) && row->main >= self->least &&
           (!(self->flags & filter) || BUG(watch_filter_ignored));
}

static err read_record(const struct mvcc_view *view, uint64_t seq, bool unchecked,
                       struct mvcc_record *ret_record)
{
    return unchecked ? revlog_peek(view->log, seq, ret_record, NULL)
                     : mvcc_view_read(view, seq, ret_record, NULL);
}

static err reader_read(const struct watch_reader *self, const struct mvcc_view *view,
                       const struct revlog_row *row, struct watch_event *ret_event, bool *ret_found)
{
    struct mvcc_record record;
    struct bytes key;
    bool unchecked = row->seq == self->unchecked;
    TRY(read_record(view, row->seq, unchecked, &record));
    if (!unchecked) { /* a damaged key must not make the event vanish */
        TRY(mvcc_record_key(&record, &key));
        if (!mvcc_span_has(&self->span, key))
            return OK;
    }
    struct watch_event event = {.seq = row->seq,
                                .revision = row->main,
                                .is_delete = row->kind == MVCC_TOMBSTONE,
                                .is_create = is_creation(row),
                                .kv = record.blob};
    if (self->flags & WATCH_PREV_KV) {
        uint32_t bytes;
        TRY(watch_before(view, row, self->floor, &event.before_seq, &bytes));
        if (event.before_seq) {
            TRY(read_record(view, event.before_seq, unchecked, &record));
            event.before = record.blob;
        }
    }
    *ret_event = event;
    *ret_found = true;
    return OK;
}

struct ahead {
    const struct watch_reader *reader;
    const struct mvcc_view *view;
    uint64_t seq;
};

static err expect_event(const struct watch_reader *self, const struct mvcc_view *view, uint64_t seq)
{
    struct revlog_row row;
    struct mvcc_record record;
    struct bytes key;
    uint64_t before_seq = 0;
    uint32_t bytes;
    TRY(revlog_row(view->log, seq, &row, NULL));
    if (!reader_wants(self, &row))
        return OK;
    TRY(revlog_peek(view->log, seq, &record, NULL));
    TRY(mvcc_record_key(&record, &key));
    if ((self->flags & WATCH_PREV_KV) && mvcc_span_has(&self->span, key))
        TRY(watch_before(view, &row, self->floor, &before_seq, &bytes));
    if (before_seq)
        revlog_expect(view->log, before_seq);
    return OK;
}

void watch_reader_expect(const struct watch_reader *self, const struct mvcc_view *view)
{
    (void)expect_event(self, view, self->next);
}

static bool expect_next(void *ctx)
{
    struct ahead *self = ctx;
    (void)expect_event(self->reader, self->view, self->seq);
    return ++self->seq <= self->view->seq;
}

void watch_reader_look_ahead(const struct watch_reader *self, const struct mvcc_view *view)
{
    if (self->next < view->seq)
        revlog_slice_look_ahead(expect_next, &(struct ahead){self, view, self->next + 1});
}

err watch_reader_next(struct watch_reader *self, const struct mvcc_view *view, unsigned *budget,
                      struct watch_event *ret_event, bool *ret_found)
{
    struct revlog_rows rows;
    *ret_found = false;
    revlog_rows_begin(&rows, view->log, self->next, self->last);
    while (*budget > 0 && !*ret_found) {
        struct revlog_row row;
        bool more;
        TRY(revlog_rows_next(&rows, &row, &more, NULL));
        if (!more) {
            self->next = self->last + 1;
            return OK;
        }
        (*budget)--;
        err e = reader_wants(self, &row) ? reader_read(self, view, &row, ret_event, ret_found) : OK;
        if (err_is(e, ERR_AGAIN))
            watch_reader_look_ahead(self, view);
        TRY(e);
        self->next = row.seq + 1;
    }
    return OK;
}
