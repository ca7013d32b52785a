#include "proxy/renewals.h"

#include "base/check.h"
#include "base/list_append.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/payload.h"
#include "wire/encode.h"

#include <stdlib.h>

/* Further requests of a stream are not read until some are answered. */
#define STREAM_REQUESTS_MAX 128
/* Then another member is asked, while the lease still lives. */
#define MEMBER_TIMEOUT_MS 1000
#define RETRY_MS          50
/* So long may renewals fail before a client that needs a leader is told that there is none. */
#define LEADERLESS_MS 3000

struct renewal {
    struct caller_entry lease; /* key: the LeaseKeepAliveRequest */
    struct proxy_context *proxy;
    struct relay_call *call;
    struct payload *answer;
    uint64_t since_ms;
    unsigned failures;
    struct list served; /* requests that the call answers */
    struct list later;  /* requests that came after it was sent */
};

struct stream {
    struct proxy_call call;
    struct list requests;
    unsigned count;
    bool half_closed;
};

struct request {
    struct stream *stream;
    struct list stream_node;
    struct renewal *renewal; /* NULL once it has its outcome */
    struct list renewal_node;
    enum grpc_status status;
    struct payload *outcome; /* the answer, or the text of the status */
};

static void request_free(struct request *self)
{
    struct renewal *renewal = self->renewal;
    list_remove(&self->renewal_node);
    if (renewal && list_empty(&renewal->served) && list_empty(&renewal->later)) {
        relay_call_abandon(renewal->call);
        payload_unref(renewal->answer);
        caller_map_remove(&renewal->proxy->renewals, &renewal->lease);
    }
    list_remove(&self->stream_node);
    self->stream->count--;
    payload_unref(self->outcome);
    free(self);
}

static void send_outcomes(struct proxy_call *call)
{
    struct stream *self = (struct stream *)call;
    LIST_FOREACH_SAFE (node, after, &self->requests) {
        struct request *request = LIST_ENTRY(node, struct request, stream_node);
        if (!request->outcome || rpc_call_over(call->rpc))
            break;
        struct bytes outcome = payload_bytes(request->outcome);
        if (request->status == GRPC_OK)
            rpc_call_send(call->rpc, &outcome, 1);
        else
            rpc_call_finish(call->rpc, request->status, outcome);
        request_free(request);
    }
    if (rpc_call_over(call->rpc))
        return;
    if (self->half_closed && self->count == 0)
        rpc_call_finish(call->rpc, GRPC_OK, BYTES_NONE);
    else if (self->count < STREAM_REQUESTS_MAX && rpc_call_writable(call->rpc))
        rpc_call_resume(call->rpc);
    else
        rpc_call_pause(call->rpc);
}

/* ---- at the member ---------------------------------------------------------------------- */

static void renew(struct renewal *self);

static void on_answer(void *ctx, struct bytes message)
{
    struct renewal *self = ctx;
    if (!self->answer)
        self->answer = payload_new(message);
}

static void settle(struct renewal *self, enum grpc_status status, struct payload *outcome)
{
    for (struct list *node; (node = list_pop(&self->served));) {
        struct request *request = LIST_ENTRY(node, struct request, renewal_node);
        request->renewal = NULL;
        request->status = status;
        request->outcome = payload_ref(outcome);
        send_outcomes(&request->stream->call);
    }
    payload_unref(outcome);
    self->failures = 0;
}

static void on_done(void *ctx, enum grpc_status status, struct bytes text)
{
    struct renewal *self = ctx;
    bool passing = status == GRPC_UNAVAILABLE || status == GRPC_DEADLINE_EXCEEDED ||
                   status == GRPC_CANCELLED || status == GRPC_OK;
    bool leaderless = bytes_equal(text, bytes_str(err_text(ERR_NO_LEADER))) ||
                      io_loop_now_ms(self->proxy->loop) >= self->since_ms + LEADERLESS_MS;
    if (self->answer)
        settle(self, GRPC_OK, TAKE(self->answer));
    else if (!passing)
        settle(self, status, payload_new(text));
    else if (leaderless && self->lease.caller->needs_leader)
        settle(self, GRPC_UNAVAILABLE, payload_new(bytes_str(err_text(ERR_NO_LEADER))));
    else
        self->failures++;

    list_append_all(&self->served, &self->later);
    if (list_empty(&self->served))
        caller_map_remove(&self->proxy->renewals, &self->lease);
    else
        renew(self);
}

static void renew(struct renewal *self)
{
    static const struct relay_handler handler = {.message = on_answer, .done = on_done};
    uint64_t now_ms = io_loop_now_ms(self->proxy->loop);
    struct relay_request request = caller_request(
        self->lease.caller, bytes_str(client_lease_keep_alive.path), self->lease.key);
    if (self->failures == 0)
        self->since_ms = now_ms;
    /* The patience grows, so that a cluster that is only slow gets to answer. */
    request.deadline_ms = now_ms + MEMBER_TIMEOUT_MS + (now_ms - self->since_ms);
    request.delay_ms = self->failures ? RETRY_MS : 0;
    request.repeatable = true;
    request.handler = &handler;
    request.ctx = self;
    self->call = relay_call_start(self->proxy->relay, &request);
}

/* ---- the client's stream ---------------------------------------------------------------- */

static void on_request(struct proxy_call *call, struct bytes message)
{
    struct stream *self = (struct stream *)call;
    struct proxy_context *proxy = call->proxy;
    const ProtobufCMessage *decoded = proxy_call_decode(call, message);
    if (!decoded)
        return;
    struct bytes key = wire_encode_arena(decoded, &proxy->scratch);
    struct renewal *renewal = caller_map_find(&proxy->renewals, call->caller, key);
    if (!renewal) {
        renewal = caller_map_add(&proxy->renewals, call->caller, key, sizeof(*renewal));
        renewal->proxy = proxy;
        list_init(&renewal->served);
        list_init(&renewal->later);
        renew(renewal);
    }
    struct request *request = malloc(sizeof(*request));
    CHECK(request);
    *request = (struct request){.stream = self, .renewal = renewal};
    list_push(relay_call_is_sent(renewal->call) ? &renewal->later : &renewal->served,
              &request->renewal_node);
    list_push(&self->requests, &request->stream_node);
    if (++self->count >= STREAM_REQUESTS_MAX)
        rpc_call_pause(call->rpc);
}

static void on_begin(struct proxy_call *call)
{
    list_init(&((struct stream *)call)->requests);
}

static void on_half_closed(struct proxy_call *call)
{
    ((struct stream *)call)->half_closed = true;
    send_outcomes(call);
}

static void on_closed(struct proxy_call *call)
{
    struct stream *self = (struct stream *)call;
    LIST_FOREACH_SAFE (node, after, &self->requests)
        request_free(LIST_ENTRY(node, struct request, stream_node));
}

const struct proxy_call_kind renewals_kind = {
    .bytes = sizeof(struct stream),
    .begin = on_begin,
    .message = on_request,
    .half_closed = on_half_closed,
    .writable = send_outcomes,
    .closed = on_closed,
};
