/* auth check: whether a user may read or write a range of keys, and through which roles.
 * The answer is computed here from the user's roles, so the command works with etcd's servers too.
 */
#include "base/buf.h"
#include "cli/text.h"
#include "doctor/findings.h"
#include "etcdctl/auth.h"
#include "etcdctl/kv.h"
#include "wire/json_writer.h"

/* [from, to); an empty `to` is the end of all keys. */
struct span {
    struct bytes from, to;
};

struct role {
    const char *name;
    const Etcdserverpb__AuthRoleGetResponse *grants;
    bool used; /* permits a part of the range */
};

struct verdict {
    Authpb__Permission__Type access;
    struct role *roles;
    size_t role_count;
    bool allowed;
    struct bytes first_denied;
};

static struct span span_of(struct ctl *ctl, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct span span = {bytes_of_field(key), bytes_of_field(range_end)};
    if (span.to.len == 0) /* the next possible key is the key followed by a zero byte */
        span.to = bytes_of(arena_copy_str(&ctl->arena, span.from), span.from.len + 1);
    else if (bytes_equal(span.to, BYTES_LIT("\0")))
        span.to = BYTES_NONE;
    return span;
}

static bool span_holds(struct span span, struct bytes key)
{
    return bytes_compare(span.from, key) <= 0 &&
           (span.to.len == 0 || bytes_compare(key, span.to) < 0);
}

/* Marks the roles that permit `key`, and finds the end of the permission that reaches furthest. */
static bool permitted_until(struct ctl *ctl, struct verdict *self, struct bytes key,
                            struct bytes *ret_end)
{
    struct span reach = {key, key};
    for (struct role *role = self->roles; role < self->roles + self->role_count; role++) {
        if (!role->grants) { /* root */
            role->used = true;
            reach.to = BYTES_NONE;
        }
        for (size_t i = 0; role->grants && i < role->grants->n_perm; i++) {
            const Authpb__Permission *grant = role->grants->perm[i];
            struct span span = span_of(ctl, grant->key, grant->range_end);
            bool fits = grant->permtype == self->access ||
                        grant->permtype == AUTHPB__PERMISSION__TYPE__READWRITE;
            if (!fits || !span_holds(span, key))
                continue;
            role->used = true;
            if (reach.to.len > 0 && span_holds(span, reach.to))
                reach.to = span.to;
        }
    }
    *ret_end = reach.to;
    return span_holds(reach, key);
}

static void check(struct ctl *ctl, struct verdict *self, struct span wanted)
{
    struct bytes key = wanted.from;
    do {
        self->first_denied = key;
        self->allowed = permitted_until(ctl, self, key, &key);
    } while (self->allowed && key.len > 0 && span_holds(wanted, key));
}

static int fetch_roles(struct ctl *ctl, struct verdict *self, const char *user)
{
    Etcdserverpb__AuthUserGetRequest user_get = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthRoleGetRequest role_get = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    const ProtobufCMessage *message = NULL;
    user_get.name = arena_copy_str(&ctl->arena, bytes_str(user));
    int code = ctl_call(ctl, &client_auth_user_get, &user_get.base, &message);
    if (code)
        return code;
    const Etcdserverpb__AuthUserGetResponse *held =
        (const Etcdserverpb__AuthUserGetResponse *)message;
    self->role_count = held->n_roles;
    self->roles = ARENA_ARRAY(&ctl->arena, struct role, held->n_roles);
    for (size_t i = 0; i < held->n_roles && !code; i++) {
        self->roles[i].name = role_get.role = held->roles[i];
        if (strcmp(role_get.role, "root") == 0) /* permits everything, and need not exist */
            continue;
        code = ctl_call(ctl, &client_auth_role_get, &role_get.base, &message);
        self->roles[i].grants = (const Etcdserverpb__AuthRoleGetResponse *)message;
    }
    return code;
}

static void print_simple(const struct verdict *self, const char *user, struct arena *arena)
{
    if (!self->allowed) {
        (void)printf("Denied: no role of user %s may %s ", findings_tame(arena, user),
                     self->access == AUTHPB__PERMISSION__TYPE__READ ? "read" : "write");
        text_quote(stdout, self->first_denied);
    } else {
        (void)fputs("Allowed by:", stdout);
        for (size_t i = 0; i < self->role_count; i++)
            if (self->roles[i].used)
                (void)printf(" %s", findings_tame(arena, self->roles[i].name));
    }
    (void)putchar('\n');
}

static err write_json(const struct verdict *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_bool(&json, "allowed", self->allowed);
    if (self->allowed) {
        json_begin_array(&json, "roles");
        for (size_t i = 0; i < self->role_count; i++)
            if (self->roles[i].used)
                json_put_decoded(&json, NULL, bytes_str(self->roles[i].name));
        json_end_array(&json);
    } else {
        json_put_base64(&json, "denied_key", self->first_denied);
    }
    json_end_object(&json);
    return json.failure;
}

int command_run_auth_check(struct ctl *ctl, const void *options, struct strings args)
{
    struct verdict verdict = {.access = AUTHPB__PERMISSION__TYPE__WRITE};
    struct buf AUTO(buf_done) json = {0};
    ProtobufCBinaryData key, range_end;
    if (args.count < 3 || args.count > 4)
        return ctl_fail(CTL_BAD_ARGS,
                        "auth check command requires user name, operation (get, put "
                        "or del) and key [endkey] as its arguments");
    const char *user = args.items[0], *operation = args.items[1];
    if (strcmp(operation, "get") == 0)
        verdict.access = AUTHPB__PERMISSION__TYPE__READ;
    else if (strcmp(operation, "put") != 0 && strcmp(operation, "del") != 0)
        return ctl_fail(CTL_BAD_ARGS, "invalid operation: %s (use get, put or del)", operation);
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_JSON)
        return ctl_format_unsupported(ctl);
    int code = permission_range(ctl, options, (struct strings){args.items + 2, args.count - 2},
                                &key, &range_end);
    if (code)
        return code;
    struct span wanted = span_of(ctl, key, range_end);
    if (!span_holds(wanted, wanted.from))
        return ctl_fail(CTL_BAD_ARGS, "the range is empty: endkey must come after key");
    code = fetch_roles(ctl, &verdict, user);
    if (code)
        return code;
    check(ctl, &verdict, wanted);
    if (ctl->format == FORMAT_SIMPLE)
        print_simple(&verdict, user, &ctl->arena);
    else if (err_ok(write_json(&verdict, &json)))
        (void)printf("%.*s\n", (int)json.len, (const char *)json.data);
    return verdict.allowed ? CTL_OK : CTL_ERROR;
}
