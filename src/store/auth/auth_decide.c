#include "auth/auth_decide.h"

#include "auth/auth_role.h"
#include "auth/permission_tree.h"
#include "auth/role_unions.h"
#include "auth/shared_table.h"
#include "auth/v2_keys.h"
#include "base/array.h"
#include "base/check.h"
#include "etcdserverpb.pb-c.h"
#include "lease/lease.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"
#include "wire/binary.h"
#include "wire/decode.h"
#include "wire/txn.h"

#define SCRATCH_BYTES 256

struct decision {
    const struct auth_view *view;
    const struct auth_caller *caller;
    const struct auth_user *user;  /* NULL: the caller is no user */
    int64_t writable_lease;        /* checked already; the puts of a transaction often share one */
    struct permission_tree *trees; /* one for each access; NULL: inverted ranges need no tree */
};

static struct decision decision_of(const struct auth_view *view, const struct auth_caller *caller)
{
    return (struct decision){
        .view = view, .caller = caller, .user = auth_user_find(view, caller->name)};
}

/* ── Callers ────────────────────────────────────────────────────────────────────────────────── */

static err need_identity(const struct decision *self)
{
    return self->caller->revision || !self->view->enabled ? OK : ERR_USER_EMPTY;
}

static err need_root(const struct decision *self)
{
    if (!self->view->enabled)
        return OK;
    if (self->caller->name.len == 0)
        return ERR_USER_EMPTY;
    if (!self->user)
        return ERR_USER_NOT_FOUND;
    return self->user->is_root ? OK : ERR_PERMISSION_DENIED;
}

static err need_current_user(const struct decision *self)
{
    if (!self->view->enabled)
        return OK;
    TRY(need_identity(self));
    if (self->caller->revision < self->view->revision)
        return ERR_AUTH_OLD_REVISION;
    return self->user ? OK : ERR_PERMISSION_DENIED;
}

/* ── Keys ───────────────────────────────────────────────────────────────────────────────────── */

/* A range that holds the key, from any of the user's roles; NULL if there is none. */
static const struct auth_range *range_at(const struct decision *self, enum auth_access access,
                                         struct bytes key)
{
    const struct auth_role *all = role_unions_find(self->view, self->user);
    if (all)
        return auth_role_find(all, access, key);
    const struct auth_range *range = NULL;
    for (uint32_t i = 0; i < self->user->role_count && !range; i++)
        range = auth_role_find(self->view->slots[self->user->role_slots[i]], access, key);
    return range;
}

static bool reaches_end(const struct auth_range *range, const struct mvcc_span *span)
{
    if (span->kind == MVCC_SPAN_KEY || range->end.len == 0)
        return true;
    return span->kind == MVCC_SPAN_RANGE && bytes_compare(range->end, span->end) >= 0;
}

static err need_inverted(const struct decision *self, enum auth_access access,
                         struct auth_range range)
{
    struct permission_tree *tree = &self->trees[access];
    if (!tree->nodes)
        permission_tree_init(tree, self->view, self->user, access);
    return permission_tree_permits_inverted(tree, range) ? OK : ERR_PERMISSION_DENIED;
}

/* Ranges of different roles may cover a span together, as long as they leave no gap. */
static err need_span(const struct decision *self, enum auth_access access, struct mvcc_span span)
{
    TRY(need_current_user(self));
    if (self->caller->is_fenced && v2_keys_overlap(&span))
        return ERR_PERMISSION_DENIED;
    if (!self->view->enabled || self->user->is_root)
        return OK;
    if (self->trees && span.kind == MVCC_SPAN_RANGE && bytes_compare(span.end, span.key) <= 0)
        return need_inverted(self, access, (struct auth_range){span.key, span.end});
    const struct auth_range *range = range_at(self, access, span.key);
    while (range && !reaches_end(range, &span))
        range = range_at(self, access, range->end);
    return range ? OK : ERR_PERMISSION_DENIED;
}

static err need_range(const struct decision *self, enum auth_access access, ProtobufCBinaryData key,
                      ProtobufCBinaryData end)
{
    return need_span(self, access, mvcc_span_of(bytes_of_field(key), bytes_of_field(end)));
}

static err need_key(const struct decision *self, enum auth_access access, ProtobufCBinaryData key)
{
    return need_span(self, access, mvcc_span_of(bytes_of_field(key), BYTES_NONE));
}

/* Skips from each key to the end of the range that permits it. A lease with a million keys under
 * one permitted prefix costs two searches. */
static err need_lease_keys(const struct decision *self, enum auth_access access, int64_t lease_id)
{
    if (self->caller->is_fenced && v2_keys_own_lease(self->view->lease_keys, lease_id))
        return ERR_PERMISSION_DENIED;
    if (err_ok(need_root(self)))
        return OK;
    AUTO(buf_done) struct buf key = {0};
    struct bytes from = BYTES_NONE;
    do {
        struct lease_keys at;
        lease_keys_seek(&at, self->view->lease_keys, lease_id, from);
        if (!lease_keys_valid(&at))
            break;
        TRY(need_current_user(self));
        CHECK(err_ok(buf_reserve(&key, LEASE_KEY_BYTES + lease_keys_bytes(&at))));
        const struct auth_range *range = range_at(self, access, lease_keys_key(&at, key.data));
        if (!range)
            return ERR_PERMISSION_DENIED;
        from = range->end;
    } while (from.len);
    return OK;
}

/* ── Requests for keys ──────────────────────────────────────────────────────────────────────── */

static err decide_range(const struct decision *self, const Etcdserverpb__RangeRequest *range)
{
    return need_range(self, AUTH_READ, range->key, range->range_end);
}

static err decide_put(struct decision *self, const Etcdserverpb__PutRequest *put)
{
    TRY(need_key(self, AUTH_WRITE, put->key));
    if (put->lease && put->lease != self->writable_lease) {
        TRY(need_lease_keys(self, AUTH_WRITE, put->lease));
        self->writable_lease = put->lease;
    }
    return put->prev_kv ? need_key(self, AUTH_READ, put->key) : OK;
}

static err decide_delete(const struct decision *self, const Etcdserverpb__DeleteRangeRequest *del)
{
    TRY(need_range(self, AUTH_WRITE, del->key, del->range_end));
    return del->prev_kv ? need_range(self, AUTH_READ, del->key, del->range_end) : OK;
}

/* Recurses no deeper than the decoder did. */
static err decide_txn(struct decision *self, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++)
        TRY(need_range(self, AUTH_READ, txn->compare[i]->key, txn->compare[i]->range_end));
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        switch (op->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            TRY(decide_range(self, op->request_range));
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            TRY(decide_put(self, op->request_put));
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            TRY(decide_delete(self, op->request_delete_range));
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            TRY(decide_txn(self, op->request_txn));
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET:
        case _ETCDSERVERPB__REQUEST_OP__REQUEST__CASE_IS_INT_SIZE:
            break;
        }
    }
    return OK;
}

static err decide_outer_txn(struct decision self, const Etcdserverpb__TxnRequest *txn)
{
    struct permission_tree trees[AUTH_ACCESS_COUNT] = {0};
    if (!self.caller->is_at_apply && wire_txn_first_change(txn, true))
        self.trees = trees;
    err e = decide_txn(&self, txn);
    for (enum auth_access access = 0; access < AUTH_ACCESS_COUNT; access++)
        permission_tree_done(&trees[access]);
    return e;
}

static err decide_watch(const struct decision *self, const Etcdserverpb__WatchRequest *watch)
{
    if (watch->request_union_case != ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST)
        return OK;
    const Etcdserverpb__WatchCreateRequest *create = watch->create_request;
    struct bytes key = create->key.len ? bytes_of_field(create->key) : BYTES_LIT("\0");
    return need_span(self, AUTH_READ, mvcc_span_of(key, bytes_of_field(create->range_end)));
}

/* ── Leases, locks, elections ───────────────────────────────────────────────────────────────── */

static err decide_lease_change(const struct decision *self, int64_t lease_id)
{
    TRY(need_identity(self));
    return need_lease_keys(self, AUTH_WRITE, lease_id);
}

static err decide_time_to_live(const struct decision *self,
                               const Etcdserverpb__LeaseTimeToLiveRequest *request)
{
    TRY(need_identity(self));
    return request->keys ? need_lease_keys(self, AUTH_READ, request->id) : OK;
}

/* The contenders for a lock or an election are the keys from NAME/ up to NAME0. */
static err decide_contenders(const struct decision *self, ProtobufCBinaryData name)
{
    AUTO(buf_done) struct buf bounds = {0};
    const struct bytes parts[] = {bytes_of_field(name), BYTES_LIT("/"), bytes_of_field(name),
                                  BYTES_LIT("0")};
    for (size_t i = 0; i < COUNT(parts); i++)
        TRY(buf_append(&bounds, parts[i]));
    struct bytes begin = bytes_of(bounds.data, name.len + 1);
    return need_span(self, AUTH_READ,
                     mvcc_span_of(begin, bytes_skip(buf_bytes(&bounds), begin.len)));
}

static err decide_leader_key(const struct decision *self, const V3electionpb__LeaderKey *leader)
{
    if (!leader)
        return need_identity(self);
    TRY(need_key(self, AUTH_READ, leader->key));
    return need_key(self, AUTH_WRITE, leader->key);
}

/* ── Administration ─────────────────────────────────────────────────────────────────────────── */

static err decide_alarm(const struct decision *self, const Etcdserverpb__AlarmRequest *alarm)
{
    bool lists = alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    return lists ? need_identity(self) : need_root(self);
}

static err decide_user_get(const struct decision *self, const Etcdserverpb__AuthUserGetRequest *get)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, SCRATCH_BYTES);
    bool is_own = bytes_equal(wire_string_bytes(&scratch, get->name), self->caller->name);
    return is_own ? OK : need_root(self);
}

static err decide_role_get(const struct decision *self, const Etcdserverpb__AuthRoleGetRequest *get)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, SCRATCH_BYTES);
    const struct auth_role *role =
        shared_table_find(self->view->roles, wire_string_bytes(&scratch, get->role));
    for (uint32_t i = 0; role && self->user && i < self->user->role_count; i++)
        if (self->user->role_slots[i] == role->slot)
            return OK;
    return need_root(self);
}

/* ── The decision ───────────────────────────────────────────────────────────────────────────── */

/* Guards against a table that pairs a rule with another method's message. */
static const void *checked(const ProtobufCMessage *message, const char *type_name)
{
    DCHECK(strcmp(message->descriptor->c_name, type_name) == 0);
    return message;
}
#define MESSAGE(type) ((const type *)checked(message, #type))

err auth_decide(const struct auth_view *view, const struct auth_caller *caller, enum auth_rule rule,
                const ProtobufCMessage *message)
{
    if (!view->enabled && !caller->is_fenced)
        return OK;
    struct decision self = decision_of(view, caller);
    switch (rule) {
    case AUTH_RULE_OPEN:
    case AUTH_RULE_ANYBODY:
        return OK;
    case AUTH_RULE_IDENTIFIED:
        return need_identity(&self);
    case AUTH_RULE_USER:
        return self.user || !view->enabled ? need_identity(&self) : ERR_USER_EMPTY;
    case AUTH_RULE_ROOT:
        return need_root(&self);
    case AUTH_RULE_WHOLE_STORE:
        TRY(need_root(&self));
        return caller->is_fenced ? ERR_PERMISSION_DENIED : OK;
    case AUTH_RULE_RANGE:
        return decide_range(&self, MESSAGE(Etcdserverpb__RangeRequest));
    case AUTH_RULE_PUT:
        return decide_put(&self, MESSAGE(Etcdserverpb__PutRequest));
    case AUTH_RULE_DELETE:
        return decide_delete(&self, MESSAGE(Etcdserverpb__DeleteRangeRequest));
    case AUTH_RULE_TXN:
        return decide_outer_txn(self, MESSAGE(Etcdserverpb__TxnRequest));
    case AUTH_RULE_WATCH:
        return decide_watch(&self, MESSAGE(Etcdserverpb__WatchRequest));
    case AUTH_RULE_REVOKE:
        return decide_lease_change(&self, MESSAGE(Etcdserverpb__LeaseRevokeRequest)->id);
    case AUTH_RULE_REVOKE_KEYS:
        return need_lease_keys(&self, AUTH_WRITE, MESSAGE(Etcdserverpb__LeaseRevokeRequest)->id);
    case AUTH_RULE_KEEP_ALIVE:
        return decide_lease_change(&self, MESSAGE(Etcdserverpb__LeaseKeepAliveRequest)->id);
    case AUTH_RULE_TIME_TO_LIVE:
        return decide_time_to_live(&self, MESSAGE(Etcdserverpb__LeaseTimeToLiveRequest));
    case AUTH_RULE_ALARM:
        return decide_alarm(&self, MESSAGE(Etcdserverpb__AlarmRequest));
    case AUTH_RULE_USER_GET:
        return decide_user_get(&self, MESSAGE(Etcdserverpb__AuthUserGetRequest));
    case AUTH_RULE_ROLE_GET:
        return decide_role_get(&self, MESSAGE(Etcdserverpb__AuthRoleGetRequest));
    case AUTH_RULE_LOCK:
        return decide_contenders(&self, MESSAGE(V3lockpb__LockRequest)->name);
    case AUTH_RULE_UNLOCK:
        return need_key(&self, AUTH_WRITE, MESSAGE(V3lockpb__UnlockRequest)->key);
    case AUTH_RULE_CAMPAIGN:
        return decide_contenders(&self, MESSAGE(V3electionpb__CampaignRequest)->name);
    case AUTH_RULE_PROCLAIM:
        return decide_leader_key(&self, MESSAGE(V3electionpb__ProclaimRequest)->leader);
    case AUTH_RULE_RESIGN:
        return decide_leader_key(&self, MESSAGE(V3electionpb__ResignRequest)->leader);
    case AUTH_RULE_LEADER:
        return decide_contenders(&self, MESSAGE(V3electionpb__LeaderRequest)->name);
    case AUTH_RULE_NOBODY:
        break;
    }
    return ERR_PERMISSION_DENIED;
}

err auth_decide_read(const struct auth_view *view, const struct auth_caller *caller,
                     const struct mvcc_span *span)
{
    if (!view->enabled && !caller->is_fenced)
        return OK;
    struct decision self = decision_of(view, caller);
    return need_span(&self, AUTH_READ, *span);
}

err auth_decide_read_lease(const struct auth_view *view, const struct auth_caller *caller,
                           int64_t lease_id)
{
    if (!view->enabled && !caller->is_fenced)
        return OK;
    struct decision self = decision_of(view, caller);
    return need_lease_keys(&self, AUTH_READ, lease_id);
}

static const struct auth_range *next_readable(const struct decision *self, struct bytes from)
{
    const struct auth_role *all = role_unions_find(self->view, self->user);
    if (all)
        return auth_role_seek(all, AUTH_READ, from);
    const struct auth_range *first = NULL;
    for (uint32_t i = 0; i < self->user->role_count; i++) {
        const struct auth_range *range =
            auth_role_seek(self->view->slots[self->user->role_slots[i]], AUTH_READ, from);
        if (range && (!first || bytes_compare(range->begin, first->begin) < 0))
            first = range;
    }
    return first;
}

static err next_permitted(const struct auth_view *view, const struct auth_caller *caller,
                          struct bytes from, struct mvcc_span *ret_span)
{
    struct decision self = decision_of(view, caller);
    TRY(need_current_user(&self));
    if (!view->enabled || self.user->is_root) {
        *ret_span = (struct mvcc_span){.key = from, .kind = MVCC_SPAN_FROM};
        return OK;
    }
    const struct auth_range *range = next_readable(&self, from);
    if (!range)
        return ERR_NOT_FOUND;
    *ret_span =
        (struct mvcc_span){.key = bytes_compare(range->begin, from) > 0 ? range->begin : from,
                           .end = range->end,
                           .kind = range->end.len ? MVCC_SPAN_RANGE : MVCC_SPAN_FROM};
    return OK;
}

err auth_decide_next_readable(const struct auth_view *view, const struct auth_caller *caller,
                              struct bytes from, struct mvcc_span *ret_span)
{
    struct mvcc_span span;
    TRY(next_permitted(view, caller, from, &span));
    if (caller->is_fenced && v2_keys_overlap(&span)) {
        if (bytes_compare(span.key, V2_KEYS_BEGIN) >= 0)
            return next_permitted(view, caller, V2_KEYS_END, ret_span);
        span = mvcc_span_of(span.key, V2_KEYS_BEGIN);
    }
    *ret_span = span;
    return OK;
}
