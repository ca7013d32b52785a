/* Seeded steps on the loans and on a model that keeps no sums and no queues, but scans all calls.
 */
#include "base/prng.h"
#include "front/front_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SEEDS        60
#define STEPS        3000
#define CONNS        60
#define CALLS        120
#define WINDOW_BYTES 65535
#define SLOW_MS      1000

enum phase { IDLE, QUEUED, ARRIVING, SLOW, WAITING };

static struct call {
    struct request request;
    bool may_send; /* as the loans have said */
    /* The model's. */
    enum phase state;
    size_t bytes;
    uint64_t asked_step, granted_ms;
} calls[CALLS];

static struct bounds bounds;
static struct front front;
static struct front_conn conns[CONNS];
static uint64_t now_ms, step_count;
static unsigned queued_count, slow_count;

/* These four stand in for the loop and the connections. */

uint64_t io_loop_now_ms(const struct io_loop *loop)
{
    return now_ms;
}

bool rpc_conn_has_small_windows(const struct rpc_conn *conn)
{
    return true;
}

void client_conn_has_output(struct client_conn *conn)
{
}

void rpc_call_grant(struct rpc_call *rpc_call)
{
    struct call *call = (void *)rpc_call;
    assert_false(call->may_send);
    call->may_send = true;
}

static unsigned class_of(size_t bytes)
{
    return (unsigned)(bytes > 8192) + (bytes > 16384) + (bytes > 32768);
}

static size_t bytes_of_class(unsigned class)
{
    size_t bytes = 0;
    for (const struct call *call = calls; call < calls + CALLS; call++)
        if ((call->state == ARRIVING || call->state == WAITING) && class_of(call->bytes) == class)
            bytes += call->bytes;
    return bytes;
}

static bool has_space(unsigned class)
{
    return bytes_of_class(class) <= bounds.loans.max_bytes / bounds.front_count / 4;
}

static struct call *first_queued(unsigned class)
{
    struct call *first = NULL;
    for (struct call *call = calls; call < calls + CALLS; call++)
        if (call->state == QUEUED && class_of(call->bytes) == class &&
            (!first || call->asked_step < first->asked_step))
            first = call;
    return first;
}

static size_t asked_by(const struct front_conn *conn, unsigned *ret_queued)
{
    size_t bytes = 0;
    *ret_queued = 0;
    for (const struct call *call = calls; call < calls + CALLS; call++) {
        if (call->request.conn != conn || call->state == IDLE || call->state == WAITING)
            continue;
        bytes += call->bytes;
        *ret_queued += call->state == QUEUED;
    }
    return bytes;
}

static void ask(struct call *call, struct front_conn *conn, size_t bytes)
{
    unsigned queued;
    *call = (struct call){.request = {.front = &front, .conn = conn, .call = (void *)call},
                          .bytes = bytes,
                          .asked_step = step_count,
                          .granted_ms = now_ms};
    bool is_covered = asked_by(conn, &queued) + bytes <= WINDOW_BYTES;
    assert_int_equal(window_loans_cover(&call->request, bytes), is_covered);
    if (!is_covered)
        return;
    call->state = !first_queued(class_of(bytes)) && has_space(class_of(bytes)) ? ARRIVING : QUEUED;
    call->may_send = window_loans_ask(&call->request, bytes);
    queued_count += call->state == QUEUED;
}

/* A message that has arrived may wait for credit, which admission.c counts in the same way. */
static void go_on(struct call *call, bool waits)
{
    if (call->state == WAITING)
        call->request.loan.class->used_bytes -= call->bytes;
    waits &= call->state == ARRIVING || call->state == SLOW;
    if (waits)
        call->request.loan.class->used_bytes += call->bytes;
    window_loans_release(&call->request);
    call->state = waits ? WAITING : IDLE;
}

static void pass(void)
{
    for (struct call *call = calls; call < calls + CALLS; call++) {
        if (call->state == ARRIVING && now_ms >= call->granted_ms + SLOW_MS) {
            call->state = SLOW;
            slow_count++;
        }
    }
    bool are_queued = false;
    for (unsigned class = 0; class < 4; class++) {
        struct call *call;
        while ((call = first_queued(class)) && has_space(class)) {
            call->state = ARRIVING;
            call->granted_ms = now_ms;
        }
        are_queued |= call != NULL;
    }
    assert_int_equal(window_loans_grant(&front), are_queued);
}

static void compare(const struct front_conn *conn)
{
    size_t bytes = 0;
    for (unsigned class = 0; class < 4; class++)
        bytes += bytes_of_class(class);
    assert_int_equal(window_loans_bytes(&front.admission.loans), bytes);
    for (const struct call *call = calls; call < calls + CALLS; call++)
        if (call->state != IDLE)
            assert_int_equal(call->may_send, call->state != QUEUED);
    unsigned queued;
    assert_int_equal(conn->loan_bytes, asked_by(conn, &queued));
    assert_int_equal(conn->queued_loan_count, queued);
}

static void step(struct prng *prng)
{
    static const size_t sizes[] = {4097, 8192, 8193, 16384, 16385, 32768, 32769, WINDOW_BYTES};
    struct call *call = &calls[prng_below(prng, CALLS)];
    struct front_conn *conn = &conns[prng_below(prng, CONNS)];
    uint64_t choice = prng_below(prng, 100);
    step_count++;
    if (choice < 2)
        bounds.loans.max_bytes = prng_below(prng, 2 << 20);
    else if (choice < 10)
        now_ms += 100 * prng_below(prng, 4);
    else if (choice < 30)
        pass();
    else if (call->state == IDLE)
        ask(call, conn, sizes[prng_below(prng, sizeof(sizes) / sizeof(sizes[0]))]);
    else if (choice < 70)
        go_on(call, choice < 50);
    compare(conn);
}

/* Clients that never send what they were lent keep nobody waiting for good. */
static void stall_until_all_are_granted(void)
{
    for (struct call *call = calls; call < calls + CALLS; call++)
        if (call->state == WAITING)
            go_on(call, false);
    for (unsigned second = 0; second <= CALLS; second++) {
        now_ms += SLOW_MS;
        pass();
    }
    for (struct call *call = calls; call < calls + CALLS; call++) {
        assert_true(call->state == IDLE || call->may_send);
        if (call->state != IDLE)
            go_on(call, false);
    }
    for (unsigned i = 0; i < CONNS; i++)
        compare(&conns[i]);
}

static void the_loans_follow_the_model(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        bounds_init(&bounds, 1 + (unsigned)prng_below(&prng, 4), 16 << 20);
        front.config.bounds = &bounds;
        front.conns.config.limits.window_bytes = WINDOW_BYTES;
        window_loans_init(&front.admission.loans);
        for (unsigned i = 0; i < STEPS; i++)
            step(&prng);
        stall_until_all_are_granted();
    }
    assert_true(queued_count > 1000 && slow_count > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_loans_follow_the_model)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
