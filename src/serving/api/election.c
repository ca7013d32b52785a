/* The Election service of etcd (v3electionpb). Thread: the front's. */
#include "api/services.h"

#include "api/kv.h"
#include "api/lock_queue.h"
#include "api/watch_local.h"
#include "base/check.h"
#include "v3electionpb.pb-c.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#define NOT_LEADER     "election: not leader"
#define NO_LEADER      "election: no leader"
#define MISSING_LEADER "\"leader\" field must be provided"

static void fail_text(struct request *request, const char *text)
{
    request_fail_text(request, GRPC_UNKNOWN, bytes_str(text));
}

/* ── Campaign ───────────────────────────────────────────────────────────────────────────────── */

static void elected(struct request *request)
{
    struct contender *self = request->data;
    struct bytes name = bytes_of(self->prefix.data, self->prefix.len - 1);
    struct wire_header header =
        request_header(request, front_view(request->front), self->made_revision);
    size_t leader = wire_bytes_field_size(LEADER_KEY_FIELD_NAME, name.len) +
                    wire_bytes_field_size(LEADER_KEY_FIELD_KEY, self->key.len) +
                    wire_varint_field_size(LEADER_KEY_FIELD_REV, (uint64_t)self->create) +
                    wire_varint_field_size(LEADER_KEY_FIELD_LEASE, (uint64_t)self->lease);
    uint8_t *bytes = arena_alloc_bytes(
        &request->arena, WIRE_HEADER_FIELD_BYTES_MAX +
                             wire_message_field_size(CAMPAIGN_ANSWER_FIELD_LEADER, leader));
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_prefix(at, CAMPAIGN_ANSWER_FIELD_LEADER, leader);
    at = wire_put_bytes_field(at, LEADER_KEY_FIELD_NAME, name);
    at = wire_put_bytes_field(at, LEADER_KEY_FIELD_KEY, self->key);
    at = wire_put_varint_field(at, LEADER_KEY_FIELD_REV, (uint64_t)self->create);
    at = wire_put_varint_field(at, LEADER_KEY_FIELD_LEASE, (uint64_t)self->lease);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    lock_queue_keep_key(request);
    request_answer(request, &part, 1);
}

static void proclaimed_anew(struct request *request)
{
    struct contender *self = request->data;
    if (self->changed) {
        lock_queue_wait(request, elected);
        return;
    }
    lock_queue_keep_key(request); /* the key is gone, or belongs to another caller */
    fail_text(request, NOT_LEADER);
}

static bool has_value(struct request *request, struct bytes value)
{
    const struct contender *self = request->data;
    struct mvcc_record record;
    struct wire_kv kv;
    return err_ok(mvcc_view_read(front_view(request->front)->mvcc, self->own_seq, &record, NULL)) &&
           err_ok(mvcc_kv_decode(record.blob, &kv)) && bytes_equal(kv.value, value);
}

/* A second campaign with the same lease keeps its place in the queue and updates the value. */
static void candidate_made(struct request *request)
{
    struct contender *self = request->data;
    const V3electionpb__CampaignRequest *campaign = (const void *)request->message;
    if (self->was_there && !has_value(request, bytes_of_field(campaign->value)))
        lock_queue_change(request, self->key, self->create, lock_queue_value(campaign->value),
                          proclaimed_anew);
    else
        lock_queue_wait(request, elected);
}

static void candidate_has_lease(struct request *request)
{
    const V3electionpb__CampaignRequest *campaign = (const void *)request->message;
    lock_queue_make_key(request, bytes_of_field(campaign->value), candidate_made);
}

static void election_campaign(struct request *request, const ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *campaign = (const void *)message;
    lock_queue_new(request, bytes_of_field(campaign->name), campaign->lease)->only_own_create =
        true;
    lock_queue_make_lease(request, candidate_has_lease);
}

/* ── Proclaim, resign ───────────────────────────────────────────────────────────────────────── */

static void proclaimed(struct request *request)
{
    struct contender *self = request->data;
    if (self->changed)
        kv_answer_header(request, self->revision);
    else
        fail_text(request, NOT_LEADER);
}

static void leader_has_lease(struct request *request)
{
    const V3electionpb__ProclaimRequest *proclaim = (const void *)request->message;
    lock_queue_change(request, bytes_of_field(proclaim->leader->key), proclaim->leader->rev,
                      lock_queue_value(proclaim->value), proclaimed);
}

static void election_proclaim(struct request *request, const ProtobufCMessage *message)
{
    const V3electionpb__ProclaimRequest *proclaim = (const void *)message;
    if (!proclaim->leader) {
        fail_text(request, MISSING_LEADER);
        return;
    }
    lock_queue_new(request, bytes_of_field(proclaim->leader->name), proclaim->leader->lease);
    lock_queue_make_lease(request, leader_has_lease);
}

static void resigned(struct request *request)
{
    struct contender *self = request->data;
    kv_answer_header(request, self->revision); /* in either case, the caller no longer leads */
}

static void election_resign(struct request *request, const ProtobufCMessage *message)
{
    const V3electionpb__ResignRequest *resign = (const void *)message;
    if (!resign->leader) {
        fail_text(request, MISSING_LEADER);
        return;
    }
    lock_queue_new(request, bytes_of_field(resign->leader->name), resign->leader->lease);
    lock_queue_change(request, bytes_of_field(resign->leader->key), resign->leader->rev, BYTES_NONE,
                      resigned);
}

/* ── Leader ─────────────────────────────────────────────────────────────────────────────────── */

/* LeaderResponse around a stored KeyValue. */
static unsigned leader_parts(const struct request *request, int64_t revision, struct bytes kv,
                             uint8_t *head, struct bytes ret_parts[2])
{
    struct wire_header header = request_header(request, front_view(request->front), revision);
    uint8_t *at =
        wire_put_prefix(wire_put_header_field(head, &header), LEADER_ANSWER_FIELD_KV, kv.len);
    ret_parts[0] = bytes_of(head, (size_t)(at - head));
    ret_parts[1] = kv;
    return 2;
}
#define LEADER_HEAD_BYTES (WIRE_HEADER_FIELD_BYTES_MAX + 1 + VARINT_BYTES_MAX)

static void leader_found(struct request *request, uint64_t seq)
{
    const struct contender *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    uint8_t head[LEADER_HEAD_BYTES];
    struct bytes parts[2];
    struct mvcc_record record;
    if (seq == 0) {
        fail_text(request, NO_LEADER);
        return;
    }
    err e = mvcc_view_read(view, seq, &record, NULL);
    if (e.code)
        request_fail(request, e);
    else
        request_answer(request, parts,
                       leader_parts(request, self->searched_revision, record.blob, head, parts));
}

static void leader_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else
        lock_queue_find_first(request, leader_found);
}

static void election_leader(struct request *request, const ProtobufCMessage *message)
{
    const V3electionpb__LeaderRequest *leader = (const void *)message;
    lock_queue_new(request, bytes_of_field(leader->name), 0);
    front_read_barrier(request->front, request, leader_after_barrier);
}

/* ── Observe ────────────────────────────────────────────────────────────────────────────────────
 *
 *     look ── a leader ──> sent, its key watched ── put ──> sent
 *      ▲ └─── none ──────> the prefix watched ── put ──> sent, its key watched
 *      └──────────────────────────────────────── deleted, compacted, or the client reads again
 *
 * Only the first look is linearizable. From then on the stream follows this member's revisions, as
 * a watch does, and so goes on while the member declines reads.
 *
 * A client that reads slowly is sent the present leader when it reads again, not all there were. */

struct observer {
    struct contender contender; /* first: the request's data */
    struct buf key;             /* watched; empty: nobody leads */
    int64_t sent;               /* mod revision of the last message */
    int64_t next;               /* the revision at which the watch starts */
};

static void observe_look(struct request *request);
static void observe_watch(struct request *request);

static void observe_send(struct request *request, int64_t revision, struct bytes kv)
{
    uint8_t head[LEADER_HEAD_BYTES];
    struct bytes parts[2];
    request_send(request, parts, leader_parts(request, revision, kv, head, parts));
}

/* etcd ends the stream as if all were well. A stream that has been served is told why it ends. */
static void observe_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    if (request->data)
        request_fail(request, why);
    else
        request_finish(request);
}

/* Follows another key. False: the request has failed. */
static bool observe_leader(struct request *request, int64_t revision, struct bytes blob)
{
    struct observer *self = request->data;
    struct wire_kv kv;
    err e = mvcc_kv_decode(blob, &kv);
    if (err_ok(e))
        e = access_recheck(request, front_view(request->front));
    if (e.code) {
        request_fail(request, e);
        return false;
    }
    if (kv.mod != self->sent || !bytes_equal(kv.key, buf_bytes(&self->key)))
        observe_send(request, revision, blob);
    buf_clear(&self->key);
    e = buf_append(&self->key, kv.key);
    CHECK(err_ok(e));
    self->next = revision + 1;
    self->sent = kv.mod;
    return true;
}

static void observe_again(struct request *request)
{
    lock_queue_later(request, observe_look);
    if (!request_writable(request))
        list_remove(&request->node); /* until it is writable again */
}

static bool observe_reported(struct request *request, const struct watch_event *event, err why)
{
    struct observer *self = request->data;
    if (!event) {
        if (err_is(why, ERR_COMPACTED))
            observe_again(request);
        else
            request_fail(request, why);
        return false;
    }
    if (event->is_delete) {
        observe_again(request);
        return false;
    }
    bool same = self->key.len != 0;
    if (!observe_leader(request, event->revision, event->kv))
        return false;
    if (!request_writable(request)) {
        observe_again(request);
        return false;
    }
    if (!same)
        lock_queue_later(request, observe_watch);
    return same;
}

static void observe_watch(struct request *request)
{
    struct observer *self = request->data;
    struct watch_local_spec spec = {
        .key = buf_bytes(&self->key), .revision = self->next, .outlasts_stall = true};
    if (self->key.len == 0) {
        spec.key = self->contender.prefix;
        spec.range_end = self->contender.end;
        spec.flags = WATCH_NO_DELETE;
    }
    err e = watch_local_start(request, &spec, observe_reported);
    if (e.code)
        request_fail(request, e);
}

static void observe_found(struct request *request, uint64_t seq)
{
    struct observer *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct mvcc_record record;
    int64_t revision = self->contender.searched_revision;
    if (!seq) {
        buf_clear(&self->key);
        self->next = revision + 1;
    } else {
        err e = mvcc_view_read(view, seq, &record, NULL);
        if (e.code) {
            request_fail(request, e);
            return;
        }
        if (!observe_leader(request, revision, record.blob))
            return;
    }
    observe_watch(request);
}

static void observe_look(struct request *request)
{
    lock_queue_find_first(request, observe_found);
}

static void observe_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else
        observe_look(request);
}

static void observe_release(struct request *request)
{
    struct observer *self = request->data;
    buf_done(&self->key);
    lock_queue_release(request);
}

static void election_observe(struct request *request, const ProtobufCMessage *message)
{
    const V3electionpb__LeaderRequest *leader = (const void *)message;
    struct observer *self = ARENA_NEW(&request->arena, struct observer);
    lock_queue_init(&self->contender, request, bytes_of_field(leader->name), 0);
    buf_init(&self->key, 0);
    request->release = observe_release;
    err e = request_rest(request);
    if (e.code)
        request_fail(request, e);
    else
        front_read_barrier(request->front, request, observe_after_barrier);
}

/* As in etcd, a malformed request is refused as such, whoever sends it. */
static void refuse_as_leader(struct request *request, const ProtobufCMessage *message,
                             const V3electionpb__LeaderKey *leader, err why)
{
    if (!leader)
        fail_text(request, MISSING_LEADER);
    else
        lock_queue_refuse(request, message, leader->key.len ? why : ERR_EMPTY_KEY);
}

static void proclaim_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse_as_leader(request, message, ((const V3electionpb__ProclaimRequest *)message)->leader,
                     why);
}

static void resign_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    refuse_as_leader(request, message, ((const V3electionpb__ResignRequest *)message)->leader, why);
}

static const struct method methods[] = {
    {.name = "Campaign",
     METHOD_TYPES(v3electionpb__campaign_request, v3electionpb__campaign_response,
                  AUTH_RULE_CAMPAIGN),
     .run = election_campaign,
     .refuse = lock_queue_refuse,
     .gateway = "/v3/election/campaign",
     .keeps = true,
     .blocks = true},
    {.name = "Proclaim",
     METHOD_TYPES(v3electionpb__proclaim_request, v3electionpb__proclaim_response,
                  AUTH_RULE_PROCLAIM),
     .run = election_proclaim,
     .refuse = proclaim_refuse,
     .gateway = "/v3/election/proclaim",
     .keeps = true},
    {.name = "Leader",
     METHOD_TYPES(v3electionpb__leader_request, v3electionpb__leader_response, AUTH_RULE_LEADER),
     .run = election_leader,
     .refuse = lock_queue_refuse,
     .gateway = "/v3/election/leader",
     .keeps = true},
    {.name = "Observe",
     METHOD_TYPES(v3electionpb__leader_request, v3electionpb__leader_response, AUTH_RULE_LEADER),
     .run = election_observe,
     .refuse = observe_refuse,
     .gateway = "/v3/election/observe",
     .server_streams = true,
     .keeps = true},
    {.name = "Resign",
     METHOD_TYPES(v3electionpb__resign_request, v3electionpb__resign_response, AUTH_RULE_RESIGN),
     .run = election_resign,
     .refuse = resign_refuse,
     .gateway = "/v3/election/resign",
     .keeps = true},
    {0},
};

const struct service election_service = {
    .name = "v3electionpb.Election",
    .methods = methods,
};
