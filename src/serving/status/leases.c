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
    struct json_writer *json = &reply->json;
    json_put_quoted(json, "id", "%" PRId64, id);
    json_put_uint(json, "count", lease_keys_count(root, id));
    json_begin_array(json, "keys");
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
        json_begin_object(json, NULL);
        status_put_key(json, key);
        json_end_object(json);
    }
    json_end_array(json);
    return OK;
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
    json_begin_object(&reply->json, NULL);
    json_put_bool(&reply->json, "exists", exists);
    TRY(put_lease(reply, (int64_t)id, skip, PAGE_KEYS, &budget));
    json_end_object(&reply->json);
    return OK;
}

err status_leases_put(struct status_reply *reply)
{
    struct lease_page *self = reply->state;
    if (!self) {
        reply->state = self = ARENA_NEW(&reply->request->arena, struct lease_page);
        TRY(status_query_number(reply->request, "from", &self->from));
        json_begin_object(&reply->json, NULL);
        json_begin_array(&reply->json, "leases");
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
            break;
        json_begin_object(&reply->json, NULL);
        TRY(put_lease(reply, (int64_t)self->from, 0, FIRST_KEYS, &budget));
        json_end_object(&reply->json);
    }
    json_end_array(&reply->json);
    if (self->row_count > ROWS_MAX)
        json_put_quoted(&reply->json, "next", "%" PRIu64, self->from);
    json_end_object(&reply->json);
    return OK;
}
