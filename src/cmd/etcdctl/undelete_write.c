/* Each key is a transaction of its own, "if it does not exist, put it", nested in one that carries
 * a batch. So a key that somebody has just written is left alone, and its batch goes on. */
#include "etcdctl/undelete.h"

#include "base/map.h"
#include "wire/binary.h"

#define BATCH_KEYS_MAX  127 /* the default of --max-txn-ops, less one for the nested operation */
#define BATCH_BYTES_MAX (1 << 20)

/* ── Leases ── */

static int ask_lease(struct ctl *ctl, int64_t lease, bool *ret_is_alive)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const ProtobufCMessage *response;
    request.id = lease;
    int code = ctl_call(ctl, &client_lease_time_to_live, &request.base, &response);
    if (!code)
        *ret_is_alive = ((const Etcdserverpb__LeaseTimeToLiveResponse *)response)->ttl >= 0;
    return code;
}

static int mark_ended_leases(struct ctl *ctl, struct undelete_key *keys, size_t count)
{
    AUTO(map_done) struct map judged; /* lease -> the first of its keys */
    map_init(&judged);
    for (struct undelete_key *key = keys; key < keys + count; key++) {
        if (key->fate != UNDELETE_ABSENT || !key->lease)
            continue;
        const struct undelete_key *first = map_get(&judged, (uint64_t)key->lease);
        if (first) {
            key->fate = first->fate;
            continue;
        }
        bool is_alive;
        int code = ask_lease(ctl, key->lease, &is_alive);
        if (code)
            return code;
        key->fate = is_alive ? UNDELETE_ABSENT : UNDELETE_LEASE_ENDED;
        map_put(&judged, (uint64_t)key->lease, key);
    }
    return CTL_OK;
}

int undelete_mark_ended_leases(struct undelete *self)
{
    return mark_ended_leases(self->ctl, self->keys, self->count);
}

/* ── Batches ── */

struct guarded_put {
    struct undelete_key *key;
    Etcdserverpb__Compare absent, *compares[1];
    Etcdserverpb__PutRequest put;
    Etcdserverpb__RequestOp put_op, *ops[1];
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__RequestOp txn_op;
};

struct batch {
    struct arena arena;
    struct guarded_put puts[BATCH_KEYS_MAX];
    size_t count;
};

static void guarded_put_init(struct guarded_put *self, struct undelete_key *key)
{
    *self = (struct guarded_put){
        .key = key,
        .absent = ETCDSERVERPB__COMPARE__INIT,
        .compares = {&self->absent},
        .put = ETCDSERVERPB__PUT_REQUEST__INIT,
        .put_op = ETCDSERVERPB__REQUEST_OP__INIT,
        .ops = {&self->put_op},
        .txn = ETCDSERVERPB__TXN_REQUEST__INIT,
        .txn_op = ETCDSERVERPB__REQUEST_OP__INIT,
    };
    self->absent.key = self->put.key = field_of_bytes(key->key);
    self->absent.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    self->absent.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    self->put.value = field_of_bytes(key->value);
    self->put.lease = key->lease;
    self->put_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    self->put_op.request_put = &self->put;
    self->txn.n_compare = self->txn.n_success = 1;
    self->txn.compare = self->compares;
    self->txn.success = self->ops;
    self->txn_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    self->txn_op.request_txn = &self->txn;
}

/* Takes absent keys from `first` on. */
static void batch_fill(struct batch *self, const struct undelete *all, size_t first,
                       size_t keys_max)
{
    size_t bytes = 0;
    arena_reset(&self->arena);
    self->count = 0;
    for (size_t i = first; i < all->count && self->count < keys_max; i++) {
        struct undelete_key *key = &all->keys[i];
        if (key->fate != UNDELETE_ABSENT)
            continue;
        bytes += 2 * key->key.len + key->value.len;
        if (self->count && bytes > BATCH_BYTES_MAX)
            break;
        guarded_put_init(&self->puts[self->count++], key);
    }
}

/* A single key goes without nesting, which passes any limit on operations. */
static struct client_result batch_send(struct batch *self, struct ctl *ctl)
{
    Etcdserverpb__RequestOp *ops[BATCH_KEYS_MAX];
    Etcdserverpb__TxnRequest outer = ETCDSERVERPB__TXN_REQUEST__INIT;
    for (size_t i = 0; i < self->count; i++)
        ops[i] = &self->puts[i].txn_op;
    outer.n_success = self->count;
    outer.success = ops;
    const struct client_request request = {
        .method = &client_kv_txn,
        .message = self->count > 1 ? &outer.base : &self->puts[0].txn.base,
        .timeout_ms = ctl_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .arena = &self->arena,
    };
    return client_call_wait(ctl->client, &request);
}

static int batch_record(struct batch *self, const Etcdserverpb__TxnResponse *response)
{
    for (size_t i = 0; i < self->count; i++) {
        const Etcdserverpb__TxnResponse *own = response;
        if (self->count > 1) {
            if (i >= response->n_responses || response->responses[i]->response_case !=
                                                  ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN)
                return ctl_fail(CTL_ERROR, "the answer does not fit the transaction");
            own = response->responses[i]->response_txn;
        }
        self->puts[i].key->fate = own->succeeded ? UNDELETE_RESTORED : UNDELETE_EXISTS;
    }
    return CTL_OK;
}

static bool says(const struct client_result *result, err error)
{
    return bytes_equal(result->text, bytes_str(err_text(error)));
}

static bool is_too_large(const struct client_result *result)
{
    return says(result, ERR_TOO_MANY_OPS) || says(result, ERR_REQUEST_TOO_LARGE) ||
           (result->status == GRPC_RESOURCE_EXHAUSTED && !says(result, ERR_NO_SPACE));
}

/* A lease has ended since we asked about it. Returns whether that explains the failure. */
static bool drop_ended_leases(struct batch *self, struct ctl *ctl)
{
    struct undelete_key *first = self->puts[0].key, *last = self->puts[self->count - 1].key;
    if (mark_ended_leases(ctl, first, (size_t)(last - first) + 1))
        return false;
    for (size_t i = 0; i < self->count; i++)
        if (self->puts[i].key->fate != UNDELETE_ABSENT)
            return true;
    return false;
}

static int write_batches(struct undelete *self, struct batch *batch)
{
    size_t keys_max = BATCH_KEYS_MAX;
    for (size_t first = 0; first < self->count;) {
        if (self->keys[first].fate != UNDELETE_ABSENT) {
            first++;
            continue;
        }
        batch_fill(batch, self, first, keys_max);
        struct client_result result = batch_send(batch, self->ctl);
        if (result.status == GRPC_OK) {
            int code = batch_record(batch, (const void *)result.response);
            if (code)
                return code;
        } else if (batch->count > 1 && is_too_large(&result)) {
            keys_max = batch->count / 2;
        } else if (!says(&result, ERR_LEASE_NOT_FOUND) || !drop_ended_leases(batch, self->ctl)) {
            ctl_log_failure(self->ctl, client_kv_txn.path, &result);
            return ctl_fail(CTL_ERROR, "%s", ctl_error_text(self->ctl, &result));
        }
    }
    return CTL_OK;
}

int undelete_write(struct undelete *self)
{
    struct batch *batch = ARENA_NEW(&self->ctl->arena, struct batch);
    arena_init(&batch->arena, 0);
    int code = write_batches(self, batch);
    arena_done(&batch->arena);
    return code;
}
