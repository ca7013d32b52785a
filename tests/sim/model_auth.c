#include "model_auth.h"

#include "auth/auth_decide.h"
#include "auth/auth_tokens.h"
#include "base/array.h"

#include <inttypes.h>

#define TOKENS_KEPT 8
enum { READ = 1, WRITE = 2 }; /* one more than the permission's type */

char *const model_user_names[MODEL_USERS] = {"root", "u1", "u2", "u3"};
char *const model_role_names[MODEL_ROLES] = {"root", "r1", "r2", "r3"};

struct model_auth {
    struct sim *sim;
    struct model_users *history;
    size_t count, cap;
    struct model_token {
        uint64_t index;
        unsigned user;
    } tokens[TOKENS_KEPT];
    size_t login_count;
};

/* The number in a name such as u1, r2 or k07; 0 for root. */
static unsigned number_of(const char *name)
{
    return (unsigned)strtoul(name + 1, NULL, 10);
}

static unsigned key_of(ProtobufCBinaryData key)
{
    return (unsigned)((key.data[1] - '0') * 10 + key.data[2] - '0');
}

unsigned model_permission_end(unsigned role, unsigned key)
{
    return key + 1 + (key * 7 + role * 5) % 12;
}

const struct model_users *model_auth_now(const struct model_auth *self)
{
    return &self->history[self->count - 1];
}

/* ── Checking ────────────────────────────────────────────────────────────────────────────────── */

/* Whether the user has all of `wanted` for each key of [from, to). */
static bool may(const struct model_users *state, unsigned user, unsigned wanted, unsigned from,
                unsigned to)
{
    for (unsigned key = from; key < to && !state->users[user].holds[0]; key++) {
        unsigned access = 0;
        for (unsigned role = 1; role < MODEL_ROLES; role++)
            for (unsigned begin = 0; begin <= key && begin < SIM_KEYS; begin++)
                if (state->users[user].holds[role] && key < model_permission_end(role, begin))
                    access |= state->roles[role].access[begin];
        if ((access & wanted) != wanted)
            return false;
    }
    return true;
}

struct checking {
    const struct model_auth *model;
    const Etcdserverpb__RequestHeader *header;
};

static err check_keys(const struct checking *self, unsigned wanted, unsigned from, unsigned to)
{
    const struct model_users *state = model_auth_now(self->model);
    if (self->header->auth_revision == 0)
        return ERR_USER_EMPTY;
    if (self->header->auth_revision < state->revision)
        return ERR_AUTH_OLD_REVISION;
    return may(state, number_of(self->header->username), wanted, from, to) ? OK
                                                                           : ERR_PERMISSION_DENIED;
}

static err check_key(const struct checking *self, unsigned wanted, ProtobufCBinaryData key)
{
    return check_keys(self, wanted, key_of(key), key_of(key) + 1);
}

static err check_root(const struct model_users *state, const char *name)
{
    if (!*name)
        return ERR_USER_EMPTY;
    if (!state->users[number_of(name)].exists)
        return ERR_USER_NOT_FOUND;
    return state->users[number_of(name)].holds[0] ? OK : ERR_PERMISSION_DENIED;
}

static err check_lease(const struct checking *self, int64_t lease)
{
    const struct model *keys = self->model->sim->model;
    if (!lease || err_ok(check_root(model_auth_now(self->model), self->header->username)))
        return OK;
    for (unsigned key = 0; key < SIM_KEYS; key++)
        if (model_get(keys, key, model_revision(keys)).lease == lease)
            TRY(check_keys(self, WRITE, key, key + 1));
    return OK;
}

static err check_put(const struct checking *self, const Etcdserverpb__PutRequest *put)
{
    TRY(check_key(self, put->prev_kv ? READ | WRITE : WRITE, put->key));
    return check_lease(self, put->lease);
}

static err check_delete(const struct checking *self, const Etcdserverpb__DeleteRangeRequest *del)
{
    if (del->range_end.len == 0)
        return check_key(self, WRITE, del->key);
    return check_keys(self, WRITE, key_of(del->key), key_of(del->range_end));
}

static err check_ops(const struct checking *self, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            TRY(check_put(self, ops[i]->request_put));
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            TRY(check_key(self, READ, ops[i]->request_range->key));
        else
            TRY(check_delete(self, ops[i]->request_delete_range));
    }
    return OK;
}

err model_auth_check(const struct model_auth *self,
                     const Etcdserverpb__InternalRaftRequest *request)
{
    const struct checking checking = {self, request->header};
    if (!model_auth_now(self)->enabled)
        return OK;
    if (request->put)
        return check_put(&checking, request->put);
    if (request->delete_range)
        return check_delete(&checking, request->delete_range);
    if (request->lease_revoke)
        return check_lease(&checking, request->lease_revoke->id);
    if (!request->txn)
        return OK;
    TRY(check_key(&checking, READ, request->txn->compare[0]->key));
    TRY(check_ops(&checking, request->txn->success, request->txn->n_success));
    return check_ops(&checking, request->txn->failure, request->txn->n_failure);
}

/* ── Changing ───────────────────────────────────────────────────────────────────────────────────
 * Each function works on a copy whose revision is raised already. The copy counts if it says OK. */

static err set_enabled(struct model_users *next, bool enabled)
{
    if (enabled && !next->users[0].holds[0])
        return next->users[0].exists ? ERR_ROOT_ROLE_NOT_EXIST : ERR_ROOT_USER_NOT_EXIST;
    next->revision -= enabled || !next->enabled;
    next->enabled = enabled;
    for (unsigned user = 0; user < MODEL_USERS && !enabled; user++)
        next->users[user].tokens_from = next->index;
    return OK;
}

static err set_user(struct model_users *next, const char *name, bool existed, bool exists)
{
    unsigned user = number_of(name);
    if (next->users[user].exists != existed)
        return existed ? ERR_USER_NOT_FOUND : ERR_USER_ALREADY_EXIST;
    if (!exists)
        memset(&next->users[user], 0, sizeof(next->users[user]));
    next->users[user].exists = exists;
    next->users[user].tokens_from = next->index;
    return OK;
}

static err set_holds(struct model_users *next, const char *user_name, const char *role_name,
                     bool holds)
{
    unsigned user = number_of(user_name), role = number_of(role_name);
    if (!next->users[user].exists)
        return ERR_USER_NOT_FOUND;
    if (holds && role && !next->roles[role].exists)
        return ERR_ROLE_NOT_FOUND;
    if (!holds && !next->users[user].holds[role])
        return ERR_ROLE_NOT_GRANTED;
    next->revision -= next->users[user].holds[role] == holds;
    next->users[user].holds[role] = holds;
    return OK;
}

static err set_role(struct model_users *next, const char *name, bool exists)
{
    unsigned role = number_of(name);
    if (next->roles[role].exists == exists)
        return exists ? ERR_ROLE_ALREADY_EXIST : ERR_ROLE_NOT_FOUND;
    memset(&next->roles[role], 0, sizeof(next->roles[role]));
    next->roles[role].exists = exists;
    for (unsigned user = 0; user < MODEL_USERS; user++)
        next->users[user].holds[role] = false;
    return OK;
}

static err set_access(struct model_users *next, const char *name, ProtobufCBinaryData key,
                      unsigned access)
{
    unsigned role = number_of(name);
    if (!next->roles[role].exists)
        return ERR_ROLE_NOT_FOUND;
    if (!access && !next->roles[role].access[key_of(key)])
        return ERR_PERMISSION_NOT_GRANTED;
    next->roles[role].access[key_of(key)] = (uint8_t)access;
    return OK;
}

static err change(struct model_users *next, const Etcdserverpb__InternalRaftRequest *r)
{
    const Etcdserverpb__AuthRoleGrantPermissionRequest *grant = r->auth_role_grant_permission;
    const Etcdserverpb__AuthRoleRevokePermissionRequest *revoke = r->auth_role_revoke_permission;
    if (r->auth_enable || r->auth_disable)
        return set_enabled(next, r->auth_enable != NULL);
    if (r->auth_user_add)
        return set_user(next, r->auth_user_add->name, false, true);
    if (r->auth_user_delete)
        return set_user(next, r->auth_user_delete->name, true, false);
    if (r->auth_user_change_password)
        return set_user(next, r->auth_user_change_password->name, true, true);
    if (r->auth_user_grant_role)
        return set_holds(next, r->auth_user_grant_role->user, r->auth_user_grant_role->role, true);
    if (r->auth_user_revoke_role)
        return set_holds(next, r->auth_user_revoke_role->name, r->auth_user_revoke_role->role,
                         false);
    if (r->auth_role_add)
        return set_role(next, r->auth_role_add->name, true);
    if (r->auth_role_delete)
        return set_role(next, r->auth_role_delete->role, false);
    if (grant)
        return set_access(next, grant->name, grant->perm->key, grant->perm->permtype + 1);
    return revoke ? set_access(next, revoke->role, revoke->key, 0) : ERR_UNKNOWN_METHOD;
}

static void remember(struct model_auth *self, const struct model_users *state)
{
    self->history = array_grow(self->history, self->count, &self->cap, sizeof(*state));
    self->history[self->count++] = *state;
}

static err log_in(struct model_auth *self, uint64_t index, unsigned user)
{
    if (!model_auth_now(self)->enabled)
        return ERR_AUTH_NOT_ENABLED;
    if (!model_auth_now(self)->users[user].exists)
        return ERR_AUTH_FAILED;
    self->tokens[self->login_count++ % TOKENS_KEPT] = (struct model_token){index, user};
    return OK;
}

err model_auth_apply(struct model_auth *self, uint64_t index,
                     const Etcdserverpb__InternalRaftRequest *request)
{
    if (request->authenticate)
        return log_in(self, index, number_of(request->authenticate->name));
    const struct model_users *now = model_auth_now(self);
    struct model_users next = *now;
    next.index = index;
    next.revision++;
    err e = change(&next, request);
    if (now->enabled && !err_is(e, ERR_UNKNOWN_METHOD))
        TRY(check_root(now, request->header->username));
    TRY(e);
    remember(self, &next);
    self->sim->counts->auth_changes++;
    return OK;
}

/* ── Comparing with a member ────────────────────────────────────────────────────────────────── */

static void compare_read(const struct model_users *state, const struct node *member,
                         const struct replica_view *view, unsigned user)
{
    struct sim *sim = member->sim;
    unsigned from = (unsigned)sim_below(sim, sim->plan.keys);
    unsigned to = from + 1 + (unsigned)sim_below(sim, 6);
    char key[8], end[8];
    model_key_name(from, key);
    model_key_name(to, end);
    const struct auth_caller caller = {.name = bytes_str(model_user_names[user]),
                                       .revision = state->revision};
    const struct mvcc_span span = mvcc_span_of(bytes_str(key), bytes_str(end));
    err e = auth_decide_read(&view->auth, &caller, &span);
    if (err_ok(e) != may(state, user, READ, from, to))
        sim_fail(sim, "m%u at %" PRIu64 " misjudges %s reading [%s, %s): %s", member->at,
                 view->applied_index, model_user_names[user], key, end, err_name(e));
}

/* A member may lack a valid token: it loses them when it restarts or receives a snapshot. */
static void compare_token(const struct model_users *state, const struct node *member,
                          const struct replica_view *view, const struct model_token *token)
{
    char text[64];
    struct bytes name;
    (void)snprintf(text, sizeof(text), MODEL_SECRET ".%" PRIu64, token->index - 1);
    text[0] = (char)('a' + token->user);
    if (!err_ok(auth_token_use(&view->auth, bytes_str(text), member_ms(member), &name)))
        return;
    member->sim->counts->tokens_accepted++;
    if (token->index < state->users[token->user].tokens_from ||
        !bytes_equal(name, bytes_str(model_user_names[token->user])))
        sim_fail(member->sim, "m%u at %" PRIu64 " accepts the void token of entry %" PRIu64,
                 member->at, view->applied_index, token->index);
}

void model_auth_compare(const struct model_auth *self, const struct node *member,
                        const struct replica_view *view)
{
    const struct model_users *state = model_auth_now(self);
    while (state->index > view->applied_index)
        state--;
    if (view->auth.enabled != state->enabled || view->auth.revision != state->revision)
        sim_fail(self->sim,
                 "m%u at %" PRIu64 ": authentication %d at revision %" PRIu64
                 ", must be %d at %" PRIu64,
                 member->at, view->applied_index, view->auth.enabled, view->auth.revision,
                 state->enabled, state->revision);
    if (!state->enabled)
        return;
    compare_read(state, member, view, (unsigned)sim_below(self->sim, MODEL_USERS));
    const struct model_token *token = &self->tokens[sim_below(self->sim, TOKENS_KEPT)];
    if (token->index && token->index <= view->applied_index)
        compare_token(state, member, view, token);
}

struct model_auth *model_auth_new(struct sim *sim)
{
    struct model_auth *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->sim = sim;
    remember(self, &(struct model_users){.revision = 1});
    return self;
}

void model_auth_free(struct model_auth *self)
{
    free(self->history);
    free(self);
}
