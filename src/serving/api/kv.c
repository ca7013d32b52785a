#include "api/kv.h"

#include "api/page_counts.h"
#include "api/propose.h"
#include "api/quota.h"
#include "api/services.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/prefetch.h"
#include "conns/bounds.h"
#include "etcdserverpb_internal.pb-c.h"
#include "front/answer.h"
#include "mvcc/store.h"
#include "state/op_metrics.h"
#include "state/request.h"
#include "state/txn.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <stdlib.h>

/* ── Range ──────────────────────────────────────────────────────────────────────────────────── */

/* RangeResponse without its header: walk, more, count. */
static size_t range_tail_size(const struct answer_walk *walk)
{
    return wire_varint_field_size(RANGE_ANSWER_FIELD_MORE, walk->more) +
           wire_varint_field_size(RANGE_ANSWER_FIELD_COUNT, walk->count);
}

static void range_tail_put(struct answer *answer, const struct answer_walk *walk)
{
    size_t size = range_tail_size(walk);
    if (size == 0)
        return;
    uint8_t *at = answer_literal(answer, size);
    at = wire_put_varint_field(at, RANGE_ANSWER_FIELD_MORE, walk->more);
    wire_put_varint_field(at, RANGE_ANSWER_FIELD_COUNT, walk->count);
}

static void put_header(struct answer *answer, const struct wire_header *header)
{
    wire_put_header_field(answer_literal(answer, wire_header_field_size(header)), header);
}

/* Whether the page holds every key of the range up to the page's last key. */
static bool page_is_plain(const struct mvcc_range_options *options)
{
    return options->target == MVCC_TARGET_KEY && options->order != MVCC_ORDER_DESCEND &&
           !mvcc_range_has_filters(options);
}

/* A response around at most one walk: header, what the call puts before and after it. */
struct walk_answer {
    struct wire_header header;
    struct answer_walk *walk; /* NULL: none */
    int64_t deleted;
};

static void note_page(struct request *request, const struct answer_walk *walk)
{
    if (walk->more && walk->last_key.len && page_is_plain(&walk->options))
        page_counts_put(service_state(request->front, &kv_service), walk->seq, &walk->options.span,
                        walk->last_key, walk->count - walk->items);
}

static void recall_page(struct request *request, uint64_t seq, struct mvcc_range_options *options)
{
    const struct page_count *page =
        page_counts_get(service_state(request->front, &kv_service), seq, &options->span);
    if (!page)
        return;
    options->known_from = arena_copy(&request->arena, bytes_of(page->from, page->from_len));
    options->known_count = page->count;
}

static void compose_range(struct answer *answer, void *ctx)
{
    struct walk_answer *self = ctx;
    note_page(answer_request(answer), self->walk);
    put_header(answer, &self->header);
    answer_splice(answer, self->walk);
    range_tail_put(answer, self->walk);
}

/* The commonest read is that of one key with a small value. It needs no general answer. */
struct one_key {
    bool is_read;
    struct bytes blob; /* empty: there is no such key */
};

static err range_begin(const struct request *request, const struct mvcc_view *view,
                       int64_t revision, const struct mvcc_range_options *options,
                       uint64_t *ret_seq, struct one_key *ret_key)
{
    TRY(mvcc_view_seq_for_client(view, revision, ret_seq));
    if (options->span.kind != MVCC_SPAN_KEY || !page_is_plain(options) || options->keys_only ||
        options->count_only)
        return OK;
    struct mvcc_state state;
    struct mvcc_record record = {0};
    bool found;
    TRY(mvcc_view_find(view, options->span.key, *ret_seq, &state, &found, NULL));
    if (found && !answer_is_small(request, state.blob_bytes))
        return OK;
    if (found)
        TRY(mvcc_view_read(view, state.seq, &record, NULL));
    *ret_key = (struct one_key){.is_read = true, .blob = record.blob};
    return OK;
}

static void answer_one_key(struct request *request, const struct wire_header *header,
                           struct bytes blob)
{
    bool found = blob.len > 0;
    prefetch_start(blob);
    uint8_t head[WIRE_HEADER_FIELD_BYTES_MAX + 1 + VARINT_BYTES_MAX], count[1 + VARINT_BYTES_MAX];
    uint8_t *head_end = wire_put_header_field(head, header);
    if (found)
        head_end = wire_put_prefix(head_end, RANGE_ANSWER_FIELD_KVS, blob.len);
    const struct bytes parts[] = {
        bytes_of(head, (size_t)(head_end - head)),
        blob,
        bytes_of(count,
                 (size_t)(wire_put_varint_field(count, RANGE_ANSWER_FIELD_COUNT, 1) - count)),
    };
    request_answer(request, parts, found ? 3 : 1);
}

/* Returns true if it has to begin again after a fetch. */
static bool range_job(struct request *request)
{
    const Etcdserverpb__RangeRequest *range = (const void *)request->message;
    const struct replica_view *view = front_view(request->front);
    struct mvcc_range_options options = kv_range_options(request->front, range);
    struct revlog_slice slice;
    struct one_key one = {0};
    unsigned budget = 1;
    uint64_t seq = 0;
    front_slice_begin(request, &slice, &budget);
    err e = revlog_slice_end(
        &slice, range_begin(request, view->mvcc, range->revision, &options, &seq, &one));
    if (e.code)
        request_fail(request, e);
    if (e.code || slice.miss)
        return err_ok(e);
    metric_add(&op_ranges, 1);
    struct wire_header header = request_header(request, view, view->mvcc->revision);
    if (one.is_read) {
        answer_one_key(request, &header, one.blob);
        return false;
    }
    if (seq != view->mvcc->seq)
        recall_page(request, seq, &options);
    struct walk_answer *ctx = ARENA_NEW(&request->arena, struct walk_answer);
    ctx->header = header;
    struct answer *answer = answer_new(request);
    ctx->walk = answer_walk(answer, &options, seq, RANGE_ANSWER_FIELD_KVS);
    answer_start(answer, compose_range, ctx);
    return false;
}

static bool range_again(struct request *request)
{
    return kv_is_still_permitted(request) && range_job(request);
}

static void range_read(struct request *request)
{
    request->range_ns = clock_mono_ns();
    if (range_job(request))
        front_add_job(request, range_again);
}

static void range_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else
        range_read(request);
}

static void kv_range(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *range = (const void *)message;
    const struct replica_view *view = front_view(request->front);
    if (replica_view_awaits_promotion(view) && !range->serializable) {
        request_fail(request, replica_view_learner_refusal(view));
        return;
    }
    err e = kv_check_range(range);
    if (e.code)
        request_fail(request, e);
    else if (range->serializable)
        range_read(request);
    else
        front_read_barrier(request->front, request, range_after_barrier);
}

/* ── Put, DeleteRange, Compact ──────────────────────────────────────────────────────────────── */

static void compose_put(struct answer *answer, void *ctx)
{
    struct walk_answer *self = ctx;
    put_header(answer, &self->header);
    if (self->walk)
        answer_splice(answer, self->walk);
}

void kv_answer_header(struct request *request, int64_t revision)
{
    struct wire_header header = request_header(request, front_view(request->front), revision);
    uint8_t bytes[WIRE_HEADER_FIELD_BYTES_MAX];
    struct bytes part = bytes_of(bytes, (size_t)(wire_put_header_field(bytes, &header) - bytes));
    request_answer(request, &part, 1);
}

static void put_done(struct request *request, const struct replica_reply *reply)
{
    const struct state_result *result = &reply->result;
    const struct mvcc_span *span = request->data;
    if (result->error.code) {
        request_fail(request, result->error);
        return;
    }
    if (!span) {
        kv_answer_header(request, result->revision);
        return;
    }
    struct walk_answer *ctx = ARENA_NEW(&request->arena, struct walk_answer);
    ctx->header = request_header(request, front_view(request->front), result->revision);
    struct mvcc_range_options options = {.span = *span, .skip_count = true};
    struct answer *answer = answer_new_of_write(request);
    ctx->walk = answer_walk(answer, &options, result->op.seq, PUT_ANSWER_FIELD_PREV_KV);
    answer_start(answer, compose_put, ctx);
}

/* Copies a request's span, so that the span outlives the message. */
static struct mvcc_span *keep_span(struct request *request, ProtobufCBinaryData key,
                                   ProtobufCBinaryData end)
{
    struct mvcc_span *span = ARENA_NEW(&request->arena, struct mvcc_span);
    *span = mvcc_span_of(arena_copy(&request->arena, bytes_of_field(key)),
                         arena_copy(&request->arena, bytes_of_field(end)));
    return span;
}

static void propose_put(struct request *request)
{
    propose_request(request, ENTRY_FIELD_PUT, put_done);
}

static void kv_put(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__PutRequest *put = (const void *)message;
    if (!quota_admits(request, put_cost(put)))
        return;
    err e = kv_check_put(put);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    if (put->prev_kv)
        request->data = keep_span(request, put->key, (ProtobufCBinaryData){0, NULL});
    kv_damage_check_put(request, put, propose_put);
}

static void compose_delete(struct answer *answer, void *ctx)
{
    struct walk_answer *self = ctx;
    put_header(answer, &self->header);
    size_t size = wire_varint_field_size(DELETE_ANSWER_FIELD_DELETED, (uint64_t)self->deleted);
    if (size)
        wire_put_varint_field(answer_literal(answer, size), DELETE_ANSWER_FIELD_DELETED,
                              (uint64_t)self->deleted);
    if (self->walk)
        answer_splice(answer, self->walk);
}

static void delete_done(struct request *request, const struct replica_reply *reply)
{
    const struct state_result *result = &reply->result;
    const struct mvcc_span *span = request->data;
    if (result->error.code) {
        request_fail(request, result->error);
        return;
    }
    struct walk_answer *ctx = ARENA_NEW(&request->arena, struct walk_answer);
    ctx->header = request_header(request, front_view(request->front), result->revision);
    ctx->deleted = result->op.deleted;
    struct answer *answer = answer_new_of_write(request);
    if (span && ctx->deleted) {
        struct mvcc_range_options options = {.span = *span, .skip_count = true};
        ctx->walk = answer_walk(answer, &options, result->op.seq, DELETE_ANSWER_FIELD_PREV_KVS);
    }
    answer_start(answer, compose_delete, ctx);
}

static void kv_delete_range(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__DeleteRangeRequest *del = (const void *)message;
    err e = kv_check_delete(del);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    kv_spare_v2(request, (ProtobufCMessage *)(uintptr_t)message);
    if (del->prev_kv)
        request->data = keep_span(request, del->key, del->range_end);
    propose_request(request, ENTRY_FIELD_DELETE_RANGE, delete_done);
}

static void compact_done(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        kv_answer_header(request, reply->result.revision);
}

/* The compacted revision itself can be read, so it must not be one that a forced start has skipped.
 * Such a compaction goes to the gap's last revision, and drops the same history. Returns true if it
 * has to ask again after a fetch. */
static bool propose_compaction(struct request *request)
{
    Etcdserverpb__CompactionRequest *compaction = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct revlog_slice slice;
    unsigned budget = 1;
    int64_t gap_end = 0;
    front_slice_begin(request, &slice, &budget);
    /* Damage is no reason to keep history. */
    if (err_ok(
            revlog_slice_end(&slice, mvcc_view_find_gap(view, compaction->revision, &gap_end))) &&
        slice.miss)
        return true;
    if (gap_end) {
        compaction->revision = gap_end - 1;
        request->raw = wire_encode_arena(&compaction->base, &request->arena);
        request->canonical = true;
    }
    propose_request(request, ENTRY_FIELD_COMPACTION, compact_done);
    return false;
}

static void kv_compact(struct request *request, const ProtobufCMessage *message)
{
    Etcdserverpb__CompactionRequest *compaction =
        ARENA_NEW(&request->arena, Etcdserverpb__CompactionRequest);
    *compaction = *(const Etcdserverpb__CompactionRequest *)(const void *)message;
    request->data = compaction;
    request->until_swept = compaction->physical;
    if (propose_compaction(request))
        front_add_job(request, propose_compaction);
}

static void *page_counts_open(struct front *front)
{
    struct page_counts *counts = calloc(1, sizeof(*counts));
    CHECK(counts);
    return counts;
}

/* ── Refusals ────────────────────────────────────────────────────────────────────────────────── */

/* As in etcd, an error in the request itself comes before a lack of permission. */
static void refuse(struct request *request, err malformed, err why)
{
    request_fail(request, malformed.code ? malformed : why);
}

static void refuse_range(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse(request, kv_check_range((const void *)message), why);
}

static void refuse_stream(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse(request, kv_check_stream((const void *)message), why);
}

static void refuse_put(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse(request, kv_check_put((const void *)message), why);
}

static void refuse_delete(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse(request, kv_check_delete((const void *)message), why);
}

static void refuse_txn(struct request *request, const ProtobufCMessage *message, err why)
{
    uint64_t ops_max = request->front->config.max_txn_ops;
    refuse(request, kv_check_txn((const void *)message, ops_max), why);
}

static const struct method methods[] = {
    {.name = "Range",
     METHOD_TYPES(etcdserverpb__range_request, etcdserverpb__range_response, AUTH_RULE_RANGE),
     .run = kv_range,
     .refuse = refuse_range,
     .gateway = "/v3/kv/range",
     .keeps = true,
     .on_learner = true,
     .duration_label = "Range"},
    {.name = "RangeStream",
     METHOD_TYPES(etcdserverpb__range_request, etcdserverpb__range_stream_response,
                  AUTH_RULE_RANGE),
     .run = kv_range_stream,
     .refuse = refuse_stream,
     .server_streams = true,
     .keeps = true},
    {.name = "Put",
     METHOD_TYPES(etcdserverpb__put_request, etcdserverpb__put_response, AUTH_RULE_PUT),
     .run = kv_put,
     .refuse = refuse_put,
     .gateway = "/v3/kv/put",
     .duration_label = "Put"},
    {.name = "DeleteRange",
     METHOD_TYPES(etcdserverpb__delete_range_request, etcdserverpb__delete_range_response,
                  AUTH_RULE_DELETE),
     .run = kv_delete_range,
     .refuse = refuse_delete,
     .gateway = "/v3/kv/deleterange",
     .duration_label = "DeleteRange"},
    {.name = "Txn",
     METHOD_TYPES(etcdserverpb__txn_request, etcdserverpb__txn_response, AUTH_RULE_TXN),
     .run = kv_txn,
     .refuse = refuse_txn,
     .gateway = "/v3/kv/txn",
     .keeps = true,
     .duration_label = "Txn"},
    {.name = "Compact",
     METHOD_TYPES(etcdserverpb__compaction_request, etcdserverpb__compaction_response,
                  AUTH_RULE_ROOT),
     .run = kv_compact,
     .checked_fresh = true,
     .gateway = "/v3/kv/compaction",
     .duration_label = "Compaction"},
    {0},
};

const struct service kv_service = {
    .name = "etcdserverpb.KV",
    .methods = methods,
    .open = page_counts_open,
    .close = free,
};
