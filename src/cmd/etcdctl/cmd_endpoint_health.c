#include "etcdctl/endpoint.h"

#include "base/clock.h"
#include "base/duration.h"
#include "tool/table.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <string.h>

struct health {
    const struct endpoint_answer *answer;
    const char *endpoint;
    const char *took;
    const char *error;   /* "": healthy */
    uint64_t cluster_id; /* 0: not known */
};

struct check {
    struct endpoint_round round;
    struct health *healths; /* in order of arrival */
    unsigned count;
};

/* ---- asking ----------------------------------------------------------------------------- */

static void conclude(struct endpoint_answer *answer, const char *error,
                     const Etcdserverpb__ResponseHeader *header)
{
    struct check *check = LIST_ENTRY(answer->round, struct check, round);
    struct arena *arena = &answer->round->ctl->arena;
    char took[DURATION_TEXT_MAX];
    (void)duration_text((int64_t)answer->took_ns, took);
    check->healths[check->count++] = (struct health){
        .answer = answer,
        .endpoint = answer->endpoint,
        .took = arena_copy_str(arena, bytes_str(took)),
        .error = error,
        .cluster_id = header ? header->cluster_id : 0,
    };
    endpoint_over(answer);
}

static const char *alarm_name(Etcdserverpb__AlarmType alarm)
{
    switch (alarm) {
    case ETCDSERVERPB__ALARM_TYPE__NOSPACE:
        return "NOSPACE ";
    case ETCDSERVERPB__ALARM_TYPE__CORRUPT:
        return "CORRUPT ";
    case ETCDSERVERPB__ALARM_TYPE__NONE:
    case _ETCDSERVERPB__ALARM_TYPE_IS_INT_SIZE:
        break;
    }
    return "UNKNOWN ";
}

static void on_alarms(void *ctx, const struct client_result *result)
{
    struct endpoint_answer *answer = ctx;
    struct arena *arena = &answer->round->ctl->arena;
    const Etcdserverpb__AlarmResponse *alarms =
        (const Etcdserverpb__AlarmResponse *)result->response;
    const char *error = "";
    if (result->status != GRPC_OK) {
        conclude(answer, "Unable to fetch the alarm list", NULL);
        return;
    }
    for (size_t i = 0; i < alarms->n_alarms; i++)
        error = arena_printf(arena, "%s%s", *error ? error : "Active Alarm(s): ",
                             alarm_name(alarms->alarms[i]->alarm));
    /* The read may have been denied, and etcd 3.4 names no cluster with its alarms. */
    const Etcdserverpb__RangeResponse *range = (const void *)answer->result.response;
    conclude(answer, error, range ? range->header : alarms->header);
}

static void on_range(void *ctx, const struct client_result *result)
{
    static const Etcdserverpb__AlarmRequest alarms = ETCDSERVERPB__ALARM_REQUEST__INIT;
    struct endpoint_answer *answer = ctx;
    answer->took_ns = clock_mono_ns() - answer->begun_ns;
    answer->result = *result;
    /* Who may not read has been heard all the same. */
    if (result->status == GRPC_OK || result->status == GRPC_PERMISSION_DENIED)
        endpoint_ask(answer, &client_maintenance_alarm, &alarms.base, on_alarms);
    else
        conclude(answer, ctl_error_text(answer->round->ctl, result), NULL);
}

/* ---- telling ---------------------------------------------------------------------------- */

static void warn_of_other_clusters(const struct check *self)
{
    const struct health *first = NULL;
    for (unsigned i = 0; i < self->count; i++) {
        const struct health *health = &self->healths[i];
        if (!health->cluster_id)
            continue;
        first = first ?: health;
        if (health->cluster_id != first->cluster_id)
            (void)fprintf(stderr,
                          "Warning: %s and %s belong to different clusters (%" PRIx64
                          " and %" PRIx64 ")\n",
                          first->endpoint, health->endpoint, first->cluster_id, health->cluster_id);
    }
}

static void print_simple(const struct check *self)
{
    for (unsigned i = 0; i < self->count; i++) {
        const struct health *health = &self->healths[i];
        if (health->answer->is_reported)
            continue;
        if (*health->error)
            (void)fprintf(stderr, "%s is unhealthy: failed to commit proposal: %s\n",
                          health->endpoint, health->error);
        else
            (void)printf("%s is healthy: successfully committed proposal: took = %s\n",
                         health->endpoint, health->took);
    }
}

static void print_as_json(const struct check *self)
{
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_array(&json, NULL);
    for (unsigned i = 0; i < self->count; i++) {
        const struct health *health = &self->healths[i];
        json_begin_object(&json, NULL);
        json_put_text(&json, "endpoint", health->endpoint);
        json_put_bool(&json, "health", !*health->error);
        json_put_text(&json, "took", health->took);
        if (*health->error)
            json_put_text(&json, "error", health->error);
        json_end_object(&json);
    }
    json_end_array(&json);
    json_print_line(&json, stdout);
}

static void print_fields(const struct check *self)
{
    for (unsigned i = 0; i < self->count; i++) {
        const struct health *health = &self->healths[i];
        print_fields_string("Endpoint", health->endpoint);
        (void)printf("\"Health\" : %s\n", *health->error ? "false" : "true");
        (void)printf("\"Took\" : %s\n", health->took);
        (void)printf("\"Error\" : %s\n\n", health->error);
    }
}

static void print_table(struct ctl *ctl, const struct check *self)
{
    static const char *const headers[] = {"ENDPOINT", "HEALTH", "TOOK", "ERROR"};
    struct table_row *rows = ARENA_ARRAY(&ctl->arena, struct table_row, self->count);
    for (unsigned i = 0; i < self->count; i++) {
        const struct health *health = &self->healths[i];
        rows[i] = (struct table_row){
            {health->endpoint, *health->error ? "false" : "true", health->took, health->error}};
    }
    table_print(stdout, &(struct table){headers, COUNT(headers), rows, self->count});
}

static int print_health(struct ctl *ctl, const struct check *self)
{
    switch (ctl->format) {
    case FORMAT_SIMPLE:
        print_simple(self);
        return CTL_OK;
    case FORMAT_JSON:
        print_as_json(self);
        return CTL_OK;
    case FORMAT_FIELDS:
        print_fields(self);
        return CTL_OK;
    case FORMAT_TABLE:
        print_table(ctl, self);
        return CTL_OK;
    case FORMAT_PROTOBUF:
        return ctl_format_unsupported(ctl);
    }
    return CTL_ERROR;
}

int command_run_endpoint_health(struct ctl *ctl, const void *options, struct strings args)
{
    struct check check = {0};
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = field_of_bytes(BYTES_LIT("health"));
    int code = endpoint_round_begin(ctl, options, &check.round);
    if (code)
        return code;
    check.healths = ARENA_ARRAY(&ctl->arena, struct health, check.round.count);
    io_loop_refresh(ctl->loop);
    for (unsigned i = 0; i < check.round.count; i++)
        endpoint_ask(&check.round.answers[i], &client_kv_range, &range.base, on_range);
    endpoint_wait(&check.round);
    for (unsigned i = 0; i < check.round.count; i++)
        if (check.round.answers[i].result.local)
            endpoint_log_failure(&check.round.answers[i], &client_kv_range);
    warn_of_other_clusters(&check);
    code = print_health(ctl, &check);
    for (unsigned i = 0; i < check.count && !code; i++)
        if (*check.healths[i].error) {
            (void)fflush(stdout);
            code = check.healths[i].answer->is_reported ? CTL_ERROR
                                                        : ctl_fail(CTL_ERROR, "unhealthy cluster");
        }
    return code;
}
