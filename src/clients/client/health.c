#include "client/health.h"

#include "client/endpoint_conn.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <sys/param.h>

#define SILENCE_MS         500
#define PROBE_URGENT_MS    500  /* while calls wait at a sick member */
#define PROBE_SICK_MS      2000 /* a sick member without calls */
#define PROBE_ROUTINE_MS   5000 /* a well member with calls */
#define STREAM_PATIENCE_MS 3000

static uint64_t now_of(const struct endpoint_conn *conn)
{
    return io_loop_now_ms(conn->hub->loop);
}

static void set_sick(struct endpoint_conn *conn, enum health_state state)
{
    if (conn->health.state == HEALTH_WELL)
        conn->health.sick_since_ms = now_of(conn);
    conn->health.state = state;
    hub_touch(conn->hub);
}

/* ---- what calls show -------------------------------------------------------------------- */

void health_note_call(struct endpoint_conn *conn)
{
    if (!conn->health.asked_ms)
        conn->health.asked_ms = now_of(conn);
}

void health_note_input(struct endpoint_conn *conn)
{
    struct health *self = &conn->health;
    self->asked_ms = 0;
    self->heard = true;
    if (self->state == HEALTH_SILENT)
        self->state = HEALTH_SICK;
}

void health_note_end(struct endpoint_conn *conn, enum grpc_status status)
{
    if (conn->health.state == HEALTH_WELL &&
        (status == GRPC_UNAVAILABLE || status == GRPC_DEADLINE_EXCEEDED))
        set_sick(conn, HEALTH_SICK);
}

bool health_declined(enum grpc_status status, struct bytes text)
{
    return status == GRPC_UNAVAILABLE && bytes_equal(text, bytes_str(err_text(ERR_DECLINED)));
}

/* ---- probes ----------------------------------------------------------------------------- */

static void on_answer(void *ctx, struct rpc_client_call *call, struct bytes message)
{
    struct endpoint_conn *conn = ctx;
    enum { NOT_SERVING = 2 };
    static const uint8_t not_serving[] = {HEALTH_ANSWER_FIELD_STATUS << 3 | WIRE_VARINT,
                                          NOT_SERVING};
    conn->health.not_serving = bytes_equal(message, bytes_of(not_serving, sizeof(not_serving)));
}

/* Other errors than Unavailable come from a server that runs, but has no health service for us. */
static void on_closed(void *ctx, struct rpc_client_call *call, enum grpc_status status,
                      struct bytes text)
{
    struct endpoint_conn *conn = ctx;
    struct health *self = &conn->health;
    self->probe = NULL;
    if (status == GRPC_UNAVAILABLE || self->not_serving) {
        self->found_sick_ms = now_of(conn);
        set_sick(conn, HEALTH_SICK);
    } else {
        self->found_well_ms = now_of(conn);
        self->state = HEALTH_WELL;
        hub_touch(conn->hub);
    }
}

static void probe(struct endpoint_conn *conn, uint64_t now_ms)
{
    static const struct rpc_client_call_handler handler = {.message = on_answer,
                                                           .closed = on_closed};
    const struct http_header needs_leader = {BYTES_LIT("hasleader"), BYTES_LIT("true")};
    const struct rpc_client_start start = {.path = BYTES_LIT("/grpc.health.v1.Health/Check"),
                                           .metadata = &needs_leader,
                                           .metadata_count = 1,
                                           .timeout_ms = UINT64_MAX};
    const struct bytes request = BYTES_NONE;
    struct health *self = &conn->health;
    self->probed_ms = now_ms;
    if (!err_ok(rpc_client_call_start(conn->rpc, &start, &handler, conn, &self->probe)))
        return;
    self->heard = self->not_serving = false;
    rpc_client_call_send(self->probe, &request, 1, true);
    rpc_client_ping(conn->rpc);
}

/* Calls on a used-up connection count for its successor, because only that can send probes. */
static bool has_calls(const struct endpoint_conn *conn)
{
    if (rpc_client_open_count(conn->rpc) > (conn->health.probe != NULL))
        return true;
    LIST_FOREACH (node, &conn->hub->conns) {
        const struct endpoint_conn *other = LIST_ENTRY(node, struct endpoint_conn, hub_node);
        if (other->number == conn->number && other->state == ENDPOINT_CONN_USED_UP)
            return true;
    }
    return false;
}

/* When the next probe is sent, or the present one counts as unanswered. */
static uint64_t due_ms(const struct endpoint_conn *conn, bool urgent)
{
    const struct health *self = &conn->health;
    if (self->probe && self->heard)
        return UINT64_MAX;
    if (self->probe)
        return has_calls(conn) || self->state != HEALTH_SILENT
                   ? MAX(self->probed_ms, self->found_sick_ms) + SILENCE_MS
                   : UINT64_MAX;
    if (self->state != HEALTH_WELL)
        return MAX(self->probed_ms, self->sick_since_ms) +
               (urgent ? PROBE_URGENT_MS : PROBE_SICK_MS);
    if (urgent)
        return self->probed_ms + PROBE_URGENT_MS;
    if (self->asked_ms)
        return MAX(self->probed_ms, self->asked_ms) + SILENCE_MS;
    return has_calls(conn) ? MAX(self->probed_ms, conn->up_ms) + PROBE_ROUTINE_MS : UINT64_MAX;
}

static void check(struct endpoint_conn *conn, bool urgent, uint64_t now_ms)
{
    if (now_ms >= due_ms(conn, urgent)) {
        if (conn->health.probe) {
            conn->health.found_sick_ms = now_ms;
            set_sick(conn, HEALTH_SILENT);
        } else {
            probe(conn, now_ms);
        }
    }
    hub_wake_at(conn->hub, due_ms(conn, urgent));
}

bool health_check_all(struct hub *hub, uint64_t now_ms)
{
    bool any_sick = false, urgent = false;
    LIST_FOREACH (node, &hub->conns) {
        const struct endpoint_conn *conn = LIST_ENTRY(node, struct endpoint_conn, hub_node);
        if (endpoint_conn_usable(conn) && conn->health.state != HEALTH_WELL) {
            any_sick = true;
            urgent |= has_calls(conn);
        }
    }
    LIST_FOREACH (node, &hub->conns) {
        struct endpoint_conn *conn = LIST_ENTRY(node, struct endpoint_conn, hub_node);
        if (endpoint_conn_usable(conn))
            check(conn, urgent, now_ms);
    }
    return any_sick;
}

bool health_prefers(const struct endpoint_conn *other, const struct endpoint_conn *conn,
                    bool stream)
{
    const struct health *well = &other->health, *sick = &conn->health;
    return sick->state != HEALTH_WELL && well->state == HEALTH_WELL &&
           sick->sick_since_ms <= well->found_well_ms &&
           well->found_well_ms <= sick->found_sick_ms &&
           (!stream || sick->found_sick_ms >= sick->sick_since_ms + STREAM_PATIENCE_MS);
}
