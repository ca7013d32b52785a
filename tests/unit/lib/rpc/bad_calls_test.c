/* Single HTTP/2 calls with odd or bad heads and messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "raw.h"

#include <libdeflate.h>
#include <stdio.h>
#include <stdlib.h>

#define ENHANCE_YOUR_CALM  0xb
#define REFUSED            0x7
#define FLOW_CONTROL_ERROR 0x3
#define FRAME_SIZE_ERROR   0x6
#define COMPRESSION_ERROR  0x9

static struct pair pair;
static struct raw raw;
static struct rpc_limits limits;

static int setup(void **state)
{
    limits = rpc_limits_default();
    raw_init(&raw);
    pair_init(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP2);
    return 0;
}

static int teardown(void **state)
{
    pair_done(&pair);
    raw_done(&raw);
    return 0;
}

static struct bytes gzip_message(size_t len, uint8_t *space, size_t cap)
{
    struct libdeflate_compressor *gzip = libdeflate_alloc_compressor(9);
    uint8_t *plain = calloc(1, len);
    size_t n = libdeflate_gzip_compress(gzip, plain, len, space + 5, cap - 5);
    assert_true(n > 0);
    space[0] = 1;
    space[1] = 0;
    space[2] = (uint8_t)(n >> 16);
    space[3] = (uint8_t)(n >> 8);
    space[4] = (uint8_t)n;
    free(plain);
    libdeflate_free_compressor(gzip);
    return bytes_of(space, n + 5);
}

/* The header block with which the server answers that stream, trailers-only. */
static void expect_refusal(uint32_t stream, const char *fields)
{
    struct raw_seen seen;
    raw_take(&raw, &pair);
    assert_true(raw_next(&raw, HEADERS, &seen));
    assert_int_equal(seen.stream, stream);
    assert_true(seen.flags & END_STREAM);
    assert_string_equal(seen.fields, fields);
}

static void test_gzip(void **state)
{
    static uint8_t space[100000];
    uint8_t field[64];
    struct raw_seen seen;
    raw_preface(&raw, 0, 0);
    struct bytes encoding = raw_field(field, "grpc-encoding", BYTES_LIT("gzip"));
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/List", encoding);
    raw_frame(&raw, DATA, END_STREAM, 1, gzip_message(1000000, space, sizeof(space)));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 1);
    assert_int_equal(pair.message_bytes_max, 1000000);
    while (raw_next(&raw, HEADERS, &seen)) {
    }

    /* A bomb: 50 MB in less than 100 kB. */
    struct bytes bomb = gzip_message(50u << 20, space, sizeof(space));
    raw_request(&raw, END_HEADERS, 3, "/test.Echo/Unary", encoding);
    for (size_t at = 0; at < bomb.len; at += 16000) {
        size_t n = bomb.len - at < 16000 ? bomb.len - at : 16000;
        raw_frame(&raw, DATA, 0, 3, bytes_of(bomb.data + at, n));
    }
    raw_feed(&raw, &pair, true);
    expect_refusal(3,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 8\n"
                   "grpc-message: grpc: received message after decompression larger than max "
                   "2097152\n");
    assert_int_equal(pair.messages, 1);
    assert_int_equal(pair.cancel_why, RPC_CANCEL_REFUSED);

    raw_request(&raw, END_HEADERS, 9, "/test.Echo/Unary", encoding);
    raw_frame(&raw, DATA, END_STREAM, 9, BYTES_LIT("\1\0\0\0\4abcd"));
    raw_feed(&raw, &pair, true);
    expect_refusal(9,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 13\n"
                   "grpc-message: grpc: failed to decompress the received message: gzip: "
                   "invalid data\n");
    assert_int_equal(pair.messages, 1);

    /* Two members, one after the other. */
    struct bytes first = gzip_message(1000, space, 50000);
    struct bytes second = gzip_message(500, space + 50000, 50000);
    memmove(space + first.len, second.data + 5, second.len - 5);
    size_t both = first.len + second.len - 10;
    space[3] = (uint8_t)(both >> 8);
    space[4] = (uint8_t)both;
    pair.message_bytes_max = 0;
    raw_request(&raw, END_HEADERS, 11, "/test.Echo/Hold", encoding);
    raw_frame(&raw, DATA, 0, 11, bytes_of(space, both + 5));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.message_bytes_max, 1500);
}

static void test_refused_heads(void **state)
{
    uint8_t field[64];
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Unary",
                raw_field(field, "grpc-encoding", BYTES_LIT("snappy")));
    raw_feed(&raw, &pair, true);
    expect_refusal(1,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 12\n"
                   "grpc-message: grpc: Decompressor is not installed for grpc-encoding "
                   "\"snappy\"\ngrpc-accept-encoding: gzip\n");
    raw_request(&raw, END_HEADERS, 3, "/test.Echo/Unary",
                raw_field(field, "grpc-timeout", BYTES_LIT("12x")));
    raw_feed(&raw, &pair, true);
    expect_refusal(3,
                   ":status: 400\ncontent-type: application/grpc\ngrpc-status: 13\n"
                   "grpc-message: malformed grpc-timeout: \"12x\"\n");
    raw_request(&raw, END_HEADERS, 5, "/test.Echo/Unary",
                raw_field(field, "grpc-timeout", BYTES_LIT("0m")));
    raw_feed(&raw, &pair, true);
    expect_refusal(5,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 4\n"
                   "grpc-message: context deadline exceeded\n");
    raw_request(&raw, END_HEADERS, 7, "/nobody", BYTES_NONE);
    raw_feed(&raw, &pair, true);
    expect_refusal(7,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 12\n"
                   "grpc-message: malformed method name: \"/nobody\"\n");
    /* :method GET, and no content-type. */
    raw_frame(&raw, HEADERS, END_HEADERS | END_STREAM, 9, BYTES_LIT("\x82\x86\x84\x01\1x"));
    raw_feed(&raw, &pair, true);
    expect_refusal(9,
                   ":status: 415\ncontent-type: application/grpc\ngrpc-status: 3\n"
                   "grpc-message: invalid gRPC request content-type \"\"\n");
    assert_int_equal(pair.begun, 0);
    /* What a message's prefix gives away. */
    raw_request(&raw, END_HEADERS, 11, "/test.Echo/Unary", BYTES_NONE);
    raw_frame(&raw, DATA, END_STREAM, 11, BYTES_LIT("\1\0\0\0\4abcd"));
    raw_feed(&raw, &pair, true);
    expect_refusal(11,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 13\n"
                   "grpc-message: grpc: compressed flag set with identity or empty "
                   "encoding\n");
    raw_request(&raw, END_HEADERS, 13, "/test.Echo/Unary", BYTES_NONE);
    raw_frame(&raw, DATA, END_STREAM, 13, BYTES_LIT("\2\0\0\0\4abcd"));
    raw_feed(&raw, &pair, true);
    expect_refusal(13,
                   ":status: 200\ncontent-type: application/grpc\ngrpc-status: 13\n"
                   "grpc-message: grpc: received unexpected payload format 2\n");
    assert_int_equal(pair.messages, 0);
    assert_int_equal(pair.cancelled, 2);
}

/* A call behind the last one that GOAWAY names is repeated by its client: it must not run. */
static void test_goaway_names_the_last(void **state)
{
    struct raw_seen seen;
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Hold", BYTES_NONE);
    raw_feed(&raw, &pair, true);
    rpc_conn_shutdown(pair.conn);
    raw_take(&raw, &pair);
    assert_true(raw_next(&raw, PING, &seen));
    /* The answer to the notice, and calls behind it in the same read. */
    raw_frame(&raw, PING, ACK, 0, seen.payload);
    for (unsigned id = 3; id < 20; id += 2) {
        raw_request(&raw, END_HEADERS, id, "/test.Echo/Unary", BYTES_NONE);
        raw_frame(&raw, DATA, END_STREAM, id, BYTES_LIT("\0\0\0\0\4ping"));
    }
    raw_feed(&raw, &pair, true);
    do {
        assert_true(raw_next(&raw, GOAWAY, &seen));
    } while (raw_u32(&seen, 0) == INT32_MAX); /* the notice */
    assert_int_equal(raw_u32(&seen, 0), 1);
    assert_int_equal(pair.begun, 1);
    assert_int_equal(pair.messages, 0);
}

static void test_lenient_heads(void **state)
{
    uint8_t field[64];
    raw_preface(&raw, 0, 0);
    /* As etcdctl 3.4 sends it. */
    static const uint8_t head[] =
        "\x83\x86\x04\x10/test.Echo/Unary\x01\x16http://127.0.0.1:23790"
        "\x0f\x10\x10"
        "application/grpc";
    raw_frame(&raw, HEADERS, END_HEADERS, 1, bytes_of(head, sizeof(head) - 1));
    raw_frame(&raw, DATA, END_STREAM, 1, BYTES_LIT("\0\0\0\0\4ping"));
    raw_request(&raw, END_HEADERS, 3, "/test.Echo/Unary",
                raw_field(field, "x-api-key", BYTES_LIT(" abc ")));
    raw_frame(&raw, DATA, END_STREAM, 3, BYTES_LIT("\0\0\0\0\4ping"));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 2);
}

static void test_malformed_heads(void **state)
{
    static const struct {
        const char *name, *value;
    } bad[] = {
        {":path", "/twice"},
        {":unknown", "x"},
        {"connection", "close"},
        {"Upper", "case"},
        {"transfer-encoding", "chunked"},
        {"te", "gzip"},
        {":scheme", "http"},
    };
    uint8_t field[64];
    raw_preface(&raw, 0, 0);
    for (unsigned i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct raw_seen seen;
        raw_request(&raw, END_HEADERS, 2 * i + 1, "/test.Echo/Unary",
                    raw_field(field, bad[i].name, bytes_str(bad[i].value)));
        raw_feed(&raw, &pair, true);
        assert_true(raw_next(&raw, RST_STREAM, &seen));
        assert_int_equal(seen.stream, 2 * i + 1);
        assert_int_equal(raw_u32(&seen, 0), 1 /* PROTOCOL_ERROR */);
    }
    assert_int_equal(pair.begun, 0);
    assert_false(rpc_conn_finished(pair.conn));
}

static void test_torn_message(void **state)
{
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Unary", BYTES_NONE);
    raw_frame(&raw, DATA, END_STREAM, 1, BYTES_LIT("\0\0\0\0\11half"));
    raw_request(&raw, END_HEADERS | END_STREAM, 3, "/test.Echo/Unary", BYTES_NONE);
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 0);
    assert_int_equal(pair.cancelled, 2);
    assert_int_equal(pair.cancel_why, RPC_CANCEL_REFUSED);
    assert_int_equal(rpc_conn_open_count(pair.conn), 0);
    assert_false(rpc_conn_finished(pair.conn));
}

static void test_unary_runs_before_half_close(void **state)
{
    raw_preface(&raw, 0, 0);
    raw_request(&raw, END_HEADERS, 1, "/test.Echo/Unary", BYTES_NONE);
    raw_frame(&raw, DATA, 0, 1, BYTES_LIT("\0\0\0\0\4ping"));
    raw_feed(&raw, &pair, true);
    assert_int_equal(pair.messages, 1);
    struct raw_seen seen;
    assert_true(raw_next(&raw, HEADERS, &seen));
    assert_true(raw_next(&raw, DATA, &seen));
    assert_true(bytes_equal(seen.payload, BYTES_LIT("\0\0\0\0\4ping")));
    assert_true(raw_next(&raw, HEADERS, &seen));
    assert_true(seen.flags & END_STREAM);
    /* It had not half-closed: it is told to stop. */
    assert_true(raw_next(&raw, RST_STREAM, &seen));
    assert_int_equal(raw_u32(&seen, 0), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_goaway_names_the_last),
        TEST(test_lenient_heads),
        TEST(test_malformed_heads),
        TEST(test_gzip),
        TEST(test_refused_heads),
        TEST(test_torn_message),
        TEST(test_unary_runs_before_half_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
