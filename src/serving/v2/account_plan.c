#include "v2/account_plan.h"

#include "etcdserverpb.pb-c.h"
#include "wire/binary.h"
#include "wire/encode.h"

#include <stdlib.h>

#define KEYS_MAX 3 /* enabling looks at the switch, the user root and the role guest */

struct planner {
    const struct mvcc_view *view;
    struct arena *arena;
    Etcdserverpb__Compare *compares[KEYS_MAX];
    Etcdserverpb__RequestOp *writes[KEYS_MAX];
    size_t compare_count, write_count;
    bool in_tree;
    struct v2_params *tree_change; /* the first write */
};

#define REFUSAL(self, status_, ...)                \
    ((struct v2_account_plan){.status = (status_), \
                              .refusal = arena_printf((self)->arena, __VA_ARGS__)})

/* ---- the transaction -------------------------------------------------------------------- */

/* Makes the transaction depend on the key as the view has it. Returns whether the key exists. */
static bool depend_on(struct planner *self, struct bytes key)
{
    struct v2_tree_node node;
    if (self->in_tree)
        return v2_account_find_in_tree(self->view, key, &node);
    struct mvcc_state state;
    bool found = false;
    found = err_ok(mvcc_view_find(self->view, key, self->view->seq, &state, &found, NULL)) && found;
    Etcdserverpb__Compare *compare = ARENA_NEW(self->arena, Etcdserverpb__Compare);
    etcdserverpb__compare__init(compare);
    compare->key = field_of_bytes(key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare->mod_revision = found ? state.main : 0;
    self->compares[self->compare_count++] = compare;
    return found;
}

static bool exists(struct planner *self, enum v2_account_kind kind, const char *name)
{
    return depend_on(self, v2_account_key(self->arena, kind, name));
}

static bool is_enabled(struct planner *self)
{
    return depend_on(self, V2_ENABLED_KEY) && v2_auth_enabled(self->view);
}

static struct v2_params *tree_change_of(struct planner *self, struct bytes key, struct bytes value)
{
    struct v2_params *change = ARENA_NEW(self->arena, struct v2_params);
    struct v2_tree_node node = {0};
    const char *name = arena_copy_str(self->arena, bytes_skip(key, sizeof(V2_ACCOUNT_PREFIX) - 1));
    change->path = bytes_str(arena_printf(self->arena, "/%s", name));
    /* A member of etcd can only update the switch, so it must stay. */
    change->value = !value.len && bytes_equal(key, V2_ENABLED_KEY) ? BYTES_LIT("false") : value;
    change->has_prev_exist = true;
    change->prev_exist = v2_account_find_in_tree(self->view, key, &node);
    change->prev_index = node.modified;
    return change;
}

/* An empty value deletes the key. */
static void write_key(struct planner *self, struct bytes key, struct bytes value)
{
    if (self->in_tree && !self->tree_change)
        self->tree_change = tree_change_of(self, key, value);
    Etcdserverpb__RequestOp *op = ARENA_NEW(self->arena, Etcdserverpb__RequestOp);
    etcdserverpb__request_op__init(op);
    if (value.len > 0) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        op->request_put = ARENA_NEW(self->arena, Etcdserverpb__PutRequest);
        etcdserverpb__put_request__init(op->request_put);
        op->request_put->key = field_of_bytes(key);
        op->request_put->value = field_of_bytes(value);
    } else {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        op->request_delete_range = ARENA_NEW(self->arena, Etcdserverpb__DeleteRangeRequest);
        etcdserverpb__delete_range_request__init(op->request_delete_range);
        op->request_delete_range->key = field_of_bytes(key);
    }
    self->writes[self->write_count++] = op;
}

static struct v2_account_plan finish(struct planner *self, unsigned status)
{
    if (self->in_tree)
        return (struct v2_account_plan){
            .status = status, .tree_change = self->tree_change, .has_more = self->write_count > 1};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.compare = self->compares;
    txn.n_compare = self->compare_count;
    txn.success = self->writes;
    txn.n_success = self->write_count;
    return (struct v2_account_plan){.status = status,
                                    .txn = wire_encode_arena(&txn.base, self->arena)};
}

/* Empty if the account is too large. */
static struct bytes json_of(struct planner *self, const struct v2_account *account)
{
    struct buf AUTO(buf_done) json = {.limit = V2_ACCOUNT_BYTES_MAX};
    return v2_account_write(account, &json).code ? BYTES_NONE
                                                 : arena_copy(self->arena, buf_bytes(&json));
}

static const char *title(enum v2_account_kind kind)
{
    return kind == V2_USER ? "User" : "Role";
}

static struct v2_account_plan store(struct planner *self, const struct v2_account *account,
                                    unsigned status)
{
    struct bytes json = json_of(self, account);
    if (json.len == 0)
        return REFUSAL(self, 413, "auth: %s %s would be larger than %u bytes.",
                       title(account->kind), account->name, V2_ACCOUNT_BYTES_MAX);
    write_key(self, v2_account_key(self->arena, account->kind, account->name), json);
    struct v2_account_plan plan = finish(self, status);
    plan.account = *account;
    return plan;
}

/* ---- sorted sets of names --------------------------------------------------------------- */

static bool set_find(const struct v2_names *set, const char *name, size_t *ret_place)
{
    size_t low = 0, high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(set->items[middle], name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_place = low;
    return low < set->count && strcmp(set->items[low], name) == 0;
}

/* The set must have space. Returns the first name that was in it already, or NULL. */
static const char *set_add(struct v2_names *set, struct v2_names names)
{
    const char *duplicate = NULL;
    for (size_t i = 0, at; i < names.count; i++) {
        if (!set_find(set, names.items[i], &at)) {
            memmove(set->items + at + 1, set->items + at, (set->count++ - at) * sizeof(char *));
            set->items[at] = names.items[i];
        } else if (!duplicate) {
            duplicate = names.items[i];
        }
    }
    return duplicate;
}

/* Returns the first name that was not in the set, or NULL. */
static const char *set_remove(struct v2_names *set, struct v2_names names)
{
    const char *missing = NULL;
    for (size_t i = 0, at; i < names.count; i++) {
        if (set_find(set, names.items[i], &at))
            memmove(set->items + at, set->items + at + 1, (--set->count - at) * sizeof(char *));
        else if (!missing)
            missing = names.items[i];
    }
    return missing;
}

/* ---- the requests ----------------------------------------------------------------------- */

static bool any_names(const struct v2_names *lists)
{
    return lists[V2_ROLES].count || lists[V2_READ].count || lists[V2_WRITE].count;
}

static struct v2_account_plan update(struct planner *self, const struct v2_account *asked)
{
    struct v2_account old;
    if (v2_account_read(self->view, asked->kind, asked->name, self->arena, &old).code)
        return REFUSAL(self, 404, "auth: %s %s does not exist.", title(asked->kind), asked->name);
    struct v2_account account = {asked->kind, asked->name,
                                 asked->password ? asked->password : old.password};
    for (unsigned list = 0; list < V2_LIST_COUNT; list++) {
        struct v2_names *set = &account.held[list];
        set->items =
            ARENA_ARRAY(self->arena, const char *, old.held[list].count + asked->grant[list].count);
        (void)set_add(set, old.held[list]);
        const char *duplicate = set_add(set, asked->grant[list]);
        const char *missing = set_remove(set, asked->revoke[list]);
        if (duplicate && list == V2_ROLES)
            return REFUSAL(self, 409, "auth: Granting duplicate role %s for user %s", duplicate,
                           asked->name);
        if (duplicate)
            return REFUSAL(self, 409, "auth: Granting duplicate %s permission %s",
                           list == V2_READ ? "read" : "write", duplicate);
        if (missing && list == V2_ROLES)
            return REFUSAL(self, 409, "auth: Revoking ungranted role %s for user %s", missing,
                           asked->name);
    }
    /* Guides for etcd revoke the rights that its guest begins with, and ours never had. */
    bool closes_guest = asked->kind == V2_ROLE && strcmp(asked->name, V2_GUEST_NAME) == 0 &&
                        any_names(asked->revoke);
    if (closes_guest || !bytes_equal(json_of(self, &old), json_of(self, &account)))
        return store(self, &account, 200);
    if (asked->kind == V2_ROLE)
        return REFUSAL(self, 400, "auth: Role not updated. Use grant/revoke to update the role.");
    return REFUSAL(self, 400,
                   "auth: User not updated. Use grant/revoke/password to update the user.");
}

#define ROOT_ROLE_IS_FIXED "auth: Cannot modify role root: is root role."

struct v2_account_plan v2_plan_account_put(const struct replica_view *view, struct arena *arena,
                                           const struct v2_account *asked)
{
    struct planner self = {view->mvcc, arena, .in_tree = v2_home_of(view) == V2_HOME_TREE};
    bool is_user = asked->kind == V2_USER;
    bool sets_lists = any_names(asked->held);
    bool edits_lists = any_names(asked->grant) || any_names(asked->revoke);
    bool found = exists(&self, asked->kind, asked->name);
    if (sets_lists && edits_lists)
        return REFUSAL(&self, 400, "%s JSON contains both %s and grant/revoke", title(asked->kind),
                       is_user ? "roles" : "permissions");
    if (!is_user && strcmp(asked->name, V2_ROOT_NAME) == 0)
        return REFUSAL(&self, 403, ROOT_ROLE_IS_FIXED);
    if (edits_lists || (is_user && found && !sets_lists))
        return update(&self, asked);
    if (is_user && !asked->password)
        return REFUSAL(&self, 400, "auth: Cannot create user %s with an empty password",
                       asked->name);
    if (found)
        return REFUSAL(&self, 409, "auth: %s %s already exists.", title(asked->kind), asked->name);
    struct v2_account account = *asked;
    v2_account_complete(&account, arena);
    return store(&self, &account, is_user && sets_lists ? 200 : 201);
}

struct v2_account_plan v2_plan_account_delete(const struct replica_view *view, struct arena *arena,
                                              enum v2_account_kind kind, const char *name)
{
    struct planner self = {view->mvcc, arena, .in_tree = v2_home_of(view) == V2_HOME_TREE};
    bool is_root = strcmp(name, V2_ROOT_NAME) == 0;
    if (is_root && kind == V2_ROLE)
        return REFUSAL(&self, 403, ROOT_ROLE_IS_FIXED);
    if (is_root && is_enabled(&self))
        return REFUSAL(&self, 403, "auth: Cannot delete root user while auth is enabled.");
    if (!exists(&self, kind, name))
        return REFUSAL(&self, 404, "auth: %s %s %s", title(kind), name,
                       kind == V2_USER ? "does not exist" : "doesn't exist.");
    write_key(&self, v2_account_key(arena, kind, name), BYTES_NONE);
    return finish(&self, 200);
}

struct v2_account_plan v2_plan_auth_switch(const struct replica_view *view, struct arena *arena,
                                           bool enable)
{
    struct planner self = {view->mvcc, arena, .in_tree = v2_home_of(view) == V2_HOME_TREE};
    if (is_enabled(&self) == enable)
        return REFUSAL(&self, 409, "auth: already %s", enable ? "enabled" : "disabled");
    if (enable && !exists(&self, V2_USER, V2_ROOT_NAME))
        return REFUSAL(&self, 409, "auth: No root user available, please create one");
    if (enable && !exists(&self, V2_ROLE, V2_GUEST_NAME)) {
        /* etcd gives it all rights, so that its `auth enable` keeps nobody out. */
        const char *none[1] = {0};
        const struct v2_account guest = {V2_ROLE, V2_GUEST_NAME,
                                         .held = {[V2_READ] = {none}, [V2_WRITE] = {none}}};
        write_key(&self, v2_account_key(arena, V2_ROLE, guest.name), json_of(&self, &guest));
    }
    write_key(&self, V2_ENABLED_KEY, enable ? BYTES_LIT("true") : BYTES_NONE);
    return finish(&self, 200);
}
