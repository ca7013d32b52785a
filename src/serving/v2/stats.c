/* The counters of the v2 API and the pages that show them. They count since the process began. */
#include "v2/v2_internal.h"

#include "base/clock.h"
#include "base/metrics.h"
#include "peer/statistics.h"
#include "state/ids.h"
#include "wire/json_writer.h"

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
    struct json_writer json = json_writer_of(&body);
    json_begin_object(&json, NULL);
    for (unsigned i = 0; i <= V2_WATCHERS; i++)
        json_put_int(&json, names[i], metric_read(&counts[i]).value);
    json_end_object(&json);
    answer(request, 200, &body, json.failure);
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
static void put_appends(struct json_writer *json, enum append_direction way, uint64_t now_ms)
{
    const struct append_statistics appends = statistics_of_appends(way, now_ms);
    bool sends = way == APPENDS_SENT;
    json_put_uint(json, sends ? "sendAppendRequestCnt" : "recvAppendRequestCnt", appends.count);
    if (!appends.count_per_s)
        return;
    json_put_uint(json, sends ? "sendPkgRate" : "recvPkgRate", appends.count_per_s);
    json_put_uint(json, sends ? "sendBandwidthRate" : "recvBandwidthRate", appends.bytes_per_s);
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
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "name", own ? own->name : "");
    json_put_text(&json, "startTime", time_text(started, since));
    put_appends(&json, APPENDS_RECEIVED, now_ms);
    put_appends(&json, APPENDS_SENT, now_ms);
    json_put_text(&json, "id", id_text(view->member_id, id));
    json_put_text(&json, "state",
                  view->leader_id == view->member_id ? "StateLeader"
                  : view->leader_id                  ? "StateFollower"
                                                     : "StateCandidate");
    json_begin_object(&json, "leaderInfo");
    json_put_text(&json, "leader", id_text(view->leader_id, leader));
    json_put_quoted(&json, "uptime", "%" PRIu64 ".%03" PRIu64 "s", up_ms / 1000, up_ms % 1000);
    json_put_text(&json, "startTime",
                  time_text((time_t)((clock_wall_ns() / 1000000 - up_ms) / 1000), since));
    json_end_object(&json);
    json_end_object(&json);
    return json.failure;
}

static void serve_self(struct request *request, struct bytes request_body)
{
    struct buf body;
    buf_init(&body, 65536);
    err e = put_self(request, &body);
    answer(request, 200, &body, e);
}

static void put_follower(struct request *request, uint64_t member_id, struct json_writer *json)
{
    char id[ID_TEXT_MAX];
    const char *to = arena_printf(&request->arena, "To=\"%s\"", id_text(member_id, id));
    const struct peer_statistics peer = statistics_of_peer(member_id);
    int64_t failures = read_series("etcd_network_peer_sent_failures_total", to).value;
    json_begin_object(json, id);
    json_begin_object(json, "latency");
    json_put_number(json, "current", "%f", peer.current_ms);
    json_put_number(json, "average", "%f", peer.average_ms);
    json_put_number(json, "standardDeviation", "%f", peer.deviation_ms);
    json_put_number(json, "minimum", "%f", peer.minimum_ms);
    json_put_number(json, "maximum", "%f", peer.maximum_ms);
    json_end_object(json);
    json_begin_object(json, "counts");
    json_put_int(json, "fail", failures);
    json_put_uint(json, "success", peer.appends_sent);
    json_end_object(json);
    json_end_object(json);
}

static err put_leader(struct request *request, const struct replica_view *view, struct buf *out)
{
    char id[ID_TEXT_MAX];
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "leader", id_text(view->member_id, id));
    json_begin_object(&json, "followers");
    for (size_t i = 0; i < view->members->count; i++)
        if (view->members->members[i].id != view->member_id)
            put_follower(request, view->members->members[i].id, &json);
    json_end_object(&json);
    json_end_object(&json);
    return json.failure;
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
