/* Each key is a transaction of its own, "if it does not exist, put it", nested in one that carries
 * a batch. So a key that somebody has just written is left alone, and its batch goes on.
 *
 * The batches of a round are sent together, so that the members sync once for many of them. */
#include "etcdctl/undelete.h"

#include "base/map.h"
#include "base/units.h"
#include "wire/binary.h"

#define BATCH_KEYS_MAX  127 /* the default of --max-txn-ops, less one for the nested operation */
#define BATCH_BYTES_MAX (1 << 20)
#define PUT_BYTES       32 /* about what a guarded put adds to its keys and value */
#define ROUND_BATCHES   32
#define ROUND_BYTES     (1 << 20) /* no batch is added to so many: all must fit into one timeout */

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
    size_t count, bytes;
    bool is_answered;
    struct client_result result;
};

/* What the cluster takes. Both shrink when it refuses a batch. */
struct limits {
    size_t keys, bytes;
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

/* Takes absent keys from `first` on, and returns where the next batch begins. */
static size_t batch_fill(struct batch *self, const struct undelete *all, size_t first,
                         struct limits limits)
{
    size_t at = first;
    arena_reset(&self->arena);
    self->count = self->bytes = 0;
    for (; at < all->count && self->count < limits.keys; at++) {
        struct undelete_key *key = &all->keys[at];
        if (key->fate != UNDELETE_ABSENT)
            continue;
        size_t bytes = PUT_BYTES + 2 * key->key.len + key->value.len;
        if (self->count && self->bytes + bytes > limits.bytes)
            break;
        self->bytes += bytes;
        guarded_put_init(&self->puts[self->count++], key);
    }
    return at;
}

static void on_answer(void *ctx, const struct client_result *result)
{
    struct batch *self = ctx;
    self->result = *result;
    self->is_answered = true;
}

/* A single key goes without nesting, which passes any limit on operations. */
static void batch_send(struct batch *self, struct ctl *ctl)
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
        .done = on_answer,
        .ctx = self,
    };
    self->is_answered = false;
    (void)client_call_start(ctl->client, &request);
}

static int batch_record(struct batch *self)
{
    const Etcdserverpb__TxnResponse *response = (const void *)self->result.response;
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
    const struct bytes by_grpc = BYTES_LIT("larger than max");
    return says(result, ERR_REQUEST_TOO_LARGE) ||
           (result->status == GRPC_RESOURCE_EXHAUSTED && result->text.len &&
            memmem(result->text.data, result->text.len, by_grpc.data, by_grpc.len));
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

static void lower(size_t *limit, size_t to)
{
    *limit = to < *limit ? to : *limit;
}

/* Succeeds if the next round will not be refused in the same way. */
static int batch_adapt(struct batch *self, struct ctl *ctl, struct limits *limits)
{
    const struct client_result *result = &self->result;
    if (self->count > 1 && says(result, ERR_TOO_MANY_OPS)) {
        lower(&limits->keys, self->count / 2);
    } else if (self->count > 1 && is_too_large(result)) {
        lower(&limits->bytes, self->bytes / 2);
    } else if (is_too_large(result)) {
        /* A plain put has passed, but its condition needs room too. */
        self->puts[0].key->fate = UNDELETE_TOO_LARGE;
    } else if (!says(result, ERR_LEASE_NOT_FOUND) || !drop_ended_leases(self, ctl)) {
        ctl_log_failure(ctl, client_kv_txn.path, result);
        return ctl_fail(CTL_ERROR, "%s", ctl_error_text(ctl, result));
    }
    return CTL_OK;
}

/* ── Rounds ── */

static int write_round(struct undelete *self, struct batch *batches, size_t first,
                       struct limits *limits)
{
    size_t count = 0;
    io_loop_refresh(self->ctl->loop);
    for (size_t bytes = 0; count < ROUND_BATCHES && bytes < ROUND_BYTES; count++) {
        first = batch_fill(&batches[count], self, first, *limits);
        if (!batches[count].count)
            break;
        batch_send(&batches[count], self->ctl);
        bytes += batches[count].bytes;
    }
    for (size_t i = 0; i < count; i++)
        while (!batches[i].is_answered)
            io_loop_run_once(self->ctl->loop, MS_PER_S);
    int code = CTL_OK;
    for (size_t i = 0; i < count && !code; i++)
        code = batches[i].result.status == GRPC_OK ? batch_record(&batches[i]) : CTL_OK;
    for (size_t i = 0; i < count && !code; i++)
        if (batches[i].result.status != GRPC_OK)
            code = batch_adapt(&batches[i], self->ctl, limits);
    return code;
}

int undelete_write(struct undelete *self)
{
    struct batch *batches = ARENA_ARRAY(&self->ctl->arena, struct batch, ROUND_BATCHES);
    struct limits limits = {BATCH_KEYS_MAX, BATCH_BYTES_MAX};
    int code = CTL_OK;
    for (size_t i = 0; i < ROUND_BATCHES; i++)
        arena_init(&batches[i].arena, 0);
    for (size_t first = 0; first < self->count && !code;) {
        if (self->keys[first].fate == UNDELETE_ABSENT)
            code = write_round(self, batches, first, &limits);
        else
            first++;
    }
    for (size_t i = 0; i < ROUND_BATCHES; i++)
        arena_done(&batches[i].arena);
    return code;
}
