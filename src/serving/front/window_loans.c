#include "front/window_loans.h"

#include "front/front_internal.h"

#define FIRST_CLASS_BYTES ((size_t)8 << 10)
#define SLOW_MS           1000

static struct request *request_at(struct list *node)
{
    return LIST_ENTRY(node, struct request, loan.node);
}

static struct loan_class *class_of(struct window_loans *self, size_t bytes)
{
    unsigned number = 0;
    while (number + 1 < LOAN_CLASSES && bytes > FIRST_CLASS_BYTES << number)
        number++;
    return &self->classes[number];
}

static bool has_space(const struct front *front, const struct loan_class *class)
{
    const struct bounds *bounds = front->config.bounds;
    return class->used_bytes <= bounds->loans.max_bytes / bounds->front_count / LOAN_CLASSES;
}

static void lend(struct request *request)
{
    struct window_loan *loan = &request->loan;
    loan->granted_ms = io_loop_now_ms(request->front->config.loop);
    loan->is_counted = true;
    loan->class->used_bytes += loan->bytes;
    list_push(&request->front->admission.loans.arriving, &loan->node);
}

static void stop_counting(struct window_loan *loan)
{
    if (loan->is_counted)
        loan->class->used_bytes -= loan->bytes;
    loan->is_counted = false;
    list_remove(&loan->node);
}

void window_loans_init(struct window_loans *self)
{
    *self = (struct window_loans){0};
    for (unsigned i = 0; i < LOAN_CLASSES; i++)
        list_init(&self->classes[i].queued);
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
    struct loan_class *class = class_of(&request->front->admission.loans, bytes);
    request->loan = (struct window_loan){.class = class, .bytes = (uint32_t)bytes};
    request->conn->loan_bytes += bytes;
    if (list_empty(&class->queued) && has_space(request->front, class)) {
        lend(request);
        return true;
    }
    list_push(&class->queued, &request->loan.node);
    request->loan.is_queued = true;
    request->conn->queued_loan_count++;
    return false;
}

void window_loans_release(struct request *request)
{
    if (request->loan.bytes == 0)
        return;
    stop_counting(&request->loan);
    if (request->conn) {
        request->conn->loan_bytes -= request->loan.bytes;
        request->conn->queued_loan_count -= request->loan.is_queued;
        if (request->loan.is_queued) /* reading may resume */
            client_conn_has_output(&request->conn->base);
    }
    request->loan.bytes = 0;
}

size_t window_loans_bytes(const struct window_loans *self)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < LOAN_CLASSES; i++)
        bytes += self->classes[i].used_bytes;
    return bytes;
}

bool window_loans_grant(struct front *front)
{
    struct window_loans *self = &front->admission.loans;
    if (front->config.bounds->window_bytes == SIZE_MAX) /* no window is small */
        return false;
    while (!list_empty(&self->arriving)) {
        struct window_loan *oldest = &request_at(self->arriving.next)->loan;
        if (io_loop_now_ms(front->config.loop) < oldest->granted_ms + SLOW_MS)
            break;
        stop_counting(oldest);
    }
    bool are_queued = false;
    for (unsigned i = 0; i < LOAN_CLASSES; i++) {
        struct loan_class *class = &self->classes[i];
        while (!list_empty(&class->queued) && has_space(front, class)) {
            struct request *request = request_at(list_pop(&class->queued));
            request->loan.is_queued = false;
            request->conn->queued_loan_count--;
            lend(request);
            rpc_call_grant(request->call);
            client_conn_has_output(&request->conn->base);
        }
        are_queued |= !list_empty(&class->queued);
    }
    return are_queued;
}
