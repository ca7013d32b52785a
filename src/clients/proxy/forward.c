#include "proxy/forward.h"

#include "base/check.h"
#include "base/list_append.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/cache.h"
#include "proxy/methods.h"
#include "proxy/namespace.h"
#include "proxy/peek.h"
#include "proxy/proxy_bounds.h"
#include "proxy/registration.h"
#include "wire/binary.h"
#include "wire/decode.h"
#include "wire/encode.h"
#include "wire/txn.h"

#include <stdlib.h>

#define CONN_CALLS_MAX          1024
#define CONN_ANSWER_BYTES_SHORT ((size_t)1 << 20) /* while memory is short */
#define CALL_BYTES              2048              /* what a call takes beside its request */
#define STALE_RETRY_MS          25
#define STALE_ANSWERS_MAX       40

struct forwarder {
    struct cache *cache;
    struct list queues;
    /* The sums over all connections. */
    size_t in_flight, request_bytes, answer_bytes;
};

struct forward {
    struct proxy_call call;
    struct list node; /* in one of the queue's lists */
    unsigned flags;   /* enum proxy_method_flag, for this very request */
    struct bytes request;
    void *request_memory;
    struct buf rewritten; /* if not empty, it is sent in place of the request */
    struct relay_call *relayed;
    struct payload *answer;
    size_t request_bytes; /* counted in the queue */
    size_t answer_bytes;  /* counted there while it is relayed */

    bool lists_proxies; /* a MemberList, relayed as a Range */
    bool cacheable;
    struct cache_ticket ticket;
    int64_t revision_min; /* an answer from before it is not passed on */
    unsigned stale_answers;
};

/* ---- writes and the cache --------------------------------------------------------------- */

static void note_write(struct cache *cache, const ProtobufCMessage *request, int64_t revision);

static void note_ops(struct cache *cache, Etcdserverpb__RequestOp **ops, size_t count,
                     int64_t revision)
{
    /* The cases of the oneof share one pointer. */
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET)
            note_write(cache, (const ProtobufCMessage *)ops[i]->request_put, revision);
}

static void note_write(struct cache *cache, const ProtobufCMessage *request, int64_t revision)
{
    if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        const Etcdserverpb__PutRequest *put = (const void *)request;
        cache_key_changed(cache, bytes_of_field(put->key), revision);
    } else if (request->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        const Etcdserverpb__DeleteRangeRequest *delete = (const void *)request;
        if (delete->range_end.len)
            cache_all_changed(cache, revision);
        else
            cache_key_changed(cache, bytes_of_field(delete->key), revision);
    } else if (request->descriptor == &etcdserverpb__txn_request__descriptor) {
        const Etcdserverpb__TxnRequest *txn = (const void *)request;
        note_ops(cache, txn->success, txn->n_success, revision);
        note_ops(cache, txn->failure, txn->n_failure, revision);
    }
}

/* Also after a failure: a write that timed out may have happened. */
static void invalidate(struct forward *self, int64_t revision)
{
    struct cache *cache = self->call.proxy->forwarder->cache;
    if (self->flags & PROXY_WRITES_ANY)
        cache_all_changed(cache, revision);
    if (self->flags & PROXY_WRITES_KEYS)
        note_write(cache, proxy_call_decode(&self->call, self->request), revision);
}

/* ---- space ------------------------------------------------------------------------------- */

static size_t unread_bytes(const struct proxy_conn *conn)
{
    return rpc_conn_unsent_bytes(conn->base.rpc) + conn->base.held_bytes;
}

static bool has_space(const struct proxy_conn *conn, bool for_large)
{
    size_t max = proxy_bounds.conn_answer_bytes;
    if (payload_memory_is_short() && max > CONN_ANSWER_BYTES_SHORT)
        max = CONN_ANSWER_BYTES_SHORT;
    if (for_large)
        return unread_bytes(conn) + conn->queue.answer_bytes <= max &&
               conn->proxy->forwarder->answer_bytes < proxy_bounds.answer_bytes;
    return unread_bytes(conn) <= max && conn->queue.in_flight < CONN_CALLS_MAX;
}

/* sign: 1 when the call goes to a member, -1 when it is back. */
static void count_relayed(struct forward *self, int sign)
{
    struct forwarder *all = self->call.proxy->forwarder;
    struct forward_queue *queue = &self->call.conn->queue;
    int calls = self->flags & PROXY_WAITS ? 0 : sign;
    queue->in_flight += calls;
    all->in_flight += calls;
    queue->answer_bytes += sign * self->answer_bytes;
    all->answer_bytes += sign * self->answer_bytes;
}

/* A connection holds no more than it leaves to the others. */
static bool admit(struct forward *self)
{
    struct forwarder *all = self->call.proxy->forwarder;
    struct forward_queue *queue = &self->call.conn->queue;
    if (all->request_bytes + queue->request_bytes > proxy_bounds.request_bytes) {
        proxy_call_fail(&self->call, ERR_REQUEST_TOO_MANY_REQUESTS);
        return false;
    }
    self->request_bytes = CALL_BYTES + self->request.len + self->rewritten.len;
    queue->request_bytes += self->request_bytes;
    all->request_bytes += self->request_bytes;
    return true;
}

static void wait_for_space(struct forward *self)
{
    struct forward_queue *queue = &self->call.conn->queue;
    list_push(self->answer_bytes ? &queue->waiting_large : &queue->waiting, &self->node);
    if (list_empty(&queue->node))
        list_push(&self->call.proxy->forwarder->queues, &queue->node);
}

static void abandon(struct forward *self)
{
    if (!self->relayed)
        return;
    relay_call_abandon(TAKE(self->relayed));
    count_relayed(self, -1);
    invalidate(self, 0);
}

/* ---- the member's answer ---------------------------------------------------------------- */

static void on_large(void *ctx, size_t bytes)
{
    struct forward *self = ctx;
    if (self->flags & PROXY_STREAMS)
        return;
    const struct proxy_conn *conn = self->call.conn;
    bool fits = self->answer_bytes > 0 || has_space(conn, true);
    bool hopeless =
        !fits && unread_bytes(conn) + conn->queue.answer_bytes > proxy_bounds.answer_bytes;
    count_relayed(self, -1);
    self->answer_bytes = bytes;
    count_relayed(self, 1);
    if (!fits && (self->flags & PROXY_READS)) {
        abandon(self);
        wait_for_space(self);
    } else if (hopeless) {
        abandon(self);
        rpc_call_finish(
            self->call.rpc, GRPC_RESOURCE_EXHAUSTED,
            BYTES_LIT("grpc-proxy: the request was carried out, but too many answers are unread"));
    }
}

static err translate(const struct forward *self, struct bytes *response)
{
    struct proxy_context *proxy = self->call.proxy;
    const ProtobufCMessageDescriptor *type = self->call.method->response;
    arena_reset(&proxy->scratch);
    if (self->lists_proxies)
        return registration_members(&proxy->scratch, response);
    return type ? namespace_leave(proxy->config.namespace, type, &proxy->scratch, response) : OK;
}

/* A copy of a large answer would cost more than relaying it, because its pages are fresh. */
static struct payload *keep(struct forward *self, struct bytes message)
{
    if (message.len <= RELAY_WINDOW_BYTES)
        return payload_new(message);
    void *memory = relay_call_take(self->relayed, &message);
    return payload_adopt(memory, message);
}

static void on_message(void *ctx, struct bytes message)
{
    struct forward *self = ctx;
    const uint8_t *received = message.data;
    if (!err_ok(translate(self, &message))) {
        abandon(self);
        rpc_call_finish(self->call.rpc, GRPC_INTERNAL,
                        BYTES_LIT("grpc-proxy: a member sent a malformed response"));
    } else if (self->flags & PROXY_STREAMS) {
        proxy_call_log(&self->call, false, message);
        rpc_call_send(self->call.rpc, &message, 1);
        relay_call_set_paused(self->relayed, !rpc_call_writable(self->call.rpc));
    } else {
        payload_unref(self->answer);
        self->answer = message.data == received ? keep(self, message) : payload_new(message);
    }
}

static void answer(struct forward *self, struct payload *payload)
{
    proxy_call_log(&self->call, false, payload_bytes(payload));
    payload_answer(payload, self->call.rpc);
}

static void on_done(void *ctx, enum grpc_status status, struct bytes text)
{
    struct forward *self = ctx;
    struct proxy_context *proxy = self->call.proxy;
    struct payload *payload = TAKE(self->answer);
    int64_t revision = payload ? peek_header(payload_bytes(payload)).revision : 0;
    self->relayed = NULL;
    count_relayed(self, -1);
    invalidate(self, revision);
    if (revision > proxy->newest_revision)
        proxy->newest_revision = revision;

    if (status != GRPC_OK || !payload) {
        rpc_call_finish(self->call.rpc, status, text);
    } else if (revision >= self->revision_min) {
        if (self->cacheable)
            cache_store(proxy->forwarder->cache, &self->ticket, self->call.caller, self->request,
                        payload, revision);
        answer(self, payload);
    } else if (++self->stale_answers < STALE_ANSWERS_MAX) {
        wait_for_space(self);
    } else {
        rpc_call_finish(self->call.rpc, GRPC_UNKNOWN,
                        BYTES_LIT("etcdclient: no cluster members have a revision higher than the "
                                  "previously received revision"));
    }
    payload_unref(payload);
}

/* ---- the client's request --------------------------------------------------------------- */

static struct bytes outgoing(const struct forward *self)
{
    return self->rewritten.len ? buf_bytes(&self->rewritten) : self->request;
}

static void pass_on(struct forward *self)
{
    static const struct relay_handler handler = {on_large, on_message, on_done};
    struct bytes path =
        self->lists_proxies ? bytes_str(client_kv_range.path) : rpc_call_path(self->call.rpc);
    struct relay_request request = caller_request(self->call.caller, path, outgoing(self));
    request.deadline_ms = rpc_call_deadline_ms(self->call.rpc);
    request.delay_ms = self->stale_answers > 1 ? STALE_RETRY_MS : 0;
    request.repeatable = self->flags & PROXY_READS;
    request.lasting = self->flags & (PROXY_WAITS | PROXY_STREAMS);
    request.resumable = request.repeatable && (self->flags & PROXY_WAITS);
    request.handler = &handler;
    request.ctx = self;
    if (!request.repeatable)
        rpc_call_forbid_repeat(self->call.rpc);
    self->relayed = relay_call_start(self->call.proxy->relay, &request);
    count_relayed(self, 1);
}

/* The prepare_ functions return false if they have ended the call. */

static bool prepare_range(struct forward *self, const Etcdserverpb__RangeRequest *range)
{
    struct proxy_context *proxy = self->call.proxy;
    struct cache *cache = proxy->forwarder->cache;
    uint64_t now_ms = io_loop_now_ms(proxy->loop);
    if (!range->serializable)
        return true;
    self->revision_min = proxy->config.ordered_reads ? proxy->newest_revision : 0;
    struct payload *cached = cache_find(cache, self->call.caller, self->request, now_ms);
    if (cached && peek_header(payload_bytes(cached)).revision >= self->revision_min) {
        answer(self, cached);
        return false;
    }
    self->cacheable = true;
    self->ticket =
        cache_ticket(cache, bytes_of_field(range->key), bytes_of_field(range->range_end), now_ms);
    return true;
}

static bool prepare_member_list(struct forward *self)
{
    struct proxy_context *proxy = self->call.proxy;
    if (proxy->config.resolver_prefix[0]) {
        self->lists_proxies = true;
        CHECK(err_ok(
            buf_append(&self->rewritten, registration_range(&proxy->config, &proxy->scratch))));
    } else if (proxy->config.advertise_url[0]) {
        struct bytes list = registration_own_member(&proxy->config, &proxy->scratch);
        rpc_call_answer(self->call.rpc, &list, 1);
        return false;
    }
    return true;
}

static bool prepare_known(struct forward *self)
{
    struct proxy_context *proxy = self->call.proxy;
    const ProtobufCMessageDescriptor *type = self->call.method->response;
    void *request = proxy_call_decode(&self->call, self->request);
    if (!request)
        return false;
    if (type == &etcdserverpb__member_list_response__descriptor)
        return prepare_member_list(self);
    if (type == &etcdserverpb__range_response__descriptor && !prepare_range(self, request))
        return false;
    const Etcdserverpb__TxnRequest *txn = request;
    if (type == &etcdserverpb__txn_response__descriptor && wire_txn_is_read_only(txn)) {
        self->flags = PROXY_READS;
        self->revision_min = proxy->config.ordered_reads ? proxy->newest_revision : 0;
    }
    if (proxy->config.namespace.len) {
        namespace_enter(proxy->config.namespace, request, &proxy->scratch);
        CHECK(err_ok(wire_encode(request, &self->rewritten)));
    }
    return true;
}

static void on_request(struct proxy_call *call, struct bytes message)
{
    struct forward *self = (struct forward *)call;
    self->request_memory = rpc_call_take_message(call->rpc, &self->request);
    if (call->method->request && !prepare_known(self))
        return;
    if (!proxy_call_may_send(call, outgoing(self).len) || !admit(self))
        return;
    if (list_empty(&call->conn->queue.waiting) && has_space(call->conn, false))
        pass_on(self);
    else
        wait_for_space(self);
}

static void on_begin(struct proxy_call *call)
{
    struct forward *self = (struct forward *)call;
    list_init(&self->node);
    self->flags = call->method->flags;
    rpc_call_set_unary(call->rpc);
}

static void on_writable(struct proxy_call *call)
{
    struct forward *self = (struct forward *)call;
    if (self->relayed)
        relay_call_set_paused(self->relayed, false);
}

static void on_closed(struct proxy_call *call)
{
    struct forward *self = (struct forward *)call;
    abandon(self);
    list_remove(&self->node);
    call->conn->queue.request_bytes -= self->request_bytes;
    call->proxy->forwarder->request_bytes -= self->request_bytes;
    payload_unref(self->answer);
    buf_done(&self->rewritten);
    free(self->request_memory);
}

const struct proxy_call_kind forward_kind = {
    .bytes = sizeof(struct forward),
    .begin = on_begin,
    .message = on_request,
    .writable = on_writable,
    .closed = on_closed,
};

/* ---- queues ----------------------------------------------------------------------------- */

void forward_queue_init(struct forward_queue *self)
{
    *self = (struct forward_queue){0};
    list_init(&self->node);
    list_init(&self->waiting);
    list_init(&self->waiting_large);
}

void forward_queue_done(struct forward_queue *self)
{
    CHECK(self->in_flight == 0 && self->request_bytes == 0 && self->answer_bytes == 0);
    list_remove(&self->node);
}

void forwarder_run(struct forwarder *self)
{
    struct list served; /* they go behind those that found no space */
    list_init(&served);
    LIST_FOREACH_SAFE (node, after, &self->queues) {
        struct proxy_conn *conn = LIST_ENTRY(node, struct proxy_conn, queue.node);
        struct forward_queue *queue = &conn->queue;
        while (!list_empty(&queue->waiting_large) && has_space(conn, true)) {
            pass_on(LIST_ENTRY(list_pop(&queue->waiting_large), struct forward, node));
            list_remove(node);
            list_push(&served, node);
        }
        while (!list_empty(&queue->waiting) && has_space(conn, false))
            pass_on(LIST_ENTRY(list_pop(&queue->waiting), struct forward, node));
        if (list_empty(&queue->waiting) && list_empty(&queue->waiting_large))
            list_remove(node);
    }
    list_append_all(&self->queues, &served);
}

bool forwarder_is_idle(const struct forwarder *self)
{
    return self->in_flight == 0 && list_empty(&self->queues);
}

struct forwarder *forwarder_new(void)
{
    struct forwarder *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->cache = cache_new();
    list_init(&self->queues);
    return self;
}

void forwarder_free(struct forwarder *self)
{
    cache_free(self->cache);
    free(self);
}
