/* The Lock service of etcd (v3lockpb). Thread: the front's. */
#include "api/services.h"

#include "api/kv.h"
#include "api/lock_queue.h"
#include "api/propose.h"
#include "v3lockpb.pb-c.h"
#include "wire/encode.h"

enum { FIELD_DELETE_RANGE = 5 };
#define TURN_RETRY_MS 25

/* No key is older. The contender's own may be gone too, because its lease has ended meanwhile. The
 * header has a revision at which it holds the lock, so that holders can be ordered by it. */
static void answer_locked(struct request *request)
{
    struct contender *self = request->data;
    struct mvcc_state own;
    if (!lock_queue_has_key(request, &own))
        return;
    const struct replica_view *view = front_view(request->front);
    struct wire_header header = request_header(request, view, view->mvcc->revision);
    uint8_t *bytes = arena_alloc_bytes(
        &request->arena, WIRE_HEADER_FIELD_BYTES_MAX + wire_bytes_field_size(2, self->key.len));
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_bytes_field(at, 2, self->key);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    lock_queue_keep_key(request);
    request_answer(request, &part, 1);
}

/* After a wait in line, a barrier shows whether the lease has ended meanwhile. The turn can come
 * while the member declines barriers. A failure would leave the key in the queue, so the waiter
 * asks again for as long as etcd would wait for its barrier. */
struct locker {
    struct contender contender; /* first: the request's data */
    struct request *request;
    struct request_wait wait;
    struct io_timer retry;
    uint64_t deadline_ms;
};

static void barrier_ended(struct request *request, const struct replica_reply *reply)
{
    struct locker *self = request->data;
    struct io_loop *loop = request->front->config.loop;
    if (err_ok(reply->result.error)) {
        answer_locked(request);
    } else if (err_is(reply->result.error, ERR_TIMEOUT) &&
               io_loop_now_ms(loop) < self->deadline_ms) {
        request->wait = &self->wait;
        io_loop_timer_after(loop, &self->retry, TURN_RETRY_MS);
    } else {
        lock_queue_fail(request, reply->result.error);
    }
}

static void retry_barrier(void *ctx)
{
    struct request *request = ctx;
    request->wait = NULL;
    if (request->state == REQUEST_OPEN)
        front_read_barrier(request->front, request, barrier_ended);
}

static void retry_cancel(struct request_wait *wait)
{
    struct locker *self = LIST_ENTRY(wait, struct locker, wait);
    io_loop_timer_stop(self->request->front->config.loop, &self->retry);
}

static void waited(struct request *request)
{
    struct locker *self = request->data;
    const struct front_config *config = &request->front->config;
    if (!self->contender.stood_in_line) {
        answer_locked(request);
        return;
    }
    self->request = request;
    self->wait.cancel = retry_cancel;
    io_timer_init(&self->retry, retry_barrier, request);
    self->deadline_ms =
        io_loop_now_ms(config->loop) + replica_request_timeout_ms(config->election_timeout_ms);
    front_read_barrier(request->front, request, barrier_ended);
}

static void key_made(struct request *request)
{
    lock_queue_wait(request, waited);
}

static void lease_made(struct request *request)
{
    lock_queue_make_key(request, BYTES_LIT(""), key_made);
}

static void lock_lock(struct request *request, const ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *lock = (const void *)message;
    struct locker *self = ARENA_NEW(&request->arena, struct locker);
    lock_queue_init(&self->contender, request, bytes_pb(lock->name), lock->lease);
    lock_queue_make_lease(request, lease_made);
}

static void unlocked(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    struct wire_header header =
        request_header(request, front_view(request->front), reply->result.revision);
    uint8_t bytes[WIRE_HEADER_FIELD_BYTES_MAX];
    struct bytes part = bytes_of(bytes, (size_t)(wire_put_header_field(bytes, &header) - bytes));
    request_answer(request, &part, 1);
}

static void lock_unlock(struct request *request, const ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *unlock = (const void *)message;
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    del.key = unlock->key;
    request->hides_codes = true;
    err e = kv_check_delete(&del);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    request->raw = wire_encode_arena(&del.base, &request->arena);
    request->canonical = true;
    propose_request(request, FIELD_DELETE_RANGE, unlocked);
}

static void unlock_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    const V3lockpb__UnlockRequest *unlock = (const void *)message;
    lock_queue_refuse(request, message, unlock->key.len ? why : ERR_EMPTY_KEY);
}

static const struct method methods[] = {
    {.name = "Lock",
     METHOD_TYPES(v3lockpb__lock_request, v3lockpb__lock_response, AUTH_RULE_LOCK),
     .run = lock_lock,
     .refuse = lock_queue_refuse,
     .gateway = "/v3/lock/lock",
     .keeps = true,
     .blocks = true},
    {.name = "Unlock",
     METHOD_TYPES(v3lockpb__unlock_request, v3lockpb__unlock_response, AUTH_RULE_UNLOCK),
     .run = lock_unlock,
     .refuse = unlock_refuse,
     .gateway = "/v3/lock/unlock",
     .keeps = true},
    {0},
};

const struct service lock_service = {
    .name = "v3lockpb.Lock",
    .methods = methods,
};
