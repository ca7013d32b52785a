/* Leases by ID, with their first keys. The time left is the leader's to know, so the page asks for
 * it by LeaseTimeToLive. */
#include "status/parts.h"

#include "base/budget.h"
#include "lease/lease.h"
#include "status/query.h"

#include <inttypes.h>

#define ROWS_MAX     25
#define KEYS_MAX     3
#define SLICE_LEASES 1000

struct lease_page {
    uint64_t from; /* IDs are ordered as unsigned numbers */
    unsigned row_count;
};

static err put_lease(struct status_reply *reply, int64_t id, unsigned *budget)
{
    const struct tree_node *root = reply->view->lease_keys;
    struct buf *out = &reply->out;
    struct lease_keys at;
    TRY(status_put_comma(out));
    TRY(buf_printf(out, "{\"id\":\"%" PRId64 "\",\"count\":%" PRIu64 ",\"keys\":[", id,
                   lease_keys_count(root, id)));
    lease_keys_seek(&at, root, id, BYTES_NONE);
    for (unsigned i = 0; i < KEYS_MAX && lease_keys_valid(&at); i++, lease_keys_next(&at)) {
        budget_spend(budget, lease_keys_bytes(&at) / STATUS_KEY_BYTES_MAX);
        TRY(buf_reserve(&reply->cursor, LEASE_KEY_BYTES + lease_keys_bytes(&at)));
        TRY(status_put_key(out, i ? ",{" : "{", lease_keys_key(&at, reply->cursor.data)));
        TRY(buf_printf(out, "}"));
    }
    return buf_printf(out, "]}");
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
        TRY(put_lease(reply, (int64_t)self->from, &budget));
    }
    return buf_printf(&reply->out, "]}");
}
