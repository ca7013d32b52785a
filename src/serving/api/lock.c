/* The Lock service of etcd (v3lockpb). Thread: the front's. */
#include "api/services.h"

#include "api/kv.h"
#include "api/lock_queue.h"
#include "api/propose.h"
#include "v3lockpb.pb-c.h"
#include "wire/encode.h"
#include "wire/numbers.h"

/* The header has a revision at which the contender holds the lock, so that holders can be ordered
 * by it. */
static void answer_locked(struct request *request)
{
    struct contender *self = request->data;
    const struct replica_view *view = front_view(request->front);
    struct wire_header header = request_header(request, view, view->mvcc->revision);
    uint8_t *bytes = arena_alloc_bytes(
        &request->arena,
        WIRE_HEADER_FIELD_BYTES_MAX + wire_bytes_field_size(LOCK_ANSWER_FIELD_KEY, self->key.len));
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_bytes_field(at, LOCK_ANSWER_FIELD_KEY, self->key);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    lock_queue_keep_key(request);
    request_answer(request, &part, 1);
}

static void key_made(struct request *request)
{
    lock_queue_wait(request, answer_locked);
}

static void lease_made(struct request *request)
{
    lock_queue_make_key(request, BYTES_LIT(""), key_made);
}

static void lock_lock(struct request *request, const ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *lock = (const void *)message;
    struct contender *self = ARENA_NEW(&request->arena, struct contender);
    lock_queue_init(self, request, bytes_of_field(lock->name), lock->lease);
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
    propose_request(request, ENTRY_FIELD_DELETE_RANGE, unlocked);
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
