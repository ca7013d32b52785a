#include "v2/guard.h"

#include "api/password_wait.h"
#include "state/v2_account.h"
#include "state/v2_legacy.h"
#include "v2/v2_internal.h"
#include "wire/base64.h"

#include <strings.h>

#define SCRATCH_BYTES 2048

struct v2_pass {
    struct password_wait wait;
    struct request *request;
    struct v2_need need;
    const char *name; /* NULL: no credentials */
    bool by_certificate;
    bool password_matched;
    struct bytes hash; /* that the password was compared with */
    v2_permitted_fn *permitted;
    void *ctx;
};

/* A user of the API whose authentication is in force. */
struct user {
    struct bytes hash;
    bool is_root;
    struct v2_names roles;
};

static bool is_open(const struct replica_view *view)
{
    return (!view->auth.enabled || v2_legacy_ignores_v3_auth(view->mvcc, view->version)) &&
           !view->auth_standing.serves_nobody && !v2_auth_enabled(view->mvcc);
}

static bool find_user(const struct replica_view *view, const char *name, struct arena *arena,
                      struct user *ret_user)
{
    if (!v2_auth_enabled(view->mvcc)) {
        const struct auth_user *user = auth_user_find(&view->auth, bytes_str(name));
        if (user)
            *ret_user = (struct user){arena_copy(arena, user->password_hash), user->is_root};
        return user != NULL;
    }
    struct v2_account account;
    if (v2_account_read(view->mvcc, V2_USER, name, arena, &account).code)
        return false;
    *ret_user = (struct user){.hash = account.password ? bytes_str(account.password) : BYTES_NONE,
                              .is_root = v2_names_hold(account.held[V2_ROLES], V2_ROOT_NAME),
                              .roles = account.held[V2_ROLES]};
    return true;
}

/* A pattern that ends with a star is a prefix. Only a prefix permits what lies below a path. */
static bool pattern_permits(struct bytes pattern, const struct v2_need *need)
{
    if (pattern.len > 0 && pattern.data[pattern.len - 1] == '*')
        return bytes_has_prefix(need->path, bytes_of(pattern.data, pattern.len - 1));
    return !need->recursive && bytes_equal(need->path, pattern);
}

static bool role_permits(const struct mvcc_view *view, const char *name, const struct v2_need *need,
                         struct arena *arena)
{
    struct v2_account role;
    if (need->right == V2_MAY_ADMINISTER || v2_account_read(view, V2_ROLE, name, arena, &role).code)
        return false;
    struct v2_names patterns = role.held[need->right == V2_MAY_READ ? V2_READ : V2_WRITE];
    for (size_t i = 0; i < patterns.count; i++)
        if (pattern_permits(bytes_str(patterns.items[i]), need))
            return true;
    return false;
}

bool v2_pass_holds(const struct v2_pass *self)
{
    const struct replica_view *view = front_view(self->request->front);
    if (is_open(view))
        return true;
    if (view->auth_standing.serves_nobody)
        return false;
    struct arena AUTO(arena_done) scratch;
    struct user user;
    arena_init(&scratch, SCRATCH_BYTES);
    if (!self->name || !find_user(view, self->name, &scratch, &user)) {
        bool is_guest = !self->name || self->by_certificate;
        return is_guest && v2_auth_enabled(view->mvcc) &&
               role_permits(view->mvcc, V2_GUEST_NAME, &self->need, &scratch);
    }
    if (!self->by_certificate && !(self->password_matched && bytes_equal(self->hash, user.hash)))
        return false;
    for (size_t i = 0; i < user.roles.count && !user.is_root; i++)
        if (role_permits(view->mvcc, user.roles.items[i], &self->need, &scratch))
            return true;
    return user.is_root;
}

static void decide(struct v2_pass *self)
{
    if (v2_pass_holds(self))
        self->permitted(self->request, self, self->ctx);
    else
        request_fail(self->request, ERR_PERMISSION_DENIED);
}

static void password_checked(struct password_wait *wait, err result,
                             const struct password_hash *hash)
{
    struct v2_pass *self = LIST_ENTRY(wait, struct v2_pass, wait);
    self->password_matched = err_ok(result);
    if (result.code && !err_is(result, ERR_AUTH_FAILED))
        request_fail(self->request, result);
    else
        decide(self);
}

/* A name with a zero byte must not pass for the name before that byte. No user has the empty name.
 */
static void set_name(struct v2_pass *self, struct bytes name)
{
    bool whole = name.len > 0 && !memchr(name.data, 0, name.len);
    self->name = whole ? arena_copy_str(&self->request->arena, name) : "";
    access_set_caller(self->request, (struct auth_caller){.name = name});
}

/* "Basic " and NAME:PASSWORD in base64 (RFC 7617). False if it names no user. */
static bool check_basic(struct v2_pass *self, struct bytes header)
{
    const struct bytes scheme = BYTES_LIT("Basic ");
    struct request *request = self->request;
    uint8_t *text = arena_alloc_bytes(&request->arena, base64_capacity(header.len));
    size_t len = 0;
    bool decoded =
        header.len > scheme.len &&
        strncasecmp((const char *)header.data, (const char *)scheme.data, scheme.len) == 0 &&
        err_ok(base64_read(bytes_skip(header, scheme.len), text, &len));
    const uint8_t *colon = decoded ? memchr(text, ':', len) : NULL;
    size_t name_len = colon ? (size_t)(colon - text) : 0;
    set_name(self, bytes_of(text, name_len));
    struct user user;
    bool known = colon && find_user(front_view(request->front), self->name, &request->arena, &user);
    /* A request that waits holds its value in memory, and nobody knows yet who has sent it. */
    err e = known ? request_rest(request) : OK;
    if (e.code) {
        request_fail(request, e);
    } else if (known) {
        self->hash = user.hash;
        password_wait_check(&self->wait, request, bytes_of(colon + 1, len - name_len - 1),
                            user.hash, password_checked);
    }
    explicit_bzero(text, base64_capacity(header.len));
    return known;
}

void v2_guard(struct request *request, struct v2_need need, v2_permitted_fn *permitted, void *ctx)
{
    struct v2_pass *self = ARENA_NEW(&request->arena, struct v2_pass);
    *self = (struct v2_pass){.request = request, .need = need, .permitted = permitted, .ctx = ctx};
    struct bytes header = http_exchange_header(request->exchange, "authorization");
    struct bytes name;
    /* A browser shows its certificate even if another site has made it send the request. */
    bool from_browser = http_exchange_header(request->exchange, "origin").len > 0;
    if (header.len > 0) {
        bool waits = !is_open(front_view(request->front)) && check_basic(self, header);
        request_wipe_input(request, header);
        if (waits)
            return;
    } else if (!from_browser && access_certificate_name(request, &name)) {
        self->by_certificate = true;
        set_name(self, name);
    }
    decide(self);
}
