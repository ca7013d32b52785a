/* Texts that members answer with: /members, /version, /members/hashkv, /raft/probing. */
#include "peer/peers_internal.h"

#include "base/time_text.h"
#include "wire/json_tree.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define JSON_DEPTH_MAX 8

/* The whole text must be one value (white space around it apart). */
static err parse_json(struct bytes text, enum json_kind kind, struct arena *arena,
                      const struct json **ret_value)
{
    if (text.len > ANSWER_BYTES_MAX)
        return ERR_LIMIT;
    bool is_read = err_ok(json_read(text, JSON_DEPTH_MAX, arena, ret_value));
    return is_read && (*ret_value)->kind == kind ? OK : ERR_SYNTAX;
}

/* ---- /members --------------------------------------------------------------------------- */

static int compare_members(const void *a, const void *b)
{
    uint64_t left = ((const struct member *)a)->id;
    uint64_t right = ((const struct member *)b)->id;
    return (left > right) - (left < right);
}

err peer_members_parse(struct bytes json, struct arena *arena, const struct member **ret_items,
                       size_t *ret_count)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *array;
    TRY(parse_json(json, JSON_ARRAY, &scratch, &array));
    size_t count = array->count;
    if (count > MEMBERS_MAX)
        return ERR_LIMIT;
    struct member *items = ARENA_ARRAY(arena, struct member, count);
    for (size_t i = 0; i < count; i++) {
        bool promote;
        if (array->items[i].kind != JSON_OBJECT)
            return ERR_SYNTAX;
        TRY(member_parse_json(array->items[i].text, arena, &items[i], &promote));
        if (items[i].id == 0)
            return ERR_SYNTAX;
    }
    qsort(items, count, sizeof(*items), compare_members);
    for (size_t i = 1; i < count; i++)
        if (items[i].id == items[i - 1].id)
            return ERR_SYNTAX;
    *ret_items = items;
    *ret_count = count;
    return OK;
}

/* ---- /version --------------------------------------------------------------------------- */

static err copy_text(const struct json *object, const char *key, char *to, size_t cap)
{
    const struct json *value = json_get(object, key);
    to[0] = 0;
    if (value->kind != JSON_STRING)
        return value->kind == JSON_ABSENT ? OK : ERR_SYNTAX;
    if (value->text.len >= cap)
        return ERR_LIMIT;
    memcpy(to, value->text.data, value->text.len);
    to[value->text.len] = 0;
    return OK;
}

err peer_version_parse(struct bytes json, struct peer_fetch_result *ret_result)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *object;
    TRY(parse_json(json, JSON_OBJECT, &scratch, &object));
    struct peer_fetch_result result = *ret_result;
    TRY(copy_text(object, "etcdserver", result.server_version, sizeof(result.server_version)));
    TRY(copy_text(object, "etcdcluster", result.cluster_version, sizeof(result.cluster_version)));
    if (!result.server_version[0])
        return ERR_SYNTAX;
    *ret_result = result;
    return OK;
}

/* ---- /members/hashkv --------------------------------------------------------------------- */

/* Numbers as Go writes them into an int64; absent: 0. */
static err get_number(const struct json *object, const char *key, int64_t *ret_number)
{
    const struct json *value = json_get(object, key);
    if (json_is_set(value) && value->kind != JSON_INTEGER)
        return ERR_SYNTAX;
    *ret_number = json_int64(value);
    return OK;
}

void peer_hash_request_write(int64_t revision, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_int(&json, "revision", revision);
    json_end_object(&json);
    CHECK(err_ok(json.failure));
}

err peer_hash_request_parse(struct bytes json, int64_t *ret_revision)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *object;
    TRY(parse_json(json, JSON_OBJECT, &scratch, &object));
    return get_number(object, "revision", ret_revision);
}

err peer_hash_parse(struct bytes json, struct peer_hash *ret_hash)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *object;
    TRY(parse_json(json, JSON_OBJECT, &scratch, &object));
    const struct json *header = json_get(object, "header");
    struct peer_hash parsed = {0};
    int64_t hash = 0;
    if (json_is_set(header) && header->kind != JSON_OBJECT)
        return ERR_SYNTAX;
    TRY(get_number(header, "revision", &parsed.revision));
    TRY(get_number(object, "hash", &hash));
    TRY(get_number(object, "compact_revision", &parsed.compact_revision));
    TRY(get_number(object, "hash_revision", &parsed.hash_revision));
    if (hash < 0 || hash > UINT32_MAX)
        return ERR_SYNTAX;
    parsed.hash = (uint32_t)hash;
    *ret_hash = parsed;
    return OK;
}

/* ---- /raft/probing ---------------------------------------------------------------------- */

err peer_probe_parse(struct bytes json, bool *ret_ok, int64_t *ret_wall_ns)
{
    AUTO(arena_done) struct arena scratch;
    arena_init(&scratch, 0);
    const struct json *object;
    TRY(parse_json(json, JSON_OBJECT, &scratch, &object));
    const struct json *ok = json_get(object, "OK"), *now = json_get(object, "Now");
    if (ok->kind == JSON_ABSENT || now->kind != JSON_STRING)
        return ERR_SYNTAX;
    int64_t wall_ns;
    TRY(time_text_parse(now->text, &wall_ns));
    *ret_ok = ok->kind == JSON_TRUE;
    *ret_wall_ns = wall_ns;
    return OK;
}
