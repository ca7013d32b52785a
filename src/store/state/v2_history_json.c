#include "state/v2_history_json.h"

#include "base/time_text.h"
#include "state/v2_history.h"
#include "wire/decode.h"
#include "wire/json_writer.h"

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

static void put_node(const char *name, const struct v2_tree_node *node, bool has_value,
                     struct json_writer *json)
{
    char expiration[TIME_TEXT_BYTES];
    json_begin_object(json, name);
    json_put_decoded(json, "key", node->path);
    if (node->dir)
        json_put_bool(json, "dir", true);
    else if (has_value)
        json_put_string(json, "value", node->value);
    if (node->expiration_ns) {
        (void)time_text_format((uint64_t)node->expiration_ns, expiration);
        json_put_text(json, "expiration", expiration);
    }
    json_put_uint(json, "modifiedIndex", node->modified);
    json_put_uint(json, "createdIndex", node->created);
    json_end_object(json);
}

/* etcd finds an event by its place in the ring. So an index that concerns no client gets one too.
 */
static void put_event(const struct mvcc_view *tree, uint64_t index, struct json_writer *json)
{
    struct v2_tree_event event;
    if (!v2_history_next(tree, index, &event) || event.node.modified != index)
        event = (struct v2_tree_event){V2_SET, {.path = BYTES_LIT("/0"), .modified = index}};
    json_begin_object(json, NULL);
    json_put_text(json, "action", v2_action_name(event.action));
    put_node("node", &event.node, !v2_action_removes(event.action), json);
    if (event.before.modified)
        put_node("prevNode", &event.before, true, json);
    if (event.refresh)
        json_put_bool(json, "refresh", true);
    json_end_object(json);
}

/* etcd writes into the ring that it loads, so the ring must have its declared length. */
static void put_ring(const struct mvcc_view *tree, uint64_t last, unsigned count,
                     struct json_writer *json)
{
    uint64_t first = last ? last - count + 1 : 0;
    json_begin_object(json, "EventHistory");
    json_begin_object(json, "Queue");
    json_begin_array(json, "Events");
    for (unsigned i = 0; i < count; i++)
        put_event(tree, first + i, json);
    for (unsigned i = count; i < V2_HISTORY_EVENTS; i++)
        json_put_null(json, NULL);
    json_end_array(json);
    json_put_uint(json, "Size", count);
    json_put_uint(json, "Front", 0);
    json_put_uint(json, "Back", count % V2_HISTORY_EVENTS);
    json_put_uint(json, "Capacity", V2_HISTORY_EVENTS);
    json_end_object(json);
    json_put_uint(json, "StartIndex", first);
    json_put_uint(json, "LastIndex", last);
    json_end_object(json);
}

void v2_history_put_json(const struct mvcc_view *tree, struct json_writer *json)
{
    uint64_t last = tree ? v2_tree_index(tree) : 0;
    uint64_t known = tree ? last - v2_history_cleared(tree) : 0;
    const struct json_writer before = *json;
    const size_t len = json->out->len;
    unsigned count = known < V2_HISTORY_EVENTS ? (unsigned)known : V2_HISTORY_EVENTS;
    put_ring(tree, last, count, json);
    if (err_ok(json->failure))
        return;
    *json = before;
    json->out->len = len;
    put_ring(tree, last, 0, json);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static struct v2_tree_node read_node(const struct json *json, struct arena *arena)
{
    struct v2_tree_node node = {
        .path = bytes_str(wire_string_of(arena, json_text(json_get(json, "key")))),
        .value = json_text(json_get(json, "value")),
        .created = json_uint64(json_get(json, "createdIndex")),
        .modified = json_uint64(json_get(json, "modifiedIndex")),
        .dir = json_get(json, "dir")->kind == JSON_TRUE};
    if (time_text_parse(json_text(json_get(json, "expiration")), &node.expiration_ns).code ||
        node.expiration_ns < 0)
        node.expiration_ns = 0;
    return node;
}

static void load_event(const struct json *json, uint64_t index, struct mvcc_store *store)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 256);
    struct v2_tree_event event = {.node = read_node(json_get(json, "node"), &arena),
                                  .before = read_node(json_get(json, "prevNode"), &arena),
                                  .refresh = json_get(json, "refresh")->kind == JSON_TRUE};
    for (enum v2_action action = V2_SET; action < V2_ACTION_COUNT; action++)
        if (bytes_equal(json_text(json_get(json, "action")), bytes_str(v2_action_name(action))))
            event.action = action;
    if (event.action != V2_GET && event.node.modified == index &&
        v2_tree_is_client_path(event.node.path))
        v2_history_put(store, &event);
}

void v2_history_load_json(const struct json *history, struct mvcc_store *store)
{
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    const struct json *queue = json_get(history, "Queue"), *ring = json_get(queue, "Events");
    uint64_t last = v2_tree_index(&view), count = json_uint64(json_get(queue, "Size"));
    uint64_t front = json_uint64(json_get(queue, "Front"));
    if (json_uint64(json_get(history, "LastIndex")) != last || count > last ||
        count > json_array_count(ring))
        return;
    v2_history_begin(store, last - count);
    for (uint64_t i = 0; i < count; i++)
        load_event(&ring->items[(front + i) % ring->count], last - count + 1 + i, store);
}
