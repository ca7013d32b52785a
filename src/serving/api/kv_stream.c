/* RangeStream: a range in chunks that fit the client's pace, all at the seq of the first.
 * A chunk begins with ten keys; a small one doubles the next, a large one halves it.
 * Header, more and count stand in the last message alone. */
#include "api/kv.h"

#include "base/budget.h"
#include "base/check.h"
#include "front/answer.h"
#include "mvcc/range.h"
#include "state/op_metrics.h"
#include "wire/numbers.h"

#define FIRST_CHUNK_KEYS 10
#define BUDGET           2000
/* Chunks are kept small while this much waits for the client. Otherwise each of its unread streams
 * would hold several megabytes. */
#define CONGESTED_BYTES       ((size_t)8 << 20)
#define CONGESTED_CHUNK_BYTES ((size_t)32 << 10)

struct range_stream {
    struct mvcc_range range;
    struct mvcc_pin pin;
    uint64_t item_seq; /* of an item that is still to be added; else 0 */
    struct wire_header header;
    uint64_t chunk_keys; /* wanted of the next message */
    uint64_t keys;       /* in the one being built */
    struct buf kvs;      /* its KeyValues, framed */
    /* A sorted range is first walked to its end, whether or not the client reads, because other
     * sorted ranges may wait for its memory. Only the seqs of its items are kept. */
    bool is_sorted, is_sorting;
    struct buf seqs;
    size_t seqs_sent_bytes;
};

static void stream_release(struct request *request)
{
    struct range_stream *self = request->data;
    mvcc_range_done(&self->range);
    mvcc_pin_drop(request->front->config.pins, &self->pin);
    buf_done(&self->kvs);
    if (request->conn)
        request->conn->base.held_bytes -= self->seqs.len;
    buf_done(&self->seqs);
}

static err sort_slice(struct request *request, const struct mvcc_view *view, unsigned *budget)
{
    struct range_stream *self = request->data;
    enum mvcc_range_step step;
    while (true) {
        TRY(mvcc_range_run(&self->range, view, budget, &step));
        if (step != MVCC_RANGE_ITEM)
            break;
        uint64_t seq = self->range.item.seq;
        TRY(buf_append(&self->seqs, bytes_of(&seq, sizeof(seq))));
        if (request->conn)
            request->conn->base.held_bytes += sizeof(seq);
    }
    self->is_sorting = step != MVCC_RANGE_END;
    if (!self->is_sorting)
        mvcc_range_done(&self->range);
    return OK;
}

/* Sets *ret_seq if the step is an item. */
static err next_item(struct range_stream *self, const struct mvcc_view *view, unsigned *budget,
                     enum mvcc_range_step *ret_step, uint64_t *ret_seq)
{
    if (!self->is_sorted) {
        TRY(mvcc_range_run(&self->range, view, budget, ret_step));
        *ret_seq = self->range.item.seq;
    } else if (self->seqs_sent_bytes == self->seqs.len) {
        *ret_step = MVCC_RANGE_END;
    } else if (*budget == 0) {
        *ret_step = MVCC_RANGE_MORE;
    } else {
        budget_spend(budget, 1);
        memcpy(ret_seq, self->seqs.data + self->seqs_sent_bytes, sizeof(*ret_seq));
        self->seqs_sent_bytes += sizeof(*ret_seq);
        *ret_step = MVCC_RANGE_ITEM;
    }
    return OK;
}

static err add_key(struct range_stream *self, const struct mvcc_view *view)
{
    struct wire_kv kv;
    if (self->is_sorted)
        TRY(mvcc_view_read_key(view, self->item_seq, &kv, &self->range.fault));
    else
        TRY(mvcc_range_item_key(&self->range, view, &kv));
    struct wire_kv plain = answer_strip(&kv);
    size_t inner = wire_kv_size(&plain),
           size = wire_message_field_size(RANGE_ANSWER_FIELD_KVS, inner);
    TRY(buf_reserve(&self->kvs, size));
    wire_put_kv(wire_put_prefix(self->kvs.data + self->kvs.len, RANGE_ANSWER_FIELD_KVS, inner),
                &plain);
    self->kvs.len += size;
    return OK;
}

static err add_whole(struct range_stream *self, const struct mvcc_view *view)
{
    struct mvcc_record record;
    TRY(mvcc_range_read(&self->range, view, self->item_seq, &record));
    size_t size = wire_message_field_size(RANGE_ANSWER_FIELD_KVS, record.blob.len);
    TRY(buf_reserve(&self->kvs, size));
    wire_put_message_field(self->kvs.data + self->kvs.len, RANGE_ANSWER_FIELD_KVS, record.blob);
    self->kvs.len += size;
    return OK;
}

struct sorted_ahead {
    const struct revlog *log;
    struct bytes seqs;
};

static bool expect_sorted(void *ctx)
{
    struct sorted_ahead *self = ctx;
    uint64_t seq;
    memcpy(&seq, self->seqs.data, sizeof(seq));
    revlog_expect(self->log, seq);
    self->seqs = bytes_skip(self->seqs, sizeof(seq));
    return self->seqs.len > 0;
}

static err add_item(struct range_stream *self, const struct mvcc_view *view)
{
    if (self->range.options.keys_only)
        return add_key(self, view);
    err e = add_whole(self, view);
    if (self->seqs_sent_bytes < self->seqs.len) {
        struct sorted_ahead ahead = {view->log,
                                     bytes_skip(buf_bytes(&self->seqs), self->seqs_sent_bytes)};
        revlog_slice_look_ahead(expect_sorted, &ahead);
    }
    return e;
}

/* RangeStreamResponse{range_response{…}}. */
static void send_chunk(struct request *request, bool last)
{
    struct range_stream *self = request->data;
    uint8_t head[WIRE_HEADER_FIELD_BYTES_MAX], tail[32], prefix[16];
    size_t head_len = 0, tail_len = 0;
    if (last) {
        head_len = (size_t)(wire_put_header_field(head, &self->header) - head);
        uint8_t *at = wire_put_varint_field(tail, RANGE_ANSWER_FIELD_MORE, self->range.more);
        tail_len =
            (size_t)(wire_put_varint_field(at, RANGE_ANSWER_FIELD_COUNT, self->range.count) - tail);
    }
    size_t inner = head_len + self->kvs.len + tail_len;
    struct bytes parts[] = {
        bytes_of(prefix,
                 (size_t)(wire_put_prefix(prefix, RANGE_STREAM_FIELD_ANSWER, inner) - prefix)),
        bytes_of(head, head_len),
        buf_bytes(&self->kvs),
        bytes_of(tail, tail_len),
    };
    request_send(request, parts, 4);
    uint64_t limit = request->front->config.max_request_bytes;
    if (self->kvs.len < limit / 2 && self->keys == self->chunk_keys)
        self->chunk_keys *= 2;
    else if (self->kvs.len > limit * 2 && self->chunk_keys > 1)
        self->chunk_keys /= 2;
    buf_done(&self->kvs); /* only the copy in the output counts against the front's bounds */
    self->keys = 0;
}

static size_t chunk_bytes(const struct request *request)
{
    if (request->conn && rpc_conn_unsent_bytes(request->conn->base.rpc) > CONGESTED_BYTES)
        return CONGESTED_CHUNK_BYTES;
    return request->front->config.max_request_bytes * 2;
}

/* Runs one slice. Sets *ret_end at the end of the range. */
static err fill_chunk(struct request *request, const struct mvcc_view *view, unsigned *budget,
                      bool *ret_full, bool *ret_end)
{
    struct range_stream *self = request->data;
    size_t enough_bytes = chunk_bytes(request);
    while (true) {
        if (self->item_seq) {
            TRY(add_item(self, view));
            self->item_seq = 0;
            self->keys++;
        }
        enum mvcc_range_step step;
        *ret_full = self->keys >= self->chunk_keys || self->kvs.len > enough_bytes;
        if (*ret_full)
            return OK;
        uint64_t seq = 0;
        TRY(next_item(self, view, budget, &step, &seq));
        *ret_end = step == MVCC_RANGE_END;
        if (step != MVCC_RANGE_ITEM)
            return OK;
        self->item_seq = seq;
    }
}

static bool stream_job(struct request *request)
{
    struct range_stream *self = request->data;
    struct front *front = request->front;
    if (!self->is_sorting && !request_writable(request)) {
        list_remove(&request->node); /* until the call is writable again */
        return true;
    }
    struct revlog_slice slice;
    unsigned budget = BUDGET;
    front_slice_begin(request, &slice, &budget);
    bool full = false, end = false;
    err e = mvcc_pin_touch(&self->pin, io_loop_now_ms(front->config.loop));
    if (err_ok(e) && self->is_sorting)
        e = sort_slice(request, front_view(front)->mvcc, &budget);
    else if (err_ok(e))
        e = fill_chunk(request, front_view(front)->mvcc, &budget, &full, &end);
    e = revlog_slice_end(&slice, e);
    mvcc_range_pause(&self->range);
    if (e.code) {
        mvcc_range_done(&self->range); /* the request stays until the client has read the error */
        request_fail(request, e);
        return false;
    }
    if (full || end)
        send_chunk(request, end);
    if (!end)
        return true;
    request_finish(request);
    return false;
}

/* Returns true if it has to begin again after a fetch. */
static bool begin_job(struct request *request)
{
    const Etcdserverpb__RangeRequest *range = (const void *)request->message;
    struct front *front = request->front;
    const struct replica_view *view = front_view(front);
    struct revlog_slice slice;
    unsigned budget = 1;
    uint64_t seq = 0;
    front_slice_begin(request, &slice, &budget);
    err e = revlog_slice_end(&slice, mvcc_view_seq_for_client(view->mvcc, range->revision, &seq));
    if (e.code)
        request_fail(request, e);
    if (e.code || slice.miss)
        return err_ok(e);
    struct range_stream *self = ARENA_NEW(&request->arena, struct range_stream);
    request_pin(request, seq, &self->pin);
    metric_add(&op_ranges, 1);
    struct mvcc_range_options options = kv_range_options(front, range);
    mvcc_range_init(&self->range, &options, seq);
    self->header = request_header(request, view, view->mvcc->revision);
    self->is_sorted = self->is_sorting = options.target != MVCC_TARGET_KEY;
    self->chunk_keys = FIRST_CHUNK_KEYS;
    buf_init(&self->kvs, 0);
    request->data = self;
    request->release = stream_release;
    front_add_job(request, stream_job);
    return false;
}

static bool begin_again(struct request *request)
{
    return kv_is_still_permitted(request) && begin_job(request);
}

static void stream_begin(struct request *request)
{
    if (begin_job(request))
        front_add_job(request, begin_again);
}

static void stream_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else
        stream_begin(request);
}

/* etcd refuses every explicit order except ascending keys. A target without an order passes and
 * means ascending, as in a unary range. */
static bool has_custom_order(const Etcdserverpb__RangeRequest *range)
{
    if (range->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND)
        return range->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
    return range->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
}

err kv_check_stream(const Etcdserverpb__RangeRequest *range)
{
    TRY(kv_check_range(range));
    if (has_custom_order(range))
        return ERR_STREAM_SORT;
    if (kv_range_has_filters(range))
        return ERR_STREAM_REVISION_FILTER;
    return OK;
}

void kv_range_stream(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *range = (const void *)message;
    err e = kv_check_stream(range);
    if (e.code)
        request_fail(request, e);
    else if (range->serializable)
        stream_begin(request);
    else
        front_read_barrier(request->front, request, stream_after_barrier);
}
