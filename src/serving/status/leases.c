/* Leases by ID, with their keys. The time left is the leader's to know, so the page asks for
 * it by LeaseTimeToLive. */
#include "status/parts.h"

#include "base/budget.h"
#include "lease/lease.h"
#include "status/query.h"

#include <inttypes.h>

#define ROWS_MAX     25
#define FIRST_KEYS   3
#define PAGE_KEYS    100
#define SLICE_LEASES 1000

struct lease_page {
    uint64_t from; /* IDs are ordered as unsigned numbers */
    unsigned row_count;
};

/* Writes the members "id", "count" and "keys", with up to `max` keys after the first `skip`. */
static err put_lease(struct status_reply *reply, int64_t id, uint64_t skip, unsigned max,
                     unsigned *budget)
{
    const struct tree_node *root = reply->view->lease_keys;
    struct buf *out = &reply->out;
    uint64_t count = lease_keys_count(root, id);
    TRY(buf_printf(out, "\"id\":\"%" PRId64 "\",\"count\":%" PRIu64 ",\"keys\":[", id, count));
    struct lease_keys keys;
    lease_keys_seek_number(&keys, root, id, skip);
    size_t copied_bytes = 0;
    for (unsigned i = 0;
         lease_keys_valid(&keys) && i < max && copied_bytes < STATUS_COPIED_BYTES_MAX;
         i++, lease_keys_next(&keys)) {
        buf_clear(&reply->cursor);
        TRY(buf_reserve(&reply->cursor, LEASE_KEY_BYTES + lease_keys_bytes(&keys)));
        struct bytes key = lease_keys_key(&keys, reply->cursor.data);
        copied_bytes += key.len;
        budget_spend(budget, key.len / STATUS_KEY_BYTES_MAX);
        TRY(status_put_key(out, i ? ",{" : "{", key));
        TRY(buf_printf(out, "}"));
    }
    return buf_printf(out, "]");
}

err status_lease_put(struct status_reply *reply)
{
    uint64_t id, skip;
    TRY(status_query_number(reply->request, "id", &id));
    TRY(status_query_number(reply->request, "from", &skip));
    TRY(auth_decide_read_lease(&reply->view->auth, reply->caller, (int64_t)id));
    struct mvcc_bucket_cursor at;
    uint8_t key[LEASE_KEY_BYTES];
    unsigned budget = SLICE_LEASES;
    bytes_put_be64(key, id);
    mvcc_bucket_cursor_seek(&at, reply->view->mvcc, MVCC_BUCKET_LEASE, bytes_of(key, sizeof(key)));
    bool exists = mvcc_bucket_cursor_is_at(&at, bytes_of(key, sizeof(key)));
    TRY(buf_printf(&reply->out, "{\"exists\":%s,", status_truth(exists)));
    TRY(put_lease(reply, (int64_t)id, skip, PAGE_KEYS, &budget));
    return buf_printf(&reply->out, "}");
}

err status_leases_put(struct status_reply *reply)
{
    struct lease_page *self = reply->state;
    if (!self) {
        reply->state = self = ARENA_NEW(&reply->request->arena, struct lease_page);
        TRY(status_query_number(reply->request, "from", &self->from));
        TRY(buf_printf(&reply->out, "{\"leases\":["));
    }
    struct mvcc_bucket_cursor at;
    uint8_t key[LEASE_KEY_BYTES];
    unsigned budget = SLICE_LEASES;
    bytes_put_be64(key, self->from);
    mvcc_bucket_cursor_seek(&at, reply->view->mvcc, MVCC_BUCKET_LEASE, bytes_of(key, sizeof(key)));
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at)) {
        if (mvcc_bucket_cursor_key_bytes(&at) != sizeof(key))
            return ERR_CORRUPT;
        mvcc_bucket_cursor_key(&at, key);
        self->from = bytes_get_be64(key);
        reply->more = budget == 0;
        if (reply->more)
            return OK;
        budget--;
        err e = auth_decide_read_lease(&reply->view->auth, reply->caller, (int64_t)self->from);
        if (err_is(e, ERR_PERMISSION_DENIED))
            continue;
        TRY(e);
        if (self->row_count++ == ROWS_MAX)
            return buf_printf(&reply->out, "],\"next\":\"%" PRIu64 "\"}", self->from);
        TRY(status_put_comma(&reply->out));
        TRY(buf_printf(&reply->out, "{"));
        TRY(put_lease(reply, (int64_t)self->from, 0, FIRST_KEYS, &budget));
        TRY(buf_printf(&reply->out, "}"));
    }
    return buf_printf(&reply->out, "]}");
}
