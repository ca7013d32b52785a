#include "state/v2_account.h"

#include "base/check.h"
#include "wire/json_scan.h"
#include "wire/json_writer.h"

#define JSON_DEPTH_MAX 16

bool v2_names_hold(struct v2_names names, const char *name)
{
    for (size_t i = 0; i < names.count; i++)
        if (strcmp(names.items[i], name) == 0)
            return true;
    return false;
}

static const char *kind_name(enum v2_account_kind kind)
{
    return kind == V2_USER ? "user" : "role";
}

/* ---- JSON ------------------------------------------------------------------------------- */

static bool at_null(struct json_scan *scan)
{
    uint8_t next = 0;
    return err_ok(json_peek(scan, &next)) && next == 'n';
}

static err read_text(struct json_scan *scan, char **ret_text)
{
    struct bytes text;
    TRY(json_string(scan, &text));
    return builder_copy_string(scan->builder, text, ret_text);
}

static void names_reserve(struct v2_names *self, size_t capacity, struct arena *arena)
{
    const char **items = ARENA_ARRAY(arena, const char *, capacity);
    for (size_t i = 0; i < self->count; i++)
        items[i] = self->items[i];
    self->items = items;
}

static err read_names(struct json_scan *scan, struct v2_names *names)
{
    size_t capacity = 4;
    bool more;
    names->count = 0;
    names_reserve(names, capacity, scan->builder->arena);
    TRY(json_take(scan, '['));
    TRY(json_first(scan, ']', &more));
    while (more) {
        char *name;
        TRY(read_text(scan, &name));
        if (names->count == capacity) {
            capacity *= 2;
            names_reserve(names, capacity, scan->builder->arena);
        }
        names->items[names->count++] = name;
        TRY(json_more(scan, ']', &more));
    }
    return OK;
}

static err read_kv_member(struct json_scan *scan, struct bytes name, void *ctx)
{
    struct v2_names *lists = ctx;
    if (bytes_equal(name, BYTES_LIT("read")) && !at_null(scan))
        return read_names(scan, &lists[V2_READ]);
    if (bytes_equal(name, BYTES_LIT("write")) && !at_null(scan))
        return read_names(scan, &lists[V2_WRITE]);
    return json_skip(scan, JSON_DEPTH_MAX);
}

static err read_permissions_member(struct json_scan *scan, struct bytes name, void *lists)
{
    if (bytes_equal(name, BYTES_LIT("kv")) && !at_null(scan))
        return json_members(scan, read_kv_member, lists);
    return json_skip(scan, JSON_DEPTH_MAX);
}

static err read_lists(struct json_scan *scan, enum v2_account_kind kind, struct v2_names *lists)
{
    return kind == V2_USER ? read_names(scan, &lists[V2_ROLES])
                           : json_members(scan, read_permissions_member, lists);
}

static err read_account_member(struct json_scan *scan, struct bytes name, void *ctx)
{
    struct v2_account *self = ctx;
    if (at_null(scan))
        return json_literal(scan, "null");
    if (bytes_equal(name, bytes_str(self->kind == V2_USER ? "roles" : "permissions")))
        return read_lists(scan, self->kind, self->held);
    if (bytes_equal(name, BYTES_LIT("grant")))
        return read_lists(scan, self->kind, self->grant);
    if (bytes_equal(name, BYTES_LIT("revoke")))
        return read_lists(scan, self->kind, self->revoke);
    if (bytes_equal(name, BYTES_LIT("password")) && self->kind == V2_USER)
        return read_text(scan, &self->password);
    if (!bytes_equal(name, bytes_str(kind_name(self->kind))))
        return json_skip(scan, JSON_DEPTH_MAX);
    char *text;
    TRY(read_text(scan, &text));
    self->name = text;
    return OK;
}

err v2_account_parse(enum v2_account_kind kind, struct bytes json, struct arena *arena,
                     struct v2_account *ret_account)
{
    if (json.len > V2_ACCOUNT_BYTES_MAX)
        return ERR_LIMIT;
    struct builder builder = builder_of(arena, NULL, json.len);
    struct json_scan scan = {.at = json.data, .end = bytes_end(json), .builder = &builder};
    struct v2_account account = {.kind = kind, .name = ""};
    TRY(json_members(&scan, read_account_member, &account));
    *ret_account = account;
    return OK;
}

static void put_names(struct json_writer *json, const char *name, struct v2_names names)
{
    if (!names.items) {
        json_put_null(json, name);
        return;
    }
    json_begin_array(json, name);
    for (size_t i = 0; i < names.count; i++)
        json_put_decoded(json, NULL, bytes_str(names.items[i]));
    json_end_array(json);
}

void v2_account_put(const struct v2_account *self, struct json_writer *json)
{
    json_begin_object(json, NULL);
    json_put_decoded(json, self->kind == V2_ROLE ? "role" : "user", bytes_str(self->name));
    if (self->kind == V2_ROLE) {
        json_begin_object(json, "permissions");
        json_begin_object(json, "kv");
        put_names(json, "read", self->held[V2_READ]);
        put_names(json, "write", self->held[V2_WRITE]);
        json_end_object(json);
        json_end_object(json);
    } else {
        if (self->password)
            json_put_decoded(json, "password", bytes_str(self->password));
        put_names(json, "roles", self->held[V2_ROLES]);
    }
    json_end_object(json);
}

err v2_account_write(const struct v2_account *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    v2_account_put(self, &json);
    return json.failure;
}

/* ---- the store -------------------------------------------------------------------------- */

void v2_account_complete(struct v2_account *self, struct arena *arena)
{
    struct v2_names *roles = &self->held[V2_ROLES];
    if (self->kind != V2_USER || strcmp(self->name, V2_ROOT_NAME) != 0 ||
        v2_names_hold(*roles, V2_ROOT_NAME))
        return;
    names_reserve(roles, roles->count + 1, arena);
    roles->items[roles->count++] = V2_ROOT_NAME;
}

struct v2_account v2_role_unlimited(const char *name)
{
    static const char *all[] = {"/*"};
    return (struct v2_account){
        .kind = V2_ROLE, .name = name, .held = {[V2_READ] = {all, 1}, [V2_WRITE] = {all, 1}}};
}

struct bytes v2_account_key(struct arena *arena, enum v2_account_kind kind, const char *name)
{
    const struct bytes prefix = BYTES_LIT(V2_ACCOUNT_PREFIX);
    const struct bytes rest = bytes_str(arena_printf(arena, "%ss/%s", kind_name(kind), name));
    uint8_t *key = arena_alloc_bytes(arena, prefix.len + rest.len);
    memcpy(mempcpy(key, prefix.data, prefix.len), rest.data, rest.len);
    return bytes_of(key, prefix.len + rest.len);
}

bool v2_account_find_in_tree(const struct mvcc_view *view, struct bytes key,
                             struct v2_tree_node *ret_node)
{
    AUTO(buf_done) struct buf path = {0};
    CHECK(err_ok(buf_append(&path, BYTES_LIT(V2_TREE_AUTH "/"))));
    CHECK(err_ok(buf_append(&path, bytes_skip(key, sizeof(V2_ACCOUNT_PREFIX) - 1))));
    bool found = v2_tree_find(view, buf_bytes(&path), ret_node);
    ret_node->path = BYTES_NONE;
    return found;
}

static err read_value(const struct mvcc_view *view, struct bytes key, struct bytes *ret_value)
{
    struct v2_tree_node node;
    if (v2_account_find_in_tree(view, key, &node)) {
        *ret_value = node.value;
        return OK;
    }
    struct mvcc_state state;
    struct mvcc_record record;
    struct wire_kv kv;
    bool found;
    TRY(mvcc_view_find(view, key, view->seq, &state, &found, NULL));
    if (!found || v2_tree_has(view, V2_TREE_EXPORTED))
        return ERR_NOT_FOUND;
    if (mvcc_view_read(view, state.seq, &record, NULL).code ||
        mvcc_kv_decode(record.blob, &kv).code)
        return ERR_CORRUPT;
    *ret_value = kv.value;
    return OK;
}

err v2_account_read(const struct mvcc_view *view, enum v2_account_kind kind, const char *name,
                    struct arena *arena, struct v2_account *ret_account)
{
    if (kind == V2_ROLE && strcmp(name, V2_ROOT_NAME) == 0) {
        *ret_account = v2_role_unlimited(V2_ROOT_NAME);
        return OK;
    }
    struct bytes json;
    TRY(read_value(view, v2_account_key(arena, kind, name), &json));
    TRY(v2_account_parse(kind, json, arena, ret_account));
    v2_account_complete(ret_account, arena);
    return OK;
}

bool v2_auth_enabled(const struct mvcc_view *view)
{
    struct bytes value;
    err e = read_value(view, V2_ENABLED_KEY, &value);
    return err_ok(e) ? !bytes_equal(value, BYTES_LIT("false")) : !err_is(e, ERR_NOT_FOUND);
}
