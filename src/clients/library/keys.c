/* Reads, writes and transactions. */
#include "library/library_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "base/prefix.h"

#include <stdlib.h>

struct coracle_bytes coracle_text(const char *text)
{
    return (struct coracle_bytes){text, text ? strlen(text) : 0};
}

static ProtobufCBinaryData field_copy(struct arena *arena, struct coracle_bytes bytes)
{
    char *copy = arena_copy_str(arena, bytes_of(bytes.data, bytes.size));
    return (ProtobufCBinaryData){.len = bytes.size, .data = (uint8_t *)copy};
}

static int64_t revision_of(const Etcdserverpb__ResponseHeader *header)
{
    return header ? header->revision : 0;
}

void library_span(struct arena *arena, struct coracle_bytes key, enum coracle_match match,
                  ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_range_end)
{
    /* One NUL is the smallest key. As the end of a range it means that there is no end. */
    const struct coracle_bytes nul = {"", 1};
    *ret_key = field_copy(arena, match == CORACLE_PREFIX && key.size == 0 ? nul : key);
    *ret_range_end = (ProtobufCBinaryData){0};
    if (match != CORACLE_PREFIX)
        return;
    uint8_t *scratch = arena_alloc_bytes(arena, key.size);
    size_t len = prefix_end(bytes_of(key.data, key.size), scratch).len;
    *ret_range_end = len ? (ProtobufCBinaryData){len, scratch} : field_copy(arena, nul);
}

static Etcdserverpb__PutRequest *put_request(struct arena *arena, struct coracle_bytes key,
                                             struct coracle_bytes value, int64_t lease_id)
{
    Etcdserverpb__PutRequest *request = ARENA_NEW(arena, Etcdserverpb__PutRequest);
    etcdserverpb__put_request__init(request);
    request->key = field_copy(arena, key);
    request->value = field_copy(arena, value);
    request->lease = lease_id;
    return request;
}

static Etcdserverpb__DeleteRangeRequest *
delete_request(struct arena *arena, struct coracle_bytes key, enum coracle_match match)
{
    Etcdserverpb__DeleteRangeRequest *request = ARENA_NEW(arena, Etcdserverpb__DeleteRangeRequest);
    etcdserverpb__delete_range_request__init(request);
    library_span(arena, key, match, &request->key, &request->range_end);
    return request;
}

/* ── Single requests ────────────────────────────────────────────────────────────────────────── */

enum coracle_status library_range(struct coracle *client, const Etcdserverpb__RangeRequest *request,
                                  struct coracle_result **ret_result)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_kv_range, &request->base, &arena, &answer));
    const Etcdserverpb__RangeResponse *response = answer;
    *ret_result = library_result_new(response->n_kvs, revision_of(response->header));
    for (size_t i = 0; i < response->n_kvs; i++)
        library_result_add(*ret_result, response->kvs[i]);
    return CORACLE_OK;
}

enum coracle_status coracle_get(struct coracle *client, struct coracle_bytes key,
                                enum coracle_match match, struct coracle_result **ret_result)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    library_span(&arena, key, match, &request.key, &request.range_end);
    return library_range(client, &request, ret_result);
}

enum coracle_status coracle_put(struct coracle *client, struct coracle_bytes key,
                                struct coracle_bytes value, int64_t lease_id, int64_t *ret_revision)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    const Etcdserverpb__PutRequest *request = put_request(&arena, key, value, lease_id);
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_kv_put, &request->base, &arena, &answer));
    const Etcdserverpb__PutResponse *response = answer;
    if (ret_revision)
        *ret_revision = revision_of(response->header);
    return CORACLE_OK;
}

enum coracle_status library_put_created(struct coracle *client, struct coracle_bytes key,
                                        struct coracle_bytes value, int64_t lease_id,
                                        int64_t *ret_create_revision)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    Etcdserverpb__PutRequest *request = put_request(&arena, key, value, lease_id);
    request->prev_kv = true;
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_kv_put, &request->base, &arena, &answer));
    const Etcdserverpb__PutResponse *response = answer;
    *ret_create_revision =
        response->prev_kv ? response->prev_kv->create_revision : revision_of(response->header);
    return CORACLE_OK;
}

enum coracle_status coracle_delete(struct coracle *client, struct coracle_bytes key,
                                   enum coracle_match match, int64_t *ret_count)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    const Etcdserverpb__DeleteRangeRequest *request = delete_request(&arena, key, match);
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_kv_delete_range, &request->base, &arena, &answer));
    const Etcdserverpb__DeleteRangeResponse *response = answer;
    if (ret_count)
        *ret_count = response->deleted;
    return CORACLE_OK;
}

/* ── Transactions ───────────────────────────────────────────────────────────────────────────── */

struct coracle_txn {
    struct arena arena;
    Etcdserverpb__TxnRequest request; /* its two arrays are on the heap, all else in the arena */
    size_t compare_cap, success_cap;
};

struct coracle_txn *coracle_txn_new(void)
{
    struct coracle_txn *self = calloc(1, sizeof(*self));
    CHECK(self);
    arena_init(&self->arena, LIBRARY_ARENA_BYTES);
    etcdserverpb__txn_request__init(&self->request);
    return self;
}

void coracle_txn_free(struct coracle_txn *txn)
{
    if (!txn)
        return;
    free(txn->request.compare);
    free(txn->request.success);
    arena_done(&txn->arena);
    free(txn);
}

static Etcdserverpb__Compare *add_condition(struct coracle_txn *self, struct coracle_bytes key)
{
    Etcdserverpb__Compare *compare = ARENA_NEW(&self->arena, Etcdserverpb__Compare);
    etcdserverpb__compare__init(compare);
    compare->key = field_copy(&self->arena, key);
    self->request.compare = array_grow(self->request.compare, self->request.n_compare,
                                       &self->compare_cap, sizeof(void *));
    self->request.compare[self->request.n_compare++] = compare;
    return compare;
}

static Etcdserverpb__RequestOp *add_write(struct coracle_txn *self)
{
    Etcdserverpb__RequestOp *op = ARENA_NEW(&self->arena, Etcdserverpb__RequestOp);
    etcdserverpb__request_op__init(op);
    self->request.success = array_grow(self->request.success, self->request.n_success,
                                       &self->success_cap, sizeof(void *));
    self->request.success[self->request.n_success++] = op;
    return op;
}

void coracle_txn_if_unchanged(struct coracle_txn *txn, struct coracle_bytes key,
                              int64_t mod_revision)
{
    Etcdserverpb__Compare *compare = add_condition(txn, key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare->mod_revision = mod_revision;
}

void coracle_txn_if_locked(struct coracle_txn *txn, const struct coracle_lock *lock)
{
    Etcdserverpb__Compare *compare = add_condition(txn, lock->key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    compare->create_revision = lock->create_revision;
}

void coracle_txn_put(struct coracle_txn *txn, struct coracle_bytes key, struct coracle_bytes value,
                     int64_t lease_id)
{
    Etcdserverpb__RequestOp *op = add_write(txn);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put_request(&txn->arena, key, value, lease_id);
}

void coracle_txn_delete(struct coracle_txn *txn, struct coracle_bytes key, enum coracle_match match)
{
    Etcdserverpb__RequestOp *op = add_write(txn);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = delete_request(&txn->arena, key, match);
}

enum coracle_status coracle_txn_commit(struct coracle *client, const struct coracle_txn *txn,
                                       int64_t *ret_revision)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_kv_txn, &txn->request.base, &arena, &answer));
    const Etcdserverpb__TxnResponse *response = answer;
    if (!response->succeeded)
        return library_fail(CORACLE_CONFLICT, "a condition of the transaction does not hold");
    if (ret_revision)
        *ret_revision = revision_of(response->header);
    return CORACLE_OK;
}
