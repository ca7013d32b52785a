/* HTTP/1.1: our client and our server together. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "pages.h"

#include "base/buf.h"
#include "rpc/open_body.h"
#include <stdio.h>
#include <stdlib.h>

static struct pair pair;
static struct rpc_limits limits;
static struct buf heard;

static void begin(void)
{
    memset(&pages, 0, sizeof(pages));
    buf_init(&heard, 0);
    pair_init_with(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP1, &pages_handler);
}

static int setup(void **state)
{
    limits = rpc_limits_default();
    begin();
    return 0;
}

static int teardown(void **state)
{
    pair_done(&pair);
    buf_done(&heard);
    assert_int_equal(pages.begun, pages.closed);
    return 0;
}

static void again(void)
{
    teardown(NULL);
    begin();
}

struct got {
    unsigned status, bodies, writable;
    struct buf body;
    bool closed;
    err result;
    char header[64];
};

static void got_response(void *ctx, struct http_fetch *fetch, unsigned status)
{
    struct got *self = ctx;
    self->status = status;
    struct bytes id = http_fetch_header(fetch, "x-etcd-cluster-id");
    (void)snprintf(self->header, sizeof(self->header), "%.*s", (int)id.len,
                   id.len ? (const char *)id.data : "");
}

static void got_body(void *ctx, struct http_fetch *fetch, struct bytes piece)
{
    struct got *self = ctx;
    self->bodies++;
    assert_true(err_ok(buf_append(&self->body, piece)));
}

static void got_writable(void *ctx, struct http_fetch *fetch)
{
    ((struct got *)ctx)->writable++;
}

static void got_closed(void *ctx, struct http_fetch *fetch, err result)
{
    struct got *self = ctx;
    assert_false(self->closed);
    self->closed = true;
    self->result = result;
}

static const struct http_fetch_handler got_handler = {got_response, got_body, got_writable,
                                                      got_closed};

static struct http_fetch *fetch(struct http_fetch_start start, struct got *got)
{
    memset(got, 0, sizeof(*got));
    buf_init(&got->body, 0);
    if (!start.timeout_ms)
        start.timeout_ms = UINT64_MAX;
    struct http_fetch *fetch;
    assert_true(err_ok(http_fetch_start(pair.client, &start, &got_handler, got, &fetch)));
    assert_false(rpc_client_usable(pair.client));
    return fetch;
}

static void expect_got(struct got *got, unsigned status, struct bytes body)
{
    assert_true(got->closed);
    assert_true(err_ok(got->result));
    assert_int_equal(got->status, status);
    assert_true(bytes_equal(buf_bytes(&got->body), body));
    buf_done(&got->body);
}

static void test_fetches(void **state)
{
    struct got got;
    for (unsigned step = 0; step < 2; step++) {
        pair.step = step;
        fetch((struct http_fetch_start){.method = BYTES_LIT("GET"), .target = BYTES_LIT("/hello")},
              &got);
        pair_run(&pair);
        expect_got(&got, 200, BYTES_LIT("hello\n"));
        const struct http_header test = {BYTES_LIT("X-Test"), BYTES_LIT("1")};
        fetch((struct http_fetch_start){.method = BYTES_LIT("GET"),
                                        .target = BYTES_LIT("/what"),
                                        .headers = &test,
                                        .header_count = 1,
                                        .collect_bytes_max = 1000},
              &got);
        pair_run(&pair);
        assert_string_equal(got.header, "cdf818194e3a8c32");
        assert_int_equal(got.bodies, 1);
        expect_got(&got, 200, BYTES_LIT("GET /what localhost:2379 1 1"));
        fetch((struct http_fetch_start){.method = BYTES_LIT("HEAD"), .target = BYTES_LIT("/hello")},
              &got);
        pair_run(&pair);
        expect_got(&got, 200, BYTES_NONE);
        fetch((struct http_fetch_start){.method = BYTES_LIT("GET"), .target = BYTES_LIT("/none")},
              &got);
        pair_run(&pair);
        expect_got(&got, 204, BYTES_NONE);
        fetch((struct http_fetch_start){.method = BYTES_LIT("GET"), .target = BYTES_LIT("/chunks")},
              &got);
        pair_run(&pair);
        expect_got(&got, 200, BYTES_LIT("one two three"));
        fetch((struct http_fetch_start){.method = BYTES_LIT("POST"),
                                        .target = BYTES_LIT("/echo"),
                                        .body = BYTES_LIT("there and back")},
              &got);
        pair_run(&pair);
        expect_got(&got, 200, BYTES_LIT("there and back"));
        /* A body that follows, its length known or not. */
        for (unsigned known = 0; known < 2; known++) {
            pages.counted = 0;
            struct http_fetch *post =
                fetch((struct http_fetch_start){.method = BYTES_LIT("POST"),
                                                .target = BYTES_LIT("/count"),
                                                .body_length = known ? 6000 : HTTP_LENGTH_UNKNOWN},
                      &got);
            http_fetch_send(post, BYTES_LIT("0123456789"));
            pair_run(&pair);
            static const uint8_t rest[5990];
            http_fetch_send(post, bytes_of(rest, sizeof(rest)));
            http_fetch_send_end(post);
            pair_run(&pair);
            expect_got(&got, 200, BYTES_LIT("6000"));
        }
    }
    assert_true(rpc_client_usable(pair.client));
}

static void test_fetch_large(void **state)
{
    struct got got;
    for (size_t len = 2000000; len <= 2000001; len++) {
        char target[32];
        (void)snprintf(target, sizeof(target), "/list?%zu", len);
        fetch((struct http_fetch_start){.method = BYTES_LIT("GET"), .target = bytes_str(target)},
              &got);
        while (!got.closed) {
            (void)pair_to_server(&pair, SIZE_MAX);
            (void)pair_to_client(&pair, 50001);
        }
        assert_int_equal(got.body.len, len);
        for (size_t i = 0; i < len; i++) {
            if (got.body.data[i] != pattern_at(i))
                fail_msg("byte %zu differs", i);
        }
        buf_done(&got.body);
    }
    assert_true(rpc_pool_bytes(pair.server_pool) < 700000);
}

static void test_fetch_fails(void **state)
{
    struct got got;
    struct http_fetch_start hold = {.method = BYTES_LIT("GET"), .target = BYTES_LIT("/hold")};
    hold.timeout_ms = 1000;
    fetch(hold, &got);
    pair_run(&pair);
    pair_pass(&pair, 1000);
    pair_run(&pair);
    assert_true(got.closed);
    assert_true(err_is(got.result, ERR_TIMED_OUT));
    assert_true(rpc_client_finished(pair.client));
    again();
    /* No byte for the connection's read timeout. */
    hold.timeout_ms = 0;
    fetch(hold, &got);
    pair_run(&pair);
    pair_pass(&pair, 5001);
    pair_run(&pair);
    assert_true(err_is(got.result, ERR_TIMED_OUT));
    again();
    struct http_fetch *aborted = fetch(hold, &got);
    http_fetch_abort(aborted);
    assert_false(got.closed);
    pair_run(&pair);
    assert_true(err_is(got.result, ERR_CLOSED));
    again();
    fetch(hold, &got);
    rpc_client_read(pair.client, BYTES_LIT("SSH-2.0-OpenSSH_9.2p1\r\n"), pair.now_ms);
    assert_true(err_is(got.result, ERR_SYNTAX));
    again();
    fetch(hold, &got);
    rpc_client_read(pair.client, BYTES_LIT("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc"),
                    pair.now_ms);
    rpc_client_read_end(pair.client, pair.now_ms);
    assert_true(err_is(got.result, ERR_CLOSED));
    buf_done(&got.body);
    again();
    /* Without a length the end of the connection is the end of the body. */
    fetch(hold, &got);
    rpc_client_read(pair.client,
                    BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\nabc"),
                    pair.now_ms);
    rpc_client_read_end(pair.client, pair.now_ms);
    expect_got(&got, 200, BYTES_LIT("abc"));
    assert_true(rpc_client_finished(pair.client));
    again();
    hold.collect_bytes_max = 5;
    fetch(hold, &got);
    rpc_client_read(pair.client, BYTES_LIT("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabcdef"),
                    pair.now_ms);
    assert_true(err_is(got.result, ERR_LIMIT));
    assert_int_equal(got.bodies, 0);
    again();
    /* Bytes that nobody asked for. */
    rpc_client_read(pair.client, BYTES_LIT("HTTP/1.1 200 OK\r\n\r\n"), pair.now_ms);
    assert_true(rpc_client_finished(pair.client));
}

static void test_endless_between_both(void **state)
{
    struct got got;
    fetch((struct http_fetch_start){.method = BYTES_LIT("GET"), .target = BYTES_LIT("/hold")},
          &got);
    pair_run(&pair);
    http_response_begin(pages.held, 200, NULL, 0, HTTP_LENGTH_UNKNOWN);
    for (unsigned i = 1; i <= 100; i++) {
        http_response_body(pages.held, BYTES_LIT("heartbeat"));
        pair_run(&pair);
        assert_int_equal(got.body.len, 9 * i);
        pair_pass(&pair, 1000);
    }
    assert_false(got.closed);
    http_response_end(pages.held);
    pair_run(&pair);
    assert_true(got.closed);
    assert_true(err_ok(got.result));
    buf_done(&got.body);
    assert_true(rpc_client_usable(pair.client));
}

static void test_paused_upload(void **state)
{
    struct got got;
    pages.pause = true;
    struct http_fetch *post = fetch((struct http_fetch_start){.method = BYTES_LIT("POST"),
                                                              .target = BYTES_LIT("/count"),
                                                              .body_length = 100000},
                                    &got);
    static uint8_t block[100000];
    http_fetch_send(post, bytes_of(block, sizeof(block)));
    pair.step = 1000;
    while (rpc_conn_wants_read(pair.conn))
        (void)pair_to_server(&pair, 5000);
    assert_true(pages.counted < 10000);
    assert_true(http_fetch_unsent_bytes(post) > 80000);
    while (pages.held && !got.closed) {
        http_exchange_resume(pages.held);
        if (rpc_conn_wants_read(pair.conn))
            (void)pair_to_server(&pair, 5000);
        (void)pair_to_client(&pair, SIZE_MAX);
    }
    pair_run(&pair);
    expect_got(&got, 200, BYTES_LIT("100000"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_fetches),       TEST(test_fetch_large),
        TEST(test_fetch_fails),   TEST(test_endless_between_both),
        TEST(test_paused_upload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
