/* A stream's renewals go to the core as they arrive, so that one that must wait lets no other lease
 * expire behind it. The core replies in any order. The client gets answers and errors in the order
 * of its requests, as from etcd.
 *
 * The stream is paused while its window is full, and while its client does not read the answers. */
#include "api/lease_keep_alive.h"

#include "base/check.h"
#include "front/gateway.h"
#include "wire/numbers.h"

#include <stdatomic.h>
#include <stdlib.h>

enum {
    LEADER_WINDOW = 4096,
    FOLLOWER_WINDOW = 64, /* each may take a connection to the leader (peer/leases.c) */
    SLOTS_MAX = 1 << 19,  /* of all streams; beyond it no ring grows */
};

struct slot {
    int64_t lease_id;
    int64_t revision; /* before the renewal */
    int64_t ttl_s;
    err error;
    bool has_reply;
};

struct keep_alive {
    struct slot *ring;
    uint32_t cap;          /* a power of two, or 0 */
    uint32_t first, count; /* the numbers of the unanswered renewals; they wrap around */
    uint32_t owed;         /* a stop waits for so many of them */
    bool is_paused;
    bool has_ended;          /* no further message is taken */
    enum grpc_status status; /* with which the stream ends after its last answer */
    struct bytes text;
};

static atomic_size_t slot_count;

static struct slot *slot_of(const struct keep_alive *self, uint32_t number)
{
    return &self->ring[number & (self->cap - 1)];
}

static void ring_free(struct keep_alive *self)
{
    slot_count -= self->cap;
    self->cap = 0;
    free(TAKE(self->ring));
}

static void ring_grow(struct keep_alive *self)
{
    struct keep_alive old = *self;
    self->cap = old.cap ? 2 * old.cap : 1;
    self->ring = calloc(self->cap, sizeof(*self->ring));
    CHECK(self->ring);
    slot_count += self->cap;
    for (uint32_t i = 0; i < old.cap; i++)
        *slot_of(self, old.first + i) = *slot_of(&old, old.first + i);
    ring_free(&old);
}

static bool window_is_full(const struct request *request)
{
    const struct keep_alive *self = request->data;
    const struct replica_view *view = front_view(request->front);
    if (!view->leader_id || front_has_many_lease_asks(request->front) ||
        (self->count == self->cap && slot_count >= SLOTS_MAX))
        return true;
    return self->count >= (view->leader_id == view->member_id ? LEADER_WINDOW : FOLLOWER_WINDOW);
}

/* Only while the core owes a reply. */
static void pause_stream(struct request *request)
{
    ((struct keep_alive *)request->data)->is_paused = true;
    request->state = REQUEST_AT_CORE;
    request_set_paused(request, true);
}

/* Ends or resumes the stream, if it may. */
static void go_on(struct request *request)
{
    struct keep_alive *self = request->data;
    if (self->has_ended) {
        if (self->count == 0 && self->status == GRPC_OK)
            request_finish(request);
        else if (self->count == 0)
            request_fail_text(request, self->status, self->text);
    } else if (self->is_paused && request_writable(request) &&
               (self->count == 0 || !window_is_full(request))) {
        self->is_paused = false;
        if (request_can_pause(request))
            request_set_paused(request, false);
        else
            gateway_resume(request);
    }
}

static void send_answer(struct request *request, const struct slot *slot)
{
    uint8_t bytes[WIRE_HEADER_FIELD_BYTES_MAX + 2 * (1 + VARINT_BYTES_MAX)];
    struct wire_header header = request_header(request, front_view(request->front), slot->revision);
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_varint_field(at, KEEP_ALIVE_ANSWER_FIELD_ID, (uint64_t)slot->lease_id);
    at = wire_put_varint_field(at, KEEP_ALIVE_ANSWER_FIELD_TTL, (uint64_t)slot->ttl_s);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    request_send(request, &part, 1);
}

static void take_reply(struct request *request, const struct replica_reply *reply)
{
    struct keep_alive *self = request->data;
    CHECK(reply->number - self->first < self->count);
    struct slot *slot = slot_of(self, reply->number);
    slot->has_reply = true;
    slot->error = reply->result.error;
    slot->ttl_s = reply->lease.ttl_s;
    for (; self->count && slot_of(self, self->first)->has_reply; self->first++, self->count--) {
        slot = slot_of(self, self->first);
        if (slot->error.code) {
            request_fail(request, slot->error);
            return;
        }
        send_answer(request, slot);
        self->owed -= self->owed > 0;
    }
    request->owes_answer = self->owed > 0;
    if (self->count == 0)
        ring_free(self);
    go_on(request);
}

static void ask_again(struct request *request)
{
    struct keep_alive *self = request->data;
    for (uint32_t number = self->first; number != self->first + self->count; number++)
        if (!slot_of(self, number)->has_reply)
            front_renew_lease(request, slot_of(self, number)->lease_id, number, take_reply);
}

/* Otherwise the next reply goes on. */
static void go_on_if_idle(struct request *request)
{
    if (request->state == REQUEST_OPEN && ((struct keep_alive *)request->data)->count == 0)
        go_on(request);
}

static void half_closed(struct request *request)
{
    ((struct keep_alive *)request->data)->has_ended = true;
    go_on_if_idle(request);
}

static void fail_in_turn(struct request *request, enum grpc_status status, struct bytes text)
{
    struct keep_alive *self = request->data;
    self->status = status;
    self->text = arena_copy(&request->arena, text);
    if (self->count)
        pause_stream(request);
    half_closed(request);
}

static void release(struct request *request)
{
    ring_free(request->data);
    free(request->data);
}

/* A busy stream always has a renewal in flight. So of those that come during a stop, only a
 * stream's first is awaited, and those of a finished POST. */
static bool delays_stop(const struct request *request, uint32_t number)
{
    return !request->front->conns.shutting_down || number == 0 || !request_can_pause(request);
}

void lease_keep_alive(struct request *request, const ProtobufCMessage *message)
{
    int64_t id = ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id;
    err e = request_rest(request);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    struct keep_alive *self = request->data;
    if (!self) {
        self = request->data = calloc(1, sizeof(*self));
        CHECK(self);
        request->release = release;
        request->outlives_store = request_outlives_always;
        request->ask_again = ask_again;
        request->on_bad_message = fail_in_turn;
        request->on_half_closed = half_closed;
        request->on_writable = go_on_if_idle;
    }
    if (request_can_pause(request))
        request_forget_message(request);
    if (self->count == self->cap)
        ring_grow(self);
    uint32_t number = self->first + self->count++;
    *slot_of(self, number) =
        (struct slot){.lease_id = id, .revision = front_view(request->front)->mvcc->revision};
    if (delays_stop(request, number)) {
        self->owed = self->count;
        request->owes_answer = true;
    }
    front_renew_lease(request, id, number, take_reply);
    if (window_is_full(request) || !request_writable(request))
        pause_stream(request);
}

void lease_keep_alive_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    request_refuse_message(request, (enum grpc_status)err_grpc_code(why), bytes_str(err_text(why)));
}
