/* The counters of the v2 API and the pages that show them. They count since the process began. */
#include "v2/v2_internal.h"

#include "base/clock.h"
#include "base/metrics.h"
#include "peer/statistics.h"
#include "state/ids.h"
#include "wire/json.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <time.h>

/* Updated by any front's thread. */
#define COUNTER(name_, help_, labels_)      \
    {.name = "etcd_debugging_store_" name_, \
     .help = help_,                         \
     .kind = METRIC_COUNTER,                \
     .labels = labels_}
#define ACTION(which, does, action)                                                 \
    [V2_##which##_SUCCESS] =                                                        \
        COUNTER(does "_total", "Successful v2 requests.", "action=\"" action "\""), \
    [V2_##which##_FAIL] =                                                           \
        COUNTER(does "_failed_total", "Failed v2 requests.", "action=\"" action "\"")
static struct metric counts[V2_COUNTS] = {
    ACTION(GETS, "reads", "get"),
    ACTION(SETS, "writes", "set"),
    ACTION(DELETE, "writes", "delete"),
    ACTION(UPDATE, "writes", "update"),
    ACTION(CREATE, "writes", "create"),
    ACTION(SWAP, "writes", "compareAndSwap"),
    ACTION(COMPARE_DELETE, "writes", "compareAndDelete"),
    [V2_EXPIRE_COUNT] = COUNTER("expires_total", "Keys of the v2 API that expired.", NULL),
    [V2_WATCHERS] = {.name = "etcd_debugging_store_watchers",
                     .help = "Requests of the v2 API that wait for a change.",
                     .kind = METRIC_GAUGE},
    [V2_WATCH_REQUESTS] =
        COUNTER("watch_requests_total", "Requests of the v2 API that wait, since the start.", NULL),
};

void v2_metrics_init(void)
{
    for (unsigned i = 0; i < V2_COUNTS; i++)
        metric_register(&counts[i]);
}

static const char *const names[V2_WATCHERS + 1] = {
    [V2_GETS_SUCCESS] = "getsSuccess",
    [V2_GETS_FAIL] = "getsFail",
    [V2_SETS_SUCCESS] = "setsSuccess",
    [V2_SETS_FAIL] = "setsFail",
    [V2_DELETE_SUCCESS] = "deleteSuccess",
    [V2_DELETE_FAIL] = "deleteFail",
    [V2_UPDATE_SUCCESS] = "updateSuccess",
    [V2_UPDATE_FAIL] = "updateFail",
    [V2_CREATE_SUCCESS] = "createSuccess",
    [V2_CREATE_FAIL] = "createFail",
    [V2_SWAP_SUCCESS] = "compareAndSwapSuccess",
    [V2_SWAP_FAIL] = "compareAndSwapFail",
    [V2_COMPARE_DELETE_SUCCESS] = "compareAndDeleteSuccess",
    [V2_COMPARE_DELETE_FAIL] = "compareAndDeleteFail",
    [V2_EXPIRE_COUNT] = "expireCount",
    [V2_WATCHERS] = "watchers",
};

void v2_count(enum v2_count which, int by)
{
    metric_add(&counts[which], by);
}

void v2_count_action(enum v2_action action, bool success)
{
    static const enum v2_count of[] = {[V2_GET] = V2_GETS_SUCCESS,
                                       [V2_SET] = V2_SETS_SUCCESS,
                                       [V2_CREATE] = V2_CREATE_SUCCESS,
                                       [V2_UPDATE] = V2_UPDATE_SUCCESS,
                                       [V2_DELETE] = V2_DELETE_SUCCESS,
                                       [V2_COMPARE_AND_SWAP] = V2_SWAP_SUCCESS,
                                       [V2_COMPARE_AND_DELETE] = V2_COMPARE_DELETE_SUCCESS};
    if (action == V2_EXPIRE)
        v2_count(V2_EXPIRE_COUNT, 1);
    else
        v2_count((enum v2_count)(of[action] + !success), 1);
}

static void answer(struct request *request, unsigned status, struct buf *body, err e)
{
    http_response(request->exchange, e.code ? 500 : status, "application/json", buf_bytes(body));
    request->state = REQUEST_ANSWERED;
    buf_done(body);
}

static void serve_store(struct request *request, struct bytes request_body)
{
    struct buf body;
    buf_init(&body, 4096);
    err e = buf_append(&body, BYTES_LIT("{"));
    for (unsigned i = 0; i <= V2_WATCHERS && err_ok(e); i++)
        e = v2_put_number(&body, names[i], metric_read(&counts[i]).value);
    if (err_ok(e))
        e = buf_append(&body, BYTES_LIT("}"));
    answer(request, 200, &body, e);
}

/* ── /v2/stats/self, /v2/stats/leader ───────────────────────────────────────────────────────── */

#define TIME_TEXT_MAX 40

/* Zero if there is no such series. NULL matches any labels. */
static struct metric_reading read_series(const char *name, const char *labels)
{
    struct metrics_list list AUTO(metrics_unlock) = metrics_lock();
    for (size_t i = 0; i < list.count; i++) {
        const struct metric *at = list.all[i];
        if (strcmp(at->name, name) == 0 &&
            (!labels || (at->labels && strcmp(at->labels, labels) == 0)))
            return metric_read(at);
    }
    return (struct metric_reading){0};
}

/* As RFC 3339 in UTC. */
static const char *time_text(time_t seconds, char text[TIME_TEXT_MAX])
{
    struct tm parts;
    if (!gmtime_r(&seconds, &parts) ||
        strftime(text, TIME_TEXT_MAX, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
        text[0] = '\0';
    return text;
}

/* As in etcd, the rates are left out while they are zero. */
static err put_appends(const char *prefix, struct append_statistics appends, struct buf *out)
{
    TRY(buf_printf(out, ",\"%sAppendRequestCnt\":%" PRIu64, prefix, appends.count));
    if (!appends.count_per_s)
        return OK;
    return buf_printf(out, ",\"%sPkgRate\":%" PRIu64 ",\"%sBandwidthRate\":%" PRIu64, prefix,
                      appends.count_per_s, prefix, appends.bytes_per_s);
}

static err put_self(struct request *request, struct buf *out)
{
    const struct replica_view *view = front_view(request->front);
    const struct member *own = membership_find(view->members, view->member_id);
    char id[ID_TEXT_MAX], leader[ID_TEXT_MAX], since[TIME_TEXT_MAX];
    uint64_t now_ms = io_loop_now_ms(request->front->config.loop);
    time_t started = (time_t)read_series("process_start_time_seconds", NULL).value;
    uint64_t up_ms =
        view->leader_id && now_ms > view->leader_since_ms ? now_ms - view->leader_since_ms : 0;
    TRY(buf_append(out, BYTES_LIT("{\"name\":")));
    TRY(wire_json_write_string(bytes_str(own ? own->name : ""), WIRE_JSON_GO, out));
    TRY(buf_printf(out, ",\"startTime\":\"%s\"", time_text(started, since)));
    TRY(put_appends("recv", statistics_of_appends(APPENDS_RECEIVED, now_ms), out));
    TRY(put_appends("send", statistics_of_appends(APPENDS_SENT, now_ms), out));
    return buf_printf(out,
                      ",\"id\":\"%s\",\"state\":\"%s\",\"leaderInfo\":{\"leader\":\"%s\","
                      "\"uptime\":\"%llu.%03llus\",\"startTime\":\"%s\"}}",
                      id_text(view->member_id, id),
                      view->leader_id == view->member_id ? "StateLeader"
                      : view->leader_id                  ? "StateFollower"
                                                         : "StateCandidate",
                      id_text(view->leader_id, leader), (unsigned long long)(up_ms / 1000),
                      (unsigned long long)(up_ms % 1000),
                      time_text((time_t)((clock_wall_ns() / 1000000 - up_ms) / 1000), since));
}

static void serve_self(struct request *request, struct bytes request_body)
{
    struct buf body;
    buf_init(&body, 65536);
    err e = put_self(request, &body);
    answer(request, 200, &body, e);
}

static err put_follower(struct request *request, uint64_t member_id, struct buf *out)
{
    char id[ID_TEXT_MAX];
    const char *to = arena_printf(&request->arena, "To=\"%s\"", id_text(member_id, id));
    const struct peer_statistics peer = statistics_of_peer(member_id);
    int64_t failures = read_series("etcd_network_peer_sent_failures_total", to).value;
    return buf_printf(out,
                      "\"%s\":{\"latency\":{\"current\":%f,\"average\":%f,\"standardDeviation\":%f,"
                      "\"minimum\":%f,\"maximum\":%f},\"counts\":{\"fail\":%lld,\"success\":%llu}}",
                      id, peer.current_ms, peer.average_ms, peer.deviation_ms, peer.minimum_ms,
                      peer.maximum_ms, (long long)failures, (unsigned long long)peer.appends_sent);
}

static err put_leader(struct request *request, const struct replica_view *view, struct buf *out)
{
    char id[ID_TEXT_MAX];
    TRY(buf_printf(out, "{\"leader\":\"%s\",\"followers\":{", id_text(view->member_id, id)));
    for (size_t i = 0, listed = 0; i < view->members->count; i++) {
        if (view->members->members[i].id == view->member_id)
            continue;
        TRY(buf_append(out, listed++ ? BYTES_LIT(",") : BYTES_NONE));
        TRY(put_follower(request, view->members->members[i].id, out));
    }
    return buf_append(out, BYTES_LIT("}}"));
}

static void serve_leader(struct request *request, struct bytes request_body)
{
    const struct replica_view *view = front_view(request->front);
    bool leads = view->leader_id == view->member_id;
    struct buf body;
    buf_init(&body, 65536);
    err e = leads ? put_leader(request, view, &body)
                  : buf_append(&body, BYTES_LIT("{\"message\":\"not current leader\"}"));
    answer(request, leads ? 200 : 403, &body, e);
}

static const struct page pages[] = {
    {.path = "/v2/stats/self",
     .serve = serve_self,
     .rule = AUTH_RULE_IDENTIFIED,
     .for_v2 = true,
     .allow = "GET"},
    {.path = "/v2/stats/store",
     .serve = serve_store,
     .rule = AUTH_RULE_IDENTIFIED,
     .for_v2 = true,
     .allow = "GET"},
    {.path = "/v2/stats/leader",
     .serve = serve_leader,
     .rule = AUTH_RULE_IDENTIFIED,
     .for_v2 = true,
     .allow = "GET"},
    {0},
};

const struct service v2_stats_service = {
    .pages = pages,
    .register_metrics = v2_metrics_init,
};
