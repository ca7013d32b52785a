/* Locks and elections. The store does not know them as such (api/lock_queue.h). A *contender* is a
 * key NAME/LEASE that is attached to the lease which it names. Of all keys below NAME/, the one
 * that was created first holds the lock.
 *
 * The list walks only the keys that have a lease, which are in the order of their leases. So it
 * first collects the lowest names, one more than a page holds, and then reports those locks. Both
 * steps run in slices. reply->found holds their folders, NAME/, each behind its length. */
#include "status/parts.h"

#include "base/budget.h"
#include "base/prefix.h"
#include "lease/lease.h"
#include "status/query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LOCKS_MAX     100
#define FIRST_PLACES  5
#define PAGE_PLACES   100
#define QUEUE_MAX     10000 /* keys below one name that are looked at */
#define SLICE_KEYS    2000
#define NAMES_PER_KEY 20 /* comparisons that cost as much as the visit of a key */
#define SUFFIX_BYTES  sizeof("/-8000000000000000")

struct lock_list {
    struct bytes prefix, from;
    bool has_walked;
    unsigned found_count;
    unsigned taken_count; /* of those found, in the second step */
    size_t taken_bytes;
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
    AUTO(buf_done) struct buf scratch = {0};
    TRY(buf_reserve(&scratch, (sorted + 1) * sizeof(struct place)));
    struct place *queue = (void *)scratch.data;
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

/* The keys below NAME/. The span's end lies in `scratch`. */
static struct mvcc_span span_of_folder(struct bytes folder, uint8_t scratch[STATUS_KEY_BYTES_MAX])
{
    return mvcc_span_of(folder, prefix_end(folder, scratch));
}

err status_lock_put(struct status_reply *reply)
{
    struct bytes folder;
    uint64_t skip;
    TRY(status_query_bytes(reply->request, "folder", &folder));
    TRY(status_query_number(reply->request, "from", &skip));
    if (folder.len == 0 || folder.len > STATUS_KEY_BYTES_MAX || folder.data[folder.len - 1] != '/')
        return ERR_SYNTAX;
    uint8_t scratch[STATUS_KEY_BYTES_MAX];
    unsigned budget = SLICE_KEYS;
    struct mvcc_span span = span_of_folder(folder, scratch);
    TRY(auth_decide_read(&reply->view->auth, reply->caller, &span));
    return put_lock(reply, &span, skip, PAGE_PLACES, &budget);
}

static struct bytes name_of(struct bytes folder)
{
    return bytes_of(folder.data, folder.len - 1);
}

/* Moves *at behind that folder. */
static struct bytes next_found(const struct buf *found, size_t *at)
{
    struct bytes folder = {found->data + *at + sizeof(uint32_t), bytes_get_le32(found->data + *at)};
    *at += sizeof(uint32_t) + folder.len;
    return folder;
}

static err add_found(struct status_reply *reply, struct bytes folder)
{
    struct lock_list *self = reply->state;
    struct buf *found = &reply->found;
    size_t at = 0;
    unsigned rank = 0;
    for (size_t end = 0; rank < self->found_count; rank++, at = end) {
        int order = bytes_compare(name_of(folder), name_of(next_found(found, &end)));
        if (order == 0)
            return OK;
        if (order < 0)
            break;
    }
    if (rank > LOCKS_MAX)
        return OK;
    size_t size = sizeof(uint32_t) + folder.len;
    TRY(buf_reserve(found, size));
    memmove(found->data + at + size, found->data + at, found->len - at);
    bytes_put_le32(found->data + at, (uint32_t)folder.len);
    memcpy(found->data + at + sizeof(uint32_t), folder.data, folder.len);
    if (self->found_count <= LOCKS_MAX)
        self->found_count++;
    for (; rank < self->found_count; rank++)
        (void)next_found(found, &at);
    found->len = at; /* without the highest name, if there is one too many */
    return OK;
}

/* Fails with ERR_PERMISSION_DENIED unless the caller may read all of the lock's keys. */
static err check_read(const struct status_reply *reply, struct bytes folder)
{
    uint8_t end[STATUS_KEY_BYTES_MAX];
    struct mvcc_span span = span_of_folder(folder, end);
    return auth_decide_read(&reply->view->auth, reply->caller, &span);
}

static err visit(struct status_reply *reply, struct bytes key, int64_t lease, unsigned *budget)
{
    const struct lock_list *self = reply->state;
    struct bytes folder =
        bytes_of(key.data, key.len < STATUS_KEY_BYTES_MAX ? contender_folder_len(key, lease) : 0);
    if (folder.len == 0 || !bytes_has_prefix(folder, self->prefix) ||
        bytes_compare(name_of(folder), self->from) < 0)
        return OK;
    err e = check_read(reply, folder);
    if (e.code)
        return err_is(e, ERR_PERMISSION_DENIED) ? OK : e;
    budget_spend(budget, self->found_count / NAMES_PER_KEY);
    return add_found(reply, folder);
}

static err walk(struct status_reply *reply, unsigned *budget)
{
    struct mvcc_cursor at;
    mvcc_cursor_seek(&at, reply->view->lease_keys, buf_bytes(&reply->cursor));
    for (; mvcc_cursor_valid(&at); mvcc_cursor_next(&at)) {
        /* The lease's ID and then the key (lease/lease.h). The next slice begins here. */
        struct bytes both = mvcc_cursor_copy_key(&at, &reply->cursor);
        reply->more = *budget == 0;
        if (reply->more)
            return OK;
        budget_spend(budget, 1 + both.len / STATUS_KEY_BYTES_MAX);
        int64_t lease = (int64_t)bytes_get_be64(both.data);
        TRY(visit(reply, bytes_skip(both, LEASE_KEY_BYTES), lease, budget));
    }
    return OK;
}

/* Since the walk, a lock may have been released, and the caller may have lost a permission. */
static err put_found(struct status_reply *reply, unsigned *budget)
{
    struct lock_list *self = reply->state;
    while (self->taken_count < self->found_count) {
        reply->more = *budget == 0;
        if (reply->more)
            return OK;
        struct bytes folder = next_found(&reply->found, &self->taken_bytes);
        TRY(check_read(reply, folder));
        if (self->taken_count++ == LOCKS_MAX) {
            json_end_array(&reply->json);
            json_put_base64(&reply->json, "next", name_of(folder));
            json_end_object(&reply->json);
            return OK;
        }
        uint8_t end[STATUS_KEY_BYTES_MAX];
        struct mvcc_span span = span_of_folder(folder, end);
        if (mvcc_root_count(reply->view->mvcc->root, &span) == 0)
            continue;
        TRY(put_lock(reply, &span, 0, FIRST_PLACES, budget));
    }
    json_end_array(&reply->json);
    json_end_object(&reply->json);
    return OK;
}

err status_locks_put(struct status_reply *reply)
{
    struct lock_list *self = reply->state;
    if (!self) {
        reply->state = self = ARENA_NEW(&reply->request->arena, struct lock_list);
        TRY(status_query_bytes(reply->request, "prefix", &self->prefix));
        TRY(status_query_bytes(reply->request, "from", &self->from));
        json_begin_object(&reply->json, NULL);
        json_begin_array(&reply->json, "locks");
    }
    unsigned budget = SLICE_KEYS;
    if (!self->has_walked) {
        TRY(walk(reply, &budget));
        self->has_walked = !reply->more;
    }
    return self->has_walked ? put_found(reply, &budget) : OK;
}
