/* One call: from the request's bytes to the answer, over as many attempts as are harmless. */
#include "base/check.h"
#include "base/etcd_version.h"
#include "client/client_internal.h"
#include "wire/decode.h"
#include "wire/encode.h"

#include <inttypes.h>
#include <stdlib.h>

#define ADOPTED_BYTES_MIN 65536
#define ATTEMPTS_MAX      100
#define RETRY_MS          25
#define RETRY_JITTER_MS   5
/* If members go on declining, the cluster has lost its majority, and haste is of no use. */
#define QUICK_ATTEMPTS    10
#define DECLINED_RETRY_MS 100

#define PIECE_BLOCK_BYTES 4096

static const char api_version[] = ETCD_API_VERSION;

static void move_to(struct client_call *self, struct list *to)
{
    list_remove(&self->node);
    list_push(to, &self->node);
}

void call_end(struct client_call *self, enum grpc_status status, bool local, struct bytes text)
{
    struct client *client = self->client;
    struct client_result *result = &self->result;
    result->status = status;
    result->local = local;
    result->text = arena_copy(self->request.arena, text);
    result->endpoint = self->endpoint;
    if (status != GRPC_OK)
        result->response = NULL;
    if (status == GRPC_OK || self->read)
        result->fate = CLIENT_FATE_REPORTED;
    if (local && self->declined) {
        result->detail =
            BYTES_LIT("declined by a member that lacks a leader, a working disk or its vote");
    } else if (local) {
        const struct endpoint_conn *conn = client_failed_conn(client, self->request.endpoint);
        result->detail = arena_copy(self->request.arena, bytes_str(conn->failure));
        result->tls_failed = conn->tls_failed && self->attempts == 0;
    }
    move_to(self, &client->ended);
    hub_touch(&client->hub);
}

const char *client_fate_text(enum client_fate fate)
{
    if (fate == CLIENT_FATE_REPORTED)
        return NULL;
    return fate == CLIENT_FATE_OPEN ? "the write may or may not take effect"
                                    : "the write had no effect";
}

void call_done(struct client_call *self)
{
    if (self->request.done)
        self->request.done(self->request.ctx, &self->result);
    buf_done(&self->message);
    arena_done(&self->piece);
    free(self);
}

static void end_by_deadline(struct client_call *self)
{
    call_end(self, GRPC_DEADLINE_EXCEEDED, true, BYTES_LIT("context deadline exceeded"));
}

/* ---- an attempt's events ---------------------------------------------------------------- */

/* A copy of a large answer would double its memory. */
static struct bytes keep(struct rpc_client_call *rpc, struct bytes message, struct arena *arena)
{
    if (message.len < ADOPTED_BYTES_MIN)
        return arena_copy(arena, message);
    uint8_t *memory = rpc_client_call_take(rpc, &message);
    arena_adopt(arena, memory, (size_t)(bytes_end(message) - memory));
    return message;
}

static void on_message(void *ctx, struct rpc_client_call *rpc, struct bytes message)
{
    struct client_call *self = ctx;
    bool stream = self->request.opened || self->request.pieces_pass;
    struct arena *arena = stream ? &self->piece : self->request.arena;
    ProtobufCMessage *decoded = NULL;
    self->answered = true;
    if (self->garbled || self->cancelled)
        return;
    if (stream)
        arena_reset(arena);
    struct bytes kept = keep(rpc, message, arena);
    if (!err_ok(wire_decode(self->request.method->response, kept, arena, NULL, &decoded, NULL))) {
        self->garbled = true;
        if (stream)
            rpc_client_call_cancel(rpc);
        return;
    }
    self->result.response = stream ? NULL : decoded;
    if (self->request.piece)
        self->request.piece(self->request.ctx, decoded);
}

/* A learner refuses a call before it does anything, so even a write may go to another endpoint. */
static bool met_a_learner(const struct client_call *self, struct bytes text)
{
    return self->request.endpoint == CLIENT_ANY_ENDPOINT && self->client->conn_count > 1 &&
           bytes_equal(text, bytes_str(err_text(ERR_NOT_SUPPORTED_FOR_LEARNER)));
}

static bool may_repeat(const struct client_call *self, enum grpc_status status)
{
    bool unlimited = self->declined && (self->read || self->deadline_ms != UINT64_MAX);
    if (status == GRPC_OK || self->answered || self->request.opened ||
        (self->attempts >= ATTEMPTS_MAX && !unlimited))
        return false;
    if (self->result.fate == CLIENT_FATE_NO_EFFECT)
        return true;
    return self->read && (status == GRPC_UNAVAILABLE || status == GRPC_CANCELLED);
}

static void repeat(struct client_call *self)
{
    struct client *client = self->client;
    uint64_t wait_ms =
        self->declined && self->attempts > QUICK_ATTEMPTS ? DECLINED_RETRY_MS : RETRY_MS;
    self->not_before_ms = io_loop_now_ms(client->hub.loop) + wait_ms - RETRY_JITTER_MS / 2 +
                          prng_below(&client->prng, RETRY_JITTER_MS);
    move_to(self, &client->waiting);
    hub_touch(&client->hub);
}

/* Whether a server's error says that it has checked the request. The others say only that the
 * server has stopped waiting, or could not deliver its answer. In etcd and Coracle 0.9.0, a write
 * that crosses the quota when it is applied takes effect, and gets the error of a refused one. */
static bool is_verdict(enum grpc_status status, struct bytes text)
{
    if (status == GRPC_UNKNOWN)
        return client_error_known(text) &&
               !bytes_has_prefix(text, bytes_str(err_text(ERR_TIMEOUT)));
    if (status == GRPC_RESOURCE_EXHAUSTED)
        return !bytes_has_prefix(text, bytes_str(err_text(ERR_RESPONSE_TOO_LARGE))) &&
               !bytes_equal(text, bytes_str(err_text(ERR_NO_SPACE)));
    return status != GRPC_OK && status != GRPC_UNAVAILABLE && status != GRPC_DEADLINE_EXCEEDED &&
           status != GRPC_CANCELLED && status != GRPC_INTERNAL && status != GRPC_DATA_LOSS;
}

/* Learns what the end of an attempt says of the call, of the token and of the member. */
static void check_attempt(struct client_call *self, enum grpc_status status, struct bytes text)
{
    struct client *client = self->client;
    bool token_refused =
        status != GRPC_OK && login_note_refusal(&client->login, self->token_number, text);
    if (token_refused) /* the login goes to this member, which is known to answer */
        client->next = self->endpoint;
    bool at_learner = met_a_learner(self, text);
    client->eager |= at_learner; /* or the learner would stay the only endpoint with a connection */
    bool unprocessed = rpc_client_call_unprocessed(self->rpc);
    if (!unprocessed)
        health_note_end(client->conns[self->endpoint], status);
    self->declined = health_declined(status, text);
    client->conns[self->endpoint]->declined |= self->declined;
    if (!self->answered && (token_refused || at_learner || unprocessed || self->declined))
        self->result.fate = CLIENT_FATE_NO_EFFECT;
    else if (rpc_client_call_has_server_status(self->rpc) && is_verdict(status, text))
        self->result.fate = CLIENT_FATE_REPORTED;
    else
        self->result.fate = CLIENT_FATE_OPEN;
}

static void on_closed(void *ctx, struct rpc_client_call *rpc, enum grpc_status status,
                      struct bytes text)
{
    struct client_call *self = ctx;
    check_attempt(self, status, text);
    if (self->client->closing || self->cancelled) {
        call_end(self, GRPC_CANCELLED, true, BYTES_LIT("context canceled"));
    } else if (status == GRPC_DEADLINE_EXCEEDED && !rpc_client_call_has_server_status(rpc)) {
        end_by_deadline(self);
    } else if (may_repeat(self, status)) {
        repeat(self);
    } else if (self->moving && status == GRPC_CANCELLED) {
        call_end(self, GRPC_UNAVAILABLE, true, BYTES_LIT("the member does not serve"));
    } else if (self->garbled && (status == GRPC_OK || self->request.opened)) {
        call_end(self, GRPC_INTERNAL, true,
                 BYTES_LIT("grpc: failed to unmarshal the received message"));
    } else if (status == GRPC_OK && !self->answered && !self->request.piece) {
        call_end(self, GRPC_INTERNAL, true, BYTES_LIT("the server answered without a message"));
    } else {
        call_end(self, status, false, text);
    }
    self->rpc = NULL;
    self->moving = false;
}

static const struct rpc_client_call_handler handler = {.message = on_message, .closed = on_closed};

/* ---- serving ---------------------------------------------------------------------------- */

static bool attempt(struct client_call *self, struct endpoint_conn *conn, uint64_t now_ms)
{
    const struct login *login = &self->client->login;
    struct http_header metadata[3 + CLIENT_METADATA_MAX] = {
        {BYTES_LIT("client-api-version"), bytes_str(api_version)}};
    unsigned count = 1;
    if (self->request.has_leader)
        metadata[count++] = (struct http_header){BYTES_LIT("hasleader"), BYTES_LIT("true")};
    if (login->token && !login->needed)
        metadata[count++] = (struct http_header){BYTES_LIT("token"), bytes_str(login->token)};
    CHECK(self->request.metadata_count <= CLIENT_METADATA_MAX);
    for (size_t i = 0; i < self->request.metadata_count; i++)
        metadata[count++] = self->request.metadata[i];
    self->token_number = login->number;
    const struct rpc_client_start start = {
        .path = bytes_str(self->request.method->path),
        .metadata = metadata,
        .metadata_count = count,
        .timeout_ms = self->deadline_ms == UINT64_MAX ? UINT64_MAX : self->deadline_ms - now_ms,
    };
    if (!err_ok(rpc_client_call_start(conn->rpc, &start, &handler, self, &self->rpc)))
        return false;
    struct bytes message = buf_bytes(&self->message);
    self->endpoint = conn->number;
    self->attempts++;
    health_note_call(conn);
    move_to(self, &self->client->sent);
    if (self->request.opened)
        self->request.opened(self->request.ctx);
    else
        rpc_client_call_send(self->rpc, &message, 1, true);
    return true;
}

bool call_serve(struct client_call *self, uint64_t now_ms)
{
    struct hub *hub = &self->client->hub;
    if (self->cancelled) {
        call_end(self, GRPC_CANCELLED, true, BYTES_LIT("context canceled"));
        return true;
    }
    if (now_ms >= self->deadline_ms) {
        end_by_deadline(self);
        return true;
    }
    hub_wake_at(hub, self->deadline_ms);
    if (now_ms < self->not_before_ms) {
        hub_wake_at(hub, self->not_before_ms);
        return true;
    }
    if (login_holds_back(&self->client->login, self))
        return true;
    struct endpoint_conn *conn = client_pick(self->client, self->request.endpoint);
    const char *refusal = conn ? NULL : client_refusal(self->client, self->request.endpoint);
    if (refusal) {
        call_end(self, GRPC_UNAVAILABLE, true, bytes_str(refusal));
        return true;
    }
    return conn && attempt(self, conn, now_ms);
}

void call_move_if_better(struct client_call *self)
{
    const struct client *client = self->client;
    const struct endpoint_conn *conn = client->conns[self->endpoint];
    bool stream = self->request.opened != NULL;
    if (self->moving || self->request.endpoint != CLIENT_ANY_ENDPOINT || !self->read ||
        self->request.stays || (self->answered && !stream))
        return;
    for (unsigned i = 0; i < client->conn_count && !self->moving; i++)
        self->moving = endpoint_conn_usable(client->conns[i]) &&
                       health_prefers(client->conns[i], conn, stream);
    if (self->moving)
        rpc_client_call_cancel(self->rpc);
}

/* ---- the holder's side ------------------------------------------------------------------ */

struct client_call *client_call_start(struct client *self, const struct client_request *request)
{
    struct client_call *call = calloc(1, sizeof(*call));
    CHECK(call && !self->closing);
    CHECK(request->endpoint == CLIENT_ANY_ENDPOINT ||
          (request->endpoint >= 0 && (unsigned)request->endpoint < self->conn_count));
    CHECK(request->opened ? !request->message && request->piece : request->message != NULL);
    uint64_t now_ms = io_loop_now_ms(self->hub.loop);
    call->client = self;
    call->request = *request;
    call->result.fate = CLIENT_FATE_NO_EFFECT;
    call->read = request->read || request->method->read;
    call->deadline_ms =
        request->timeout_ms == CLIENT_NO_TIMEOUT ? UINT64_MAX : now_ms + request->timeout_ms;
    call->not_before_ms = request->delay_ms ? now_ms + request->delay_ms : 0;
    buf_init(&call->message, 0);
    arena_init(&call->piece, PIECE_BLOCK_BYTES);
    list_init(&call->node);
    list_push(&self->waiting, &call->node);
    hub_touch(&self->hub);
    if (request->opened)
        return call;
    size_t size = wire_encoded_size(request->message);
    if (size > self->send_bytes_max) {
        const char *text =
            arena_printf(request->arena, "trying to send message larger than max (%zu vs. %zu)",
                         size, self->send_bytes_max);
        call_end(call, GRPC_RESOURCE_EXHAUSTED, true, bytes_str(text));
        return call;
    }
    CHECK(err_ok(wire_encode(request->message, &call->message)));
    call->request.message = NULL;
    return call;
}

/* Events of other calls can run between a stream's end and its `done`, and may still use it. */
static bool stream_has_ended(const struct client_call *self)
{
    CHECK(self->request.opened && self->attempts > 0);
    return !self->rpc;
}

void client_call_send(struct client_call *self, const ProtobufCMessage *message)
{
    if (stream_has_ended(self))
        return;
    struct buf AUTO(buf_done) out;
    buf_init(&out, 0); /* the server refuses a message that is too long */
    CHECK(err_ok(wire_encode(message, &out)));
    struct bytes bytes = buf_bytes(&out);
    rpc_client_call_send(self->rpc, &bytes, 1, false);
}

void client_call_pause(struct client_call *self)
{
    if (stream_has_ended(self))
        return;
    rpc_client_call_pause(self->rpc);
}

void client_call_resume(struct client_call *self)
{
    if (stream_has_ended(self))
        return;
    rpc_client_call_resume(self->rpc);
    hub_touch(&self->client->hub);
}

void client_call_cancel(struct client_call *self)
{
    self->cancelled = true;
    if (self->rpc)
        rpc_client_call_cancel(self->rpc);
    hub_touch(&self->client->hub);
}

struct wait {
    struct io_loop *loop;
    const struct client_request *request;
    struct client_result result;
    bool over;
};

static void wait_piece(void *ctx, const ProtobufCMessage *message)
{
    struct wait *self = ctx;
    self->request->piece(self->request->ctx, message);
}

static void wait_done(void *ctx, const struct client_result *result)
{
    struct wait *self = ctx;
    self->result = *result;
    self->over = true;
    io_loop_stop(self->loop);
    if (self->request->done)
        self->request->done(self->request->ctx, result);
}

struct client_result client_call_wait(struct client *self, const struct client_request *request)
{
    struct wait wait = {.loop = self->hub.loop, .request = request};
    struct client_request waited = *request;
    waited.piece = request->piece ? wait_piece : NULL;
    waited.done = wait_done;
    waited.ctx = &wait;
    io_loop_refresh(wait.loop);
    (void)client_call_start(self, &waited);
    while (!wait.over)
        io_loop_run(wait.loop);
    return wait.result;
}
