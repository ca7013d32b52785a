#include "api/maintenance.h"

#include "api/kv.h"
#include "api/propose.h"
#include "api/services.h"
#include "base/array.h"
#include "base/etcd_version.h"
#include "etcdserverpb.pb-c.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <stdio.h>

/* ── Status ─────────────────────────────────────────────────────────────────────────────────── */

const char *alarm_text(enum alarm_type type, char out[ALARM_TEXT_BYTES])
{
    static const char *const names[] = {"NONE", "NOSPACE", "CORRUPT"};
    if ((unsigned)type < COUNT(names))
        return names[type];
    (void)snprintf(out, ALARM_TEXT_BYTES, "%d", (int)type);
    return out;
}

/* An AlarmMember in protobuf's text form, which leaves out fields that are zero. */
static char *alarm_as_error(const struct alarm *alarm, struct arena *arena)
{
    char name[ALARM_TEXT_BYTES];
    const char *member = "", *type = "";
    if (alarm->member_id)
        member = arena_printf(arena, "memberID:%llu", (unsigned long long)alarm->member_id);
    if (alarm->type != ALARM_NONE)
        type = arena_printf(arena, "alarm:%s", alarm_text(alarm->type, name));
    return arena_printf(arena, "%s%s%s", member, *member && *type ? " " : "", type);
}

static void maintenance_status(struct request *request, const ProtobufCMessage *message)
{
    struct arena *arena = &request->arena;
    const struct replica_view *view = front_view(request->front);
    struct cluster_version target = view->members->downgrade_to;
    char storage[CLUSTER_VERSION_TEXT_MAX], target_text[CLUSTER_VERSION_TEXT_MAX];
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    Etcdserverpb__DowngradeInfo downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, view->mvcc->revision);
    response.header = &header;
    response.version = ETCD_VERSION;
    response.dbsize = view->size_bytes;
    response.dbsizeinuse = view->size_in_use_bytes;
    response.dbsizequota = request->front->config.quota_bytes;
    response.leader = view->leader_id;
    response.raftindex = view->commit_index;
    response.raftappliedindex = view->applied_index;
    response.raftterm = view->term;
    response.islearner = view->is_learner;
    if (view->storage_version.major)
        response.storageversion = (char *)cluster_version_text(view->storage_version, storage);
    response.downgradeinfo = &downgrade;
    downgrade.enabled = target.major != 0;
    if (downgrade.enabled)
        downgrade.targetversion = (char *)cluster_version_text(target, target_text);
    response.errors = ARENA_ARRAY(arena, char *, 1 + view->alarms->count);
    if (view->leader_id == 0)
        response.errors[response.n_errors++] = (char *)err_text(ERR_NO_LEADER);
    for (size_t i = 0; i < view->alarms->count; i++)
        response.errors[response.n_errors++] = alarm_as_error(&view->alarms->items[i], arena);
    request_answer_message(request, &response.base);
}

/* ── Alarms ─────────────────────────────────────────────────────────────────────────────────── */

static void answer_alarms(struct request *request, int64_t revision, const struct alarm *alarms,
                          size_t count)
{
    struct arena *arena = &request->arena;
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, revision);
    response.header = &header;
    response.alarms = ARENA_ARRAY(arena, Etcdserverpb__AlarmMember *, count);
    for (size_t i = 0; i < count; i++) {
        Etcdserverpb__AlarmMember *to = ARENA_NEW(arena, Etcdserverpb__AlarmMember);
        etcdserverpb__alarm_member__init(to);
        to->memberid = alarms[i].member_id;
        to->alarm = (Etcdserverpb__AlarmType)alarms[i].type;
        response.alarms[response.n_alarms++] = to;
    }
    request_answer_message(request, &response.base);
}

static void alarm_changed(struct request *request, const struct replica_reply *reply)
{
    const struct state_result *result = &reply->result;
    if (result->error.code)
        request_fail(request, result->error);
    else
        answer_alarms(request, result->revision, result->alarms, result->alarm_count);
}

/* Lists all members' alarms of the requested type. NONE means every type. */
static void alarms_after_barrier(struct request *request, const struct replica_reply *reply)
{
    const Etcdserverpb__AlarmRequest *asked = (const void *)request->message;
    const struct replica_view *view = front_view(request->front);
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    struct alarm *found = ARENA_ARRAY(&request->arena, struct alarm, view->alarms->count);
    size_t count = 0;
    for (size_t i = 0; i < view->alarms->count; i++) {
        if ((int)asked->alarm == ALARM_NONE ||
            (int)asked->alarm == (int)view->alarms->items[i].type)
            found[count++] = view->alarms->items[i];
    }
    answer_alarms(request, view->mvcc->revision, found, count);
}

/* etcd 3.3 crashes on an alarm without a type, and 3.5 on one of an unknown type. */
static bool may_crash_etcd(const struct replica_view *view, const Etcdserverpb__AlarmRequest *alarm)
{
    const struct cluster_version robust_from = {3, 7};
    return alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE &&
           (int)alarm->alarm != ALARM_NOSPACE && (int)alarm->alarm != ALARM_CORRUPT &&
           cluster_version_compare(view->version, robust_from) < 0;
}

/* Listing alarms does not go through the log. */
static void maintenance_alarm(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *alarm = (const void *)message;
    if (alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET)
        front_read_barrier(request->front, request, alarms_after_barrier);
    else if (may_crash_etcd(front_view(request->front), alarm))
        request_fail(request, ERR_NOT_CAPABLE);
    else
        propose_request(request, ENTRY_FIELD_ALARM, alarm_changed);
}

/* ── MoveLeader ─────────────────────────────────────────────────────────────────────────────── */

static void moved(struct request *request, const struct replica_reply *reply)
{
    const Etcdserverpb__MoveLeaderResponse response = ETCDSERVERPB__MOVE_LEADER_RESPONSE__INIT;
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        request_answer_message(request, &response.base); /* without a header, as etcd's */
}

static void maintenance_move_leader(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MoveLeaderRequest *move = (const void *)message;
    const struct front_member_request what = {.is_transfer = true,
                                              .change.member.id = move->targetid};
    front_member_request(request->front, request, &what, moved);
}

static const struct method methods[] = {
    {.name = "Alarm",
     METHOD_TYPES(etcdserverpb__alarm_request, etcdserverpb__alarm_response, AUTH_RULE_ALARM),
     .run = maintenance_alarm,
     .checked_fresh = true,
     .gateway = "/v3/maintenance/alarm",
     .duration_label = "Alarm"},
    {.name = "Status",
     METHOD_TYPES(etcdserverpb__status_request, etcdserverpb__status_response,
                  AUTH_RULE_IDENTIFIED),
     .run = maintenance_status,
     .gateway = "/v3/maintenance/status",
     .on_learner = true},
    {.name = "Defragment",
     METHOD_TYPES(etcdserverpb__defragment_request, etcdserverpb__defragment_response,
                  AUTH_RULE_ROOT),
     .run = maintenance_defragment,
     .gateway = "/v3/maintenance/defragment"},
    {.name = "Hash",
     METHOD_TYPES(etcdserverpb__hash_request, etcdserverpb__hash_response, AUTH_RULE_ROOT),
     .run = maintenance_hash,
     .gateway = "/v3/maintenance/hash"},
    {.name = "HashKV",
     METHOD_TYPES(etcdserverpb__hash_kvrequest, etcdserverpb__hash_kvresponse, AUTH_RULE_ROOT),
     .run = maintenance_hash_kv,
     .gateway = "/v3/maintenance/hashkv"},
    {.name = "Snapshot",
     METHOD_TYPES(etcdserverpb__snapshot_request, etcdserverpb__snapshot_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = maintenance_snapshot,
     .gateway = "/v3/maintenance/snapshot",
     .server_streams = true,
     .on_learner = true},
    {.name = "MoveLeader",
     METHOD_TYPES(etcdserverpb__move_leader_request, etcdserverpb__move_leader_response,
                  AUTH_RULE_ROOT),
     .run = maintenance_move_leader,
     .gateway = "/v3/maintenance/transfer-leadership"},
    {.name = "Downgrade",
     METHOD_TYPES(etcdserverpb__downgrade_request, etcdserverpb__downgrade_response,
                  AUTH_RULE_ROOT),
     .run = maintenance_downgrade,
     .checked_fresh = true,
     .gateway = "/v3/maintenance/downgrade",
     .keeps = true},
    {0},
};

const struct service maintenance_service = {
    .name = "etcdserverpb.Maintenance",
    .methods = methods,
    .register_metrics = maintenance_hash_register_metrics,
};
