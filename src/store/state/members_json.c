#include "state/members.h"

#include "wire/json_tree.h"
#include "wire/json_writer.h"

#define JSON_DEPTH_MAX 8
#define JSON_BYTES_MAX (1u << 20)

static void put_attributes(struct json_writer *json, const struct member *self)
{
    if (self->name && self->name[0])
        json_put_text(json, "name", self->name);
    if (self->client_urls.count)
        json_put_texts(json, "clientURLs", self->client_urls.items, self->client_urls.count);
}

static void put_member(struct json_writer *json, const struct member *self)
{
    json_begin_object(json, NULL);
    json_put_uint(json, "id", self->id);
    if (self->peer_urls.count)
        json_put_texts(json, "peerURLs", self->peer_urls.items, self->peer_urls.count);
    else
        json_put_null(json, "peerURLs");
    if (self->learner)
        json_put_bool(json, "isLearner", true);
    put_attributes(json, self);
    json_end_object(json);
}

err member_put_json(const struct member *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    put_member(&json, self);
    return json.failure;
}

err membership_put_page(const struct membership *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_array(&json, NULL);
    for (size_t i = 0; i < self->count; i++)
        put_member(&json, &self->members[i]);
    json_end_array(&json);
    return json_end_line(&json);
}

err member_put_raft_attributes_json(const struct member *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_texts(&json, "peerURLs", self->peer_urls.items, self->peer_urls.count);
    if (self->learner)
        json_put_bool(&json, "isLearner", true);
    json_end_object(&json);
    return json.failure;
}

err member_put_attributes_json(const struct member *self, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    put_attributes(&json, self);
    json_end_object(&json);
    return json.failure;
}

err member_put_promotion_json(uint64_t id, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_uint(&json, "id", id);
    json_put_null(&json, "peerURLs");
    json_put_bool(&json, "isPromote", true);
    json_end_object(&json);
    return json.failure;
}

err downgrade_put_json(struct cluster_version target, struct buf *out)
{
    char text[CLUSTER_VERSION_TEXT_MAX];
    bool enabled = target.major != 0;
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "target-version", enabled ? cluster_version_text(target, text) : "");
    json_put_bool(&json, "enabled", enabled);
    json_end_object(&json);
    return json.failure;
}

/* In all of these, a value that is absent or null leaves the field as it is. */
static err read_text(const struct json *value, struct arena *arena, const char **ret_text)
{
    if (!json_is_set(value))
        return OK;
    if (value->kind != JSON_STRING || memchr(value->text.data, 0, value->text.len))
        return ERR_SYNTAX;
    *ret_text = arena_copy_str(arena, value->text);
    return OK;
}

static err read_list(const struct json *value, struct arena *arena, struct text_list *ret_list)
{
    if (!json_is_set(value))
        return OK;
    if (value->kind != JSON_ARRAY)
        return ERR_SYNTAX;
    if (value->count > MEMBER_URLS_MAX)
        return ERR_LIMIT;
    const char **items = ARENA_ARRAY(arena, const char *, value->count);
    for (size_t i = 0; i < value->count; i++) {
        items[i] = "";
        TRY(read_text(&value->items[i], arena, &items[i]));
    }
    *ret_list = (struct text_list){items, value->count};
    return OK;
}

static err read_bool(const struct json *value, bool *ret_bool)
{
    if (value->kind != JSON_TRUE && value->kind != JSON_FALSE)
        return json_is_set(value) ? ERR_SYNTAX : OK;
    *ret_bool = value->kind == JSON_TRUE;
    return OK;
}

static err read_object(struct bytes json, struct arena *arena, const struct json **ret_root)
{
    if (json.len > JSON_BYTES_MAX)
        return ERR_LIMIT;
    bool is_read = err_ok(json_read(json, JSON_DEPTH_MAX, arena, ret_root));
    return is_read && (*ret_root)->kind == JSON_OBJECT ? OK : ERR_SYNTAX;
}

err member_parse_json(struct bytes json, struct arena *arena, struct member *ret_member,
                      bool *ret_promote)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *root;
    TRY(read_object(json, &scratch, &root));
    const struct json *id = json_get(root, "id");
    if (json_is_set(id) && id->kind != JSON_INTEGER)
        return ERR_SYNTAX;
    struct member member = {.id = json_uint64(id), .name = ""};
    bool promote = false;
    TRY(read_list(json_get(root, "peerURLs"), arena, &member.peer_urls));
    TRY(read_bool(json_get(root, "isLearner"), &member.learner));
    TRY(read_text(json_get(root, "name"), arena, &member.name));
    TRY(read_list(json_get(root, "clientURLs"), arena, &member.client_urls));
    TRY(read_bool(json_get(root, "isPromote"), &promote));
    *ret_member = member;
    *ret_promote = promote;
    return OK;
}

err downgrade_parse_json(struct bytes json, struct cluster_version *ret_target)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *root;
    struct cluster_version target = {0, 0};
    bool enabled = false;
    TRY(read_object(json, &scratch, &root));
    TRY(read_bool(json_get(root, "enabled"), &enabled));
    const struct json *version = json_get(root, "target-version");
    if (enabled)
        TRY(version->kind == JSON_STRING ? cluster_version_parse(version->text, &target)
                                         : ERR_SYNTAX);
    *ret_target = target;
    return OK;
}
