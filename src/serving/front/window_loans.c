#include "front/window_loans.h"

#include "front/front_internal.h"

/* A message is granted only if so many of its size fit. A crowd then leaves room for smaller ones.
 */
#define LOANS_LEFT 8
#define SLOW_MS    1000

static struct request *request_at(struct list *node)
{
    return LIST_ENTRY(node, struct request, loan.node);
}

static bool fits(const struct front *front, size_t bytes)
{
    const struct bounds *bounds = front->config.bounds;
    size_t used_bytes = front->admission.loans.used_bytes;
    return used_bytes == 0 ||
           used_bytes + LOANS_LEFT * bytes <= bounds->loan_bytes / bounds->front_count;
}

static void lend(struct request *request)
{
    struct window_loans *self = &request->front->admission.loans;
    request->loan.granted_ms = io_loop_now_ms(request->front->config.loop);
    request->loan.is_counted = true;
    self->used_bytes += request->loan.bytes;
    list_push(&self->arriving, &request->loan.node);
}

static void stop_counting(struct request *request)
{
    if (request->loan.is_counted)
        request->front->admission.loans.used_bytes -= request->loan.bytes;
    request->loan.is_counted = false;
    list_remove(&request->loan.node);
}

void window_loans_init(struct window_loans *self)
{
    *self = (struct window_loans){0};
    list_init(&self->queued);
    list_init(&self->arriving);
}

/* A connection borrows one window in all, or an import with many streams would fill the queue. */
bool window_loans_cover(const struct request *request, size_t bytes)
{
    const struct front_conn *conn = request->conn;
    return conn && rpc_conn_has_small_windows(conn->base.rpc) &&
           conn->loan_bytes + bytes <= request->front->conns.config.limits.window_bytes;
}

bool window_loans_ask(struct request *request, size_t bytes)
{
    struct window_loans *self = &request->front->admission.loans;
    request->loan = (struct window_loan){.bytes = (uint32_t)bytes, .has_borrowed = true};
    request->conn->loan_bytes += bytes;
    bool is_next = list_empty(&self->queued) ||
                   3 * bytes <= 2 * (size_t)request_at(self->queued.prev)->loan.bytes;
    if (is_next && fits(request->front, bytes)) {
        lend(request);
        return true;
    }
    list_push(&self->queued, &request->loan.node);
    return false;
}

void window_loans_release(struct request *request)
{
    if (request->loan.bytes == 0)
        return;
    stop_counting(request);
    if (request->conn)
        request->conn->loan_bytes -= request->loan.bytes;
    request->loan.bytes = 0;
}

void window_loans_grant(struct front *front)
{
    struct window_loans *self = &front->admission.loans;
    uint64_t now_ms = io_loop_now_ms(front->config.loop);
    while (!list_empty(&self->arriving) &&
           request_at(self->arriving.next)->loan.granted_ms + SLOW_MS <= now_ms)
        stop_counting(request_at(self->arriving.next));
    while (!list_empty(&self->queued) && fits(front, request_at(self->queued.next)->loan.bytes)) {
        struct request *request = request_at(list_pop(&self->queued));
        lend(request);
        rpc_call_grant(request->call);
        client_conn_has_output(&request->conn->base);
    }
}
