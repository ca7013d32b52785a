/* The Lease service. Grants and revokes go through the log; the rest asks the core, which knows
 * (or finds out) what the leader knows.
 * Thread: the front's.
 * Requests are checked in the same order as in etcd. */
#include "api/services.h"

#include "api/kv.h"
#include "api/lease_keep_alive.h"
#include "api/propose.h"
#include "api/quota.h"
#include "auth/v2_keys.h"
#include "base/budget.h"
#include "base/check.h"
#include "front/answer.h"
#include "lease/lease.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <stdlib.h>

/* Leases or keys that one slice lists. */
enum { LIST_BUDGET = 1000 };
/* This many bytes of key cost as much budget as one key. */
#define LIST_COST_BYTES  1024
#define LIST_BYTES_MAX   ((size_t)256 << 20)
#define GRANT_COST_BYTES 64

/* ── Grant, revoke ──────────────────────────────────────────────────────────────────────────── */

/* GrantResponse and the like: header, id, time. */
static void answer_lease(struct request *request, int64_t revision, int64_t id, int64_t ttl_s)
{
    uint8_t bytes[WIRE_HEADER_FIELD_BYTES_MAX + 2 * (1 + VARINT_BYTES_MAX)];
    struct wire_header header = request_header(request, front_view(request->front), revision);
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_varint_field(at, GRANT_ANSWER_FIELD_ID, (uint64_t)id);
    at = wire_put_varint_field(at, GRANT_ANSWER_FIELD_TTL, (uint64_t)ttl_s);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    request_answer(request, &part, 1);
}

static void grant_done(struct request *request, const struct replica_reply *reply)
{
    const struct state_result *result = &reply->result;
    if (result->error.code)
        request_fail(request, result->error);
    else
        answer_lease(request, result->revision, result->lease_id, result->lease_ttl_s);
}

static void lease_grant(struct request *request, const ProtobufCMessage *message)
{
    if (!quota_admits(request, GRANT_COST_BYTES))
        return;
    Etcdserverpb__LeaseGrantRequest chosen = *(const Etcdserverpb__LeaseGrantRequest *)message;
    if (chosen.id == 0) {
        do
            chosen.id = (int64_t)(front_next_id(request->front) & INT64_MAX);
        while (chosen.id == 0);
        request->raw = wire_encode_arena(&chosen.base, &request->arena);
        request->canonical = true;
    }
    propose_request(request, ENTRY_FIELD_LEASE_GRANT, grant_done);
}

static void revoke_done(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        answer_lease(request, reply->result.revision, 0, 0);
}

static void lease_revoke(struct request *request, const ProtobufCMessage *message)
{
    /* A root may revoke with an old revision. Older members of etcd would refuse such an entry,
     * and keep the keys that all others delete. */
    const struct auth_view *auth = &front_view(request->front)->auth;
    if (auth->enabled && err_ok(auth_decide(auth, &request->access.caller, AUTH_RULE_ROOT, NULL)))
        request->access.caller.revision = AUTH_REVISION_ANY;
    propose_request(request, ENTRY_FIELD_LEASE_REVOKE, revoke_done);
}

/* ── Lists of any length ────────────────────────────────────────────────────────────────────────
 * Made in slices, field by field, into a buffer; then sent as one message. */

struct lease_list {
    int64_t lease_id; /* of keys */
    int64_t ttl_s, granted_s;
    uint64_t next_id;    /* where a list of leases resumes */
    struct buf next_key; /* where a list of keys resumes */
    struct buf body;     /* the keys or the leases */
    struct wire_header header;
};

static void list_release(struct request *request)
{
    struct lease_list *self = request->data;
    buf_done(&self->next_key);
    buf_done(&self->body);
}

static struct lease_list *list_new(struct request *request, int64_t lease_id)
{
    struct lease_list *self = ARENA_NEW(&request->arena, struct lease_list);
    self->lease_id = lease_id;
    buf_init(&self->next_key, 0);
    buf_init(&self->body, 0);
    request->data = self;
    request->release = list_release;
    return self;
}

/* Keys are attached to leases while a list is made, so each slice is checked by its own view.
 * False: the request has failed. */
static bool may_list(struct request *request, const struct replica_view *view, int64_t lease_id)
{
    err e = access_recheck(request, view);
    if (err_ok(e))
        e = auth_decide_read_lease(&view->auth, &request->access.caller, lease_id);
    if (e.code)
        request_fail(request, e);
    return err_ok(e);
}

static void compose_list(struct answer *answer, void *ctx)
{
    struct lease_list *self = ctx;
    uint8_t head[WIRE_HEADER_FIELD_BYTES_MAX + 3 * (1 + VARINT_BYTES_MAX)];
    uint8_t *at = wire_put_header_field(head, &self->header);
    /* In a list of leases these are 0, and so left out. */
    at = wire_put_varint_field(at, TTL_ANSWER_FIELD_ID, (uint64_t)self->lease_id);
    at = wire_put_varint_field(at, TTL_ANSWER_FIELD_TTL, (uint64_t)self->ttl_s);
    at = wire_put_varint_field(at, TTL_ANSWER_FIELD_GRANTED, (uint64_t)self->granted_s);
    size_t len = (size_t)(at - head);
    memcpy(answer_literal(answer, len), head, len);
}

static void list_send(struct request *request)
{
    struct lease_list self = *(struct lease_list *)request->data;
    const struct replica_view *view = front_view(request->front);
    self.header = request_header(request, view, view->mvcc->revision);
    request->release = NULL;
    if (self.body.len > LIST_BYTES_MAX) {
        request_fail(request, ERR_RESPONSE_TOO_LARGE);
    } else {
        struct answer *answer = answer_new(request);
        answer_end_with(answer, &self.body);
        answer_start(answer, compose_list, &self); /* without walks it composes at once */
    }
    buf_done(&self.next_key);
    buf_done(&self.body);
}

/* ── Time to live ───────────────────────────────────────────────────────────────────────────── */

static void put_key(struct buf *out, const struct lease_keys *at)
{
    size_t len = lease_keys_bytes(at);
    err e = buf_reserve(out, 2 * VARINT_BYTES_MAX + LEASE_KEY_BYTES + len);
    CHECK(err_ok(e));
    /* lease_keys_key writes the lease's id before the key, so the key is moved into place. */
    uint8_t *begin = out->data + out->len;
    uint8_t *scratch = begin + 2 * VARINT_BYTES_MAX;
    struct bytes key = lease_keys_key(at, scratch);
    uint8_t *end = wire_put_prefix(begin, TTL_ANSWER_FIELD_KEYS, len);
    memmove(end, key.data, key.len);
    out->len += (size_t)(end - begin) + len;
}

/* Lists the lease's keys from this member's current view. */
static bool keys_job(struct request *request)
{
    struct lease_list *self = request->data;
    const struct replica_view *view = front_view(request->front);
    struct lease_keys at;
    unsigned budget = LIST_BUDGET;
    if (!may_list(request, view, self->lease_id))
        return false;
    lease_keys_seek(&at, view->lease_keys, self->lease_id, buf_bytes(&self->next_key));
    for (; budget && lease_keys_valid(&at) && self->body.len <= LIST_BYTES_MAX;
         lease_keys_next(&at)) {
        budget_spend(&budget, 1 + lease_keys_bytes(&at) / LIST_COST_BYTES);
        put_key(&self->body, &at);
    }
    if (!lease_keys_valid(&at) || self->body.len > LIST_BYTES_MAX) {
        list_send(request);
        return false;
    }
    buf_clear(&self->next_key);
    err e = buf_reserve(&self->next_key, lease_keys_bytes(&at) + LEASE_KEY_BYTES);
    CHECK(err_ok(e));
    struct bytes key = lease_keys_key(&at, self->next_key.data);
    memmove(self->next_key.data, key.data, key.len);
    self->next_key.len = key.len;
    return true;
}

static void keys_begin(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else if (keys_job(request))
        front_add_job(request, keys_job);
}

static void time_left_done(struct request *request, const struct replica_reply *reply)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *asked = (const void *)request->message;
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    struct lease_list *self = list_new(request, asked->id);
    self->ttl_s = reply->lease.ttl_s;
    self->granted_s = reply->lease.granted_s;
    if (asked->keys && self->ttl_s >= 0)
        front_read_barrier(request->front, request, keys_begin);
    else
        list_send(request);
}

static void lease_time_to_live(struct request *request, const ProtobufCMessage *message)
{
    int64_t id = ((const Etcdserverpb__LeaseTimeToLiveRequest *)message)->id;
    front_ask_lease(request->front, request, LEASE_TIME_LEFT, id, time_left_done);
}

/* ── All leases ─────────────────────────────────────────────────────────────────────────────── */

static void put_status(struct buf *out, int64_t id)
{
    err e = buf_reserve(out, 2 + 1 + VARINT_BYTES_MAX);
    CHECK(err_ok(e));
    uint8_t *at = out->data + out->len;
    at = wire_put_prefix(at, LEASES_ANSWER_FIELD_LEASES,
                         wire_varint_field_size(LEASE_STATUS_FIELD_ID, (uint64_t)id));
    at = wire_put_varint_field(at, LEASE_STATUS_FIELD_ID, (uint64_t)id);
    out->len = (size_t)(at - out->data);
}

/* False: the request has failed. */
static bool list_lease(struct request *request, const struct replica_view *view, int64_t id)
{
    struct lease_list *self = request->data;
    if (request->access.caller.is_fenced && v2_keys_own_lease(view->lease_keys, id))
        return true;
    if (!may_list(request, view, id))
        return false;
    put_status(&self->body, id);
    return true;
}

static bool leases_job(struct request *request)
{
    struct lease_list *self = request->data;
    const struct replica_view *view = front_view(request->front);
    struct mvcc_bucket_cursor at;
    uint8_t key[LEASE_KEY_BYTES];
    unsigned budget = LIST_BUDGET;
    bytes_put_be64(key, self->next_id);
    mvcc_bucket_cursor_seek(&at, view->mvcc, MVCC_BUCKET_LEASE, bytes_of(key, sizeof(key)));
    for (; budget && mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at), budget--) {
        mvcc_bucket_cursor_key(&at, key);
        int64_t id = (int64_t)bytes_get_be64(key);
        if (!list_lease(request, view, id))
            return false;
        self->next_id = bytes_get_be64(key) + 1;
    }
    if (budget == 0 && self->next_id != 0)
        return true;
    list_send(request);
    return false;
}

/* Lists leases by expiry if the core knows that order, and otherwise by id. */
static void leases_done(struct request *request, const struct replica_reply *reply)
{
    (void)list_new(request, 0);
    if (!reply->result.error.code) {
        for (size_t i = 0; i < reply->lease.id_count; i++) {
            if (!list_lease(request, front_view(request->front), reply->lease.ids[i]))
                return;
        }
        list_send(request);
    } else if (leases_job(request)) {
        front_add_job(request, leases_job);
    }
}

static void lease_leases(struct request *request, const ProtobufCMessage *message)
{
    (void)message;
    front_ask_lease(request->front, request, LEASE_LIST, 0, leases_done);
}

static const struct method methods[] = {
    {.name = "LeaseGrant",
     METHOD_TYPES(etcdserverpb__lease_grant_request, etcdserverpb__lease_grant_response,
                  AUTH_RULE_IDENTIFIED),
     .run = lease_grant,
     .checked_once = true,
     .gateway = "/v3/lease/grant",
     .duration_label = "LeaseGrant"},
    {.name = "LeaseRevoke",
     METHOD_TYPES(etcdserverpb__lease_revoke_request, etcdserverpb__lease_revoke_response,
                  AUTH_RULE_REVOKE),
     .run = lease_revoke,
     .checked_once = true,
     .gateway = "/v3/lease/revoke",
     .gateway_alias = "/v3/kv/lease/revoke",
     .duration_label = "LeaseRevoke"},
    {.name = "LeaseKeepAlive",
     METHOD_TYPES(etcdserverpb__lease_keep_alive_request, etcdserverpb__lease_keep_alive_response,
                  AUTH_RULE_KEEP_ALIVE),
     .run = lease_keep_alive,
     .refuse = lease_keep_alive_refuse,
     .gateway = "/v3/lease/keepalive",
     .client_streams = true,
     .server_streams = true,
     .ends_if_empty = true,
     .failure_label = "lease-keepalive"},
    {.name = "LeaseTimeToLive",
     METHOD_TYPES(etcdserverpb__lease_time_to_live_request,
                  etcdserverpb__lease_time_to_live_response, AUTH_RULE_TIME_TO_LIVE),
     .run = lease_time_to_live,
     .gateway = "/v3/lease/timetolive",
     .gateway_alias = "/v3/kv/lease/timetolive"},
    {.name = "LeaseLeases",
     METHOD_TYPES(etcdserverpb__lease_leases_request, etcdserverpb__lease_leases_response,
                  AUTH_RULE_IDENTIFIED),
     .run = lease_leases,
     .gateway = "/v3/lease/leases",
     .gateway_alias = "/v3/kv/lease/leases"},
    {0},
};

const struct service lease_service = {
    .name = "etcdserverpb.Lease",
    .methods = methods,
};
