/* Locks and elections. The store does not know them as such (api/lock_queue.h). A *contender* is a
 * key NAME/LEASE that is attached to the lease which it names. Of all keys below NAME/, the one
 * that was created first holds the lock.
 *
 * This walks the keys that have a lease, in slices. It reports a lock when it meets the lock's
 * first contender in key order, so it need not remember which locks it has seen. */
#include "status/parts.h"

#include "base/budget.h"
#include "lease/lease.h"
#include "status/query.h"

#include <inttypes.h>
#include <stdio.h>

#define LOCKS_MAX    100
#define QUEUE_SHOWN  5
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

/* Fills `queue` with the oldest of these live keys, oldest first. Returns how many it holds. */
static unsigned find_oldest(const struct tree_node *root, uint64_t rank, uint64_t count,
                            struct place queue[QUEUE_SHOWN + 1])
{
    struct mvcc_cursor at;
    unsigned len = 0;
    mvcc_cursor_seek_rank(&at, root, rank);
    for (uint64_t i = 0; i < count; i++, mvcc_cursor_next(&at)) {
        struct mvcc_head head;
        mvcc_cursor_skip_dead(&at, false);
        mvcc_cursor_head(&at, &head);
        unsigned slot = len;
        for (; slot > 0 && queue[slot - 1].create > head.create; slot--)
            queue[slot] = queue[slot - 1];
        queue[slot] = (struct place){head.create, head.lease, rank + i};
        len += len < QUEUE_SHOWN;
    }
    return len;
}

static err put_lock(struct status_reply *reply, const struct mvcc_span *span, unsigned *budget)
{
    const struct tree_node *root = reply->view->mvcc->root;
    struct buf *out = &reply->out;
    uint64_t count = mvcc_root_count(root, span);
    uint64_t sorted = count <= QUEUE_MAX ? count : 0;
    struct place queue[QUEUE_SHOWN + 1];
    unsigned len = find_oldest(root, mvcc_root_rank(root, span->key), sorted, queue);
    budget_spend(budget, sorted);

    TRY(status_put_comma(out));
    TRY(status_put_bytes(out, "{\"name\":", bytes_of(span->key.data, span->key.len - 1)));
    TRY(buf_printf(out, ",\"count\":%" PRIu64 ",\"queue\":[", count));
    AUTO(buf_done) struct buf key = {0};
    for (unsigned i = 0; i < len; i++) {
        struct mvcc_cursor at;
        mvcc_cursor_seek_rank(&at, root, queue[i].rank);
        TRY(status_put_key(out, i ? ",{" : "{", mvcc_cursor_copy_key(&at, &key)));
        budget_spend(budget, key.len / STATUS_KEY_BYTES_MAX);
        TRY(buf_printf(out, ",\"lease\":\"%" PRId64 "\",\"revision\":\"%" PRId64 "\"}",
                       queue[i].lease, queue[i].create));
    }
    return buf_printf(out, "]}");
}

/* Reports the lock, if this key is its first contender and the caller may read all of its keys. */
static err visit(struct status_reply *reply, struct bytes key, int64_t lease, unsigned *budget)
{
    struct lock_list *self = reply->state;
    size_t len = key.len < STATUS_KEY_BYTES_MAX ? contender_folder_len(key, lease) : 0;
    if (len == 0 || !bytes_has_prefix(bytes_of(key.data, len), self->prefix))
        return OK;
    uint8_t end[STATUS_KEY_BYTES_MAX];
    memcpy(end, key.data, len);
    end[len - 1]++;
    struct mvcc_span span = mvcc_span_of(bytes_of(key.data, len), bytes_of(end, len));
    err e = auth_decide_read(&reply->view->auth, reply->caller, &span);
    if (e.code)
        return err_is(e, ERR_PERMISSION_DENIED) ? OK : e;
    if (!is_first_contender(reply->view->mvcc->root, key, len, budget))
        return OK;
    return self->count++ < LOCKS_MAX ? put_lock(reply, &span, budget) : OK;
}

err status_locks_put(struct status_reply *reply)
{
    struct lock_list *self = reply->state;
    if (!self) {
        reply->state = self = ARENA_NEW(&reply->request->arena, struct lock_list);
        TRY(status_query_bytes(reply->request, "prefix", &self->prefix));
        TRY(buf_printf(&reply->out, "{\"locks\":["));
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
    return buf_printf(&reply->out, "],\"has_more\":%s}", status_truth(self->count > LOCKS_MAX));
}
