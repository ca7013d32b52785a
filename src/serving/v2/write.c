/* PUT, POST and DELETE of the v2 API.
 *
 *     plan ─┬─ refused ── by a view after a barrier? ── no ─> barrier ─> plan
 *           │                                        └─ yes ─> answer
 *           ├─ a lease is needed ─> grant ─> plan
 *           ├─ leftovers ─> clean ─> plan
 *           └─ transaction ─┬─ held ─> answer
 *                           ├─ its lease is missing ─> plan
 *                           └─ did not hold ─> barrier ─> plan
 *
 * Each write with a time to live takes a new lease. As a rule it does not wait for the grant, so
 * that both entries share a sync. A transaction fails without effect if its lease is missing.
 *
 * In etcd's tree a write is one entry, which is checked when it is applied. */
#include "api/kv.h"
#include "api/quota.h"
#include "auth/v2_keys.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crc.h"
#include "base/seed.h"
#include "base/units.h"
#include "state/request.h"
#include "state/v2_account.h"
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

struct v2_write {
    struct request *request;
    struct v2_plan_input input;
    struct v2_plan plan;
    struct arena arena; /* of the plan */
    bool after_barrier; /* the view that comes next is not older than the request */
    bool has_missed_lease;
    unsigned tries;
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

/* The lease that no node has got. */
static void drop_lease(struct v2_write *self)
{
    if (self->input.lease)
        v2_upkeep_drop_lease(self->request->front, self->input.lease, self->input.expiration_ns);
    self->input.lease = 0;
}

static void refuse(struct v2_write *self)
{
    drop_lease(self);
    v2_count_action(self->input.action, false);
    v2_refuse(self->request, self->plan.refusal, v2_index_of(front_view(self->request->front)));
}

static void fail(struct v2_write *self, err e)
{
    drop_lease(self);
    v2_count_action(self->input.action, false);
    v2_fail(self->request, e);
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

static void finish(struct v2_write *self, int64_t index)
{
    struct front *front = self->request->front;
    const struct v2_event *event = &self->plan.event;
    if (event->has_before && event->before.lease)
        v2_upkeep_drop_lease(front, event->before.lease, event->before.expiration_ns);
    answer(self, index);
    v2_upkeep_written(front, false);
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
    } else if (err_is(result->error, ERR_LEASE_NOT_FOUND)) {
        drop_lease(self); /* its grant may still come */
        self->has_missed_lease = true;
        attempt(self);
    } else if (result->error.code) {
        /* After a timeout the transaction may still be applied. A revoke would delete its node. */
        if (!is_full && !err_is(result->error, ERR_REQUEST_TOO_MANY_REQUESTS))
            self->input.lease = 0;
        fail(self, result->error);
        if (is_full)
            v2_upkeep_written(front, true);
    } else if (result->op.succeeded && self->plan.step == V2_STEP_WRITE) {
        finish(self, self->plan.base + result->revision);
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

/* A write waits for its grant if
 *  - v2 authentication needs the tag on the lease. The rest of such an ID is too short to be
 * unique, and a node on another node's lease would have that node's time;
 *  - the lease may get a longer time than was asked for, or may begin much later than now;
 *  - the quota is near, where the grant has to wait for space like a client's write. */
static bool must_await_grant(const struct v2_write *self, int64_t ttl_s)
{
    struct front *front = self->request->front;
    const struct replica_view *view = front_view(front);
    int64_t quota = front->config.quota_bytes;
    return self->has_missed_lease || v2_auth_enabled(view->mvcc) ||
           (uint64_t)ttl_s * MS_PER_S < 2 * front->config.election_timeout_ms || !view->leader_id ||
           view->declines ||
           (quota > 0 && view->size_in_use_bytes + view->uncounted_bytes > quota - quota / 8);
}

static void grant(struct v2_write *self)
{
    struct front *front = self->request->front;
    uint64_t ttl_s = self->input.params->ttl_s;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    grant.ttl = ttl_s == 0 ? 1 : ttl_s < TTL_MAX_S ? (int64_t)ttl_s : (int64_t)TTL_MAX_S;
    v2_upkeep_revoke_dropped(front);
    if (must_await_grant(self, grant.ttl)) {
        uint64_t unique = front_next_id(front);
        grant.id = V2_LEASE_TAG << 32 | crc32c(0, bytes_of(&unique, sizeof(unique)));
        propose(self->request, ENTRY_FIELD_LEASE_GRANT,
                wire_encode_arena(&grant.base, &self->arena), granted);
        return;
    }
    self->input.lease = grant.id = (int64_t)(seed_new() >> 1 | 1);
    self->input.expiration_ns = v2_expiration_ns((uint64_t)grant.ttl);
    v2_upkeep_propose(front, ENTRY_FIELD_LEASE_GRANT, wire_encode_arena(&grant.base, &self->arena));
    attempt(self);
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
            refuse(self);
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
        refuse(self);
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

/* As much as a request of etcd 3 may be, with space for its other fields. */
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
                   (!view->disk_full && v2_tree_has_space(view->mvcc, params, &self->arena) &&
                    v2_home_of(view) == V2_HOME_TREE);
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
