#include "datadir/stored_users.h"

#include "auth/auth_decide.h"
#include "credentials/password.h"
#include "state/snapshot_load.h"
#include "wire/binary.h"
#include "wire/decode.h"

enum subject { NOTHING, ENABLED, USER, PASSWORD, USERS_ROLE, ROLE, PERMISSION };

/* A request, as the wish that something is or is not so. */
struct user_change {
    enum subject subject;
    bool adds;
    const char *user, *role, *password; /* NULL: it names none */
    struct bytes key, end;
    Authpb__Permission__Type type;

    uint64_t index;
    bool is_committed;
    const char *author;
    uint64_t author_revision; /* 0: it has no author */
    bool needed_root;         /* authentication was on at its time */
    struct user_change *previous, *next;
};

#define CHANGE(what, ...) ((struct user_change){.subject = (what), __VA_ARGS__})

static struct user_change change_of(const Etcdserverpb__InternalRaftRequest *r)
{
    const Etcdserverpb__AuthRoleGrantPermissionRequest *grant = r->auth_role_grant_permission;
    const Etcdserverpb__AuthRoleRevokePermissionRequest *revoke = r->auth_role_revoke_permission;
    if (r->auth_enable || r->auth_disable)
        return CHANGE(ENABLED, .adds = r->auth_enable != NULL, .user = AUTH_ROOT);
    if (r->auth_user_add)
        return CHANGE(USER, .adds = true, .user = r->auth_user_add->name);
    if (r->auth_user_delete)
        return CHANGE(USER, .user = r->auth_user_delete->name);
    if (r->auth_user_change_password)
        return CHANGE(PASSWORD, .adds = true, .user = r->auth_user_change_password->name,
                      .password = r->auth_user_change_password->password);
    if (r->auth_user_grant_role)
        return CHANGE(USERS_ROLE, .adds = true, .user = r->auth_user_grant_role->user,
                      .role = r->auth_user_grant_role->role);
    if (r->auth_user_revoke_role)
        return CHANGE(USERS_ROLE, .user = r->auth_user_revoke_role->name,
                      .role = r->auth_user_revoke_role->role);
    if (r->auth_role_add)
        return CHANGE(ROLE, .adds = true, .role = r->auth_role_add->name);
    if (r->auth_role_delete)
        return CHANGE(ROLE, .role = r->auth_role_delete->role);
    if (grant && grant->perm)
        return CHANGE(PERMISSION, .adds = true, .role = grant->name, .type = grant->perm->permtype,
                      .key = bytes_of_field(grant->perm->key),
                      .end = bytes_of_field(grant->perm->range_end));
    if (revoke)
        return CHANGE(PERMISSION, .role = revoke->role, .key = bytes_of_field(revoke->key),
                      .end = bytes_of_field(revoke->range_end));
    return CHANGE(NOTHING);
}

bool stored_users_is_change(const Etcdserverpb__InternalRaftRequest *request)
{
    return change_of(request).subject != NOTHING;
}

/* ── What the db shows ──────────────────────────────────────────────────────────────────────── */

static bool same(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* NULL if there is none. Loading the store reports a record that cannot be read. */
static const void *record_of(const struct stored_users *self, enum subject subject,
                             const char *name, struct arena *arena)
{
    const struct wire_decode_opts opts = {.from_log = true};
    ProtobufCMessage *record = NULL;
    struct bytes value;
    if (name && bolt_bucket_find(self->db, bytes_str(subject == USER ? "authUsers" : "authRoles"),
                                 wire_string_bytes(arena, name), &value))
        (void)wire_decode(subject == USER ? &authpb__user__descriptor : &authpb__role__descriptor,
                          arena_copy(arena, value), arena, &opts, &record, NULL)
            .code;
    return record;
}

static bool has_role(const Authpb__User *user, const char *role)
{
    for (size_t i = 0; user && i < user->n_roles; i++)
        if (same(user->roles[i], role))
            return true;
    return false;
}

static bool has_permission(const Authpb__Role *role, const struct user_change *change)
{
    for (size_t i = 0; role && i < role->n_keypermission; i++) {
        const Authpb__Permission *has = role->keypermission[i];
        if (bytes_equal(bytes_of_field(has->key), change->key) &&
            bytes_equal(bytes_of_field(has->range_end), change->end) &&
            (!change->adds || has->permtype == change->type))
            return true;
    }
    return false;
}

enum effect { SHOWN, REFUSED, LACKING };

static enum effect effect_of(const struct stored_users *self, const struct user_change *change)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    const Authpb__User *user = record_of(self, USER, change->user, &arena);
    const Authpb__Role *role = record_of(self, ROLE, change->role, &arena);
    bool is_so = false, can_add = false;
    switch (change->subject) {
    case ENABLED:
        is_so = self->enabled;
        can_add = has_role(user, AUTH_ROOT);
        break;
    case USER:
    case ROLE:
        is_so = user || role;
        can_add = !same(change->user, "") && !same(change->role, "");
        break;
    case PASSWORD:
        is_so = user && password_matches(wire_string_bytes(&arena, change->password),
                                         bytes_of_field(user->password));
        can_add = user != NULL;
        break;
    case USERS_ROLE:
        is_so = has_role(user, change->role);
        can_add = user && (role || same(change->role, AUTH_ROOT));
        break;
    case PERMISSION:
        is_so = has_permission(role, change);
        can_add = role != NULL;
        break;
    case NOTHING:
        break;
    }
    if (is_so == change->adds)
        return SHOWN;
    bool removes_root =
        !change->adds && change->subject != ENABLED && change->subject != PERMISSION &&
        same(change->user ?: AUTH_ROOT, AUTH_ROOT) && same(change->role ?: AUTH_ROOT, AUTH_ROOT);
    if (change->needed_root &&
        (removes_root || !has_role(record_of(self, USER, change->author, &arena), AUTH_ROOT)))
        return REFUSED;
    return change->adds && !can_add ? REFUSED : LACKING;
}

/* Whether `later` has undone the change, or has made what the change needed to succeed. */
static bool explains(const struct user_change *later, const struct user_change *change)
{
    bool same_user = same(later->user, change->user), same_role = same(later->role, change->role);
    if (later->subject == USERS_ROLE && later->adds && same(later->role, AUTH_ROOT) &&
        same(later->user, change->author))
        return true;
    if (later->subject == USER || (later->subject == USERS_ROLE && change->subject == ENABLED))
        return same_user;
    if (later->subject == ROLE)
        return same_role;
    return later->subject == change->subject && same_user && same_role &&
           bytes_equal(later->key, change->key) && bytes_equal(later->end, change->end);
}

/* ── The prefix ─────────────────────────────────────────────────────────────────────────────── */

void stored_users_init(struct stored_users *self, const struct bolt_file *db)
{
    struct bytes value;
    *self = (struct stored_users){.db = db};
    arena_init(&self->arena, 4096);
    self->enabled = snapshot_has_auth(db);
    if (bolt_bucket_find(db, BYTES_LIT("auth"), BYTES_LIT("authRevision"), &value) &&
        value.len == 8)
        self->revision = bytes_get_be64(value.data);
    self->has_ended = self->revision <= 1; /* no change has ever been stored */
}

void stored_users_done(struct stored_users *self)
{
    arena_done(&self->arena);
}

static const char *keep(struct stored_users *self, const char *text)
{
    return text ? arena_printf(&self->arena, "%s", text) : NULL;
}

void stored_users_note(struct stored_users *self, uint64_t index,
                       const Etcdserverpb__InternalRaftRequest *request, bool is_committed)
{
    struct user_change change = change_of(request);
    const Etcdserverpb__RequestHeader *header = request->header;
    if (change.subject == NOTHING)
        return;
    if (header && header->auth_revision != AUTH_REVISION_ANY)
        change.author_revision = header->auth_revision;
    self->has_ended |= change.author_revision >= self->revision;
    if (self->has_ended)
        return;
    change.index = index;
    change.is_committed = is_committed;
    change.author = header ? keep(self, header->username) : NULL;
    change.user = keep(self, change.user);
    change.role = keep(self, change.role);
    change.password = keep(self, change.password);
    change.key = arena_copy(&self->arena, change.key);
    change.end = arena_copy(&self->arena, change.end);
    change.previous = self->last;
    self->last = ARENA_NEW(&self->arena, struct user_change);
    *self->last = change;
    *(change.previous ? &change.previous->next : &self->first) = self->last;
}

/* A stranger can only enable authentication, and only a user can disable it. */
static bool switches(const struct user_change *change)
{
    return change->subject == ENABLED && change->adds == (change->author_revision == 0);
}

struct users_held stored_users_held(struct stored_users *self)
{
    bool enabled = self->enabled;
    for (struct user_change *at = self->last; at; at = at->previous)
        at->needed_root = enabled = switches(at) ? !at->adds : enabled;

    struct users_held held = {0};
    uint64_t explained_at = 0, disabled_index = 0;
    for (const struct user_change *at = self->first; at; at = at->next) {
        enum effect effect = effect_of(self, at);
        if (effect != REFUSED && switches(at) && !at->adds)
            disabled_index = at->index;
        /* An entry that may be uncommitted is claimed only if the entries before it need it, if its
         * author proves it, or if a second run of it would succeed. */
        bool counts = at->is_committed || explained_at > held.index || at->author_revision ||
                      (at->adds && (at->subject == PERMISSION || at->subject == PASSWORD));
        if (effect == SHOWN && at->index >= explained_at && counts)
            held = (struct users_held){at->index, disabled_index};
        if (effect != LACKING)
            continue;
        const struct user_change *later = at->next;
        while (later && !explains(later, at))
            later = later->next;
        if (!later)
            break;
        explained_at = later->index > explained_at ? later->index : explained_at;
    }
    return held;
}
