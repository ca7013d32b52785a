/* /health, /livez, /readyz and /identity. A check that reads does what a client's read would do: a
 * barrier for the linearizable one, the view for the serializable one. */
#include "api/maintenance.h"
#include "api/services.h"
#include "base/check.h"
#include "base/metrics.h"
#include "health.pb-c.h"
#include "health/trouble.h"
#include "rpc/http_target.h"
#include "state/alarms.h"
#include "wire/encode.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum check_kind { CHECK_DATA_CORRUPTION, CHECK_SERIALIZABLE, CHECK_LINEARIZABLE, CHECK_LEARNER };
enum { CHECK_COUNT = 4 };

static const char *const check_names[CHECK_COUNT] = {"data_corruption", "serializable_read",
                                                     "linearizable_read", "non_learner"};

static const char not_started[] = "the member has not published its name and client URLs yet";

/* How often a stream of grpc.health.v1 looks whether the status has changed. */
#define STATUS_POLL_MS 1000

struct health {
    bool wanted[CHECK_COUNT];
    bool serializable; /* /health?serializable=true */
    bool verbose;
    bool ready; /* /readyz, else /livez */
    bool single;
    struct bytes query;
};

static struct metric health_success = {.name = "etcd_server_health_success",
                                       .help = "Health checks that passed.",
                                       .kind = METRIC_COUNTER};
static struct metric health_failures = {.name = "etcd_server_health_failures",
                                        .help = "Health checks that failed.",
                                        .kind = METRIC_COUNTER};

/* One set for each check, under /livez and under /readyz. A check counts as good until it runs. */
static struct {
    struct metric good, successes, errors;
} check_metrics[2][CHECK_COUNT];

static void check_metrics_init(bool ready, enum check_kind kind)
{
    const char *type = ready ? "readyz" : "livez";
    char *labels, *success, *error;
    CHECK(asprintf(&labels, "name=\"%s\",type=\"%s\"", check_names[kind], type) > 0);
    CHECK(asprintf(&success, "name=\"%s\",status=\"success\",type=\"%s\"", check_names[kind],
                   type) > 0);
    CHECK(asprintf(&error, "name=\"%s\",status=\"error\",type=\"%s\"", check_names[kind], type) >
          0); /* all three are kept for ever */
    check_metrics[ready][kind].good = (struct metric){.name = "etcd_server_healthcheck",
                                                      .help = "Whether a check passed last time.",
                                                      .kind = METRIC_GAUGE,
                                                      .labels = labels,
                                                      .common.value = 1};
    struct metric total = {.name = "etcd_server_healthchecks_total",
                           .help = "Checks by outcome.",
                           .kind = METRIC_COUNTER};
    total.labels = success;
    check_metrics[ready][kind].successes = total;
    total.labels = error;
    check_metrics[ready][kind].errors = total;
    metric_register(&check_metrics[ready][kind].good);
    metric_register(&check_metrics[ready][kind].successes);
    metric_register(&check_metrics[ready][kind].errors);
}

static void count_check(const struct health *self, enum check_kind kind, bool good)
{
    metric_set(&check_metrics[self->ready][kind].good, good);
    metric_add(good ? &check_metrics[self->ready][kind].successes
                    : &check_metrics[self->ready][kind].errors,
               1);
}

static void register_metrics(void)
{
    check_metrics_init(false, CHECK_SERIALIZABLE);
    for (int k = 0; k < CHECK_COUNT; k++)
        check_metrics_init(true, (enum check_kind)k);
    metric_register(&health_success);
    metric_register(&health_failures);
}

static bool excluded(const struct health *self, const char *name)
{
    struct bytes query = self->query, key, value;
    while (http_query_next(&query, &key, &value))
        if (bytes_equal(key, BYTES_LIT("exclude")) && bytes_equal(value, bytes_str(name)))
            return true;
    return false;
}

/* etcd answers no check before it has published its name and client URLs, and scripts that add
 * members rely on that. While the cluster's version is undecided a member may be unable to publish
 * (request_form_of), so then it is enough that it serves calls. */
static bool has_started(struct front *front)
{
    const struct replica_view *view = front_view(front);
    if (cluster_version_is_decided(view->version))
        return view->is_published;
    return front->admission.ready ||
           replica_view_is_ready(view, io_loop_now_ms(front->config.loop));
}

static bool is_damaged(const struct replica_view *view)
{
    return revlog_is_damaged(view->mvcc->log, NULL);
}

/* Why this member serves no linearizable read now; NULL if only a barrier can tell. */
static const char *sickness_of(const struct replica_view *view)
{
    if (view->log_stalled)
        return "the disk of the write-ahead log stalls";
    if (!view->declines)
        return NULL;
    if (view->disk_full)
        return "the disk is full";
    if (view->store_stalled)
        return "the disk of the store stalls";
    return view->leader_id && view->is_behind ? "the member catches up" : err_text(ERR_NO_LEADER);
}

/* The text of ERR_DECLINED is meant for client libraries, and would mislead a person. */
static const char *barrier_failure(const struct replica_view *view, err e)
{
    if (!err_is(e, ERR_DECLINED))
        return err_text(e);
    return sickness_of(view) ? sickness_of(view) : "the member declines calls";
}

static void respond(struct request *request, unsigned status, const char *type, struct buf *body)
{
    struct http_header headers[] = {{BYTES_LIT("Content-Type"), bytes_str(type)},
                                    {BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")}};
    http_response_begin(request->exchange, status, headers, 2, body->len);
    http_response_body(request->exchange, buf_bytes(body));
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
    buf_done(body);
}

/* ── /health ────────────────────────────────────────────────────────────────────────────────── */

static void health_answer(struct request *request, const char *reason)
{
    bool good = reason[0] == '\0';
    metric_add(good ? &health_success : &health_failures, 1);
    struct buf body;
    buf_init(&body, 4096);
    struct json_writer json = {&body, WIRE_JSON_GATEWAY};
    json_begin_object(&json, NULL);
    json_put_text(&json, "health", good ? "true" : "false");
    json_put_text(&json, "reason", reason);
    json_end_object(&json);
    CHECK(err_ok(good ? json.failure : json_end_line(&json)));
    respond(request, good ? 200 : 503, "text/plain; charset=utf-8", &body);
}

static void health_pass_if_started(struct request *request)
{
    health_answer(request, has_started(request->front) ? "" : not_started);
}

static void health_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = reply->result.error;
    if (e.code)
        health_answer(request, arena_printf(&request->arena, "RANGE ERROR:%s",
                                            barrier_failure(front_view(request->front), e)));
    else
        health_pass_if_started(request);
}

static void health_run(struct request *request, const struct health *self)
{
    const struct replica_view *view = front_view(request->front);
    for (size_t i = 0; i < view->alarms->count; i++) {
        enum alarm_type type = view->alarms->items[i].type;
        char text[ALARM_TEXT_BYTES];
        const char *name = alarm_text(type, text);
        if (type == ALARM_NONE || excluded(self, name))
            continue;
        bool is_known = type == ALARM_NOSPACE || type == ALARM_CORRUPT;
        health_answer(request,
                      arena_printf(&request->arena, "ALARM %s", is_known ? name : "UNKNOWN"));
        return;
    }
    if (view->auth_standing.serves_nobody)
        health_answer(request, err_text(ERR_AUTH_STATE_INCOMPLETE));
    else if (self->serializable)
        health_answer(request, ""); /* a probe of liveness: a restart does not mend a value */
    else if (view->auth_standing.refuses_writes)
        health_answer(request, err_text(ERR_AUTH_REVISION_BEHIND));
    else if (is_damaged(view) && !excluded(self, "CORRUPT"))
        health_answer(request, err_text(ERR_CORRUPT));
    else if (replica_view_awaits_promotion(view))
        health_pass_if_started(request);
    else if (view->leader_id == 0)
        health_answer(request, "RAFT NO LEADER");
    else
        front_read_barrier(request->front, request, health_after_barrier);
}

/* ── /livez, /readyz ────────────────────────────────────────────────────────────────────────── */

static const char *check_failure(const struct replica_view *view, enum check_kind kind,
                                 const char *read_failure)
{
    switch (kind) {
    case CHECK_DATA_CORRUPTION:
        if (alarms_has(view->alarms, ALARM_CORRUPT, 0))
            return "alarm activated: CORRUPT";
        return is_damaged(view) ? err_text(ERR_CORRUPT) : NULL;
    case CHECK_SERIALIZABLE:
        return NULL; /* the view is there, and with it every key */
    case CHECK_LINEARIZABLE:
        if (view->auth_standing.serves_nobody)
            return err_text(ERR_AUTH_STATE_INCOMPLETE);
        if (view->auth_standing.refuses_writes)
            return err_text(ERR_AUTH_REVISION_BEHIND);
        return sickness_of(view) ? sickness_of(view) : read_failure;
    case CHECK_LEARNER:
        return replica_view_awaits_promotion(view) ? "not supported for learner" : NULL;
    }
    return NULL;
}

/* The tracker's verdict. It does not decide /readyz: a member whose store has stalled, for one, may
 * still serve all calls, and a probe that took it away would cause the outage. */
static err put_verdict(struct buf *body, char mark, const struct replica_view *view)
{
    return buf_printf(body, "[%c]healthy failed: the member %s\n", mark,
                      troubles_text(view->troubles));
}

static void verdict_serve(struct request *request, struct bytes request_body)
{
    const struct replica_view *view = front_view(request->front);
    bool good = !troubles_imply(view->troubles, NOT_HEALTHY);
    struct buf body;
    buf_init(&body, 4096);
    err e = good ? buf_append(&body, BYTES_LIT("ok\n")) : put_verdict(&body, '-', view);
    CHECK(err_ok(e));
    respond(request, good ? 200 : 503, "text/plain; charset=utf-8", &body);
}

static void checks_answer(struct request *request, const struct health *self, err barrier)
{
    const struct replica_view *view = front_view(request->front);
    const char *read_failure = has_started(request->front) ? NULL : not_started;
    if (barrier.code)
        read_failure = barrier_failure(view, barrier);
    struct buf body;
    buf_init(&body, 8192);
    err e = OK;
    bool good = true;
    for (int k = 0; k < CHECK_COUNT; k++) {
        if (!self->wanted[k])
            continue;
        bool passed = !check_failure(view, (enum check_kind)k, read_failure);
        count_check(self, (enum check_kind)k, passed);
        good &= passed;
    }
    for (int k = 0; k < CHECK_COUNT && (self->verbose || !good); k++) {
        const char *failure =
            self->wanted[k] ? check_failure(view, (enum check_kind)k, read_failure) : NULL;
        if (!self->wanted[k] || !err_ok(e))
            continue;
        e = failure ? buf_printf(&body, "[-]%s failed: %s\n", check_names[k], failure)
                    : buf_printf(&body, "[+]%s ok\n", check_names[k]);
    }
    /* Where a check fails, it names the trouble itself. */
    bool lists_all = self->verbose && self->wanted[CHECK_LINEARIZABLE] && !self->single;
    if (err_ok(e) && good && lists_all && troubles_imply(view->troubles, NOT_HEALTHY))
        e = put_verdict(&body, '!', view);
    if (err_ok(e))
        e = buf_append(&body, good ? BYTES_LIT("ok\n") : BYTES_LIT("\n"));
    CHECK(err_ok(e));
    respond(request, good ? 200 : 503, "text/plain; charset=utf-8", &body);
}

static void checks_after_barrier(struct request *request, const struct replica_reply *reply)
{
    checks_answer(request, request->data, reply->result.error);
}

static void want_checks(struct health *self, struct bytes path)
{
    bool ready = self->ready = bytes_has_prefix(path, BYTES_LIT("/readyz"));
    struct bytes rest = bytes_skip(path, ready ? 7 : 6);
    self->single = rest.len > 1;
    for (int k = 0; k < CHECK_COUNT; k++) {
        if (self->single)
            self->wanted[k] = bytes_equal(bytes_skip(rest, 1), bytes_str(check_names[k]));
        else
            self->wanted[k] = (ready || k == CHECK_SERIALIZABLE) && !excluded(self, check_names[k]);
    }
}

static void health_serve(struct request *request, struct bytes request_body)
{
    struct health *self = ARENA_NEW(&request->arena, struct health);
    self->query = http_target_query(http_exchange_target(request->exchange));
    struct bytes query = self->query, name, value;
    while (http_query_next(&query, &name, &value)) {
        self->verbose |= bytes_equal(name, BYTES_LIT("verbose"));
        self->serializable |=
            bytes_equal(name, BYTES_LIT("serializable")) && bytes_equal(value, BYTES_LIT("true"));
    }
    if (bytes_equal(request->path, BYTES_LIT("/health"))) {
        health_run(request, self);
        return;
    }
    want_checks(self, request->path);
    request->data = self;
    /* A sick member has failed the check anyway, and its barrier could hang. */
    if (self->wanted[CHECK_LINEARIZABLE] && !sickness_of(front_view(request->front)))
        front_read_barrier(request->front, request, checks_after_barrier);
    else
        checks_answer(request, self, OK);
}

/* ── /identity ──────────────────────────────────────────────────────────────────────────────── */

static err put_identity(struct buf *body, const struct replica_view *view)
{
    const struct member *own = membership_find(view->members, view->member_id);
    TRY(buf_printf(body,
                   "cluster=%" PRIx64 " history=%" PRIx64 " index=%" PRIu64 " member=%" PRIx64,
                   view->cluster_id, view->history_id, view->applied_index, view->member_id));
    for (size_t i = 0; own && i < own->client_urls.count; i++)
        TRY(buf_printf(body, " url=%s", own->client_urls.items[i]));
    return buf_append(body, BYTES_LIT("\n"));
}

static void identity_answer(struct request *request, err barrier)
{
    const struct replica_view *view = front_view(request->front);
    struct buf body;
    buf_init(&body, 0);
    err e = barrier.code ? buf_printf(&body, "%s\n", barrier_failure(view, barrier))
                         : put_identity(&body, view);
    CHECK(err_ok(e));
    respond(request, barrier.code ? 503 : 200, "text/plain; charset=utf-8", &body);
}

static void identity_after_barrier(struct request *request, const struct replica_reply *reply)
{
    identity_answer(request, reply->result.error);
}

/* Only a member with a quorum answers, so its index includes all that its cluster has committed. */
static void identity_serve(struct request *request, struct bytes request_body)
{
    if (front_view(request->front)->leader_id)
        front_read_barrier(request->front, request, identity_after_barrier);
    else
        identity_answer(request, ERR_NO_LEADER);
}

/* ── grpc.health.v1 ─────────────────────────────────────────────────────────────────────────── */

static Grpc__Health__V1__HealthCheckResponse status_of(struct front *front)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    const struct replica_view *view = front_view(front);
    response.status = is_damaged(view) || view->declines
                          ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING
                          : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    return response;
}

static void health_check(struct request *request, const ProtobufCMessage *message)
{
    const Grpc__Health__V1__HealthCheckRequest *check = (const void *)message;
    if (check->service[0]) {
        request_fail_text(request, GRPC_NOT_FOUND, BYTES_LIT("unknown service"));
        return;
    }
    Grpc__Health__V1__HealthCheckResponse response = status_of(request->front);
    request_answer_message(request, &response.base);
}

struct status_stream {
    struct request *request;
    struct io_timer timer;
    Grpc__Health__V1__HealthCheckResponse reported;
};

static void status_report(struct status_stream *self)
{
    struct bytes encoded = wire_encode_arena(&self->reported.base, &self->request->arena);
    request_send(self->request, &encoded, 1);
}

static void status_poll(void *ctx)
{
    struct status_stream *self = ctx;
    struct front *front = self->request->front;
    if (self->request->state == REQUEST_ANSWERED)
        return;
    io_loop_timer_after(front->config.loop, &self->timer, STATUS_POLL_MS);
    front_guard_enter(front);
    Grpc__Health__V1__HealthCheckResponse now = status_of(front);
    if (now.status != self->reported.status) {
        self->reported = now;
        status_report(self);
    }
    front_guard_leave(front);
}

static void status_release(struct request *request)
{
    struct status_stream *self = request->data;
    io_loop_timer_stop(request->front->config.loop, &self->timer);
    free(self);
}

/* The stream stays open until the member stops. */
static void health_watch(struct request *request, const ProtobufCMessage *message)
{
    const Grpc__Health__V1__HealthCheckRequest *check = (const void *)message;
    err e = request_rest(request);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    struct status_stream *self = calloc(1, sizeof(*self));
    CHECK(self);
    *self = (struct status_stream){.request = request, .reported = status_of(request->front)};
    io_timer_init(&self->timer, status_poll, self);
    request->data = self;
    request->release = status_release;
    request->outlives_store = request_outlives_always;
    if (check->service[0])
        self->reported.status =
            GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;
    else
        io_loop_timer_after(request->front->config.loop, &self->timer, STATUS_POLL_MS);
    status_report(self);
    request_forget_message(request);
}

static void health_list(struct request *request, const ProtobufCMessage *message)
{
    Grpc__Health__V1__HealthCheckResponse status = status_of(request->front);
    Grpc__Health__V1__HealthListResponse__StatusesEntry entry =
        GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__STATUSES_ENTRY__INIT;
    entry.key = "";
    entry.value = &status;
    Grpc__Health__V1__HealthListResponse__StatusesEntry *entries[] = {&entry};
    Grpc__Health__V1__HealthListResponse response = GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__INIT;
    response.n_statuses = 1;
    response.statuses = entries;
    request_answer_message(request, &response.base);
}

static const struct page pages[] = {
    {.path = "/health",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/identity",
     .serve = identity_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/livez",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/livez/serializable_read",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz/serializable_read",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz/linearizable_read",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz/data_corruption",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz/healthy",
     .serve = verdict_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {.path = "/readyz/non_learner",
     .serve = health_serve,
     .rule = AUTH_RULE_OPEN,
     .allow = "GET",
     .on_metrics = true},
    {0},
};

static const struct method methods[] = {
    {.name = "Check",
     METHOD_TYPES(grpc__health__v1__health_check_request, grpc__health__v1__health_check_response,
                  AUTH_RULE_OPEN),
     .run = health_check},
    {.name = "List",
     METHOD_TYPES(grpc__health__v1__health_list_request, grpc__health__v1__health_list_response,
                  AUTH_RULE_OPEN),
     .run = health_list},
    {.name = "Watch",
     METHOD_TYPES(grpc__health__v1__health_check_request, grpc__health__v1__health_check_response,
                  AUTH_RULE_OPEN),
     .run = health_watch,
     .server_streams = true},
    {0},
};

const struct service health_service = {
    .name = "grpc.health.v1.Health",
    .methods = methods,
    .pages = pages,
    .register_metrics = register_metrics,
};
