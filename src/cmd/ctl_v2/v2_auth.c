#include "ctl_v2/v2_auth.h"

#include "tool/prompt.h"
#include "v2/v2.h"
#include "wire/base64.h"
#include "wire/json_writer.h"

#include <stdio.h>
#include <stdlib.h>

/* The two kinds of accounts differ in their words only. */
struct kind {
    const char *one, *many, *title, *no_name;
};

static const struct kind user = {"user", "users", "User", "Please provide a username"};
static const struct kind role = {"role", "roles", "Role", "Please provide a role name"};

const char *v2_authorization(const char *username, struct arena *arena)
{
    if (!username[0])
        username = getenv("ETCDCTL_USERNAME");
    if (!username || !username[0])
        return NULL;
    if (!strchr(username, ':'))
        username = arena_printf(arena, "%s:%s", username, prompt_secret(arena, "Password: "));
    return arena_printf(arena, "Basic %s", base64_text(bytes_str(username), arena));
}

/* ---- requests --------------------------------------------------------------------------- */

static int fail(const char *message)
{
    (void)fflush(stdout);
    (void)fprintf(stderr, "%s\n", message);
    return V2_BAD_ARGS;
}

/* `path` follows /v2/auth/. `body` and `ret_answer` may be NULL. */
static int ask(struct v2 *self, const char *method, const char *path, const char *body,
               const struct json **ret_answer)
{
    const struct v2_request request = {
        .method = method,
        .path = arena_printf(self->arena, "/v2/auth/%s", v2_path_escape(path, self->arena)),
        .content_type = body ? "application/json" : NULL,
        .body = body,
        .plain = true,
        .secret = true,
    };
    struct client_page page;
    int code = v2_sync(self);
    if (!code)
        code = v2_ask(self, &request, V2_BAD_ARGS, self->arena, &page);
    if (code)
        return code;
    const struct json *answer = v2_json_read(page.body, self->arena);
    if (page.status / 100 != 2 || (ret_answer && answer->kind == JSON_ABSENT)) {
        const char *message = v2_json_string(answer, "message", self->arena);
        return fail(message[0]
                        ? message
                        : arena_printf(self->arena, "unexpected status code %u", page.status));
    }
    if (ret_answer)
        *ret_answer = answer;
    return V2_OK;
}

static const char *path_of(struct v2 *self, const struct kind *kind, const char *name)
{
    return arena_printf(self->arena, "%s/%s", kind->many, name);
}

/* Begins a request's body with the account's name. */
static struct json_writer begin_body(const struct kind *kind, const char *name, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, kind->one, name);
    return json;
}

/* Ends the body, and sends it. */
static int put(struct v2 *self, const struct kind *kind, const char *name, struct json_writer *json)
{
    json_end_object(json);
    return ask(self, "PUT", path_of(self, kind, name),
               arena_copy_str(self->arena, buf_bytes(json->out)), NULL);
}

static int put_password(struct v2 *self, const char *name, const char *password)
{
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = begin_body(&user, name, &body);
    json_put_text(&json, "password", password);
    return put(self, &user, name, &json);
}

static int report(int code, const struct kind *kind, const char *name, const char *outcome)
{
    if (!code)
        (void)printf("%s %s %s\n", kind->title, name, outcome);
    return code;
}

/* The names in {"roles":[{"role":NAME}]}, or in the same of users. */
static struct strings names_in(struct v2 *self, const struct kind *kind, const struct json *answer)
{
    const struct json *list = json_get(answer, kind->many);
    size_t count = json_array_count(list);
    const char **names = ARENA_ARRAY(self->arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        names[i] = v2_json_string(&list->items[i], kind->one, self->arena);
    return (struct strings){names, (unsigned)count};
}

static void print_lines(const char *indent, struct strings lines)
{
    for (unsigned i = 0; i < lines.count; i++)
        (void)printf("%s%s\n", indent, lines.items[i]);
}

static int list_accounts(struct v2 *self, const struct kind *kind, struct strings args)
{
    const struct json *answer = NULL;
    int code =
        args.count ? fail("No arguments accepted") : ask(self, "GET", kind->many, NULL, &answer);
    if (!code)
        print_lines("", names_in(self, kind, answer));
    return code;
}

static bool names_one(struct strings args)
{
    return args.count == 1 && args.items[0][0];
}

static int get_account(struct v2 *self, const struct kind *kind, struct strings args,
                       const struct json **ret_answer)
{
    if (!names_one(args))
        return fail(kind->no_name);
    return ask(self, "GET", path_of(self, kind, args.items[0]), NULL, ret_answer);
}

static int remove_account(struct v2 *self, const struct kind *kind, struct strings args)
{
    if (!names_one(args))
        return fail(kind->no_name);
    int code = ask(self, "DELETE", path_of(self, kind, args.items[0]), NULL, NULL);
    return report(code, kind, args.items[0], "removed");
}

/* ---- user ------------------------------------------------------------------------------- */

struct roles_options {
    struct strings roles;
};

static const struct flag roles_flags[] = {
    {"roles", 0, FLAG_STRINGS, "", offsetof(struct roles_options, roles),
     "roles, separated by commas"},
    {0},
};

static int user_add(struct v2 *self, const void *options, struct strings args)
{
    if (!names_one(args))
        return fail(user.no_name);
    const char *given = args.items[0], *colon = strchr(given, ':');
    const char *name = arena_copy_str(self->arena, bytes_of(given, strcspn(given, ":")));
    const char *password = colon ? colon + 1 : prompt_secret(self->arena, "New password: ");
    return report(put_password(self, name, password), &user, name, "created");
}

static int user_passwd(struct v2 *self, const void *options, struct strings args)
{
    if (!names_one(args))
        return fail(user.no_name);
    const char *password = prompt_secret(self->arena, "New password: ");
    int code = put_password(self, args.items[0], password);
    if (!code)
        (void)puts("Password updated");
    return code;
}

static int user_get(struct v2 *self, const void *options, struct strings args)
{
    const struct json *answer = NULL;
    int code = get_account(self, &user, args, &answer);
    if (code)
        return code;
    struct strings roles = names_in(self, &role, answer);
    (void)printf("User: %s\nRoles: ", args.items[0]);
    for (unsigned i = 0; i < roles.count; i++)
        (void)printf("%s%s", i ? " " : "", roles.items[i]);
    (void)putchar('\n');
    return V2_OK;
}

static int user_list(struct v2 *self, const void *options, struct strings args)
{
    return list_accounts(self, &user, args);
}

static int user_remove(struct v2 *self, const void *options, struct strings args)
{
    return remove_account(self, &user, args);
}

static int user_change(struct v2 *self, const char *verb, const struct roles_options *options,
                       struct strings args)
{
    if (options->roles.count == 0)
        return fail("No roles specified; please use `--roles`");
    if (!names_one(args))
        return fail(user.no_name);
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = begin_body(&user, args.items[0], &body);
    json_put_texts(&json, verb, options->roles.items, options->roles.count);
    return report(put(self, &user, args.items[0], &json), &user, args.items[0], "updated");
}

static int user_grant(struct v2 *self, const void *options, struct strings args)
{
    return user_change(self, "grant", options, args);
}

static int user_revoke(struct v2 *self, const void *options, struct strings args)
{
    return user_change(self, "revoke", options, args);
}

const struct v2_command v2_user_commands[] = {
    {"add", "user add <user>[:<password>]", "adds a user", .run = user_add},
    {"get", "user get <user>", "shows the roles of a user", .run = user_get},
    {"list", "user list", "lists the users", .run = user_list},
    {"remove", "user remove <user>", "removes a user", .run = user_remove},
    {"grant", "user grant --roles <roles> <user>", "gives roles to a user", .flags = roles_flags,
     .options_bytes = sizeof(struct roles_options), .run = user_grant},
    {"revoke", "user revoke --roles <roles> <user>", "takes roles from a user",
     .flags = roles_flags, .options_bytes = sizeof(struct roles_options), .run = user_revoke},
    {"passwd", "user passwd <user>", "changes the password of a user", .run = user_passwd},
};

/* ---- role ------------------------------------------------------------------------------- */

struct path_options {
    const char *path;
    bool read, write, both;
};

static const struct flag path_flags[] = {
    STRING_FLAG(struct path_options, path, "path", "", "a key, or a prefix followed by *"),
    BOOL_FLAG(struct path_options, read, "read", "permission to read"),
    BOOL_FLAG(struct path_options, write, "write", "permission to write"),
    BOOL_FLAG(struct path_options, both, "readwrite", "permission to read and write"),
    BOOL_FLAG(struct path_options, both, "rw", "short for --readwrite"),
    {0},
};

static int role_add(struct v2 *self, const void *options, struct strings args)
{
    if (!names_one(args))
        return fail(role.no_name);
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = begin_body(&role, args.items[0], &body);
    json_put_raw(&json, "permissions", BYTES_LIT("{}"));
    return report(put(self, &role, args.items[0], &json), &role, args.items[0], "created");
}

static int role_get(struct v2 *self, const void *options, struct strings args)
{
    const struct json *answer = NULL;
    int code = get_account(self, &role, args, &answer);
    if (code)
        return code;
    const struct json *kv = json_get(json_get(answer, "permissions"), "kv");
    (void)printf("Role: %s\nKV Read:\n", args.items[0]);
    print_lines("\t", v2_json_strings(kv, "read", self->arena));
    (void)puts("KV Write:");
    print_lines("\t", v2_json_strings(kv, "write", self->arena));
    return V2_OK;
}

static int role_list(struct v2 *self, const void *options, struct strings args)
{
    return list_accounts(self, &role, args);
}

static int role_remove(struct v2 *self, const void *options, struct strings args)
{
    return remove_account(self, &role, args);
}

/* Patterns are compared with clean paths, so a pattern in any other form would never match. */
static const char *canonical(struct v2 *self, const char *path)
{
    struct bytes clean = v2_clean_path(self->arena, bytes_str(path));
    bool keeps_slash = clean.len > 1 && path[strlen(path) - 1] == '/';
    return arena_printf(self->arena, "%.*s%s", (int)clean.len, (const char *)clean.data,
                        keeps_slash ? "/" : "");
}

static int role_change(struct v2 *self, const char *verb, const struct path_options *options,
                       struct strings args)
{
    if (!options->path[0])
        return fail("No path specified; please use `--path`");
    const char *path = canonical(self, options->path);
    if (strcmp(path, options->path) != 0)
        return fail(arena_printf(self->arena, "Not canonical path; please use `--path=%s`", path));
    if (options->read + options->write + options->both != 1)
        return fail("Please specify exactly one of --read, --write or --readwrite");
    if (!names_one(args))
        return fail(role.no_name);
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = begin_body(&role, args.items[0], &body);
    json_begin_object(&json, verb);
    json_begin_object(&json, "kv");
    json_put_texts(&json, "read", &path, !options->write);
    json_put_texts(&json, "write", &path, !options->read);
    json_end_object(&json);
    json_end_object(&json);
    return report(put(self, &role, args.items[0], &json), &role, args.items[0], "updated");
}

static int role_grant(struct v2 *self, const void *options, struct strings args)
{
    return role_change(self, "grant", options, args);
}

static int role_revoke(struct v2 *self, const void *options, struct strings args)
{
    return role_change(self, "revoke", options, args);
}

const struct v2_command v2_role_commands[] = {
    {"add", "role add <role>", "adds a role", .run = role_add},
    {"get", "role get <role>", "shows the permissions of a role", .run = role_get},
    {"list", "role list", "lists the roles", .run = role_list},
    {"remove", "role remove <role>", "removes a role", .run = role_remove},
    {"grant", "role grant [command options] <role>", "gives a permission to a role",
     .flags = path_flags, .options_bytes = sizeof(struct path_options), .run = role_grant},
    {"revoke", "role revoke [command options] <role>", "takes a permission from a role",
     .flags = path_flags, .options_bytes = sizeof(struct path_options), .run = role_revoke},
};

/* ---- auth ------------------------------------------------------------------------------- */

static int auth_switch(struct v2 *self, const char *method, const char *outcome,
                       struct strings args)
{
    int code = args.count ? fail("No arguments accepted") : ask(self, method, "enable", NULL, NULL);
    if (!code)
        (void)printf("Authentication %s\n", outcome);
    return code;
}

static int auth_enable(struct v2 *self, const void *options, struct strings args)
{
    return auth_switch(self, "PUT", "Enabled", args);
}

static int auth_disable(struct v2 *self, const void *options, struct strings args)
{
    return auth_switch(self, "DELETE", "Disabled", args);
}

const struct v2_command v2_auth_commands[] = {
    {"enable", "auth enable", "turns authentication on", .run = auth_enable},
    {"disable", "auth disable", "turns authentication off", .run = auth_disable},
};
