/* Flow control: whatever sizes follow each other, and however much comes at once, all of it comes,
 * and what has come in part stays bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "raw.h"

#include <stdio.h>
#include <stdlib.h>

static struct pair pair;
static struct rpc_limits limits;
static uint8_t *bytes;

static int setup(void **state)
{
    limits = rpc_limits_default();
    bytes = malloc(limits.receive_bytes_max);
    for (size_t i = 0; i < limits.receive_bytes_max; i++)
        bytes[i] = pattern_at(i);
    pair_init(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP2);
    return 0;
}

static int teardown(void **state)
{
    pair_done(&pair);
    free(bytes);
    return 0;
}

static void again(void)
{
    pair_done(&pair);
    pair_init(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP2);
}

/* One message there and back on a stream that has seen others. */
static void echo(struct rpc_client_call *call, size_t len, struct reply *reply)
{
    unsigned before = reply->messages;
    struct bytes message = bytes_of(bytes, len);
    rpc_client_call_send(call, &message, 1, false);
    pair_run(&pair);
    if (reply->messages != before + 1)
        fail_msg("a message of %zu bytes did not come back", len);
    assert_int_equal(reply->len, len);
    assert_memory_equal(reply->message, bytes, len);
}

static void test_sizes_after_each_other(void **state)
{
    static const size_t sizes[] = {500000, 600000, 30000, 60000,   65530,   65531, 1,       32767,
                                   32768,  40000,  60000, 10000,   60000,   20000, 1500000, 5,
                                   600000, 700000, 0,     1048576, 1048571, 30000, 65000};
    for (size_t step = 0; step <= 1000; step += 1000) {
        again();
        pair.step = step;
        struct reply reply;
        struct rpc_client_call *call = pair_start(&pair, "/test.Echo/Stream", UINT64_MAX, &reply);
        for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++)
            echo(call, sizes[i], &reply);
        uint32_t seed = 7;
        for (unsigned i = 0; i < 150; i++) {
            seed = seed * 1664525 + 1013904223;
            echo(call, (seed >> 8) % (i % 3 ? 70000 : 1200000), &reply);
        }
        rpc_client_call_half_close(call);
        pair_run(&pair);
        assert_true(reply.closed);
        assert_int_equal(reply.status, GRPC_OK);
        reply_done(&reply);
    }
}

static unsigned round_trips_to_send(size_t len)
{
    again();
    pair_run(&pair);
    struct reply reply;
    struct bytes message = bytes_of(bytes, len);
    rpc_client_call_send(pair_start(&pair, "/test.Echo/Stream", UINT64_MAX, &reply), &message, 1,
                         true);
    unsigned trips = 0;
    for (; !pair.messages && trips < 100; trips++) {
        while (pair_to_server(&pair, SIZE_MAX))
            continue;
        while (pair_to_client(&pair, SIZE_MAX))
            continue;
    }
    pair_run(&pair);
    reply_done(&reply);
    return trips;
}

/* An accepted limit (docs/reference/limits.md). */
static void test_large_message_takes_two_round_trips(void **state)
{
    assert_int_equal(round_trips_to_send(65000), 1);
    assert_int_equal(round_trips_to_send(66000), 2);
    assert_int_equal(round_trips_to_send(1500000), 2);
}

static void test_small_windows_cost_larger_messages_a_round_trip(void **state)
{
    limits.wide_conns_max = 1;
    assert_int_equal(round_trips_to_send(65000), 1);
    limits.wide_conns_max = 0;
    assert_int_equal(round_trips_to_send(4000), 1);
    assert_int_equal(round_trips_to_send(4200), 2);
    assert_int_equal(round_trips_to_send(1500000), 2);
}

static void test_sizes_through_small_windows(void **state)
{
    limits.wide_conns_max = 0;
    again();
    test_sizes_after_each_other(state);
}

/* count unary calls at once, each of len bytes. Returns the most memory that the server took. */
static size_t call_at_once(unsigned count, size_t len)
{
    struct reply *replies = calloc(count, sizeof(*replies));
    struct bytes message = bytes_of(bytes, len);
    for (unsigned i = 0; i < count; i++) {
        struct rpc_client_call *call =
            pair_start(&pair, "/test.Echo/Unary", UINT64_MAX, &replies[i]);
        rpc_client_call_send(call, &message, 1, true);
    }
    size_t most = 0;
    for (unsigned idle = 0; idle < 3;) {
        size_t n = pair_to_server(&pair, SIZE_MAX) + pair_to_client(&pair, SIZE_MAX);
        idle = n ? 0 : idle + 1;
        if (rpc_pool_arriving_bytes(pair.server_pool) > most)
            most = rpc_pool_arriving_bytes(pair.server_pool);
    }
    for (unsigned i = 0; i < count; i++) {
        if (!replies[i].closed || replies[i].status != GRPC_OK)
            fail_msg("call %u of %u: %s", i, count, replies[i].closed ? replies[i].text : "waits");
        assert_int_equal(replies[i].len, len);
        reply_done(&replies[i]);
    }
    free(replies);
    return most;
}

static void test_many_at_once(void **state)
{
    call_at_once(100, 1000000);
    /* With little space, what is unfinished is held back by windows, and nothing is refused. */
    limits.arriving_bytes_max = 16 << 20;
    again();
    assert_true(call_at_once(1000, 60000) < 16 << 20);
    assert_int_equal(rpc_pool_arriving_bytes(pair.server_pool), 0);
    /* Wide again: no message needs to be granted space. */
    unsigned reserved = pair.reserved;
    assert_true(reserved > 0);
    call_at_once(10, 60000);
    assert_int_equal(pair.reserved, reserved);
}

/* Streams that rest while the windows become narrow and wide again go on. */
static void test_narrow_under_streams(void **state)
{
    limits.arriving_bytes_max = 16 << 20;
    again();
    struct reply replies[20];
    struct rpc_client_call *calls[20];
    for (unsigned i = 0; i < 20; i++) {
        calls[i] = pair_start(&pair, "/test.Echo/Stream", UINT64_MAX, &replies[i]);
        echo(calls[i], i * 1600, &replies[i]);
    }
    for (unsigned round = 0; round < 3; round++) {
        struct reply half[100];
        struct rpc_client_call *halves[100];
        struct bytes message = bytes_of(bytes, 2000000);
        pair.refuse_reserve = true;
        for (unsigned i = 0; i < 100; i++) {
            halves[i] = pair_start(&pair, "/test.Echo/Stream", UINT64_MAX, &half[i]);
            rpc_client_call_send(halves[i], &message, 1, true);
        }
        pair_run(&pair);
        pair.refuse_reserve = false;
        for (unsigned i = 0; i < 20; i++)
            echo(calls[i], i * 3000 + round * 1000, &replies[i]);
        for (unsigned i = 0; i < 100; i++) {
            rpc_client_call_cancel(halves[i]);
        }
        pair_run(&pair);
        for (unsigned i = 0; i < 100; i++)
            reply_done(&half[i]);
        for (unsigned i = 0; i < 20; i++)
            echo(calls[i], 65000, &replies[i]);
    }
    for (unsigned i = 0; i < 20; i++) {
        rpc_client_call_cancel(calls[i]);
        pair_run(&pair);
        reply_done(&replies[i]);
    }
}

/* The status needs no window. A client need not open one after the last message. */
static void test_status_through_closed_window(void **state)
{
    enum { INITIAL_WINDOW_SIZE = 4 };
    const struct bytes message = BYTES_LIT("\0\0\0\0\2hi");
    struct raw raw;
    struct raw_seen seen;
    raw_init(&raw);
    raw_preface(&raw, INITIAL_WINDOW_SIZE, (uint32_t)message.len);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Stream", BYTES_NONE);
    raw_frame(&raw, DATA, 0, 1, message);
    raw_feed(&raw, &pair, true);
    assert_true(raw_next(&raw, DATA, &seen));
    raw_frame(&raw, DATA, END_STREAM, 1, BYTES_NONE);
    raw_feed(&raw, &pair, true);
    assert_true(raw_next(&raw, HEADERS, &seen));
    assert_string_equal(seen.fields, "grpc-status: 0\ngrpc-message: \n");
    assert_int_equal(rpc_conn_open_count(pair.conn), 0);
    raw_done(&raw);
}

/* The windows shrink below what a stream has used, in the middle of a small message. After that
 * message the client must be able to send the next one. */
static void test_narrow_within_small_message(void **state)
{
    enum { NARROW_BYTES = 1024, FIRST_BYTES = 5 + 0x1000, SECOND_BYTES = 5 + 2 };
    static const uint8_t first[FIRST_BYTES] = {0, 0, 0, 0x10, 0};
    static const uint8_t unfinished[16384] = {0, 0, 0, 0x80, 0};
    limits.arriving_bytes_max = 512 << 10;
    again();
    pair.refuse_reserve = true; /* keeps the windows narrow */
    struct raw raw;
    raw_init(&raw);
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Stream", BYTES_NONE);
    raw_feed(&raw, &pair, true);
    raw_frame(&raw, SETTINGS, ACK, 0, BYTES_NONE);
    for (uint32_t id = 3; id < 15; id += 2) {
        raw_request(&raw, END_HEADERS, id, "/test.Echo/Unary", BYTES_NONE);
        raw_frame(&raw, DATA, 0, id, bytes_of(unfinished, sizeof(unfinished)));
    }
    raw_feed(&raw, &pair, true);
    raw_frame(&raw, DATA, 0, 1, bytes_of(first, sizeof(first)));
    raw_frame(&raw, DATA, 0, 1, BYTES_LIT("\0\0\0\0\2"));
    raw_feed(&raw, &pair, true);
    raw_frame(&raw, SETTINGS, ACK, 0, BYTES_NONE);
    raw_feed(&raw, &pair, true);
    raw_frame(&raw, DATA, 0, 1, BYTES_LIT("hi"));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 2);
    int64_t window = NARROW_BYTES - FIRST_BYTES - SECOND_BYTES;
    for (struct raw_seen seen; raw_next(&raw, WINDOW_UPDATE, &seen);)
        window += seen.stream == 1 ? raw_u32(&seen, 0) : 0;
    assert_in_range(window, 1, NARROW_BYTES);
    raw_done(&raw);
}

/* Sends len bytes of a message of 60,000, as if the stream still had the usual window. */
static void send_on_old_credit(struct raw *raw, uint32_t id, size_t len)
{
    static const uint8_t message[5 + 60000] = {0, 0, 0, 60000 >> 8, 60000 & 0xff};
    raw_request(raw, END_HEADERS, id, "/test.Echo/Hold", BYTES_NONE);
    for (size_t at = 0; at < len; at += 16384)
        raw_frame(raw, DATA, 0, id, bytes_of(message + at, len - at < 16384 ? len - at : 16384));
    raw_feed(raw, &pair, true);
}

static void begin_with_small_windows(struct raw *raw)
{
    limits.wide_conns_max = 0;
    again();
    pair.refuse_reserve = true;
    raw_init(raw);
    raw_preface(raw, 0, 0);
    raw_feed(raw, &pair, true);
    raw_frame(raw, SETTINGS, ACK, 0, BYTES_NONE);
}

/* .NET's client does so. */
static void test_old_credit_fails_no_call(void **state)
{
    struct raw raw;
    struct raw_seen seen;
    begin_with_small_windows(&raw);
    for (uint32_t id = 1; id < 200; id += 2)
        send_on_old_credit(&raw, id, 5 + 60000);
    assert_false(raw_next(&raw, RST_STREAM, &seen));
    assert_int_equal(pair.messages, 100);
    raw_done(&raw);
}

static void test_old_credit_is_bounded(void **state)
{
    struct raw raw;
    limits.arriving_bytes_max = 16 << 20;
    begin_with_small_windows(&raw);
    for (uint32_t id = 1; id < 2000; id += 2) /* so that no call is refused for the others' bytes */
        raw_request(&raw, END_HEADERS, id, "/test.Echo/Hold", BYTES_NONE);
    static const uint8_t part[16384] = {0, 0, 1, 0, 0};
    for (uint32_t id = 1; id < 2000; id += 2) {
        for (unsigned i = 0; i < 3; i++)
            raw_frame(&raw, DATA, 0, id, bytes_of(part, sizeof(part)));
        raw_feed(&raw, &pair, true);
        for (struct raw_seen seen; raw_next(&raw, SETTINGS, &seen);)
            if (!(seen.flags & ACK))
                raw_frame(&raw, SETTINGS, ACK, 0, BYTES_NONE);
        assert_in_range(rpc_pool_arriving_bytes(pair.server_pool), 0, 24 << 20);
    }
    raw_done(&raw);
}

/* Or each connection of a crowd could take that much. */
static void test_old_credit_is_shared_by_all_connections(void **state)
{
    struct raw raw;
    struct raw_seen seen;
    begin_with_small_windows(&raw);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Hold", BYTES_NONE);
    raw_feed(&raw, &pair, true);
    rpc_pool_set_elsewhere(pair.server_pool, limits.arriving_bytes_max + (8 << 20), 0, 0);
    static const uint8_t part[16384] = {0, 0, 1, 0, 0};
    raw_frame(&raw, DATA, 0, 1, bytes_of(part, sizeof(part)));
    raw_feed(&raw, &pair, true);
    assert_true(raw_next(&raw, RST_STREAM, &seen));
    raw_done(&raw);
}

static void test_reset_call_is_not_delivered(void **state)
{
    static const uint8_t message[5 * 14000] = {0, 0, 1, (69995 >> 8) & 0xff, 69995 & 0xff};
    struct raw raw;
    struct raw_seen seen;
    pair.refuse_reserve = true;
    raw_init(&raw);
    raw_preface(&raw, 0, 0);
    raw_feed(&raw, &pair, true);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Hold", BYTES_NONE);
    raw_u32_frame(&raw, WINDOW_UPDATE, 1, INT32_MAX); /* the window overflows */
    raw_frame(&raw, DATA, END_STREAM, 1, BYTES_LIT("\0\0\0\0\2hi"));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 0);
    raw_done(&raw);

    again();
    pair.refuse_reserve = true;
    raw_init(&raw);
    raw_preface(&raw, 0, 0);
    raw_feed(&raw, &pair, true);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Hold", BYTES_NONE);
    for (size_t at = 0; at < sizeof(message); at += 14000)
        raw_frame(&raw, DATA, 0, 1, bytes_of(message + at, 14000));
    raw_feed(&raw, &pair, false);
    raw_take(&raw, &pair);
    assert_int_equal(pair.messages, 0);
    assert_true(raw_next(&raw, RST_STREAM, &seen));
    assert_int_equal(raw_u32(&seen, 0), 3 /* FLOW_CONTROL_ERROR */);
    raw_done(&raw);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_sizes_after_each_other),
        TEST(test_many_at_once),
        TEST(test_narrow_under_streams),
        TEST(test_status_through_closed_window),
        TEST(test_narrow_within_small_message),
        TEST(test_large_message_takes_two_round_trips),
        TEST(test_small_windows_cost_larger_messages_a_round_trip),
        TEST(test_sizes_through_small_windows),
        TEST(test_old_credit_fails_no_call),
        TEST(test_old_credit_is_bounded),
        TEST(test_old_credit_is_shared_by_all_connections),
        TEST(test_reset_call_is_not_delivered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
