/* PUT, POST and DELETE of the v2 API.
 *
 *     plan ─┬─ refused ── by a view after a barrier? ── no ─> barrier ─> plan
 *           │                                        └─ yes ─> give the lease back ─> answer
 *           ├─ a lease is needed ─> grant ─> plan
 *           ├─ leftovers ─> clean ─> plan
 *           └─ transaction ─┬─ held ─> revoke the lease that it has replaced ─> answer
 *                           └─ did not hold ─> barrier ─> plan
 *
 * In etcd's tree a write is one entry, which is judged when it is applied. */
#include "api/kv.h"
#include "api/quota.h"
#include "auth/v2_keys.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crc.h"
#include "lease/lease.h"
#include "state/request.h"
#include "v2/parking.h"
#include "v2/plan.h"
#include "v2/tree.h"
#include "v2/upkeep.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <stdlib.h>

/* Plans that others' writes spoil before a request is given up. */
#define TRIES_MAX 1000
#define TTL_MAX_S UINT64_C(9000000000)
/* A transaction holds up to three values: the node's, and in the event that and the one before. It
 * stays below the largest entry that the log takes. */
#define VALUE_BYTES_MAX ((uint64_t)20 << 20)
/* A replaced lease that ends sooner than this is not worth another entry. */
#define LEFT_TO_EXPIRE_S 60

struct v2_write {
    struct request *request;
    struct v2_plan_input input;
    struct v2_plan plan;
    struct arena arena; /* of the plan */
    bool after_barrier; /* the view that comes next is not older than the request */
    bool failed;        /* with error, once the lease is given back; else with plan.refusal */
    err error;
    unsigned tries;
    int64_t index; /* of the write, once it has succeeded */
};

static void attempt(struct v2_write *self);

static void write_release(struct request *request)
{
    struct v2_write *self = request->data;
    arena_done(&self->arena);
    free(self);
}

static void propose(struct request *request, unsigned field, struct bytes body,
                    request_reply_fn *on_reply)
{
    uint64_t id = front_next_id(request->front);
    const struct auth_caller author = AUTH_CALLER_SERVER;
    size_t size = state_request_size(field, body.len, id, author.name, author.revision);
    uint8_t *at = front_propose(request->front, request, id, size, on_reply);
    state_request_write(at, field, body, id, author.name, author.revision);
}

void v2_propose_txn(struct request *request, struct bytes txn, request_reply_fn *on_reply)
{
    propose(request, ENTRY_FIELD_TXN, txn, on_reply);
}

/* ── Ends ───────────────────────────────────────────────────────────────────────────────────── */

static void say_end(struct v2_write *self)
{
    v2_count_action(self->input.action, false);
    if (self->failed)
        v2_fail(self->request, self->error);
    else
        v2_refuse(self->request, self->plan.refusal, v2_index_of(front_view(self->request->front)));
}

static void revoked(struct request *request, const struct replica_reply *reply)
{
    (void)reply; /* whatever came of it: it ends by itself */
    say_end(request->data);
}

static void revoke_lease(struct v2_write *self, int64_t lease, request_reply_fn *on_reply)
{
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    revoke.id = lease;
    propose(self->request, ENTRY_FIELD_LEASE_REVOKE, wire_encode_arena(&revoke.base, &self->arena),
            on_reply);
}

/* A lease that no node got would only run out. */
static void end(struct v2_write *self)
{
    if (self->input.lease)
        revoke_lease(self, self->input.lease, revoked);
    else
        say_end(self);
}

static void fail(struct v2_write *self, err e)
{
    self->failed = true;
    self->error = e;
    end(self);
}

static void answer(struct v2_write *self, int64_t index)
{
    const struct v2_params *params = self->input.params;
    struct v2_event *event = &self->plan.event;
    event->node.modified = index;
    bool created = event->action == V2_CREATE || (event->action == V2_SET && !event->has_before);
    v2_count_action(event->action, true);
    struct buf out;
    buf_init(&out, 0);
    err e = params->no_value && !v2_action_removes(event->action)
                ? v2_put_action(&out, event->action)
                : v2_put_event(&out, event, (int64_t)clock_wall_ns());
    if (e.code)
        v2_fail(self->request, e);
    else
        v2_answer(self->request, created ? 201 : 200, index, &out);
    buf_done(&out);
}

static void replaced_revoked(struct request *request, const struct replica_reply *reply)
{
    struct v2_write *self = request->data;
    answer(self, self->index);
}

/* Each write with a time to live takes a new lease, so the old ones would pile up. */
static void finish(struct v2_write *self)
{
    const struct v2_event *event = &self->plan.event;
    int64_t replaced = event->has_before ? event->before.lease : 0;
    if (replaced && event->before.expiration_ns > v2_expiration_ns(LEFT_TO_EXPIRE_S) &&
        lease_keys_count(front_view(self->request->front)->lease_keys, replaced) == 0)
        revoke_lease(self, replaced, replaced_revoked);
    else
        answer(self, self->index);
}

/* ── Steps ──────────────────────────────────────────────────────────────────────────────────── */

static void barrier_passed(struct request *request, const struct replica_reply *reply)
{
    struct v2_write *self = request->data;
    if (reply->result.error.code) {
        fail(self, reply->result.error);
        return;
    }
    self->after_barrier = true;
    attempt(self);
}

static void written(struct request *request, const struct replica_reply *reply)
{
    struct v2_write *self = request->data;
    const struct state_result *result = &reply->result;
    struct front *front = request->front;
    bool is_full = err_is(result->error, ERR_NO_SPACE);
    if (is_full && v2_action_removes(self->input.action) && !self->input.full) {
        self->input.full = true; /* it must work now of all times */
        attempt(self);
    } else if (result->error.code) {
        fail(self, result->error);
        if (is_full)
            v2_upkeep_written(front, true);
    } else if (result->op.succeeded && self->plan.step == V2_STEP_WRITE) {
        self->index = self->plan.base + result->revision;
        finish(self);
        v2_upkeep_written(front, false);
    } else {
        self->input.cleaned = self->input.cleaned || result->op.succeeded;
        self->after_barrier = false;
        front_read_barrier(request->front, request, barrier_passed);
    }
}

static void granted(struct request *request, const struct replica_reply *reply)
{
    struct v2_write *self = request->data;
    const struct state_result *result = &reply->result;
    if (err_is(result->error, ERR_LEASE_EXIST)) {
        attempt(self);
        return;
    }
    if (result->error.code) {
        fail(self, result->error);
        return;
    }
    self->input.lease = result->lease_id;
    self->input.expiration_ns = v2_expiration_ns((uint64_t)result->lease_ttl_s);
    attempt(self);
}

static void grant(struct v2_write *self)
{
    uint64_t ttl_s = self->input.params->ttl_s;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    grant.ttl = ttl_s == 0 ? 1 : ttl_s < TTL_MAX_S ? (int64_t)ttl_s : (int64_t)TTL_MAX_S;
    uint64_t unique = front_next_id(self->request->front);
    grant.id = V2_LEASE_TAG << 32 | crc32c(0, bytes_of(&unique, sizeof(unique)));
    propose(self->request, ENTRY_FIELD_LEASE_GRANT, wire_encode_arena(&grant.base, &self->arena),
            granted);
}

static bool attempt_again(struct request *request)
{
    attempt(request->data);
    return false;
}

static void write_to_store(struct v2_write *self)
{
    struct request *request = self->request;
    struct front *front = request->front;
    struct revlog_slice slice;
    unsigned budget = 1;
    arena_reset(&self->arena);
    front_slice_begin(request, &slice, &budget);
    err e = v2_plan(front_view(front)->mvcc, &self->arena, &self->input, &self->plan);
    e = revlog_slice_end(&slice, e);
    if (front_is_fetching_for(request)) {
        front_add_job(request, attempt_again);
        return;
    }
    if (e.code) {
        fail(self, e);
        return;
    }
    switch (self->plan.step) {
    case V2_STEP_REFUSE:
        if (self->after_barrier)
            end(self);
        else
            front_read_barrier(front, request, barrier_passed);
        return;
    case V2_STEP_LEASE:
        grant(self);
        return;
    case V2_STEP_WRITE:
    case V2_STEP_CLEAN:
        v2_propose_txn(request, self->plan.txn, written);
        return;
    }
}

static void tree_written(struct request *request, const struct replica_reply *reply)
{
    struct v2_write *self = request->data;
    const struct v2_tree_outcome *outcome = reply->result.v2;
    if (reply->result.error.code) {
        fail(self, reply->result.error);
    } else if (!outcome) {
        attempt(self);
    } else if (outcome->error) {
        v2_count_action(self->input.action, false);
        v2_refuse(request, v2_refusal_of_tree(outcome, self->input.params, &self->arena),
                  (int64_t)outcome->index);
    } else {
        self->plan.event = v2_event_of_tree(&outcome->event, &self->arena);
        answer(self, (int64_t)outcome->index);
    }
}

static void write_to_tree(struct v2_write *self)
{
    const struct v2_params *params = self->input.params;
    unsigned parts = self->input.in_order;
    for (size_t i = 0; i + 1 < params->path.len; i++)
        parts += params->path.data[i] == '/';
    if (parts == 0) {
        self->plan.refusal = v2_refusal_at_root(self->input.action);
        end(self);
    } else if (parts > V2_PARTS_MAX) {
        fail(self, ERR_LIMIT);
    } else {
        v2_tree_propose(self->request, http_exchange_method(self->request->exchange),
                        V2_TREE_CLIENTS, params, tree_written);
    }
}

static void attempt(struct v2_write *self)
{
    enum v2_home home = v2_home_of(front_view(self->request->front));
    if (self->tries++ && !v2_pass_holds(self->input.params->pass))
        fail(self, ERR_PERMISSION_DENIED);
    else if (self->tries > TRIES_MAX)
        fail(self, ERR_TIMEOUT);
    else if (home == V2_HOME_STORE)
        write_to_store(self);
    else if (home == V2_HOME_TREE)
        write_to_tree(self);
    else
        v2_park_for_move(self->request, attempt_again);
}

/* As much as a request of etcd 3 may be, with room for its other fields. */
static bool is_too_large(const struct front *front, const struct v2_params *params)
{
    uint64_t most = front->config.max_request_bytes + (512 << 10);
    return params->value.len > (most < VALUE_BYTES_MAX ? most : VALUE_BYTES_MAX);
}

/* etcd's tree knows no quota. Ours at least lets a client keep the locks that it holds. */
static int64_t cost_of(struct v2_write *self)
{
    const struct replica_view *view = front_view(self->request->front);
    const struct v2_params *params = self->input.params;
    bool is_free = v2_action_removes(self->input.action) ||
                   (v2_home_of(view) == V2_HOME_TREE && !view->disk_full &&
                    v2_tree_has_room(view->mvcc, params, &self->arena));
    return is_free ? 0 : (int64_t)(params->path.len + params->value.len);
}

void v2_write(struct request *request, const struct v2_params *params)
{
    struct bytes method = http_exchange_method(request->exchange);
    struct v2_write *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->request = request;
    self->input.params = params;
    self->input.action = v2_action_of(method, params);
    self->input.in_order = bytes_equal(method, BYTES_LIT("POST"));
    arena_init(&self->arena, 4096);
    request->data = self;
    request->release = write_release;
    struct front *front = request->front;
    if (is_too_large(front, params))
        fail(self, ERR_REQUEST_TOO_LARGE);
    else if (quota_admits(request, cost_of(self)))
        attempt(self);
    else if (v2_home_of(front_view(front)) == V2_HOME_STORE)
        v2_upkeep_written(front, true);
}
