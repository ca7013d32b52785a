/* The table of what an entry may ask for, and the operations that are not transactions. */
#include "base/bug.h"
#include "base/check.h"
#include "etcdserverpb_v2.pb-c.h"
#include "state/ids.h"
#include "state/op_metrics.h"
#include "state/state_internal.h"
#include "state/v2_legacy.h"
#include "state/v2_tree_apply.h"
#include "wire/decode.h"

#include <limits.h>

/* --- reading an entry -------------------------------------------------------------------- */

/* Entries of etcd <= 3.5 may hold a bare v2 Request; its bytes are no InternalRaftRequest. */
uint64_t state_begin(struct state *self, struct bytes data)
{
    CHECK(!self->in_progress);
    arena_reset(&self->arena);
    self->result = (struct state_result){0};
    self->request = NULL;
    self->v2 = NULL;
    self->auth.authorship = (struct state_authorship){.own_revision = self->auth.revision};
    self->started = false;
    self->in_progress = true;
    self->entry_index++;
    if (data.len == 0)
        return 0;
    /* Decode leniently: an entry that etcd members have committed must be applied here too. */
    const struct wire_decode_opts opts = {
        .depth_max = WIRE_DEPTH_MAX_LIMIT, .arena_factor = 128, .from_log = true};
    Etcdserverpb__InternalRaftRequest *request = NULL;
    err e = wire_decode(&etcdserverpb__internal_raft_request__descriptor, data, &self->arena, &opts,
                        WIRE_OUT(&request), NULL);
    if (err_ok(e)) {
        self->request = request;
        self->v2 = request->v2;
        return request->header && request->header->id ? request->header->id : request->id;
    }
    Etcdserverpb__Request *v2 = NULL;
    e = wire_decode(&etcdserverpb__request__descriptor, data, &self->arena, &opts, WIRE_OUT(&v2),
                    NULL);
    if (!err_ok(e)) {
        self->result.error = ERR_SYNTAX;
        return 0;
    }
    self->v2 = v2;
    return v2->id;
}

void state_place_entry(struct state *self, uint64_t index, uint64_t now_ms)
{
    CHECK(self->in_progress && !self->started);
    self->entry_index = index;
    self->entry_ms = now_ms;
}

/* --- v2 ---------------------------------------------------------------------------------- */

#define V2_MEMBERS    "/0/members/"
#define V2_ATTRIBUTES "/attributes"

static void apply_v2_attributes(struct state *self, struct bytes path, const char *value)
{
    struct bytes prefix = BYTES_LIT(V2_MEMBERS);
    struct bytes suffix = BYTES_LIT(V2_ATTRIBUTES);
    if (!bytes_has_prefix(path, prefix) || path.len < prefix.len + suffix.len)
        return;
    struct bytes tail = bytes_skip(path, path.len - suffix.len);
    struct bytes hex = bytes_of(path.data + prefix.len, path.len - prefix.len - suffix.len);
    uint64_t id = 0;
    if (!bytes_equal(tail, suffix) || !err_ok(id_parse(hex, &id)))
        return;
    struct member m;
    bool promote = false;
    if (!err_ok(member_parse_json(bytes_str(value), &self->arena, &m, &promote)))
        return;
    state_set_attributes(self, id, m.name, m.client_urls);
}

/* Returns true when the entry is done. */
static bool apply_v2(struct state *self, unsigned *budget)
{
    const Etcdserverpb__Request *r = self->v2;
    bool puts = r->method && r->path && r->val && strcmp(r->method, "PUT") == 0;
    self->result.op.kind = STATE_MEMBERS;
    self->started = true;
    if (puts && strcmp(r->path, "/0/version") == 0)
        state_set_version(self, bytes_str(r->val));
    else if (puts)
        apply_v2_attributes(self, bytes_str(r->path), r->val);
    /* An entry that was on its way when the version rose would meet a tree that is half moved. */
    if (!v2_tree_is_served(self->members->version))
        return true;
    v2_legacy_note_tree_change(self);
    self->result.v2 = v2_tree_apply(self->store, r, self->members->version, &self->arena, budget);
    return self->result.v2 != NULL;
}

/* After a transaction that succeeded; see V2_TREE_MOVE_KEY. */
static void drop_moved_v2_nodes(struct state *self, const Etcdserverpb__TxnRequest *request)
{
    if (request->n_compare < 2 ||
        !bytes_equal(bytes_of_field(request->compare[0]->key), V2_TREE_MOVE_KEY) ||
        v2_tree_is_served(self->members->version))
        return;
    for (size_t i = 1; i < request->n_compare; i++) {
        struct bytes key = bytes_of_field(request->compare[i]->key);
        if (!bytes_has_prefix(key, V2_TREE_MOVE_KEY))
            continue;
        struct bytes path = bytes_skip(key, V2_TREE_MOVE_KEY.len);
        struct mvcc_view view;
        mvcc_store_peek(self->store, &view);
        if (!v2_tree_has_children(&view, path))
            v2_tree_remove(self->store, path);
    }
}

/* --- one operation each ------------------------------------------------------------------ */

static err apply_put(struct state *self, const Etcdserverpb__PutRequest *request)
{
    struct mvcc_put put = state_put_of(request);
    struct state_result *result = &self->result;
    result->op.kind = STATE_PUT;
    result->error = state_check_write(self, put_cost(request), AUTH_RULE_PUT, &request->base);
    if (err_ok(result->error) && put.lease != 0 && !lease_table_find(self->leases, put.lease))
        result->error = ERR_LEASE_NOT_FOUND;
    if (err_ok(result->error) && put.key.len == 0)
        result->error = ERR_EMPTY_KEY;
    if (!err_ok(result->error))
        return OK;
    if (request->prev_kv)
        result->op.seq = result->seq_min = mvcc_store_seq(self->store) + BUG(prev_kv_after_put);
    int64_t before = mvcc_store_revision(self->store);
    mvcc_txn_begin(self->store);
    struct mvcc_change change;
    err e = mvcc_txn_put(self->store, &put, &change);
    int64_t revision = mvcc_txn_end(self->store);
    if (state_error_is_local(e))
        return e;
    CHECK(revision == before + err_ok(e)); /* rule 2 of state.h: a refused put has no effect */
    result->error = e;
    if (!err_ok(e))
        return OK;
    op_count_put(put.key.len, put.value.len);
    state_lease_moved(self->leases, put.key, &change,
                      put.ignore_lease ? change.before.lease : put.lease);
    state_finish(self, revision);
    return OK;
}

static bool apply_delete(struct state *self, const Etcdserverpb__DeleteRangeRequest *request,
                         unsigned *budget)
{
    struct state_result *result = &self->result;
    if (!self->started) {
        result->op.kind = STATE_DELETE_RANGE;
        result->error = state_check_write(self, 0, AUTH_RULE_DELETE, &request->base);
        if (err_ok(result->error) && request->key.len == 0)
            result->error = ERR_EMPTY_KEY;
        if (!err_ok(result->error))
            return true;
        struct bytes end = bytes_of_field(request->range_end);
        if (BUG(delete_range_inclusive) && end.len) {
            uint8_t *behind = arena_alloc_bytes(&self->arena, end.len + 1);
            memcpy(behind, end.data, end.len);
            behind[end.len] = 0;
            end = bytes_of(behind, end.len + 1);
        }
        struct mvcc_span span = mvcc_span_of(bytes_of_field(request->key), end);
        deletion_init(&self->deletion, self->store, self->leases, &span);
        if (request->prev_kv)
            result->op.seq = result->seq_min = mvcc_store_seq(self->store);
        mvcc_txn_begin(self->store);
        self->started = true;
    }
    if (!deletion_run(&self->deletion, budget))
        return false;
    metric_add(&op_deletes, 1);
    result->op.deleted = self->deletion.keys.deleted;
    deletion_done(&self->deletion);
    state_finish(self, mvcc_txn_end(self->store));
    return true;
}

static err apply_txn(struct state *self, const Etcdserverpb__TxnRequest *request, unsigned *budget,
                     bool *ret_done)
{
    struct state_result *result = &self->result;
    if (!self->started) {
        int64_t cost = txn_cost(request);
        result->op.kind = STATE_TXN;
        result->error = state_check_write(self, cost, AUTH_RULE_TXN, &request->base);
        if (!err_ok(result->error)) {
            state_note_refused_txn(self, request);
            *ret_done = true;
            return OK;
        }
        txn_init(&self->txn, self->store, &self->arena, request, &result->op);
        self->txn.leases = self->leases;
        self->started = true;
    }
    bool done = false;
    TRY(txn_step(&self->txn, budget, &done));
    if (done) {
        result->error = self->txn.error;
        result->seq_min = self->txn.seq_min;
        op_count_txn(&result->op);
        if (err_ok(result->error) && result->op.succeeded)
            drop_moved_v2_nodes(self, request);
        if (err_ok(result->error))
            state_finish(self, result->op.revision);
    }
    *ret_done = done;
    return OK;
}

static err apply_compaction(struct state *self, const Etcdserverpb__CompactionRequest *request)
{
    struct state_result *result = &self->result;
    result->op.kind = STATE_COMPACTION;
    result->error = state_check_alarms(self, 0);
    if (!err_ok(result->error))
        return OK;
    err e = mvcc_store_compact(self->store, request->revision);
    if (state_error_is_local(e))
        return e;
    result->error = e;
    if (err_ok(e) && !v2_tree_is_served(self->members->version)) /* the history before the move */
        v2_history_trim(self->store, 0, 2 * V2_HISTORY_EVENTS);
    if (err_ok(e))
        state_finish(self, mvcc_store_revision(self->store));
    return OK;
}

static void apply_attributes(struct state *self,
                             const Membershippb__ClusterMemberAttrSetRequest *request)
{
    const Membershippb__Attributes *a = request->member_attributes;
    struct text_list urls = {0};
    if (a)
        urls = (struct text_list){(const char *const *)a->client_urls, a->n_client_urls};
    if (urls.count > MEMBER_URLS_MAX)
        self->result.error = ERR_LIMIT;
    else
        state_set_attributes(self, request->member_id, a ? a->name : "", urls);
}

/* --- the table --------------------------------------------------------------------------- */

/* Applies requests that concern the membership. Alarms do not block these. */
static bool run_members(struct state *self, const Etcdserverpb__InternalRaftRequest *r)
{
    if (r->cluster_version_set)
        state_set_version(self, bytes_str(r->cluster_version_set->ver));
    else if (r->cluster_member_attr_set)
        apply_attributes(self, r->cluster_member_attr_set);
    else if (r->downgrade_info_set)
        state_set_downgrade(self, r->downgrade_info_set->enabled, r->downgrade_info_set->ver);
    else
        return false;
    self->result.op.kind = STATE_MEMBERS;
    return true;
}

static void note_author(struct state *self, const Etcdserverpb__RequestHeader *header)
{
    if (!header || header->auth_revision == AUTH_REVISION_ANY)
        return;
    self->auth.authorship.revision = header->auth_revision;
    if (header->auth_revision > self->auth.revision &&
        !shared_table_find(shared_table_root(self->auth.index.users), BYTES_LIT(AUTH_ROOT)))
        self->auth.missed_users = true;
}

static err run_request(struct state *self, unsigned *budget, bool *ret_done)
{
    const Etcdserverpb__InternalRaftRequest *r = self->request;
    *ret_done = true;
    note_author(self, r->header);
    if (run_members(self, r))
        return OK;
    if (r->put)
        return apply_put(self, r->put);
    if (r->txn)
        return apply_txn(self, r->txn, budget, ret_done);
    if (r->delete_range)
        *ret_done = apply_delete(self, r->delete_range, budget);
    else if (r->compaction)
        return apply_compaction(self, r->compaction);
    else if (r->lease_grant)
        state_apply_lease_grant(self, r->lease_grant);
    else if (r->lease_revoke)
        *ret_done = state_apply_lease_revoke(self, r->lease_revoke, budget);
    else if (r->lease_checkpoint)
        state_apply_lease_checkpoint(self, r->lease_checkpoint);
    else if (r->alarm)
        state_apply_alarm(self, r->alarm);
    else /* or a range, a downgrade test, nothing that this version knows: no effect */
        return state_apply_auth(self, budget, ret_done);
    return OK;
}

bool state_is_long(const struct state *self)
{
    const Etcdserverpb__InternalRaftRequest *r = self->request;
    if (self->v2)
        return self->v2->recursive || self->v2->time;
    if (!r || (r->put && !r->txn && !r->delete_range))
        return false;
    if (r->delete_range)
        return r->delete_range->range_end.len != 0;
    if (r->lease_revoke)
        return state_lease_revoke_is_long(self, r->lease_revoke);
    return r->auth_role_delete || (r->txn && txn_is_long(r->txn));
}

err state_run(struct state *self, unsigned *budget, bool *ret_done)
{
    CHECK(self->in_progress);
    bool done = true;
    unsigned before = *budget;
    if (self->v2)
        done = apply_v2(self, budget);
    else if (self->request)
        TRY(run_request(self, budget, &done));
    DCHECK(*budget <= before);
    if (*budget == before && before > 0)
        (*budget)--;
    if (done)
        self->in_progress = false;
    *ret_done = done;
    return OK;
}

void state_run_outside_backend(struct state *self)
{
    CHECK(self->in_progress);
    unsigned budget = UINT_MAX;
    if (self->v2)
        CHECK(apply_v2(self, &budget));
    else if (self->request)
        (void)run_members(self, self->request);
    self->in_progress = false;
}

const struct state_result *state_result_of(const struct state *self)
{
    CHECK(!self->in_progress);
    return &self->result;
}
