#include "status/report.h"

#include "api/maintenance.h"
#include "base/clock.h"
#include "base/etcd_version.h"
#include "base/metrics.h"
#include "wire/json.h"

#include <inttypes.h>

static const char *const shown_prefixes[] = {
    "coracle_",
    "etcd_debugging_mvcc_compact_revision",
    "etcd_debugging_mvcc_current_revision",
    "etcd_debugging_mvcc_db_compaction_last",
    "etcd_debugging_mvcc_keys_total",
    "etcd_debugging_mvcc_slow_watcher_total",
    "etcd_debugging_mvcc_watch",
    "etcd_disk_wal_fsync_duration_seconds",
    "etcd_mvcc_db_total_size",
    "etcd_network_active_peers",
    "etcd_network_peer_round_trip_time_seconds",
    "etcd_server_quota_backend_bytes",
    "etcd_server_request_duration_seconds",
    "grpc_server_handled_total",
    "grpc_server_started_total",
    "process_resident_memory_bytes",
    "process_start_time_seconds",
};

static bool is_shown(const struct metric *metric)
{
    /* Most series count a method's answers with a code that has never occurred. */
    if (metric->kind == METRIC_COUNTER && atomic_load(&metric->value) == 0)
        return false;
    for (size_t i = 0; i < sizeof(shown_prefixes) / sizeof(shown_prefixes[0]); i++)
        if (bytes_has_prefix(bytes_str(metric->name), bytes_str(shown_prefixes[i])))
            return true;
    return false;
}

static const char *comma(size_t index)
{
    return index ? "," : "";
}

static err put_string(struct buf *out, const char *before, const char *text)
{
    TRY(buf_append(out, bytes_str(before)));
    return wire_json_write_string(bytes_str(text), WIRE_JSON_GO, out);
}

static err put_metric(struct buf *out, const struct metric *metric)
{
    TRY(put_string(out, "{\"name\":", metric->name));
    TRY(put_string(out, ",\"labels\":", metric->labels ? metric->labels : ""));
    if (metric->kind != METRIC_HISTOGRAM) {
        double scale = metric->scale != 0 ? metric->scale : 1;
        return buf_printf(out, ",\"value\":%.16g}", (double)atomic_load(&metric->value) * scale);
    }
    TRY(buf_printf(out, ",\"sum\":%" PRIu64 "e-9,\"bounds\":[", atomic_load(&metric->sum_ns)));
    for (unsigned i = 0; i < metric->bucket_count; i++)
        TRY(buf_printf(out, "%s%g", comma(i), metric_bucket_bound(metric, i)));
    TRY(buf_printf(out, "],\"buckets\":["));
    for (unsigned i = 0; i <= metric->bucket_count; i++)
        TRY(buf_printf(out, "%s%" PRIu64, comma(i), atomic_load(&metric->buckets[i])));
    return buf_printf(out, "]}");
}

static err put_metrics(struct buf *out)
{
    struct metrics_page page AUTO(metrics_page_done);
    metrics_page_begin(&page);
    for (size_t i = 0, shown = 0; i < page.count; i++) {
        if (!is_shown(page.all[i]))
            continue;
        TRY(buf_append(out, bytes_str(comma(shown++))));
        TRY(put_metric(out, page.all[i]));
    }
    return OK;
}

static err put_members(struct buf *out, const struct membership *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        const struct text_list *urls =
            member->client_urls.count ? &member->client_urls : &member->peer_urls;
        TRY(buf_printf(out, "%s{\"id\":\"%" PRIx64 "\",\"learner\":%s,\"urls\":[", comma(i),
                       member->id, member->learner ? "true" : "false"));
        for (size_t u = 0; u < urls->count; u++)
            TRY(put_string(out, comma(u), urls->items[u]));
        TRY(put_string(out, "],\"name\":", member->name));
        TRY(buf_printf(out, "}"));
    }
    return OK;
}

static err put_alarms(struct buf *out, const struct alarms *alarms)
{
    char type[ALARM_TEXT_BYTES];
    for (size_t i = 0; i < alarms->count; i++)
        TRY(buf_printf(out, "%s{\"member_id\":\"%" PRIx64 "\",\"type\":\"%s\"}", comma(i),
                       alarms->items[i].member_id, alarm_text(alarms->items[i].type, type)));
    return OK;
}

err status_report_put(const struct replica_view *view, struct buf *out)
{
    uint64_t unapplied =
        view->commit_index > view->applied_index ? view->commit_index - view->applied_index : 0;
    TRY(put_string(out, "{\"version\":", ETCD_VERSION));
    TRY(buf_printf(out, ",\"cluster_id\":\"%" PRIx64 "\"", view->cluster_id));
    TRY(buf_printf(out, ",\"member_id\":\"%" PRIx64 "\"", view->member_id));
    TRY(buf_printf(out, ",\"leader_id\":\"%" PRIx64 "\"", view->leader_id));
    TRY(buf_printf(out, ",\"term\":%" PRIu64 ",\"unapplied\":%" PRIu64, view->term, unapplied));
    TRY(buf_printf(out, ",\"now_s\":%" PRIu64, clock_wall_ns() / 1000000000));
    TRY(buf_printf(out, ",\"monotonic_ms\":%" PRIu64, clock_mono_ms()));
    TRY(buf_printf(out, ",\"auth_enabled\":%s", view->auth.enabled ? "true" : "false"));
    TRY(buf_printf(out, ",\"behind\":%s", view->is_behind ? "true" : "false"));
    TRY(buf_printf(out, ",\"members\":["));
    TRY(put_members(out, view->members));
    TRY(buf_printf(out, "],\"alarms\":["));
    TRY(put_alarms(out, view->alarms));
    TRY(buf_printf(out, "],\"metrics\":["));
    TRY(put_metrics(out));
    return buf_printf(out, "]}");
}
