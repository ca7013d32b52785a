/* Puts a front together, and runs its stages on the loop. */
#include "front/front_internal.h"

#include "base/check.h"
#include "base/clock.h"

#include <stdlib.h>

/* How often the loop wakes while calls wait for the member to become ready, or for credit that
 * other fronts hold. */
#define READY_POLL_MS 50

static bool has_work(struct front *self)
{
    return !list_empty(&self->jobs) || admission_next(self);
}

static bool run_input(void *ctx)
{
    struct front *self = ctx;
    self->stage_begin_ns = clock_mono_ns();
    admission_rebalance(self);
    bool more_input = client_conns_read(&self->conns, self->stage_begin_ns);
    to_core_flush(self);
    return more_input;
}

/* Replies have freed credit and added jobs since the input was read. */
static bool run_waiting(void *ctx)
{
    struct front *self = ctx;
    front_guard_enter(self);
    if (self->to_core.holds)
        store_switch_look_for_leader(self);
    calls_admit_waiting(self);
    dispatch_look_for_leader(self);
    jobs_run(self);
    front_guard_leave(self);
    return false;
}

static bool run_output(void *ctx)
{
    struct front *self = ctx;
    front_guard_enter(self);
    bool has_borrowers = window_loans_grant(self);
    bool more = client_conns_write(&self->conns);
    front_guard_leave(self);
    to_core_flush(self);
    admission_report(self);
    admission_take_turns(self);
    large_messages_resume(&self->conns);
    if (self->to_core.holds || !list_empty(&self->awaiting_leader) ||
        !turns_empty(&self->admission.turns) || has_borrowers)
        io_loop_timer_after(self->config.loop, &self->ready_timer, READY_POLL_MS);
    return more || has_work(self); /* asked last, because writing resumes jobs and frees credit */
}

static void poll_ready(void *ctx)
{
    /* The timer only causes a pass, in which run_waiting looks again. */
}

static void enter_guard(void *ctx)
{
    front_guard_enter_fresh(ctx, 0);
}

static void leave_guard(void *ctx)
{
    front_guard_leave(ctx);
}

static void fail_call(struct rpc_call *call, enum grpc_status status, struct bytes text)
{
    struct request *request = rpc_call_data(call);
    struct front *front = request->front;
    front_guard_enter(front);
    request_fail_text(request, status, text);
    front_guard_leave(front);
}

static void conn_closed(struct client_conn *base)
{
    struct front_conn *conn = LIST_ENTRY(base, struct front_conn, base);
    while (!list_empty(&conn->requests))
        LIST_ENTRY(list_pop(&conn->requests), struct request, conn_node)->conn = NULL;
    atomic_fetch_sub(&conn->front->conn_count, 1);
    conn->front->admission.tls_conn_count -= conn->has_tls;
    fetcher_cancel(&conn->fetcher);
    free(conn->audit_address);
    free(conn);
}

static void conn_fetched(struct fetcher *fetcher)
{
    client_conn_has_output(&LIST_ENTRY(fetcher, struct front_conn, fetcher)->base);
}

void front_expect(struct front *self)
{
    atomic_fetch_add(&self->conn_count, 1);
}

void front_accept(struct front *self, int fd, struct tls_session *session, enum front_kind kind)
{
    struct front_conn *conn = calloc(1, sizeof(*conn));
    CHECK(conn);
    conn->front = self;
    conn->kind = kind;
    conn->has_tls = session != NULL;
    self->admission.tls_conn_count += conn->has_tls;
    list_init(&conn->requests);
    turns_conn_init(&conn->turns);
    fetcher_init(&conn->fetcher, &self->fetching, conn_fetched);
    if (client_conns_adopt(&self->conns, &conn->base, fd, session).code) {
        conn_closed(&conn->base);
        return;
    }
    top_host_init(&conn->host, &conn->base.socket);
    audit_connection(conn);
}

static struct rpc_limits front_limits(const struct front_config *config)
{
    struct rpc_limits limits = rpc_limits_default();
    limits.receive_bytes_max = config->max_request_bytes + (512 << 10);
    limits.streams_announced = config->max_concurrent_streams;
    limits.ping_interval_ms = config->keepalive_timeout_ms ? config->keepalive_interval_ms : 0;
    limits.ping_timeout_ms = config->keepalive_timeout_ms;
    limits.ping_policing = true;
    limits.ping_min_ms = config->keepalive_min_ms;
    limits.body_bytes_max = config->max_request_bytes * 2 + (512 << 10);
    limits.arriving_bytes_max = config->bounds->arriving.max_bytes;
    limits.conn_unsent_bytes_max = config->bounds->conn_unread_bytes;
    limits.spare_bytes_max = config->bounds->spare_block_bytes;
    /* One body of the largest size must fit, and a piece more, which makes it too large (413). */
    size_t one_body = limits.body_bytes_max + IO_READ_BYTES_MAX;
    limits.bodies_bytes_max =
        config->bounds->bodies.max_bytes > one_body ? config->bounds->bodies.max_bytes : one_body;
    limits.small_bodies_bytes_max = limits.bodies_bytes_max + limits.bodies_bytes_max / 4;
    return limits;
}

static void add_stage(struct front *self, struct io_stage *stage, int order, bool (*run)(void *))
{
    *stage = (struct io_stage){.order = order, .run = run, .ctx = self};
    list_init(&stage->node);
    io_loop_stage_add(self->config.loop, stage);
}

err front_new(const struct front_config *config, struct front **ret_front)
{
    struct front *self = calloc(1, sizeof(*self));
    if (!self)
        return ERR_LIMIT;
    self->top = top_new(config->loop);
    if (!self->top) {
        free(self);
        return ERR_LIMIT;
    }
    self->config = *config;
    self->fetching = (struct fetcher_config){config->loop, config->epoch, config->readers};
    const struct client_conns_config conns = {
        .loop = config->loop,
        .limits = front_limits(config),
        .bounds = config->bounds,
        .handler = calls_handler,
        .closed = conn_closed,
        .may_read = admission_may_read,
        .fail_call = fail_call,
        .before_events = enter_guard,
        .after_events = leave_guard,
        .ctx = self,
    };
    client_conns_init(&self->conns, &conns);
    to_core_init(self);
    identity_init(&self->identity, &config->identity, config->bounds->token_cache_bytes);
    turns_init(&self->admission.turns);
    window_loans_init(&self->admission.loans);
    list_init(&self->admission.bodies);
    list_init(&self->admission.line_node);
    list_init(&self->jobs);
    list_init(&self->sort_waiters);
    list_init(&self->awaiting_leader);
    list_init(&self->store_sources);
    buf_init(&self->scratch, 0);
    io_timer_init(&self->ready_timer, poll_ready, self);
    io_timer_init(&self->sort_timer, jobs_resume_sorts, self);
    add_stage(self, &self->input_stage, FRONT_STAGE_INPUT, run_input);
    add_stage(self, &self->replies_stage, FRONT_STAGE_REPLIES, to_core_take_replies);
    self->replies_stage.inboxes[0] = &self->to_core.inbox.replies;
    add_stage(self, &self->jobs_stage, FRONT_STAGE_JOBS, run_waiting);
    add_stage(self, &self->output_stage, FRONT_STAGE_OUTPUT, run_output);
    services_open(self);
    *ret_front = self;
    return OK;
}

void front_close(struct front *self)
{
    if (!self)
        return;
    front_guard_enter(self);
    client_conns_close(&self->conns);
    requests_done(self);
    admission_leave_line(self);
    top_free(TAKE(self->top));
    services_close(self);
    identity_done(&self->identity);
    front_guard_leave(self);
    (void)to_core_take_replies(self); /* what is the core's goes back to it */
    to_core_let_go(self);
    io_loop_timer_stop(self->config.loop, &self->ready_timer);
    io_loop_timer_stop(self->config.loop, &self->sort_timer);
    io_loop_stage_remove(self->config.loop, &self->input_stage);
    io_loop_stage_remove(self->config.loop, &self->replies_stage);
    io_loop_stage_remove(self->config.loop, &self->jobs_stage);
    io_loop_stage_remove(self->config.loop, &self->output_stage);
}

void front_free(struct front *self)
{
    if (!self)
        return;
    buf_done(&self->scratch);
    to_core_done(self);
    client_conns_done(&self->conns);
    free(self);
}

struct front_inbox *front_inbox(struct front *self)
{
    return &self->to_core.inbox;
}

unsigned front_conn_count(const struct front *self)
{
    return atomic_load(&self->conn_count);
}

uint64_t front_read_count(const struct front *self)
{
    return atomic_load_explicit(&self->conns.read_count, memory_order_relaxed);
}

void front_free_spares(struct front *self)
{
    requests_free_spares(self);
    to_core_free_spares(self);
    services_free_spares(self);
    rpc_pool_free_spares(self->conns.pool);
}

void front_shutdown(struct front *self)
{
    client_conns_shutdown(&self->conns);
}

void front_end_streams(struct front *self)
{
    self->ends = true;
    front_guard_enter(self);
    for (size_t i = 0; i < self->requests.slot_count; i++) {
        struct request *request = self->requests.slots[i].request;
        if (request && (request->call || request->streaming) && request->method &&
            request->method->server_streams && request->state == REQUEST_OPEN)
            request_fail(request, ERR_STOPPED);
    }
    front_guard_leave(self);
    (void)run_output(self);
}
