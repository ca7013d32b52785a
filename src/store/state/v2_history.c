/* The history lies beside the tree in the bucket meta:
 *
 *     v2h          u64 cleared, u64 the tree's index when this was written, u64 bytes of all events
 *     v2e u64      the event of that index: u8 action, u8 refresh, the node, the node before, PATH
 *     a node       u64 created, u64 modified, u64 expiration, u64 length, u8 directory, the value
 *
 * Numbers are big-endian. Earlier releases change the tree and not the history. The second number
 * shows such a gap. */
#include "state/v2_history.h"

#include "base/check.h"
#include "mvcc/meta_keys.h"

#define HEAD_KEY        BYTES_LIT(MVCC_META_V2 "h")
#define HEAD_BYTES      24
#define EVENT_PREFIX    MVCC_META_V2 "e"
#define KEY_BYTES       (sizeof(EVENT_PREFIX) - 1 + 8)
#define NODE_HEAD_BYTES 33
#define BYTES_MAX       ((uint64_t)8 << 20)

const char *v2_action_name(enum v2_action action)
{
    static const char *const names[V2_ACTION_COUNT] = {
        [V2_GET] = "get",
        [V2_SET] = "set",
        [V2_CREATE] = "create",
        [V2_UPDATE] = "update",
        [V2_DELETE] = "delete",
        [V2_COMPARE_AND_SWAP] = "compareAndSwap",
        [V2_COMPARE_AND_DELETE] = "compareAndDelete",
        [V2_EXPIRE] = "expire",
    };
    return names[action];
}

/* ── The head ───────────────────────────────────────────────────────────────────────────────── */

struct head {
    uint64_t cleared, index, bytes;
    bool is_stored; /* a cluster without v2 clients never needs one */
};

static struct head head_read(const struct mvcc_view *view)
{
    struct head head = {.index = v2_tree_index(view)};
    struct bytes stored;
    head.is_stored = mvcc_view_bucket_find(view, MVCC_BUCKET_META, HEAD_KEY, &stored);
    if (!head.is_stored) {
        head.cleared = v2_tree_has_nodes(view) ? head.index : 0;
        return head;
    }
    CHECK(stored.len == HEAD_BYTES);
    bool has_gap = bytes_get_be64(stored.data + 8) != head.index;
    head.cleared = has_gap ? head.index : bytes_get_be64(stored.data);
    head.bytes = bytes_get_be64(stored.data + 16);
    return head;
}

static struct head head_of(struct mvcc_store *store)
{
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    return head_read(&view);
}

static void head_write(struct mvcc_store *store, const struct head *head)
{
    uint8_t stored[HEAD_BYTES];
    bytes_put_be64(stored, head->cleared);
    bytes_put_be64(stored + 8, head->index);
    bytes_put_be64(stored + 16, head->bytes);
    mvcc_store_bucket_put(store, MVCC_BUCKET_META, HEAD_KEY, bytes_of(stored, sizeof(stored)));
}

/* ── Events ─────────────────────────────────────────────────────────────────────────────────── */

static struct bytes event_key(uint64_t index, uint8_t key[KEY_BYTES])
{
    bytes_put_be64(mempcpy(key, EVENT_PREFIX, KEY_BYTES - 8), index);
    return bytes_of(key, KEY_BYTES);
}

static size_t event_bytes(const struct v2_tree_event *event)
{
    return 2 + 2 * NODE_HEAD_BYTES + event->node.value.len + event->before.value.len +
           event->node.path.len;
}

static err node_encode(const struct v2_tree_node *node, struct buf *out)
{
    uint8_t head[NODE_HEAD_BYTES];
    bytes_put_be64(head, node->created);
    bytes_put_be64(head + 8, node->modified);
    bytes_put_be64(head + 16, (uint64_t)node->expiration_ns);
    bytes_put_be64(head + 24, node->value.len);
    head[32] = node->dir;
    TRY(buf_append(out, bytes_of(head, sizeof(head))));
    return buf_append(out, node->value);
}

static err event_encode(const struct v2_tree_event *event, struct buf *out)
{
    const uint8_t head[] = {(uint8_t)event->action, event->refresh};
    TRY(buf_append(out, bytes_of(head, sizeof(head))));
    TRY(node_encode(&event->node, out));
    TRY(node_encode(&event->before, out));
    return buf_append(out, event->node.path);
}

/* Returns what follows the node. */
static struct bytes node_decode(struct bytes stored, struct v2_tree_node *ret_node)
{
    CHECK(stored.len >= NODE_HEAD_BYTES);
    uint64_t len = bytes_get_be64(stored.data + 24);
    CHECK(len <= stored.len - NODE_HEAD_BYTES);
    *ret_node = (struct v2_tree_node){.created = bytes_get_be64(stored.data),
                                      .modified = bytes_get_be64(stored.data + 8),
                                      .expiration_ns = (int64_t)bytes_get_be64(stored.data + 16),
                                      .dir = stored.data[32] != 0,
                                      .value = bytes_of(stored.data + NODE_HEAD_BYTES, len)};
    return bytes_skip(stored, NODE_HEAD_BYTES + len);
}

bool v2_history_next(const struct mvcc_view *view, uint64_t index, struct v2_tree_event *ret_event)
{
    uint8_t key[KEY_BYTES];
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, MVCC_BUCKET_META, event_key(index, key));
    if (!mvcc_bucket_cursor_valid(&at) || mvcc_bucket_cursor_key_bytes(&at) != KEY_BYTES)
        return false;
    mvcc_bucket_cursor_key(&at, key);
    if (!bytes_has_prefix(bytes_of(key, KEY_BYTES), BYTES_LIT(EVENT_PREFIX)))
        return false;
    struct bytes stored = mvcc_bucket_cursor_value(&at);
    CHECK(stored.len >= 2 && stored.data[0] < V2_ACTION_COUNT);
    ret_event->action = (enum v2_action)stored.data[0];
    ret_event->refresh = stored.data[1] != 0;
    stored = node_decode(bytes_skip(stored, 2), &ret_event->node);
    stored = node_decode(stored, &ret_event->before);
    ret_event->node.path = ret_event->before.path = stored;
    return true;
}

/* False if there is none, or if its index is above `until`. */
static bool drop_oldest(struct mvcc_store *store, struct head *head, uint64_t until)
{
    uint8_t key[KEY_BYTES];
    struct mvcc_view view;
    struct v2_tree_event oldest;
    mvcc_store_peek(store, &view);
    if (!v2_history_next(&view, 0, &oldest) || oldest.node.modified > until)
        return false;
    head->bytes -= event_bytes(&oldest);
    if (head->cleared < oldest.node.modified)
        head->cleared = oldest.node.modified;
    return mvcc_store_bucket_delete(store, MVCC_BUCKET_META, event_key(oldest.node.modified, key));
}

static void add(struct mvcc_store *store, struct head *head, const struct v2_tree_event *event)
{
    uint8_t key[KEY_BYTES];
    AUTO(buf_done) struct buf stored = {0};
    CHECK(err_ok(event_encode(event, &stored)));
    head->bytes += event_bytes(event);
    while (head->bytes > BYTES_MAX && drop_oldest(store, head, UINT64_MAX))
        ;
    mvcc_store_bucket_put(store, MVCC_BUCKET_META, event_key(event->node.modified, key),
                          buf_bytes(&stored));
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

void v2_history_advance(struct mvcc_store *store, const struct v2_tree_event *event)
{
    struct head head = head_of(store);
    /* Changes of users are left out, so that no old password's hash stays. */
    bool is_kept = event && v2_tree_is_client_path(event->node.path);
    if (is_kept)
        add(store, &head, event);
    v2_tree_set_index(store, ++head.index);
    if (event || head.is_stored)
        head_write(store, &head);
}

void v2_history_trim(struct mvcc_store *store, uint64_t kept, unsigned most)
{
    struct head head = head_of(store);
    unsigned dropped = 0;
    while (dropped < most && head.index > kept && drop_oldest(store, &head, head.index - kept))
        dropped++;
    if (dropped)
        head_write(store, &head);
}

void v2_history_begin(struct mvcc_store *store, uint64_t cleared)
{
    struct head head = head_of(store);
    if (head.cleared == cleared)
        return;
    head.cleared = cleared;
    head_write(store, &head);
}

void v2_history_put(struct mvcc_store *store, const struct v2_tree_event *event)
{
    struct head head = head_of(store);
    add(store, &head, event);
    head_write(store, &head);
}

bool v2_history_has_begun(const struct mvcc_view *view)
{
    return head_read(view).is_stored;
}

uint64_t v2_history_cleared(const struct mvcc_view *view)
{
    return head_read(view).cleared;
}

bool v2_history_shows_clients(const struct mvcc_view *view)
{
    struct v2_tree_event event;
    return v2_history_next(view, 0, &event) || v2_tree_has_nodes(view);
}
