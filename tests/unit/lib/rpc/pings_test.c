/* When the server answers a client that pings after each piece of data, as gRPC's clients do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "raw.h"

#define HOLD_MS    100
#define SMALL      10
#define LARGE      12000 /* three are more than half of a window */
#define HEAD_BYTES 5

static struct pair pair;
static struct raw raw;

static void echo(size_t bytes)
{
    static uint8_t message[HEAD_BYTES + LARGE];
    message[3] = (uint8_t)(bytes >> 8);
    message[4] = (uint8_t)bytes;
    raw_frame(&raw, DATA, 0, 1, bytes_of(message, HEAD_BYTES + bytes));
    raw_feed(&raw, &pair, true);
}

static void ping(uint8_t mark)
{
    const uint8_t payload[8] = {[7] = mark};
    raw_frame(&raw, PING, 0, 0, bytes_of(payload, sizeof(payload)));
    raw_feed(&raw, &pair, true);
}

/* The mark of the next answer; 0 if none has come. */
static uint8_t answered(void)
{
    struct raw_seen seen;
    raw_take(&raw, &pair);
    while (raw_next(&raw, PING, &seen))
        if (seen.flags == ACK)
            return seen.payload.data[7];
    return 0;
}

/* A stream is open, and the first ping has just been answered. */
static int setup(void **state)
{
    const struct rpc_limits limits = rpc_limits_default();
    raw_init(&raw);
    pair_init(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP2);
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Stream", BYTES_NONE);
    echo(SMALL);
    ping(1);
    assert_int_equal(answered(), 1);
    return 0;
}

static int teardown(void **state)
{
    pair_done(&pair);
    raw_done(&raw);
    return 0;
}

static void hold(uint8_t mark)
{
    echo(SMALL);
    ping(mark);
    assert_int_equal(answered(), 0);
}

static void a_probe_after_small_answers_waits(void **state)
{
    hold(2);
    pair_pass(&pair, HOLD_MS - 1);
    echo(SMALL);
    assert_int_equal(answered(), 0);
    pair.server_active = false;
    pair_pass(&pair, 1);
    assert_true(pair.server_active); /* or its owner would not ask for the output */
    assert_int_equal(answered(), 2);
    pair_pass(&pair, HOLD_MS);
    assert_int_equal(answered(), 0);
}

static void a_ping_that_tests_the_connection_does_not_wait(void **state)
{
    ping(2);
    assert_int_equal(answered(), 2);
    pair_pass(&pair, HOLD_MS);
    echo(SMALL);
    ping(3);
    assert_int_equal(answered(), 3);
}

static void a_second_ping_gets_both_answered_in_order(void **state)
{
    hold(2);
    ping(3);
    assert_int_equal(answered(), 2);
    assert_int_equal(answered(), 3);
    pair_pass(&pair, HOLD_MS);
    assert_int_equal(answered(), 0);
}

static void much_data_ends_the_wait(void **state)
{
    hold(2);
    for (unsigned i = 0; i < 3; i++)
        echo(LARGE);
    assert_int_equal(answered(), 2);
}

static void a_held_answer_does_not_keep_a_connection(void **state)
{
    hold(2);
    rpc_conn_shutdown(pair.conn);
    raw_frame(&raw, DATA, END_STREAM, 1, BYTES_NONE);
    raw_frame(&raw, PING, ACK, 0, bytes_of("goaway!", 8));
    raw_feed(&raw, &pair, true);
    assert_true(rpc_conn_finished(pair.conn));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(a_probe_after_small_answers_waits),
        T(a_ping_that_tests_the_connection_does_not_wait),
        T(a_second_ping_gets_both_answered_in_order),
        T(much_data_ends_the_wait),
        T(a_held_answer_does_not_keep_a_connection),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
