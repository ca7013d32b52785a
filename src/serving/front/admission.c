/* Admission: counts the credit that bounds the memory for requests. admission_rule.h decides.
 *
 * A request holds credit (CREDIT_TAKEN) from the arrival of its message until it is answered. A
 * request that waits for its client holds none: a call whose message has not arrived, an idle
 * stream, an answer that the client does not read. So credit always comes back without any client's
 * help, and stalled clients cannot block the calls that wait for it. */
#include "base/bug.h"
#include "base/check.h"
#include "front/admission_rule.h"
#include "front/front_internal.h"
#include "rpc/open_body.h"
#include "rpc/websocket.h"

#include <stdlib.h>
#include <sys/param.h>

/* What a connection takes by itself: with its socket, for TLS, and for HTTP/2. */
#define CONN_BYTES  (4 << 10)
#define TLS_BYTES   (24 << 10)
#define HTTP2_BYTES (12 << 10)
/* A connection's first few streams do not yield to other bounds, because they cost about as much as
 * the connection. */
#define MODEST_RESTING_BYTES ((size_t)16 * REQUEST_BYTES)

/* Tells the other fronts of this front's requests, and returns the bytes of all. */
static size_t share_requests(struct front *front)
{
    struct admission *self = &front->admission;
    return self->request_bytes + shared_bound_update(&front->config.bounds->requests,
                                                     &self->reported_bytes.requests,
                                                     self->request_bytes);
}

static size_t request_load(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    return bounds_load(bounds, &bounds->requests, &self->reported_bytes.requests,
                       self->request_bytes);
}

static size_t small_load(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    return bounds_load(bounds, &bounds->small_requests, &self->reported_bytes.small_requests,
                       self->small_bytes);
}

static size_t waiting_body_load(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    return bounds_load(bounds, &bounds->waiting_bodies, &self->reported_bytes.waiting_bodies,
                       self->waiting_body_bytes);
}

static size_t item_load(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    return bounds_load(bounds, &bounds->request_items, &self->reported_bytes.request_items,
                       self->request_count * BOUND_ITEM_BYTES);
}

size_t admission_waiting_load(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    return bounds_load(bounds, &bounds->waiting, &self->reported_bytes.waiting,
                       self->waiting_bytes);
}

void admission_rebalance(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    struct rpc_pool *pool = front->conns.pool;
    (void)shared_bound_update(&bounds->connections, &self->reported_bytes.connections,
                              (size_t)front->conn_count * CONN_BYTES +
                                  (size_t)self->tls_conn_count * TLS_BYTES +
                                  (size_t)rpc_pool_session_count(pool) * HTTP2_BYTES);
    if (bounds->common_bytes == SIZE_MAX)
        return;
    (void)shared_bound_update(&bounds->loans, &self->reported_bytes.loans,
                              window_loans_bytes(&self->loans));
    uint64_t digest = bounds_digest(bounds);
    if (digest != self->bounds_digest)
        bounds_rebalance(bounds);
    self->bounds_digest = digest;
    rpc_pool_set_limits(pool, bounds->arriving.max_bytes, bounds->unread.max_bytes);
}

void admission_report(struct front *front)
{
    (void)request_load(front);
    (void)small_load(front);
    (void)waiting_body_load(front);
    (void)item_load(front);
    (void)admission_waiting_load(front);
}

void admission_leave_line(struct front *front)
{
    struct admission *self = &front->admission;
    if (self->is_in_line)
        bound_line_move(&front->config.bounds->request_line, &self->line_node, false);
    self->is_in_line = false;
}

void admission_take_turns(struct front *front)
{
    struct admission *self = &front->admission;
    struct bounds *bounds = front->config.bounds;
    bool waits = self->ready && !turns_empty(&self->turns) &&
                 item_load(front) < bounds->request_items.max_bytes;
    if (waits != self->is_in_line)
        bound_line_move(&bounds->request_line, &self->line_node, waits);
    self->is_in_line = waits;
    struct list *first = bounds->request_line.first;
    if (first && first != &self->line_node && share_requests(front) < bounds->requests.max_bytes)
        io_loop_wake(LIST_ENTRY(first, struct front, admission.line_node)->config.loop);
}

static struct admission_loads loads_of(struct front *front, bool has_waited)
{
    const struct admission *self = &front->admission;
    const struct list *first = front->config.bounds->request_line.first;
    return (struct admission_loads){
        .own_bytes = self->request_bytes,
        .all_bytes = share_requests(front),
        .item_bytes = item_load(front),
        .small_bytes = small_load(front),
        .is_next = !first || (has_waited && first == &self->line_node),
    };
}

static struct admission_ask ask_of(const struct request *request)
{
    return (struct admission_ask){request->message_bytes, request->decoded_bytes};
}

static bool has_space(const struct request *request, bool has_waited)
{
    const struct admission_loads loads = loads_of(request->front, has_waited);
    return admission_choose(request->front->config.bounds, &loads, ask_of(request)) ==
           ADMISSION_TAKE;
}

/* Before the member is ready calls wait, as they do with etcd, which does not accept them yet. */
static bool is_ready(struct front *front)
{
    if (!front->admission.ready && !front->to_core.holds) {
        front_guard_enter(front);
        const struct replica_view *view = front_view(front);
        front->admission.ready = replica_view_is_ready(view, io_loop_now_ms(front->config.loop));
        front_guard_leave(front);
    }
    return front->admission.ready;
}

bool admission_has_credit(struct request *request)
{
    request->is_small = request->message_bytes <= SMALL_MESSAGE_BYTES;
    return is_ready(request->front) && has_space(request, false);
}

static enum admission_choice choose_for_body(const struct request *request)
{
    struct front *front = request->front;
    const struct bounds *bounds = front->config.bounds;
    const struct admission_loads loads = loads_of(front, false);
    const struct admission_body_loads bodies = {bounds->passing_bodies.used_bytes,
                                                waiting_body_load(front)};
    return admission_choose_for_body(bounds, &loads, bodies, ask_of(request));
}

err admission_offer_body(struct request *request, struct bytes body, request_input_fn *serve)
{
    if (body.len <= TINY_MESSAGE_BYTES || body.len > WAITING_BODY_BYTES || BUG(bodies_take_no_turn))
        return OK;
    request_set_credit(request, CREDIT_NONE);
    request->message_bytes = body.len;
    request->is_small = body.len <= SMALL_MESSAGE_BYTES;
    enum admission_choice choice = choose_for_body(request);
    if (choice == ADMISSION_REFUSE)
        return ERR_REQUEST_TOO_MANY_REQUESTS;
    if (choice == ADMISSION_PASS) {
        request->body_bound = &request->front->config.bounds->passing_bodies;
        request->body_bytes = admission_passing_bytes(ask_of(request));
        request->body_bound->used_bytes += request->body_bytes;
    }
    if (choice != ADMISSION_DELAY) {
        request_set_credit(request, CREDIT_TAKEN);
        return OK;
    }
    request->kept = malloc(body.len);
    CHECK(request->kept);
    request->raw = bytes_of(memcpy(request->kept, body.data, body.len), body.len);
    request->serve_body = serve;
    request->state = REQUEST_WAITING;
    request_count_as(request, CREDIT_WAITS);
    return ERR_AGAIN;
}

struct request *admission_next(struct front *front)
{
    struct turn *turn = turns_next(&front->admission.turns);
    if (!turn || !is_ready(front))
        return NULL;
    struct request *request = LIST_ENTRY(turn, struct request, turn);
    return has_space(request, true) ? request : NULL;
}

struct request *admission_take_excess_body(struct front *front)
{
    struct admission *self = &front->admission;
    if (list_empty(&self->bodies) ||
        waiting_body_load(front) <= front->config.bounds->waiting_bodies.max_bytes)
        return NULL;
    struct request *request = LIST_ENTRY(self->bodies.prev, struct request, node);
    request->state = REQUEST_OPEN;
    request_set_credit(request, CREDIT_TAKEN);
    return request;
}

void admission_admit(struct request *request)
{
    turns_give(&request->front->admission.turns, &request->turn);
    request->state = REQUEST_OPEN;
    request_set_credit(request, CREDIT_TAKEN);
}

/* With the usual window, those bytes would have come in the same read as their message's start. */
static bool awaits_borrowed_bytes(const struct front_conn *conn)
{
    return conn->loan_bytes > 0 &&
           conn->request_bytes < conn->front->conns.config.limits.window_bytes;
}

bool admission_may_read(struct client_conn *base)
{
    const struct front_conn *conn = LIST_ENTRY(base, struct front_conn, base);
    struct admission *admission = &conn->front->admission;
    const struct bounds *bounds = conn->front->config.bounds;
    if (conn->queued_loan_count > 0 && rpc_conn_may_exceed_windows(base->rpc))
        return false;
    /* Otherwise a connection without requests is read, however much the others have sent. So is one
     * of HTTP/1.1, which can bring no second request, but news that its client has left. */
    bool fits = conn->request_bytes == 0 || conn->is_http1 || awaits_borrowed_bytes(conn) ||
                admission_waiting_load(conn->front) < bounds->waiting.max_bytes;
    admission->held_back |= !fits;
    return fits && conn->request_count < CONN_REQUESTS_MAX &&
           conn->request_bytes < bounds->conn_request_bytes;
}

bool request_crowds(const struct request *self)
{
    const struct bounds *bounds = self->front->config.bounds;
    return item_load(self->front) > bounds->request_items.max_bytes / 4 * 3 ||
           request_load(self->front) > bounds->requests.max_bytes / 4 * 3 ||
           (self->conn && (self->conn->request_count > CONN_REQUESTS_MAX / 4 * 3 ||
                           self->conn->request_bytes > bounds->conn_request_bytes / 4 * 3));
}

static void count_of_conn(struct request *self, int sign)
{
    if (!self->conn)
        return;
    self->conn->request_count += (unsigned)sign;
    self->conn->request_bytes += (size_t)sign * self->bytes;
    /* Reading resumes in the output stage. A request that expires or begins to rest makes no
     * output, so without this its connection would never be read again. */
    if (sign < 0 && !(self->conn->base.socket.want & IO_READY_READ))
        client_conn_has_output(&self->conn->base);
}

/* A decrease wraps around, and so subtracts. */
static void count_taken(struct request *self, size_t bytes)
{
    struct admission *admission = &self->front->admission;
    admission->request_bytes += bytes;
    admission->small_bytes += self->is_small ? bytes : 0;
    if (self->conn)
        turns_count_held(&admission->turns, &self->conn->turns, bytes);
}

static void count_waiting(struct request *self, int sign)
{
    struct admission *admission = &self->front->admission;
    /* Bodies count apart, or a crowd of them would leave gRPC connections unread. */
    *(self->serve_body ? &admission->waiting_body_bytes : &admission->waiting_bytes) +=
        (size_t)sign * self->bytes;
    if (self->loan.class)
        self->loan.class->used_bytes += (size_t)sign * self->bytes;
    if (self->serve_body && sign < 0)
        list_remove(&self->node);
    else if (self->serve_body)
        list_push(&admission->bodies, &self->node);
    if (sign < 0) {
        turns_leave(&admission->turns, &self->turn);
        return;
    }
    if (turns_empty(&admission->turns))
        admission->progress = (struct admission_progress){0};
    self->turn.begin_ns = self->begin_ns;
    self->turn.bytes = self->bytes + self->decoded_bytes;
    turns_join(&admission->turns, &self->conn->turns, &self->turn);
}

/* In or out. */
static void count(struct request *self, int sign)
{
    struct front *front = self->front;
    size_t bytes = (size_t)sign * self->bytes;
    switch (self->credit) {
    case CREDIT_WAITS:
        count_waiting(self, sign);
        count_of_conn(self, sign);
        return;
    case CREDIT_TAKEN:
        front->admission.request_count += (unsigned)sign;
        /* Large exchanges never wait, so with the front's credit they would starve all calls. */
        count_taken(self, self->body_bytes ? 0 : bytes);
        count_of_conn(self, sign);
        return;
    case CREDIT_RESTS:
        front->admission.resting_bytes += bytes;
        if (self->conn)
            self->conn->resting_bytes += bytes;
        return;
    case CREDIT_UNREAD:
        if (self->conn)
            self->conn->unread_bytes += bytes;
        return;
    case CREDIT_NONE:
        return;
    }
}

/* Tells the other fronts of this front's resting requests, and returns the bytes of all. */
static size_t share_resting(struct front *front)
{
    struct admission *self = &front->admission;
    return self->resting_bytes + shared_bound_update(&front->config.bounds->resting,
                                                     &self->reported_bytes.resting,
                                                     self->resting_bytes);
}

/* Not against its connection's limit: that would leave the cancellations behind it unread. */
void request_count_entry(struct request *self, size_t bytes)
{
    size_t counted = self->body_bytes ? 0 : bytes;
    count_taken(self, counted - self->entry_bytes);
    self->entry_bytes = counted;
}

static void leave_body_bound(struct request *self)
{
    if (self->body_bytes)
        (void)shared_bound_update(self->body_bound, &self->body_bytes, 0);
}

err request_count_body(struct request *self, size_t bytes)
{
    struct shared_bound *bound = &self->front->config.bounds->posted;
    if (bytes <= WAITING_BODY_BYTES)
        return OK;
    count(self, -1);
    leave_body_bound(self);
    self->body_bound = bound;
    bool fits = shared_bound_update(bound, &self->body_bytes, bytes) < bound->max_bytes;
    if (!fits)
        leave_body_bound(self);
    count(self, 1);
    return fits ? OK : ERR_REQUEST_TOO_MANY_REQUESTS;
}

void request_set_credit(struct request *self, enum request_credit credit)
{
    count(self, -1);
    if (credit != CREDIT_TAKEN)
        leave_body_bound(self);
    self->credit = credit;
    count(self, 1);
    (void)share_resting(self->front);
}

void request_count_as(struct request *self, enum request_credit credit)
{
    count(self, -1);
    self->credit = credit;
    size_t decoded_bytes = credit == CREDIT_TAKEN ? self->decoded_bytes : 0;
    self->bytes = REQUEST_BYTES + MAX(self->arena.used_bytes, decoded_bytes) + self->held.len +
                  (self->kept ? self->message_bytes : 0);
    count(self, 1);
    (void)share_resting(self->front);
}

err request_rest(struct request *self)
{
    if (self->credit == CREDIT_RESTS)
        return OK;
    const struct shared_bound *bound = &self->front->config.bounds->resting;
    request_count_as(self, self->credit); /* its handler may have copied the message */
    size_t used = share_resting(self->front);
    bool is_modest = self->conn && self->conn->resting_bytes + self->bytes <= MODEST_RESTING_BYTES;
    size_t max_bytes = is_modest ? bound->alone_bytes : bound->max_bytes;
    /* While half of the bound is free, a request of any size passes. */
    if (used + self->bytes > max_bytes && used > max_bytes / 2)
        return ERR_REQUEST_TOO_MANY_REQUESTS;
    request_set_credit(self, CREDIT_RESTS);
    return OK;
}

bool request_can_pause(const struct request *self)
{
    return self->call || websocket_is_accepted(self->exchange) ||
           open_body_has_begun(self->exchange);
}

void request_set_paused(struct request *self, bool paused)
{
    if (self->call)
        (paused ? rpc_call_pause : rpc_call_resume)(self->call);
    else if (request_can_pause(self))
        (paused ? http_exchange_pause : http_exchange_resume)(self->exchange);
}

void request_forget_message(struct request *self)
{
    self->message = NULL;
    self->raw = BYTES_NONE;
    free(TAKE(self->kept));
    arena_done(&self->arena); /* its block would be a quarter of a resting stream */
    request_count_as(self, self->credit);
}
