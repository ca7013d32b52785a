/* Locks and elections. The store does not know them as such (api/lock_queue.h). A *contender* is a
 * key NAME/LEASE that is attached to the lease which it names. Of all keys below NAME/, the one
 * that was created first holds the lock.
 *
 * This walks the keys that have a lease, in slices. It reports a lock when it meets the lock's
 * first contender in key order, so it need not remember which locks it has seen. */
#include "status/parts.h"

#include "base/budget.h"
#include "base/prefix.h"
#include "lease/lease.h"
#include "status/query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LOCKS_MAX    100
#define FIRST_PLACES 5
#define PAGE_PLACES  100
#define QUEUE_MAX    10000 /* keys below one name that are looked at */
#define SLICE_KEYS   2000
#define SUFFIX_BYTES sizeof("/-8000000000000000")

struct lock_list {
    struct bytes prefix;
    unsigned count;
};

/* A key's place in the queue of a lock. */
struct place {
    int64_t create, lease;
    uint64_t rank;
};

/* The length of NAME/ if the key is a contender, or else 0. */
static size_t contender_folder_len(struct bytes key, int64_t lease)
{
    char suffix[SUFFIX_BYTES];
    uint64_t magnitude = lease < 0 ? -(uint64_t)lease : (uint64_t)lease;
    size_t len =
        (size_t)snprintf(suffix, sizeof(suffix), "/%s%" PRIx64, lease < 0 ? "-" : "", magnitude);
    bool matches = lease != 0 && key.len >= len && memcmp(bytes_end(key) - len, suffix, len) == 0;
    return matches ? key.len - len + 1 : 0;
}

/* Whether no other contender of the lock comes before this one in key order. */
static bool is_first_contender(const struct tree_node *root, struct bytes key, size_t folder_len,
                               unsigned *budget)
{
    struct mvcc_cursor at;
    mvcc_cursor_seek(&at, root, bytes_of(key.data, folder_len));
    for (unsigned i = 0; i < QUEUE_MAX; i++, mvcc_cursor_next(&at)) {
        mvcc_cursor_skip_dead(&at, false);
        if (!mvcc_cursor_valid(&at) || mvcc_cursor_compare(&at, key) >= 0)
            return true;
        budget_spend(budget, 1);
        uint8_t other[STATUS_KEY_BYTES_MAX];
        size_t len = mvcc_cursor_key_bytes(&at);
        if (len >= sizeof(other))
            continue;
        struct mvcc_head head;
        mvcc_cursor_head(&at, &head);
        mvcc_cursor_key(&at, other);
        if (contender_folder_len(bytes_of(other, len), head.lease) == folder_len)
            return false;
    }
    return false;
}

static int compare_places(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    if (a->create != b->create)
        return a->create < b->create ? -1 : 1;
    return a->rank < b->rank ? -1 : 1;
}

/* Fills `queue` with `count` live keys from this rank on, oldest first. */
static void sort_queue(const struct tree_node *root, uint64_t rank, uint64_t count,
                       struct place *queue)
{
    struct mvcc_cursor at;
    mvcc_cursor_seek_rank(&at, root, rank);
    for (uint64_t i = 0; i < count; i++, mvcc_cursor_next(&at)) {
        struct mvcc_head head;
        mvcc_cursor_skip_dead(&at, false);
        mvcc_cursor_head(&at, &head);
        queue[i] = (struct place){head.create, head.lease, rank + i};
    }
    qsort(queue, count, sizeof(*queue), compare_places);
}

/* Writes up to `max` places after the first `skip`. */
static err put_lock(struct status_reply *reply, const struct mvcc_span *span, uint64_t skip,
                    unsigned max, unsigned *budget)
{
    const struct tree_node *root = reply->view->mvcc->root;
    struct json_writer *json = &reply->json;
    uint64_t count = mvcc_root_count(root, span);
    uint64_t sorted = count <= QUEUE_MAX ? count : 0;
    AUTO(buf_done) struct buf room = {0};
    TRY(buf_reserve(&room, (sorted + 1) * sizeof(struct place)));
    struct place *queue = (void *)room.data;
    sort_queue(root, mvcc_root_rank(root, span->key), sorted, queue);
    budget_spend(budget, sorted);

    json_begin_object(json, NULL);
    json_put_base64(json, "name", bytes_of(span->key.data, span->key.len - 1));
    json_put_uint(json, "count", count);
    json_begin_array(json, "queue");
    AUTO(buf_done) struct buf key = {0};
    size_t copied_bytes = 0;
    for (uint64_t i = skip; i < sorted && i - skip < max && copied_bytes < STATUS_COPIED_BYTES_MAX;
         i++) {
        struct mvcc_cursor at;
        mvcc_cursor_seek_rank(&at, root, queue[i].rank);
        json_begin_object(json, NULL);
        status_put_key(json, mvcc_cursor_copy_key(&at, &key));
        copied_bytes += key.len;
        budget_spend(budget, key.len / STATUS_KEY_BYTES_MAX);
        json_put_quoted(json, "lease", "%" PRId64, queue[i].lease);
        json_put_quoted(json, "revision", "%" PRId64, queue[i].create);
        json_end_object(json);
    }
    json_end_array(json);
    json_end_object(json);
    return OK;
}

/* The keys below NAME/. The span's end lies in `room`. */
static struct mvcc_span span_of_folder(struct bytes folder, uint8_t room[STATUS_KEY_BYTES_MAX])
{
    return mvcc_span_of(folder, prefix_end(folder, room));
}

err status_lock_put(struct status_reply *reply)
{
    struct bytes folder;
    uint64_t skip;
    TRY(status_query_bytes(reply->request, "folder", &folder));
    TRY(status_query_number(reply->request, "from", &skip));
    if (folder.len == 0 || folder.len > STATUS_KEY_BYTES_MAX || folder.data[folder.len - 1] != '/')
        return ERR_SYNTAX;
    uint8_t room[STATUS_KEY_BYTES_MAX];
    unsigned budget = SLICE_KEYS;
    struct mvcc_span span = span_of_folder(folder, room);
    TRY(auth_decide_read(&reply->view->auth, reply->caller, &span));
    return put_lock(reply, &span, skip, PAGE_PLACES, &budget);
}

/* Reports the lock, if this key is its first contender and the caller may read all of its keys. */
static err visit(struct status_reply *reply, struct bytes key, int64_t lease, unsigned *budget)
{
    struct lock_list *self = reply->state;
    size_t len = key.len < STATUS_KEY_BYTES_MAX ? contender_folder_len(key, lease) : 0;
    if (len == 0 || !bytes_has_prefix(bytes_of(key.data, len), self->prefix))
        return OK;
    uint8_t room[STATUS_KEY_BYTES_MAX];
    struct mvcc_span span = span_of_folder(bytes_of(key.data, len), room);
    err e = auth_decide_read(&reply->view->auth, reply->caller, &span);
    if (e.code)
        return err_is(e, ERR_PERMISSION_DENIED) ? OK : e;
    if (!is_first_contender(reply->view->mvcc->root, key, len, budget) ||
        self->count++ == LOCKS_MAX)
        return OK;
    return put_lock(reply, &span, 0, FIRST_PLACES, budget);
}

err status_locks_put(struct status_reply *reply)
{
    struct lock_list *self = reply->state;
    if (!self) {
        reply->state = self = ARENA_NEW(&reply->request->arena, struct lock_list);
        TRY(status_query_bytes(reply->request, "prefix", &self->prefix));
        struct bytes from;
        TRY(status_query_bytes(reply->request, "from", &from));
        TRY(buf_append(&reply->cursor, from));
        json_begin_object(&reply->json, NULL);
        json_begin_array(&reply->json, "locks");
    }
    struct mvcc_cursor at;
    unsigned budget = SLICE_KEYS;
    mvcc_cursor_seek(&at, reply->view->lease_keys, buf_bytes(&reply->cursor));
    for (; mvcc_cursor_valid(&at) && self->count <= LOCKS_MAX; mvcc_cursor_next(&at)) {
        /* The lease's ID and then the key (lease/lease.h). The next slice begins here. */
        struct bytes both = mvcc_cursor_copy_key(&at, &reply->cursor);
        reply->more = budget == 0;
        if (reply->more)
            return OK;
        budget_spend(&budget, 1 + both.len / STATUS_KEY_BYTES_MAX);
        int64_t lease = (int64_t)bytes_get_be64(both.data);
        TRY(visit(reply, bytes_skip(both, LEASE_KEY_BYTES), lease, &budget));
    }
    json_end_array(&reply->json);
    if (self->count > LOCKS_MAX) /* the cursor is that of a lock which the caller may read */
        json_put_base64(&reply->json, "next", buf_bytes(&reply->cursor));
    json_end_object(&reply->json);
    return OK;
}
