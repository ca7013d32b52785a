/* The functions that apply a request return the error for its client. ERR_CORRUPT is the exception:
 * it stops this member. */
#include "state/auth.h"

#include "auth/auth_role.h"
#include "base/check.h"
#include "state/state_internal.h"
#include "state/v2_legacy.h"
#include "wire/base64.h"
#include "wire/binary.h"
#include "wire/decode.h"
#include "wire/encode.h"

#define KEY_ENABLED  BYTES_LIT("authEnabled")
#define KEY_REVISION BYTES_LIT("authRevision")

/* ── Reading the buckets ─────────────────────────────────────────────────────────────────────── */

/* Decodes a copy, because the next change of the store may move the original. */
static err decode(const ProtobufCMessageDescriptor *type, struct bytes value, struct arena *arena,
                  ProtobufCMessage **ret_message)
{
    /* Up to 3.6 etcd stores names that are not UTF-8. */
    const struct wire_decode_opts opts = {.from_log = true};
    err e = wire_decode(type, arena_copy(arena, value), arena, &opts, ret_message, NULL);
    return e.code ? ERR_CORRUPT : OK;
}

err auth_read_user(const struct mvcc_view *view, struct bytes name, struct arena *arena,
                   Authpb__User **ret_user)
{
    struct bytes value;
    if (!mvcc_view_bucket_find(view, MVCC_BUCKET_AUTH_USERS, name, &value))
        return ERR_USER_NOT_FOUND;
    TRY(decode(&authpb__user__descriptor, value, arena, WIRE_OUT(ret_user)));
    return bytes_equal(bytes_of_field((*ret_user)->name), name) ? OK : ERR_CORRUPT;
}

err auth_read_role(const struct mvcc_view *view, struct bytes name, struct arena *arena,
                   Authpb__Role **ret_role)
{
    struct bytes value;
    if (!mvcc_view_bucket_find(view, MVCC_BUCKET_AUTH_ROLES, name, &value))
        return ERR_ROLE_NOT_FOUND;
    TRY(decode(&authpb__role__descriptor, value, arena, WIRE_OUT(ret_role)));
    return bytes_equal(bytes_of_field((*ret_role)->name), name) ? OK : ERR_CORRUPT;
}

bool auth_next_name(const struct mvcc_view *view, enum mvcc_bucket bucket, struct arena *arena,
                    struct bytes *name)
{
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, bucket, *name);
    if (mvcc_bucket_cursor_valid(&at) && mvcc_bucket_cursor_is_at(&at, *name))
        mvcc_bucket_cursor_next(&at);
    if (!mvcc_bucket_cursor_valid(&at))
        return false;
    size_t len = mvcc_bucket_cursor_key_bytes(&at);
    uint8_t *copy = arena_alloc_bytes(arena, len);
    mvcc_bucket_cursor_key(&at, copy);
    *name = bytes_of(copy, len);
    return true;
}

err state_load_auth(struct state *self)
{
    struct state_auth *auth = &self->auth;
    struct mvcc_view view;
    struct bytes value, name = BYTES_NONE;
    mvcc_store_peek(self->store, &view);
    auth->enabled = mvcc_view_bucket_find(&view, MVCC_BUCKET_AUTH, KEY_ENABLED, &value) &&
                    bytes_equal(value, BYTES_LIT("\1"));
    if (mvcc_view_bucket_find(&view, MVCC_BUCKET_AUTH, KEY_REVISION, &value) && value.len == 8)
        auth->revision = bytes_get_be64(value.data);
    if (auth->revision == 0) /* the first revision is 1, whether or not it has been stored */
        auth->revision = 1;
    while (auth_next_name(&view, MVCC_BUCKET_AUTH_ROLES, &self->arena, &name)) {
        Authpb__Role *role;
        TRY(auth_read_role(&view, name, &self->arena, &role));
        auth_index_set_role(&auth->index, name, role);
    }
    for (name = BYTES_NONE; auth_next_name(&view, MVCC_BUCKET_AUTH_USERS, &self->arena, &name);) {
        Authpb__User *user;
        TRY(auth_read_user(&view, name, &self->arena, &user));
        auth_index_set_user(&auth->index, name, user, 0, &self->arena);
    }
    return OK;
}

static struct bytes name_of(struct state *self, const char *text)
{
    return wire_string_bytes(&self->arena, text);
}

static err user_find(struct state *self, const char *name, Authpb__User **ret_user)
{
    struct mvcc_view view;
    mvcc_store_peek(self->store, &view);
    return auth_read_user(&view, name_of(self, name), &self->arena, ret_user);
}

static err role_find(struct state *self, const char *name, Authpb__Role **ret_role)
{
    struct mvcc_view view;
    mvcc_store_peek(self->store, &view);
    return auth_read_role(&view, name_of(self, name), &self->arena, ret_role);
}

static bool role_exists(struct state *self, const char *name)
{
    struct mvcc_view view;
    struct bytes value;
    mvcc_store_peek(self->store, &view);
    return mvcc_view_bucket_find(&view, MVCC_BUCKET_AUTH_ROLES, name_of(self, name), &value);
}

static const struct auth_user *indexed_user(const struct state *self, struct bytes name)
{
    return shared_table_find(shared_table_root(self->auth.index.users), name);
}

static bool is_root(const char *name)
{
    return strcmp(name, AUTH_ROOT) == 0;
}

/* ── Writing the buckets, and the index with them ────────────────────────────────────────────── */

static void set_enabled(struct state *self, bool enabled)
{
    const uint8_t value = enabled;
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_AUTH, KEY_ENABLED, bytes_of(&value, 1));
    self->auth.enabled = enabled;
}

static void raise_revision(struct state *self)
{
    uint8_t next[8];
    bytes_put_be64(next, ++self->auth.revision);
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_AUTH, KEY_REVISION, bytes_of(next, 8));
}

enum user_tokens { TOKENS_STAY, TOKENS_END };

static void user_put(struct state *self, const Authpb__User *user, enum user_tokens tokens)
{
    struct bytes name = bytes_of_field(user->name);
    const struct auth_user *old = indexed_user(self, name);
    uint64_t password_index =
        old && tokens == TOKENS_STAY ? old->password_index : self->entry_index;
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_AUTH_USERS, name,
                          wire_encode_arena(&user->base, &self->arena));
    auth_index_set_user(&self->auth.index, name, user, password_index, &self->arena);
}

static void role_put(struct state *self, const Authpb__Role *role)
{
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_AUTH_ROLES, bytes_of_field(role->name),
                          wire_encode_arena(&role->base, &self->arena));
    auth_index_set_role(&self->auth.index, bytes_of_field(role->name), role);
}

/* ── Roles of a user ────────────────────────────────────────────────────────────────────────── */

static bool user_has(const Authpb__User *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) == 0)
            return true;
    return false;
}

/* etcd searches a user's roles by halves, so they stay sorted by their exact bytes. */
static void user_add_role(struct state *self, Authpb__User *user, char *role)
{
    char **roles = ARENA_ARRAY(&self->arena, char *, user->n_roles + 1);
    struct bytes added = name_of(self, role);
    size_t at = 0;
    for (; at < user->n_roles && bytes_compare(name_of(self, user->roles[at]), added) < 0; at++)
        roles[at] = user->roles[at];
    roles[at] = role;
    for (; at < user->n_roles; at++)
        roles[at + 1] = user->roles[at];
    user->roles = roles;
    user->n_roles++;
}

static void user_drop_role(Authpb__User *user, const char *role)
{
    size_t kept = 0;
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) != 0)
            user->roles[kept++] = user->roles[i];
    user->n_roles = kept;
}

/* ── The switch, and logins ──────────────────────────────────────────────────────────────────── */

static err enable(struct state *self)
{
    const struct auth_user *root = indexed_user(self, BYTES_LIT(AUTH_ROOT));
    if (self->auth.enabled)
        return OK;
    if (!root)
        return ERR_ROOT_USER_NOT_EXIST;
    if (!root->is_root)
        return ERR_ROOT_ROLE_NOT_EXIST;
    v2_legacy_note_auth_enable(self);
    set_enabled(self, true);
    return OK;
}

static err disable(struct state *self)
{
    if (!self->auth.enabled)
        return OK;
    set_enabled(self, false);
    self->auth.disabled_index = self->entry_index;
    raise_revision(self);
    return OK;
}

/* The member that was asked has checked the password. If it issues JWTs there is no secret. */
static err log_in(struct state *self, const Etcdserverpb__InternalAuthenticateRequest *request)
{
    struct bytes name = name_of(self, request->name);
    const struct auth_user *user = indexed_user(self, name);
    if (!self->auth.enabled)
        return ERR_AUTH_NOT_ENABLED;
    if (!user || user->no_password)
        return ERR_AUTH_FAILED;
    if (strlen(request->simple_token) == AUTH_TOKEN_SECRET_BYTES)
        auth_tokens_add(&self->auth.tokens, self->entry_index, request->simple_token, name,
                        self->entry_ms);
    self->result.login_index = self->entry_index;
    return OK;
}

/* ── Users ───────────────────────────────────────────────────────────────────────────────────── */

/* etcd reads only the standard alphabet, with padding, and skips line ends. */
static bool is_standard_base64(const char *text)
{
    size_t len = 0;
    for (const char *at = text; *at; at++)
        len += *at != '\r' && *at != '\n';
    return len % 4 == 0 && !strpbrk(text, "-_");
}

void state_hash_elsewhere(struct state *self, state_hash_fn *begin, void *ctx)
{
    self->auth.hashing = (struct state_hashing){.begin = begin, .ctx = ctx};
}

bool state_waits_for_hash(const struct state *self)
{
    return self->auth.hashing.step == HASH_AWAITED;
}

void state_give_hash(struct state *self, struct bytes hash)
{
    CHECK(state_waits_for_hash(self));
    self->auth.hashing.hash = arena_copy(&self->arena, hash);
    self->auth.hashing.step = HASH_GIVEN;
}

/* The salt comes from the entry, so that all our members store the same hash, and store it again if
 * they apply the entry again after a crash. */
static void ask_for_hash(struct state *self, const char *plain)
{
    const struct state_auth_config *config = &self->auth.config;
    struct state_hashing *hashing = &self->auth.hashing;
    struct state_plain_password password = {.text = wire_string_bytes(&self->arena, plain),
                                            .cost = config->bcrypt_cost};
    bytes_put_be64(password.salt, self->request->header ? self->request->header->id : 0);
    bytes_put_be64(password.salt + 8, self->entry_index);
    hashing->step = HASH_AWAITED;
    if (hashing->begin)
        hashing->begin(hashing->ctx, &password);
    else if (config->hash_password)
        state_give_hash(
            self, config->hash_password(password.text, password.cost, password.salt, &self->arena));
    else
        state_give_hash(self, BYTES_NONE);
}

/* ERR_AGAIN: the entry runs again from its beginning once the hash has been given. */
static err user_set_plain_password(struct state *self, Authpb__User *user, const char *plain)
{
    if (self->auth.hashing.step == HASH_NOT_ASKED)
        ask_for_hash(self, plain);
    if (state_waits_for_hash(self))
        return ERR_AGAIN;
    user->password = field_of_bytes(self->auth.hashing.hash);
    self->auth.hashing.step = HASH_NOT_ASKED;
    return OK;
}

static err user_set_password(struct state *self, Authpb__User *user, const char *plain,
                             const char *hashed)
{
    if (user->options && user->options->no_password)
        return OK;
    if (*plain && !*hashed)
        return user_set_plain_password(self, user, plain);
    struct bytes text = bytes_str(hashed);
    user->password.data = arena_alloc_bytes(&self->arena, base64_capacity(text.len));
    if (!is_standard_base64(hashed) ||
        !err_ok(base64_read(text, user->password.data, &user->password.len)))
        return ERR_NO_PASSWORD_USER;
    return OK;
}

static err user_add(struct state *self, const Etcdserverpb__AuthUserAddRequest *request)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Authpb__User user = AUTHPB__USER__INIT;
    options.no_password = request->options && request->options->no_password;
    user.name = field_of_bytes(name_of(self, request->name));
    user.options = &options;
    if (user.name.len == 0)
        return ERR_USER_EMPTY;
    if (indexed_user(self, bytes_of_field(user.name)))
        return ERR_USER_ALREADY_EXIST;
    TRY(user_set_password(self, &user, request->password, request->hashedpassword));
    user_put(self, &user, TOKENS_END);
    raise_revision(self);
    return OK;
}

static err user_delete(struct state *self, const char *name)
{
    if (self->auth.enabled && is_root(name))
        return ERR_INVALID_AUTH_MGMT;
    if (!mvcc_store_bucket_delete(self->store, MVCC_BUCKET_AUTH_USERS, name_of(self, name)))
        return ERR_USER_NOT_FOUND;
    auth_index_set_user(&self->auth.index, name_of(self, name), NULL, 0, &self->arena);
    raise_revision(self);
    return OK;
}

static err user_change_password(struct state *self,
                                const Etcdserverpb__AuthUserChangePasswordRequest *request)
{
    Authpb__User *user;
    TRY(user_find(self, request->name, &user));
    TRY(user_set_password(self, user, request->password, request->hashedpassword));
    user_put(self, user, TOKENS_END);
    raise_revision(self);
    return OK;
}

/* The role root can be granted without being stored. */
static err user_grant_role(struct state *self,
                           const Etcdserverpb__AuthUserGrantRoleRequest *request)
{
    Authpb__User *user;
    TRY(user_find(self, request->user, &user));
    if (!is_root(request->role) && !role_exists(self, request->role))
        return ERR_ROLE_NOT_FOUND;
    if (user_has(user, request->role))
        return OK;
    user_add_role(self, user, request->role);
    user_put(self, user, TOKENS_STAY);
    raise_revision(self);
    return OK;
}

static err user_revoke_role(struct state *self,
                            const Etcdserverpb__AuthUserRevokeRoleRequest *request)
{
    Authpb__User *user;
    if (self->auth.enabled && is_root(request->name) && is_root(request->role))
        return ERR_INVALID_AUTH_MGMT;
    TRY(user_find(self, request->name, &user));
    if (!user_has(user, request->role))
        return ERR_ROLE_NOT_GRANTED;
    user_drop_role(user, request->role);
    user_put(self, user, TOKENS_STAY);
    raise_revision(self);
    return OK;
}

/* ── Roles ───────────────────────────────────────────────────────────────────────────────────── */

static err role_add(struct state *self, const char *name)
{
    Authpb__Role role = AUTHPB__ROLE__INIT;
    if (!*name)
        return ERR_ROLE_EMPTY;
    if (role_exists(self, name))
        return ERR_ROLE_ALREADY_EXIST;
    role.name = field_of_bytes(name_of(self, name));
    role_put(self, &role);
    raise_revision(self);
    return OK;
}

/* Visits every user, so it runs in slices. ERR_AGAIN: the budget is spent. */
static err role_delete(struct state *self, const char *name, unsigned *budget)
{
    struct bytes *visited = &self->auth.visited_user;
    if (!self->started) {
        if (self->auth.enabled && is_root(name))
            return ERR_INVALID_AUTH_MGMT;
        if (!mvcc_store_bucket_delete(self->store, MVCC_BUCKET_AUTH_ROLES, name_of(self, name)))
            return ERR_ROLE_NOT_FOUND;
        *visited = BYTES_NONE;
        self->started = true;
    }
    for (; *budget; (*budget)--) {
        struct mvcc_view view;
        Authpb__User *user;
        mvcc_store_peek(self->store, &view);
        if (!auth_next_name(&view, MVCC_BUCKET_AUTH_USERS, &self->arena, visited)) {
            auth_index_set_role(&self->auth.index, name_of(self, name), NULL);
            raise_revision(self);
            return OK;
        }
        TRY(auth_read_user(&view, *visited, &self->arena, &user));
        if (user_has(user, name)) {
            user_drop_role(user, name);
            user_put(self, user, TOKENS_STAY);
        }
    }
    return ERR_AGAIN;
}

/* ── Permissions of a role ───────────────────────────────────────────────────────────────────── */

static bool covers_same(const Authpb__Permission *a, struct bytes key, struct bytes end)
{
    return bytes_equal(bytes_of_field(a->key), key) &&
           bytes_equal(bytes_of_field(a->range_end), end);
}

/* Members must agree on the order: entries stay sorted by key alone, a new one behind its equals,
 * and only the first entry of a key is looked at for an equal range. */
static void role_set_permission(struct state *self, Authpb__Role *role, Authpb__Permission *added)
{
    struct bytes key = bytes_of_field(added->key);
    size_t first = 0;
    while (first < role->n_keypermission &&
           bytes_compare(bytes_of_field(role->keypermission[first]->key), key) < 0)
        first++;
    if (first < role->n_keypermission &&
        covers_same(role->keypermission[first], key, bytes_of_field(added->range_end))) {
        role->keypermission[first]->permtype = added->permtype;
        return;
    }
    size_t at = first;
    while (at < role->n_keypermission &&
           bytes_equal(bytes_of_field(role->keypermission[at]->key), key))
        at++;
    Authpb__Permission **all =
        ARENA_ARRAY(&self->arena, Authpb__Permission *, role->n_keypermission + 1);
    for (size_t i = 0; i <= role->n_keypermission; i++)
        all[i] = i < at ? role->keypermission[i] : i == at ? added : role->keypermission[i - 1];
    role->keypermission = all;
    role->n_keypermission++;
}

static err role_grant(struct state *self,
                      const Etcdserverpb__AuthRoleGrantPermissionRequest *request)
{
    Authpb__Role *role;
    if (!request->perm)
        return ERR_PERMISSION_NOT_GIVEN;
    if (!auth_permission_is_valid(request->perm)) {
        if (role_exists(self, request->name))
            state_note_refused_grant(self);
        return ERR_INVALID_AUTH_MGMT;
    }
    TRY(role_find(self, request->name, &role));
    role_set_permission(self, role, request->perm);
    role_put(self, role);
    raise_revision(self);
    return OK;
}

static err role_revoke(struct state *self,
                       const Etcdserverpb__AuthRoleRevokePermissionRequest *request)
{
    Authpb__Role *role;
    size_t kept = 0;
    TRY(role_find(self, request->role, &role));
    for (size_t i = 0; i < role->n_keypermission; i++)
        if (!covers_same(role->keypermission[i], bytes_of_field(request->key),
                         bytes_of_field(request->range_end)))
            role->keypermission[kept++] = role->keypermission[i];
    if (kept == role->n_keypermission)
        return ERR_PERMISSION_NOT_GRANTED;
    role->n_keypermission = kept;
    role_put(self, role);
    raise_revision(self);
    return OK;
}

/* ── The entry ───────────────────────────────────────────────────────────────────────────────── */

/* ERR_UNKNOWN_METHOD: it is no request of the Auth service. */
static err run(struct state *self, const Etcdserverpb__InternalRaftRequest *r, unsigned *budget)
{
    if (r->authenticate)
        return log_in(self, r->authenticate);
    if (r->auth_status || r->auth_user_get || r->auth_user_list || r->auth_role_get ||
        r->auth_role_list)
        return OK; /* members of etcd send their reads through the log */
    if (!self->started)
        TRY(state_check_caller(self, AUTH_RULE_ROOT, NULL));
    if (r->auth_enable)
        return enable(self);
    if (r->auth_disable)
        return disable(self);
    if (r->auth_user_add)
        return user_add(self, r->auth_user_add);
    if (r->auth_user_delete)
        return user_delete(self, r->auth_user_delete->name);
    if (r->auth_user_change_password)
        return user_change_password(self, r->auth_user_change_password);
    if (r->auth_user_grant_role)
        return user_grant_role(self, r->auth_user_grant_role);
    if (r->auth_user_revoke_role)
        return user_revoke_role(self, r->auth_user_revoke_role);
    if (r->auth_role_add)
        return role_add(self, r->auth_role_add->name);
    if (r->auth_role_delete)
        return role_delete(self, r->auth_role_delete->role, budget);
    if (r->auth_role_grant_permission)
        return role_grant(self, r->auth_role_grant_permission);
    if (r->auth_role_revoke_permission)
        return role_revoke(self, r->auth_role_revoke_permission);
    return ERR_UNKNOWN_METHOD;
}

err state_apply_auth(struct state *self, unsigned *budget, bool *ret_done)
{
    err e = run(self, self->request, budget);
    if (err_is(e, ERR_CORRUPT))
        return e;
    *ret_done = !err_is(e, ERR_AGAIN);
    if (!*ret_done || err_is(e, ERR_UNKNOWN_METHOD))
        return OK;
    self->result.op.kind = STATE_AUTH;
    self->result.error = e;
    if (err_ok(e))
        state_finish(self, mvcc_store_revision(self->store));
    return OK;
}
