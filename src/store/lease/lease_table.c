#include "lease/lease_table.h"

#include "base/check.h"
#include "base/prefix.h"
#include "index/index_retire.h"
#include "index/index_tree.h"

#include <stdlib.h>

/* The tree's value for an attached key. Any value that does not mark a dead key would do. */
#define ATTACHED UINT64_C(2)

struct lease_table {
    struct tree by_id; /* never published; words are leases */
    size_t count;
    struct tree keys;
    struct retire_box retired; /* nodes of keys */
    struct buf scratch;
};

static void keys_drop(void *ctx, uint64_t item)
{
    struct lease_table *self = ctx;
    tree_node_free(&self->keys, (struct tree_node *)(uintptr_t)item);
}

static void keys_drop_node(void *ctx, struct tree_node *node)
{
    struct lease_table *self = ctx;
    retire_add(&self->retired, (uint64_t)(uintptr_t)node);
}

/* No reader sees by_id, so its nodes can be freed at once. */
static void by_id_drop_node(void *ctx, struct tree_node *node)
{
    struct lease_table *self = ctx;
    tree_node_free(&self->by_id, node);
}

struct lease_table *lease_table_new(struct epoch *epoch)
{
    struct lease_table *self = calloc(1, sizeof(*self));
    CHECK(self);
    tree_init(&self->by_id, by_id_drop_node, self);
    tree_init(&self->keys, keys_drop_node, self);
    retire_init(&self->retired, epoch, keys_drop, free, self);
    buf_init(&self->scratch, 0);
    return self;
}

static struct lease *lease_of(uint64_t word)
{
    return (struct lease *)(uintptr_t)word;
}

static void free_word(void *ctx, uint64_t word)
{
    (void)ctx;
    free(lease_of(word));
}

void lease_table_free(struct lease_table *self)
{
    if (!self)
        return;
    tree_visit(self->by_id.root, free_word, NULL);
    tree_done(&self->by_id);
    tree_done(&self->keys);
    buf_done(&self->scratch);
    retire_close(&self->retired);
}

/* --- leases ------------------------------------------------------------------------------ */

static struct bytes id_key(uint8_t out[LEASE_KEY_BYTES], int64_t id)
{
    bytes_put_be64(out, (uint64_t)id);
    return bytes_of(out, LEASE_KEY_BYTES);
}

struct lease *lease_table_find(const struct lease_table *self, int64_t id)
{
    uint8_t key[LEASE_KEY_BYTES];
    uint64_t word;
    return tree_find(self->by_id.root, id_key(key, id), &word) ? lease_of(word) : NULL;
}

size_t lease_table_count(const struct lease_table *self)
{
    return self->count;
}

size_t lease_table_list(const struct lease_table *self, uint64_t from, size_t max, int64_t *ret_ids)
{
    struct mvcc_cursor at;
    uint8_t key[LEASE_KEY_BYTES];
    size_t n = 0;
    mvcc_cursor_seek(&at, self->by_id.root, id_key(key, (int64_t)from));
    for (; n < max && mvcc_cursor_valid(&at); mvcc_cursor_next(&at))
        ret_ids[n++] = lease_of(tree_cursor_word(&at))->id;
    return n;
}

struct lease *lease_table_add(struct lease_table *self, int64_t id, int64_t ttl_s)
{
    uint8_t key[LEASE_KEY_BYTES];
    CHECK(!lease_table_find(self, id));
    struct lease *lease = calloc(1, sizeof(*lease));
    CHECK(lease);
    lease->id = id;
    lease->ttl_s = ttl_s;
    tree_set(&self->by_id, id_key(key, id), (uint64_t)(uintptr_t)lease);
    self->count++;
    return lease;
}

void lease_table_remove(struct lease_table *self, struct lease *lease)
{
    uint8_t key[LEASE_KEY_BYTES];
    DCHECK(lease_keys_count(self->keys.root, lease->id) == 0);
    bool was = tree_remove(&self->by_id, id_key(key, lease->id));
    CHECK(was);
    self->count--;
    free(lease);
}

/* --- keys -------------------------------------------------------------------------------- */

/* lease ‖ key, in the table's scratch. */
static struct bytes attachment(struct lease_table *self, int64_t id, struct bytes key)
{
    uint8_t prefix[LEASE_KEY_BYTES];
    buf_clear(&self->scratch);
    err e = buf_append(&self->scratch, id_key(prefix, id));
    CHECK(err_ok(e));
    e = buf_append(&self->scratch, key);
    CHECK(err_ok(e));
    return buf_bytes(&self->scratch);
}

void lease_table_move(struct lease_table *self, struct bytes key, int64_t from, int64_t to)
{
    if (from == to)
        return;
    if (from)
        (void)tree_remove(&self->keys, attachment(self, from, key));
    if (to && lease_table_find(self, to))
        tree_set(&self->keys, attachment(self, to, key), ATTACHED);
}

/* The rank of the first attachment after those that this lease has in the span. */
static uint64_t rank_after(struct lease_table *self, uint64_t id, const struct mvcc_span *span)
{
    const struct tree_node *root = self->keys.root;
    if (span->kind == MVCC_SPAN_RANGE)
        return mvcc_root_rank(root, attachment(self, (int64_t)id, span->end));
    if (id == UINT64_MAX)
        return mvcc_root_live(root);
    return mvcc_root_rank(root, attachment(self, (int64_t)(id + 1), BYTES_NONE));
}

bool lease_table_detach_span(struct lease_table *self, const struct mvcc_span *span,
                             uint64_t *next_id, unsigned *budget)
{
    CHECK(span->kind != MVCC_SPAN_KEY);
    AUTO(buf_done) struct buf copy = {0};
    for (; *budget > 0; --*budget) {
        struct mvcc_cursor at;
        mvcc_cursor_seek(&at, self->keys.root, attachment(self, (int64_t)*next_id, span->key));
        if (!mvcc_cursor_valid(&at))
            return true;
        struct bytes found = mvcc_cursor_copy_key(&at, &copy);
        struct bytes key = bytes_skip(found, LEASE_KEY_BYTES);
        *next_id = bytes_get_be64(found.data);
        if (mvcc_span_has(span, key)) {
            uint64_t rank = mvcc_root_rank(self->keys.root, found);
            (void)tree_remove_from(&self->keys, found, rank_after(self, *next_id, span) - rank);
        } else if (bytes_compare(key, span->key) >= 0) { /* past the span */
            if (*next_id == UINT64_MAX)
                return true;
            ++*next_id;
        }
    }
    return false;
}

const struct tree_node *lease_table_root(const struct lease_table *self)
{
    return self->keys.root;
}

const struct tree_node *lease_table_publish(struct lease_table *self)
{
    tree_seal(&self->keys);
    retire_seal(&self->retired);
    return self->keys.root;
}

void lease_table_retire(struct lease_table *self)
{
    retire_flush(&self->retired);
}

/* --- reading ----------------------------------------------------------------------------- */

void lease_keys_seek(struct lease_keys *self, const struct tree_node *root, int64_t id,
                     struct bytes from)
{
    AUTO(buf_done) struct buf key = {0};
    err e = buf_append(&key, id_key(self->prefix, id));
    CHECK(err_ok(e));
    e = buf_append(&key, from);
    CHECK(err_ok(e));
    mvcc_cursor_seek(&self->at, root, buf_bytes(&key));
}

void lease_keys_seek_number(struct lease_keys *self, const struct tree_node *root, int64_t id,
                            uint64_t number)
{
    uint64_t first = mvcc_root_rank(root, id_key(self->prefix, id));
    mvcc_cursor_seek_rank(&self->at, root,
                          number < UINT64_MAX - first ? first + number : UINT64_MAX);
}

bool lease_keys_valid(const struct lease_keys *self)
{
    uint8_t scratch[LEASE_KEY_BYTES];
    if (!mvcc_cursor_valid(&self->at))
        return false;
    struct bytes end = prefix_end(bytes_of(self->prefix, LEASE_KEY_BYTES), scratch);
    return end.len == 0 || mvcc_cursor_compare(&self->at, end) < 0;
}

void lease_keys_next(struct lease_keys *self)
{
    mvcc_cursor_next(&self->at);
}

size_t lease_keys_bytes(const struct lease_keys *self)
{
    return mvcc_cursor_key_bytes(&self->at) - LEASE_KEY_BYTES;
}

struct bytes lease_keys_key(const struct lease_keys *self, uint8_t *scratch)
{
    mvcc_cursor_key(&self->at, scratch);
    return bytes_of(scratch + LEASE_KEY_BYTES, lease_keys_bytes(self));
}

uint64_t lease_keys_count(const struct tree_node *root, int64_t id)
{
    uint8_t begin[LEASE_KEY_BYTES];
    uint8_t end[LEASE_KEY_BYTES];
    struct mvcc_span span = {.kind = MVCC_SPAN_FROM, .key = id_key(begin, id)};
    span.end = prefix_end(span.key, end);
    if (span.end.len)
        span.kind = MVCC_SPAN_RANGE;
    return mvcc_root_count(root, &span);
}
