#include "status/parts.h"

#include "api/examine.h"
#include "base/array.h"
#include "base/chronicle.h"
#include "base/clock.h"
#include "base/etcd_version.h"
#include "base/metrics.h"

#include <inttypes.h>

static const char *const shown_prefixes[] = {
    "coracle_",
    "etcd_debugging_mvcc_compact_revision",
    "etcd_debugging_mvcc_current_revision",
    "etcd_debugging_mvcc_db_compaction_last",
    "etcd_debugging_mvcc_keys_total",
    "etcd_debugging_mvcc_slow_watcher_total",
    "etcd_debugging_mvcc_watch",
    "etcd_mvcc_db_total_size",
    "etcd_network_active_peers",
    "etcd_network_peer_round_trip_time_seconds",
    "etcd_server_quota_backend_bytes",
    "process_resident_memory_bytes",
    "process_start_time_seconds",
};

static bool is_shown(const struct metric *metric)
{
    for (size_t i = 0; i < COUNT(shown_prefixes); i++)
        if (bytes_has_prefix(bytes_str(metric->name), bytes_str(shown_prefixes[i])))
            return true;
    return false;
}

static void put_metric(struct json_writer *json, const struct metric *metric)
{
    const struct metric_reading reading = metric_read(metric);
    json_begin_object(json, NULL);
    json_put_text(json, "name", metric->name);
    json_put_text(json, "labels", metric->labels ? metric->labels : "");
    if (metric->kind == METRIC_HISTOGRAM) {
        json_put_number(json, "sum", "%" PRIu64 "e-9", reading.sum_ns);
        json_put_uint(json, "count", reading.count);
    } else {
        double scale = metric->scale != 0 ? metric->scale : 1;
        json_put_number(json, "value", "%.16g", (double)reading.value * scale);
    }
    json_end_object(json);
}

static void put_metrics(struct json_writer *json)
{
    metrics_collect();
    struct metrics_list list AUTO(metrics_unlock) = metrics_lock();
    json_begin_array(json, "metrics");
    for (size_t i = 0; i < list.count; i++)
        if (is_shown(list.all[i]) && !list.all[i]->put_series)
            put_metric(json, list.all[i]);
    json_end_array(json);
}

static void put_members(struct json_writer *json, const struct membership *members)
{
    json_begin_array(json, "members");
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        json_begin_object(json, NULL);
        json_put_quoted(json, "id", "%" PRIx64, member->id);
        json_put_bool(json, "learner", member->learner);
        json_put_texts(json, "client_urls", member->client_urls.items, member->client_urls.count);
        json_put_texts(json, "peer_urls", member->peer_urls.items, member->peer_urls.count);
        json_put_text(json, "name", member->name);
        json_end_object(json);
    }
    json_end_array(json);
}

static void put_caller(struct status_reply *reply)
{
    struct json_writer *json = &reply->json;
    bool enabled = reply->view->auth.enabled;
    json_put_bool(json, "auth_enabled", enabled);
    json_put_string(json, "user", enabled ? reply->caller->name : BYTES_NONE);
    json_put_bool(json, "is_root", status_reply_is_root(reply));
    json_put_bool(json, "gateway", reply->request->front->config.gateway);
}

err status_report_put(struct status_reply *reply)
{
    const struct replica_view *view = reply->view;
    struct json_writer *json = &reply->json;
    uint64_t unapplied =
        view->commit_index > view->applied_index ? view->commit_index - view->applied_index : 0;
    json_begin_object(json, NULL);
    json_put_text(json, "version", ETCD_VERSION);
    json_put_quoted(json, "cluster_id", "%" PRIx64, view->cluster_id);
    json_put_quoted(json, "history_id", "%" PRIu64, view->history_id);
    json_put_quoted(json, "member_id", "%" PRIx64, view->member_id);
    json_put_quoted(json, "leader_id", "%" PRIx64, view->leader_id);
    json_put_uint(json, "term", view->term);
    json_put_uint(json, "unapplied", unapplied);
    json_put_uint(json, "now_ms", clock_wall_ns() / NS_PER_MS);
    json_put_uint(json, "monotonic_ms", clock_mono_ms());
    json_put_uint(json, "event_count", chronicle_count());
    json_put_bool(json, "behind", view->is_behind);
    put_caller(reply);
    put_members(json, view->members);
    const Coraclepb__HealthResponse health = examine_health(view, &reply->request->arena);
    json->form = WIRE_JSON_GATEWAY;
    json_put_message(json, "health", &health.base);
    json->form = WIRE_JSON_GO;
    put_metrics(json);
    json_end_object(json);
    return OK;
}
