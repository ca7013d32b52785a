#include "api/lock_queue.h"

#include "api/kv.h"
#include "api/propose.h"
#include "api/quota.h"
#include "api/watch_local.h"
#include "base/check.h"
#include "base/pause.h"
#include "state/request.h"
#include "state/txn.h"
#include "wire/binary.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <inttypes.h>
#include <stdio.h>

#define GRANT_COST_BYTES 64
#define SEARCH_BUDGET    2000

/* ── Messages ───────────────────────────────────────────────────────────────────────────────── */

struct conditional {
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__Compare compare;
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest del;
    Etcdserverpb__Compare *compares[1];
    Etcdserverpb__RequestOp *ops[1];
};

/* Builds a transaction that puts or deletes the key if its create revision equals `create`. */
static void conditional_init(struct conditional *self, struct bytes key, int64_t create)
{
    etcdserverpb__txn_request__init(&self->txn);
    etcdserverpb__compare__init(&self->compare);
    etcdserverpb__request_op__init(&self->op);
    etcdserverpb__put_request__init(&self->put);
    etcdserverpb__delete_range_request__init(&self->del);
    self->compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    self->compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    self->compare.key = field_of_bytes(key);
    self->compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    self->compare.create_revision = create;
    self->compares[0] = &self->compare;
    self->ops[0] = &self->op;
    self->txn.n_compare = self->txn.n_success = 1;
    self->txn.compare = self->compares;
    self->txn.success = self->ops;
    self->del.key = self->put.key = field_of_bytes(key);
    self->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    self->op.request_delete_range = &self->del;
}

static void conditional_put(struct conditional *self, struct bytes value, int64_t lease)
{
    self->put.value = field_of_bytes(value);
    self->put.lease = lease;
    self->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    self->op.request_put = &self->put;
}

static void propose(struct request *request, unsigned field, const ProtobufCMessage *message,
                    request_reply_fn *on_reply)
{
    request->raw = wire_encode_arena(message, &request->arena);
    request->canonical = true;
    propose_request(request, field, on_reply);
}

static void propose_conditional(struct request *request, const struct conditional *what,
                                request_reply_fn *on_reply)
{
    if (!quota_admits(request, txn_cost(&what->txn)))
        return;
    err e = kv_check_txn(&what->txn, 1);
    if (e.code)
        request_fail(request, e);
    else
        propose(request, ENTRY_FIELD_TXN, &what->txn.base, on_reply);
}

/* ── A contender ────────────────────────────────────────────────────────────────────────────── */

/* Proposes to delete the contender's key, without waiting for the result. */
static void take_key_away(struct request *request)
{
    struct contender *self = request->data;
    struct front *front = request->front;
    struct arena arena;
    struct conditional what;
    self->queued = false;
    if (front->ends)
        return;
    arena_init(&arena, 512);
    conditional_init(&what, self->key, self->create);
    bool is_unconfirmed = self->create == 0; /* the put may have been refused */
    if (is_unconfirmed) {
        what.compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
        what.compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
        what.compare.lease = self->lease;
    }
    bool compares = self->only_own_create || is_unconfirmed;
    unsigned field = compares ? ENTRY_FIELD_TXN : ENTRY_FIELD_DELETE_RANGE;
    struct bytes body = wire_encode_arena(compares ? &what.txn.base : &what.del.base, &arena);
    uint64_t id = front_next_id(front);
    /* The caller was permitted to write this key, or it would not be there. The key must go even
     * if that permission has been revoked since, because it would block other contenders. */
    const struct auth_caller author = AUTH_CALLER_SERVER;
    size_t size = state_request_size(field, body.len, id, author.name, author.revision);
    state_request_write(front_propose_unasked(front, id, size), field, body, id, author.name,
                        author.revision);
    arena_done(&arena);
}

static void search_end(struct request *request)
{
    struct contender *self = request->data;
    if (!self->searching)
        return;
    self->searching = false;
    mvcc_range_done(&self->walk);
    mvcc_pin_drop(request->front->config.pins, &self->pin);
}

void lock_queue_release(struct request *request)
{
    struct contender *self = request->data;
    search_end(request);
    if (self->queued)
        take_key_away(request);
}

/* Between two searches a contender knows only keys and revisions. */
static bool outlives_store(const struct request *request)
{
    const struct contender *self = request->data;
    return !self->searching;
}

void lock_queue_init(struct contender *self, struct request *request, struct bytes name,
                     int64_t lease)
{
    struct arena *arena = &request->arena;
    uint8_t *prefix = arena_alloc_bytes(arena, name.len + 1);
    uint8_t *end = arena_alloc_bytes(arena, name.len + 1);
    if (name.len) {
        memcpy(prefix, name.data, name.len);
        memcpy(end, name.data, name.len);
    }
    prefix[name.len] = '/';
    end[name.len] = '/' + 1;
    self->prefix = bytes_of(prefix, name.len + 1);
    self->end = bytes_of(end, name.len + 1);
    self->lease = lease;
    request->data = self;
    request->release = lock_queue_release;
    request->outlives_store = outlives_store;
    request->hides_codes = true;
}

struct contender *lock_queue_new(struct request *request, struct bytes name, int64_t lease)
{
    struct contender *self = ARENA_NEW(&request->arena, struct contender);
    lock_queue_init(self, request, name, lease);
    return self;
}

void lock_queue_keep_key(struct request *request)
{
    struct contender *self = request->data;
    self->queued = false;
}

void lock_queue_fail(struct request *request, err e)
{
    struct contender *self = request->data;
    if (self->queued)
        take_key_away(request);
    request_fail(request, e);
}

/* ── Lease and key ──────────────────────────────────────────────────────────────────────────── */

/* The key is the prefix followed by the lease id in signed hex, as in etcd. */
static void name_key(struct request *request)
{
    struct contender *self = request->data;
    uint64_t magnitude = self->lease < 0 ? -(uint64_t)self->lease : (uint64_t)self->lease;
    char digits[20];
    int n = snprintf(digits, sizeof(digits), "%s%" PRIx64, self->lease < 0 ? "-" : "", magnitude);
    uint8_t *key = arena_alloc_bytes(&request->arena, self->prefix.len + (size_t)n);
    memcpy(key, self->prefix.data, self->prefix.len);
    memcpy(key + self->prefix.len, digits, (size_t)n);
    self->key = bytes_of(key, self->prefix.len + (size_t)n);
}

static void granted(struct request *request, const struct replica_reply *reply)
{
    struct contender *self = request->data;
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    self->lease = reply->result.lease_id;
    self->made_lease = true;
    name_key(request);
    self->then(request);
}

void lock_queue_make_lease(struct request *request, void (*then)(struct request *request))
{
    struct contender *self = request->data;
    if (self->lease) {
        name_key(request);
        then(request);
        return;
    }
    if (!quota_admits(request, GRANT_COST_BYTES))
        return;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    do
        grant.id = (int64_t)(front_next_id(request->front) & INT64_MAX);
    while (grant.id == 0);
    grant.ttl = LOCK_QUEUE_LEASE_TTL_S;
    self->then = then;
    propose(request, ENTRY_FIELD_LEASE_GRANT, &grant.base, granted);
}

/* Whether the contender's key exists in the guard's view. If not, this has failed the request. */
static bool has_key(struct request *request, struct mvcc_state *ret_state)
{
    struct contender *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    bool found = false;
    err e = mvcc_view_find(view, self->key, view->seq, ret_state, &found, NULL);
    if (err_ok(e) && found && !ret_state->has_meta)
        e = mvcc_view_fill(view, ret_state, NULL);
    if (e.code) {
        lock_queue_fail(request, e);
        return false;
    }
    if (!found) {
        self->queued = false;
        request_fail_text(request, GRPC_UNKNOWN, BYTES_LIT("mutex: session is expired"));
    }
    return found;
}

static void key_made(struct request *request, const struct replica_reply *reply)
{
    struct contender *self = request->data;
    struct mvcc_state own;
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    self->made_revision = self->create = reply->result.revision;
    self->was_there = !reply->result.op.succeeded;
    if (self->was_there) {
        if (!has_key(request, &own))
            return;
        self->create = own.create;
        self->own_seq = own.seq;
    }
    self->queued = true;
    self->then(request);
}

void lock_queue_make_key(struct request *request, struct bytes value,
                         void (*then)(struct request *request))
{
    struct contender *self = request->data;
    struct conditional what;
    conditional_init(&what, self->key, 0);
    conditional_put(&what, value, self->lease);
    self->then = then;
    /* If the call ends while the key is being written, no client could free a key under a lease
     * that was made here. Under the client's own lease the key must stay: the client may have
     * called again, at any member, and hold the lock by this key when a deletion arrives. */
    self->queued = self->made_lease;
    propose_conditional(request, &what, key_made);
}

/* ── Changes ────────────────────────────────────────────────────────────────────────────────── */

static void key_changed(struct request *request, const struct replica_reply *reply)
{
    struct contender *self = request->data;
    if (reply->result.error.code) {
        lock_queue_fail(request, reply->result.error);
        return;
    }
    self->changed = reply->result.op.succeeded;
    self->revision = reply->result.revision;
    self->then(request);
}

void lock_queue_change(struct request *request, struct bytes key, int64_t create,
                       struct bytes value, void (*then)(struct request *request))
{
    struct contender *self = request->data;
    struct conditional what;
    conditional_init(&what, key, create);
    if (value.data)
        conditional_put(&what, value, self->lease);
    self->then = then;
    propose_conditional(request, &what, key_changed);
}

/* ── Looking for keys ───────────────────────────────────────────────────────────────────────── */

/* The pin outlasts the search, because `found` reads a change that a compaction may have passed. */
static void search_report(struct request *request)
{
    struct contender *self = request->data;
    struct mvcc_pins *pins = request->front->config.pins;
    struct mvcc_pin pin = self->pin;
    self->pin = (struct mvcc_pin){0};
    search_end(request);
    PAUSE_HERE("lock found");
    self->found(request, self->found_seq);
    mvcc_pin_drop(pins, &pin);
}

/* Ends only when the key that it has found is in memory, because `found` reads it. */
static err search_step(struct contender *self, const struct mvcc_view *view, unsigned *budget,
                       bool *ret_done)
{
    enum mvcc_range_step step;
    struct mvcc_record record;
    do {
        TRY(mvcc_range_run(&self->walk, view, budget, &step));
        if (step == MVCC_RANGE_ITEM)
            self->found_seq = self->walk.item.seq;
    } while (step == MVCC_RANGE_ITEM);
    if (step == MVCC_RANGE_END && self->found_seq)
        TRY(revlog_peek(view->log, self->found_seq, &record, NULL));
    *ret_done = step == MVCC_RANGE_END;
    return OK;
}

/* Runs one slice of the search. Returns true if more remains. */
static bool search_run(struct request *request)
{
    struct contender *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct revlog_slice slice;
    unsigned budget = SEARCH_BUDGET;
    bool done = false;
    front_slice_begin(request, &slice, &budget);
    err e = revlog_slice_end(&slice, search_step(self, view, &budget, &done));
    mvcc_range_pause(&self->walk);
    if (e.code) {
        search_end(request);
        lock_queue_fail(request, e);
    } else if (done) {
        search_report(request);
    }
    return err_ok(e) && !done;
}

static bool search_job(struct request *request)
{
    struct contender *self = request->data;
    err e = mvcc_pin_touch(&self->pin, io_loop_now_ms(request->front->config.loop));
    if (e.code) {
        search_end(request);
        lock_queue_fail(request, e);
        return false;
    }
    (void)search_run(request);
    return request->job && self->searching; /* this search, or one that follows from it */
}

/* Finds the oldest key under the prefix or, given create_max, the newest key not above it. */
static void search(struct request *request, int64_t create_max,
                   void (*found)(struct request *request, uint64_t seq))
{
    struct contender *self = request->data;
    struct front *front = request->front;
    struct mvcc_range_options options = {
        .span = mvcc_span_of(self->prefix, self->end),
        .limit = 1,
        .order = create_max ? MVCC_ORDER_DESCEND : MVCC_ORDER_ASCEND,
        .target = MVCC_TARGET_CREATE,
        .max_create_revision = create_max,
        .skip_count = true,
    };
    const struct mvcc_view *view = front_view(front)->mvcc;
    mvcc_range_init(&self->walk, &options, view->seq);
    self->searched_revision = view->revision;
    self->searching = true;
    self->found_seq = 0;
    self->found = found;
    if (!search_run(request))
        return;
    mvcc_pin_take(front->config.pins, view->seq, io_loop_now_ms(front->config.loop), &self->pin);
    front_add_job(request, search_job);
}

void lock_queue_find_first(struct request *request,
                           void (*found)(struct request *request, uint64_t seq))
{
    search(request, 0, found);
}

static bool later_job(struct request *request)
{
    struct contender *self = request->data;
    request->job = NULL;
    list_remove(&request->node);
    self->then(request);
    return request->job != NULL;
}

void lock_queue_later(struct request *request, void (*then)(struct request *request))
{
    struct contender *self = request->data;
    self->then = then;
    front_add_job(request, later_job);
}

/* ── Waiting ────────────────────────────────────────────────────────────────────────────────── */

static void look(struct request *request);

static bool older_reported(struct request *request, const struct watch_event *event, err why)
{
    if (!event && !err_is(why, ERR_COMPACTED)) {
        lock_queue_fail(request, why);
        return false;
    }
    lock_queue_later(request, look); /* it is gone, or may have gone meanwhile */
    return false;
}

/* No key is older. But the contender's own may have gone with its lease. Or another call with that
 * lease has created it again, at the end of the queue. */
static void check_own_key(struct request *request)
{
    struct contender *self = request->data;
    struct mvcc_state own;
    if (!has_key(request, &own))
        return;
    if (own.create == self->create) {
        self->waited(request);
        return;
    }
    self->made_revision = self->create = own.create;
    lock_queue_later(request, look);
}

static void barrier_ended(struct request *request, const struct replica_reply *reply)
{
    if (err_ok(reply->result.error))
        check_own_key(request);
    else
        lock_queue_fail(request, reply->result.error);
}

/* After a wait in line, this member's view may be too old to show that the lease has ended. */
static void none_is_older(struct request *request)
{
    const struct contender *self = request->data;
    if (self->stood_in_line)
        front_read_barrier(request->front, request, barrier_ended);
    else
        check_own_key(request);
}

static void older_found(struct request *request, uint64_t seq)
{
    struct contender *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct mvcc_record record;
    struct wire_kv kv;
    if (seq == 0) {
        none_is_older(request);
        return;
    }
    err e = mvcc_view_read(view, seq, &record, NULL);
    if (err_ok(e))
        e = mvcc_kv_decode(record.blob, &kv);
    struct watch_local_spec spec = {
        .revision = self->searched_revision + 1, .flags = WATCH_NO_PUT, .outlasts_stall = true};
    if (err_ok(e)) {
        spec.key = kv.key;
        self->stood_in_line = true;
        e = request_rest(request); /* it may wait for ever */
    }
    if (err_ok(e))
        e = watch_local_start(request, &spec, older_reported);
    if (e.code)
        lock_queue_fail(request, e);
}

static void look(struct request *request)
{
    struct contender *self = request->data;
    err e = access_recheck(request, front_view(request->front));
    if (e.code)
        lock_queue_fail(request, e);
    else
        search(request, self->create - 1, older_found);
}

void lock_queue_wait(struct request *request, void (*then)(struct request *request))
{
    struct contender *self = request->data;
    self->waited = then;
    look(request);
}

void lock_queue_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    request->hides_codes = true;
    request_fail(request, why);
}
