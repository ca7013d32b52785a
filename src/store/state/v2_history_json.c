#include "state/v2_history_json.h"

#include "base/time_text.h"
#include "state/v2_history.h"
#include "wire/decode.h"
#include "wire/json.h"

#include <inttypes.h>

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

static err write_node(const char *name, const struct v2_tree_node *node, bool has_value,
                      struct buf *out)
{
    char expiration[TIME_TEXT_BYTES];
    TRY(buf_printf(out, ",\"%s\":{\"key\":", name));
    TRY(wire_json_write_decoded_string(node->path, WIRE_JSON_GO, out));
    if (node->dir) {
        TRY(buf_printf(out, ",\"dir\":true"));
    } else if (has_value) {
        TRY(buf_printf(out, ",\"value\":"));
        TRY(wire_json_write_string(node->value, WIRE_JSON_GO, out));
    }
    if (node->expiration_ns) {
        (void)time_text_format((uint64_t)node->expiration_ns, expiration);
        TRY(buf_printf(out, ",\"expiration\":\"%s\"", expiration));
    }
    return buf_printf(out, ",\"modifiedIndex\":%" PRIu64 ",\"createdIndex\":%" PRIu64 "}",
                      node->modified, node->created);
}

/* etcd finds an event by its place in the ring. So an index that concerns no client gets one too.
 */
static err write_event(const struct mvcc_view *tree, uint64_t index, struct buf *out)
{
    struct v2_tree_event event;
    if (!v2_history_next(tree, index, &event) || event.node.modified != index)
        event = (struct v2_tree_event){V2_SET, {.path = BYTES_LIT("/0"), .modified = index}};
    TRY(buf_printf(out, "{\"action\":\"%s\"", v2_action_name(event.action)));
    TRY(write_node("node", &event.node, !v2_action_removes(event.action), out));
    if (event.before.modified)
        TRY(write_node("prevNode", &event.before, true, out));
    return buf_printf(out, event.refresh ? ",\"refresh\":true}" : "}");
}

/* etcd writes into the ring that it loads, so the ring must have its declared length. */
static err write_ring(const struct mvcc_view *tree, uint64_t last, unsigned count, struct buf *out)
{
    uint64_t first = last ? last - count + 1 : 0;
    TRY(buf_printf(out, "{\"Queue\":{\"Events\":["));
    for (unsigned i = 0; i < V2_HISTORY_EVENTS; i++) {
        TRY(buf_append(out, bytes_str(i ? "," : "")));
        TRY(i < count ? write_event(tree, first + i, out) : buf_append(out, BYTES_LIT("null")));
    }
    TRY(buf_printf(out, "],\"Size\":%u,\"Front\":0,\"Back\":%u,\"Capacity\":%d},", count,
                   count % V2_HISTORY_EVENTS, V2_HISTORY_EVENTS));
    return buf_printf(out, "\"StartIndex\":%" PRIu64 ",\"LastIndex\":%" PRIu64 "}", first, last);
}

err v2_history_write_json(const struct mvcc_view *tree, struct buf *out)
{
    uint64_t last = tree ? v2_tree_index(tree) : 0;
    uint64_t known = tree ? last - v2_history_cleared(tree) : 0;
    size_t before = out->len;
    unsigned count = known < V2_HISTORY_EVENTS ? (unsigned)known : V2_HISTORY_EVENTS;
    if (err_ok(write_ring(tree, last, count, out)))
        return OK;
    out->len = before;
    return write_ring(tree, last, 0, out);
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
