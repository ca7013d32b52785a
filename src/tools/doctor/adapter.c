#include "doctor/adapter.h"

#include "server/member_report.h"

#include <inttypes.h>

/* The gravest trouble stays. */
static void note(Doctorpb__Chart *report, enum trouble trouble, struct arena *arena)
{
    unsigned troubles = troubles_of_condition(bytes_str(report->condition)) | trouble;
    report->condition = report_text(arena, troubles_condition(troubles));
}

/* An alarm reads "memberID:123 alarm:CORRUPT", with one blank or two. */
void adapter_read_status(Doctorpb__Chart *report, const Etcdserverpb__StatusResponse *status,
                         struct arena *arena)
{
    const char *own = arena_printf(arena, "memberID:%" PRIu64 " ", report->member_id);
    report->is_leaderless = status->leader == 0;
    report->revision = status->header ? status->header->revision : 0;
    report->n_alarms = 0;
    for (size_t i = 0; i < status->n_errors && i < MEMBERS_MAX; i++) {
        bool is_corrupt = strstr(status->errors[i], "CORRUPT") != NULL;
        if (is_corrupt || strstr(status->errors[i], "NOSPACE"))
            REPORT_ADD(arena, report, alarms, is_corrupt ? "CORRUPT" : "NOSPACE");
        if (is_corrupt && strstr(status->errors[i], own))
            note(report, TROUBLE_CORRUPT, arena);
    }
}

static void read_condition(Doctorpb__Chart *report, struct bytes page, struct arena *arena)
{
    if (client_metrics_value(page, "coracle_disk_full", 0))
        note(report, TROUBLE_DISK_FULL, arena);
    if (client_metrics_value(page, "coracle_disk_stalled", 0))
        note(report, TROUBLE_LOG_STALLED, arena);
    if (client_metrics_value(page, "coracle_files_damaged", 0))
        note(report, TROUBLE_DAMAGED, arena);
    if (!client_metrics_value(page, "coracle_healthy", 1))
        note(report, TROUBLE_BEHIND, arena);
    report->refuses_tls_files |=
        client_metrics_value(page, "coracle_tls_files_stale{side=\"client\"}", 0) ||
        client_metrics_value(page, "coracle_tls_files_stale{side=\"peer\"}", 0);
}

void adapter_read_metrics(Doctorpb__Chart *report, struct bytes page, struct arena *arena)
{
    read_condition(report, page, arena);
    int64_t quota =
        client_metrics_value(page, "etcd_server_quota_backend_bytes", report->quota_bytes);
    report->quota_bytes = quota < 0 ? -1 : quota;
    /* etcd's quota limits its file, and ours the bytes in use. */
    bool is_ours = client_metrics_value(page, "coracle_leases", -1) >= 0;
    const char *used =
        is_ours ? "etcd_mvcc_db_total_size_in_use_in_bytes" : "etcd_mvcc_db_total_size_in_bytes";
    report->used_bytes = client_metrics_value(page, used, report->used_bytes);
    report->is_leaderless |= !client_metrics_value(page, "etcd_server_has_leader", 1);
    const char *bucket =
        arena_printf(arena, MEMBER_SYNC_METRIC "_bucket{le=\"%g\"}", MEMBER_SYNC_SLOW_MS / 1000.0);
    int64_t count = client_metrics_value(page, MEMBER_SYNC_METRIC "_count", -1);
    int64_t fast = client_metrics_value(page, bucket, -1);
    if (fast < 0 || fast > count)
        return;
    report->syncs = REPORT_NEW(arena, Syncs, syncs);
    report->syncs->count = (uint64_t)count;
    report->syncs->slow_count = (uint64_t)(count - fast);
    report->syncs->slow_ms = MEMBER_SYNC_SLOW_MS;
}

Doctorpb__Chart *adapter_list_problems(Doctorpb__Chart *report, struct arena *arena)
{
    if (report->lists_problems)
        return report;
    Doctorpb__Chart *copy = ARENA_NEW(arena, Doctorpb__Chart);
    *copy = *report;
    copy->n_problems = 0;
    problems_add_own(copy, troubles_of_condition(bytes_str(report->condition)), arena);
    for (size_t i = 0; i < report->n_members; i++)
        if (report->members[i]->lags)
            problems_add_peer(copy, report->members[i], TROUBLE_LAGS, 0, arena);
    return copy;
}

const Coraclepb__HealthResponse *adapter_health(Doctorpb__Chart *report, struct bytes page,
                                                const Etcdserverpb__MemberListResponse *list,
                                                struct arena *arena)
{
    Coraclepb__HealthResponse *health =
        report_message_new(arena, &coraclepb__health_response__descriptor);
    adapter_read_metrics(report, page, arena);
    report = adapter_list_problems(report, arena);
    health->problems = report->problems;
    health->n_problems = report->n_problems;
    health->learner_places = (int32_t)client_metrics_value(page, "coracle_learner_places", -1);
    health->is_read_replica = client_metrics_value(page, "coracle_is_read_replica", 0) > 0;
    health->connected_ids = ARENA_ARRAY(arena, uint64_t, list->n_members);
    for (size_t i = 0; i < list->n_members; i++) {
        const char *link = arena_printf(
            arena, "etcd_network_active_peers{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"}",
            report->member_id, list->members[i]->id);
        if (client_metrics_value(page, link, 0) > 0)
            health->connected_ids[health->n_connected_ids++] = list->members[i]->id;
    }
    return health;
}
