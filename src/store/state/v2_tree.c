/* The tree lies in the bucket meta, under keys that hashes and snapshots leave out:
 *
 *     v2i              u64 the index
 *     v2n PATH         u64 created, u64 modified, u64 expiration, u8 is a directory, the value
 *     v2t u64 PATH     nothing; orders the nodes by their expiration
 *
 * Numbers are big-endian. PATH has a NUL for each slash, so that a directory's nodes follow it. */
#include "state/v2_tree.h"

#include "base/check.h"
#include "mvcc/meta_keys.h"

#define INDEX_KEY       BYTES_LIT(MVCC_META_V2 "i")
#define NODE_PREFIX     BYTES_LIT(MVCC_META_V2 "n")
#define EXPIRY_PREFIX   BYTES_LIT(MVCC_META_V2 "t")
#define NODE_HEAD_BYTES 25

static void append(struct buf *out, struct bytes what)
{
    CHECK(err_ok(buf_append(out, what)));
}

static void append_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[8];
    bytes_put_be64(bytes, number);
    append(out, bytes_of(bytes, sizeof(bytes)));
}

/* Turns a path into its stored form, and back. */
static void append_swapped(struct buf *out, struct bytes path)
{
    append(out, path);
    for (size_t i = out->len - path.len; i < out->len; i++)
        if (out->data[i] == '/' || out->data[i] == '\0')
            out->data[i] ^= '/';
}

static struct bytes node_key(struct buf *key, struct bytes path)
{
    buf_clear(key);
    append(key, NODE_PREFIX);
    append_swapped(key, path);
    return buf_bytes(key);
}

static struct bytes expiry_key(struct buf *key, const struct v2_tree_node *node)
{
    buf_clear(key);
    append(key, EXPIRY_PREFIX);
    append_number(key, (uint64_t)node->expiration_ns);
    append_swapped(key, node->path);
    return buf_bytes(key);
}

/* Replaces `key` by the first stored key at or after it. False: that key lacks the prefix. */
static bool seek(const struct mvcc_view *view, struct buf *key, struct bytes prefix)
{
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, MVCC_BUCKET_META, buf_bytes(key));
    if (!mvcc_bucket_cursor_valid(&at))
        return false;
    size_t len = mvcc_bucket_cursor_key_bytes(&at);
    buf_clear(key);
    CHECK(err_ok(buf_reserve(key, len)));
    mvcc_bucket_cursor_key(&at, key->data);
    key->len = len;
    return bytes_has_prefix(buf_bytes(key), prefix);
}

uint64_t v2_tree_index(const struct mvcc_view *view)
{
    struct bytes value;
    if (!mvcc_view_bucket_find(view, MVCC_BUCKET_META, INDEX_KEY, &value))
        return 0;
    CHECK(value.len == 8);
    return bytes_get_be64(value.data);
}

void v2_tree_set_index(struct mvcc_store *store, uint64_t index)
{
    uint8_t value[8];
    bytes_put_be64(value, index);
    mvcc_store_bucket_put(store, MVCC_BUCKET_META, INDEX_KEY, bytes_of(value, sizeof(value)));
}

bool v2_tree_find(const struct mvcc_view *view, struct bytes path, struct v2_tree_node *ret_node)
{
    AUTO(buf_done) struct buf key = {0};
    struct bytes stored;
    if (!mvcc_view_bucket_find(view, MVCC_BUCKET_META, node_key(&key, path), &stored))
        return false;
    CHECK(stored.len >= NODE_HEAD_BYTES);
    *ret_node = (struct v2_tree_node){.path = path,
                                      .created = bytes_get_be64(stored.data),
                                      .modified = bytes_get_be64(stored.data + 8),
                                      .expiration_ns = (int64_t)bytes_get_be64(stored.data + 16),
                                      .dir = stored.data[24] != 0,
                                      .value = bytes_skip(stored, NODE_HEAD_BYTES)};
    return true;
}

static bool step(const struct mvcc_view *view, struct bytes dir, bool descends, struct buf *at,
                 struct v2_tree_node *ret_node)
{
    AUTO(buf_done) struct buf below = {0};
    AUTO(buf_done) struct buf key = {0};
    (void)node_key(&below, dir);
    append(&below, BYTES_LIT("\0"));
    (void)node_key(&key, at->len ? buf_bytes(at) : dir);
    append(&key, descends ? BYTES_LIT("\0") : BYTES_LIT("\1"));
    if (!seek(view, &key, buf_bytes(&below)))
        return false;
    buf_clear(at);
    append_swapped(at, bytes_skip(buf_bytes(&key), NODE_PREFIX.len));
    return v2_tree_find(view, buf_bytes(at), ret_node);
}

bool v2_tree_next(const struct mvcc_view *view, struct bytes dir, struct buf *at,
                  struct v2_tree_node *ret_node)
{
    return step(view, dir, true, at, ret_node);
}

bool v2_tree_next_child(const struct mvcc_view *view, struct bytes dir, struct buf *at,
                        struct v2_tree_node *ret_node)
{
    return step(view, dir, at->len == 0, at, ret_node);
}

bool v2_tree_has_children(const struct mvcc_view *view, struct bytes path)
{
    AUTO(buf_done) struct buf at = {0};
    struct v2_tree_node child;
    return v2_tree_next(view, path, &at, &child);
}

bool v2_tree_has(const struct mvcc_view *view, const char *path)
{
    struct v2_tree_node node;
    return v2_tree_find(view, bytes_str(path), &node);
}

bool v2_tree_has_nodes(const struct mvcc_view *view)
{
    return v2_tree_has_children(view, BYTES_LIT(V2_TREE_CLIENTS)) ||
           v2_tree_has_children(view, BYTES_LIT(V2_TREE_AUTH));
}

bool v2_tree_first_to_expire(const struct mvcc_view *view, struct buf *path,
                             struct v2_tree_node *ret_node)
{
    AUTO(buf_done) struct buf key = {0};
    append(&key, EXPIRY_PREFIX);
    if (!seek(view, &key, EXPIRY_PREFIX))
        return false;
    buf_clear(path);
    append_swapped(path, bytes_skip(buf_bytes(&key), EXPIRY_PREFIX.len + 8));
    return v2_tree_find(view, buf_bytes(path), ret_node);
}

static void forget_expiry(struct mvcc_store *store, struct bytes path)
{
    AUTO(buf_done) struct buf key = {0};
    struct mvcc_view view;
    struct v2_tree_node old;
    mvcc_store_peek(store, &view);
    if (v2_tree_find(&view, path, &old) && old.expiration_ns)
        (void)mvcc_store_bucket_delete(store, MVCC_BUCKET_META, expiry_key(&key, &old));
}

void v2_tree_put(struct mvcc_store *store, const struct v2_tree_node *node)
{
    AUTO(buf_done) struct buf key = {0};
    AUTO(buf_done) struct buf stored = {0};
    const uint8_t dir = node->dir;
    append_number(&stored, node->created);
    append_number(&stored, node->modified);
    append_number(&stored, (uint64_t)node->expiration_ns);
    append(&stored, bytes_of(&dir, 1));
    append(&stored, node->value);
    forget_expiry(store, node->path);
    mvcc_store_bucket_put(store, MVCC_BUCKET_META, node_key(&key, node->path), buf_bytes(&stored));
    if (node->expiration_ns)
        mvcc_store_bucket_put(store, MVCC_BUCKET_META, expiry_key(&key, node), BYTES_NONE);
}

void v2_tree_remove(struct mvcc_store *store, struct bytes path)
{
    AUTO(buf_done) struct buf key = {0};
    forget_expiry(store, path);
    (void)mvcc_store_bucket_delete(store, MVCC_BUCKET_META, node_key(&key, path));
}
