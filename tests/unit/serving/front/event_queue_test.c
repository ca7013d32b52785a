/* Which watching connections a pass writes. A busy connection's last write lies in the future, so
 * it waits however slow the machine is. */
#include "base/clock.h"
#include "base/prng.h"
#include "conns/client_conns.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

constexpr unsigned CROWD = 1000;
constexpr unsigned QUIET = 3;

static struct bounds bounds = {.front_count = 1, .unread.max_bytes = 1 << 30};
static struct client_conns set;
static struct client_conn crowd[CROWD], quiet[QUIET];

static void begin_conns(struct client_conn *conns, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        conns[i] = (struct client_conn){.set = &set, .writable = true};
        conns[i].rpc = rpc_conn_new(set.pool, RPC_PLAIN, &set.config.handler, &conns[i]);
        list_init(&conns[i].output_node);
        list_init(&conns[i].event_node);
    }
}

static int set_up(void **state)
{
    set = (struct client_conns){.config = {.bounds = &bounds, .limits = rpc_limits_default()}};
    set.pool = rpc_pool_new(&set.config.limits, 0);
    list_init(&set.output);
    event_queue_init(&set);
    begin_conns(crowd, CROWD);
    begin_conns(quiet, QUIET);
    return 0;
}

static int tear_down(void **state)
{
    for (unsigned i = 0; i < CROWD; i++)
        rpc_conn_free(crowd[i].rpc);
    for (unsigned i = 0; i < QUIET; i++)
        rpc_conn_free(quiet[i].rpc);
    rpc_pool_free(set.pool);
    return 0;
}

static void send_event(struct client_conn *conns, unsigned count, uint64_t last_write_ns)
{
    for (unsigned i = 0; i < count; i++) {
        conns[i].events_sent_ns = last_write_ns;
        list_remove(&conns[i].output_node);
        assert_true(event_queue_accepts(&conns[i]));
        event_queue_add(&conns[i]);
    }
}

static unsigned count_written(const struct client_conn *conns, unsigned count)
{
    unsigned written = 0;
    for (unsigned i = 0; i < count; i++)
        written += !list_empty(&conns[i].output_node);
    return written;
}

static uint64_t in_an_hour_ns(void)
{
    return clock_mono_ns() + 3600 * (uint64_t)NS_PER_S;
}

static void lone_events_pass_a_crowd_that_waits(void **state)
{
    send_event(crowd, CROWD, in_an_hour_ns());
    send_event(quiet, QUIET, 0);
    event_queue_release(&set);
    assert_int_equal(count_written(quiet, QUIET), QUIET);
    assert_int_equal(count_written(crowd, CROWD), 0);
}

static void a_crowd_whose_period_has_ended_and_lone_events_take_turns(void **state)
{
    send_event(crowd, CROWD, in_an_hour_ns());
    event_queue_release(&set);
    for (unsigned i = 0; i < CROWD; i++)
        crowd[i].events_sent_ns = 0;
    send_event(quiet, QUIET, 0);
    event_queue_release(&set);
    assert_int_equal(count_written(quiet, QUIET), QUIET);
    assert_in_range(count_written(crowd, CROWD), 1, CROWD - 1);
    for (unsigned pass = 0; pass < CROWD && set.events.count; pass++)
        event_queue_release(&set);
    assert_int_equal(count_written(crowd, CROWD), CROWD);
}

/* What the test knows of a connection of the crowd. */
enum turn { TURN_NONE, TURN_DUE, TURN_LATER };

static void act_at_random(struct prng *random, enum turn *turns)
{
    unsigned i = (unsigned)prng_below(random, CROWD);
    if (prng_below(random, 8) == 0) { /* other output takes its events along */
        client_conn_leave_event_queue(&crowd[i]);
        turns[i] = TURN_NONE;
        return;
    }
    if (turns[i] == TURN_NONE)
        turns[i] = prng_below(random, 2) ? TURN_DUE : TURN_LATER;
    send_event(&crowd[i], 1, turns[i] == TURN_DUE ? 0 : in_an_hour_ns());
}

static unsigned count_turns(const enum turn *turns, enum turn turn)
{
    unsigned count = 0;
    for (unsigned i = 0; i < CROWD; i++)
        count += turns[i] == turn;
    return count;
}

/* Returns how many connections it has written. */
static unsigned play_pass(enum turn *turns)
{
    event_queue_release(&set);
    unsigned written = 0;
    for (unsigned i = 0; i < CROWD; i++) {
        if (!list_empty(&crowd[i].output_node)) {
            assert_int_not_equal(turns[i], TURN_NONE);
            turns[i] = TURN_NONE;
            list_remove(&crowd[i].output_node);
            written++;
        }
    }
    assert_int_equal(set.events.count, CROWD - count_turns(turns, TURN_NONE));
    return written;
}

static void every_event_is_written_once_and_a_due_one_never_waits(void **state)
{
    enum turn turns[CROWD] = {};
    struct prng random;
    prng_init(&random, 1);
    for (unsigned round = 0; round < 300; round++) {
        for (uint64_t acts = prng_below(&random, 2 * (uint64_t)CROWD); acts > 0; acts--)
            act_at_random(&random, turns);
        set.events.is_behind = prng_below(&random, 2);
        (void)play_pass(turns);
        set.events.is_behind = false;
        while (count_turns(turns, TURN_DUE))
            assert_true(play_pass(turns) > 0);
        if (prng_below(&random, 4) > 0)
            continue;
        for (unsigned i = 0; i < CROWD; i++) /* the period ends */
            crowd[i].events_sent_ns = 0;
        while (count_turns(turns, TURN_LATER))
            assert_true(play_pass(turns) > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(lone_events_pass_a_crowd_that_waits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_crowd_whose_period_has_ended_and_lone_events_take_turns,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(every_event_is_written_once_and_a_due_one_never_waits,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
