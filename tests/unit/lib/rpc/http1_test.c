/* HTTP/1.1: the server against hand-written requests. */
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

static void hear(size_t at_a_time)
{
    for (;;) {
        struct iovec iov[16];
        unsigned count;
        size_t n = rpc_conn_output(pair.conn, iov, 16, &count);
        size_t took = 0;
        for (unsigned i = 0; i < count && took < at_a_time; i++) {
            size_t here = iov[i].iov_len < at_a_time - took ? iov[i].iov_len : at_a_time - took;
            assert_true(err_ok(buf_append(&heard, bytes_of(iov[i].iov_base, here))));
            took += here;
        }
        rpc_conn_wrote(pair.conn, took);
        if (n == 0)
            return;
    }
}

static void say(struct bytes request, size_t step)
{
    for (size_t at = 0; at < request.len; at += step) {
        size_t n = step < request.len - at ? step : request.len - at;
        uint8_t *copy = malloc(n);
        memcpy(copy, request.data + at, n);
        rpc_conn_read(pair.conn, bytes_of(copy, n), pair.now_ms);
        free(copy);
    }
    hear(SIZE_MAX);
}

/* Compares all that was heard, and forgets it. */
static void expect(const char *text)
{
    assert_true(err_ok(buf_append(&heard, bytes_of("", 1))));
    assert_string_equal((const char *)heard.data, text);
    buf_clear(&heard);
}

static void expect_start(const char *text)
{
    assert_true(bytes_has_prefix(buf_bytes(&heard), bytes_str(text)));
    buf_clear(&heard);
}

#define HELLO "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n\r\nhello\n"

static void test_get(void **state)
{
    struct bytes request = BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    for (size_t step = 1; step <= request.len; step++) {
        say(request, step);
        expect(HELLO);
    }
    assert_int_equal(pages.complete, request.len);
    assert_false(rpc_conn_finished(pair.conn));
    assert_int_equal(rpc_conn_open_count(pair.conn), 0);
}

static void test_pipelined(void **state)
{
    say(BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n"
                  "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc"
                  "GET /hello HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                  "GET /never HTTP/1.1\r\nHost: x\r\n\r\n"),
        1000);
    expect(HELLO
           "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\n"
           "Content-Length: 3\r\n\r\nabc"
           "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n"
           "Connection: close\r\n\r\nhello\n");
    assert_true(rpc_conn_finished(pair.conn));
    assert_int_equal(pages.begun, 3);
}

static void test_pipeline_is_bounded(void **state)
{
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    struct bytes more = BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    unsigned sent = 0;
    for (; rpc_conn_wants_read(pair.conn) && sent < 10000; sent++)
        rpc_conn_read(pair.conn, more, pair.now_ms);
    assert_in_range(sent, 1, limits.pipeline_bytes_max / more.len + 1);
    assert_int_equal(pages.begun, 1);
    http_response(pages.held, 200, NULL, BYTES_NONE);
    hear(SIZE_MAX);
    assert_true(rpc_conn_wants_read(pair.conn));
    assert_int_equal(pages.begun, sent + 1);
    assert_int_equal(pages.complete, sent + 1);
}

/* Who asks and does not read the answers is no longer read from; nothing is lost. */
static void test_unread_answers_are_bounded(void **state)
{
    struct bytes ask = BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    struct buf asks;
    buf_init(&asks, 0);
    for (unsigned i = 0; i < 1000; i++)
        assert_true(err_ok(buf_append(&asks, ask)));
    unsigned sent = 0;
    for (; rpc_conn_wants_read(pair.conn) && sent < 1000000; sent += 1000)
        rpc_conn_read(pair.conn, buf_bytes(&asks), pair.now_ms);
    assert_in_range(sent, 1000, 10000);
    assert_true(rpc_conn_unsent_bytes(pair.conn) < limits.call_unsent_bytes_max + 4096);
    hear(SIZE_MAX);
    assert_true(rpc_conn_wants_read(pair.conn));
    assert_int_equal(pages.complete, sent);
    assert_int_equal(heard.len, sent * strlen(HELLO));
    buf_done(&asks);
}

/* What has arrived of bodies is bounded over all connections of a pool. */
static void test_all_bodies_are_bounded(void **state)
{
    limits.bodies_bytes_max = 1000;
    again();
    static const char part[] = "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 800\r\n\r\n";
    char body[800];
    memset(body, 'b', sizeof(body));
    struct rpc_conn *other = rpc_conn_new(pair.server_pool, RPC_PLAIN, &pages_handler, &pair);
    rpc_conn_read(other, bytes_str(part), pair.now_ms);
    rpc_conn_read(other, bytes_of(body, 700), pair.now_ms);
    say(bytes_str(part), 1000);
    say(bytes_of(body, sizeof(body)), 1000);
    expect_start("HTTP/1.1 503 Service Unavailable\r\n");
    assert_true(rpc_conn_finished(pair.conn));
    rpc_conn_free(other);
    again();
    for (unsigned i = 0; i < 3; i++) { /* one after the other they fit */
        say(bytes_str(part), 1000);
        say(bytes_of(body, sizeof(body)), 1000);
        expect_start("HTTP/1.1 200 OK\r\n");
    }
}

static void test_a_small_body_passes_large_ones(void **state)
{
    limits.bodies_bytes_max = 1000;
    limits.small_bodies_bytes_max = 1250;
    static const uint8_t body[1000];
    static const struct {
        const char *length, *status;
        size_t sent;
    } cases[] = {
        {"250", "HTTP/1.1 200", 250}, {"251", "HTTP/1.1 503", 251}, {"8193", "HTTP/1.1 503", 1}};
    for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        again();
        char head[100];
        struct rpc_conn *other = rpc_conn_new(pair.server_pool, RPC_PLAIN, &pages_handler, &pair);
        rpc_conn_read(other,
                      BYTES_LIT("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 9000\r\n\r\n"),
                      pair.now_ms);
        rpc_conn_read(other, bytes_of(body, sizeof(body)), pair.now_ms);
        (void)snprintf(head, sizeof(head),
                       "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: %s\r\n\r\n",
                       cases[i].length);
        say(bytes_str(head), 1000);
        say(bytes_of(body, cases[i].sent), 1000);
        expect_start(cases[i].status);
        rpc_conn_free(other);
    }
}

static void test_bodies(void **state)
{
    struct bytes chunked = BYTES_LIT(
        "POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n"
        "\r\n4\r\nwiki\r\n6;a=b\r\npedia \r\n0\r\n\r\n");
    for (size_t step = 1; step <= chunked.len; step++) {
        say(chunked, step);
        expect(
            "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\n"
            "Content-Length: 10\r\n\r\nwikipedia ");
    }
    pages.counted = 0;
    say(BYTES_LIT("POST /count HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n12345"), 1);
    expect_start("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 1\r\n\r\n5");
    assert_int_equal(pages.pieces, 5);
    /* The client waits to be asked for the body. */
    say(BYTES_LIT(
            "POST /echo HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"),
        1000);
    expect("HTTP/1.1 100 Continue\r\n\r\n");
    say(BYTES_LIT("ok"), 1000);
    expect_start("HTTP/1.1 200 OK\r\n");
    say(BYTES_LIT(
            "POST /early HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"),
        1000);
    expect("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    assert_true(rpc_conn_finished(pair.conn));
}

static void test_heads(void **state)
{
    say(BYTES_LIT("HEAD /hello HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n\r\n");
    say(BYTES_LIT("HEAD /chunks HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    say(BYTES_LIT("HEAD /list?1000 HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect("HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n");
    assert_int_equal(pages.released, 1);
    say(BYTES_LIT("GET /none HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect("HTTP/1.1 204 No Content\r\n\r\n");
    say(BYTES_LIT("GET http://other:1/what HTTP/1.1\r\nhost: h\r\nx-TEST:  some value \r\n\r\n"),
        1000);
    expect(
        "HTTP/1.1 200 OK\r\nX-Etcd-Cluster-ID: cdf818194e3a8c32\r\nContent-Length: 24\r\n\r\n"
        "GET /what h some value 1");
    assert_false(rpc_conn_finished(pair.conn));
}

static void test_chunks(void **state)
{
    say(BYTES_LIT("GET /chunks HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect(
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        "4\r\none \r\n4\r\ntwo \r\n5\r\nthree\r\n0\r\n\r\n");
    /* HTTP/1.0 knows no chunks: the end is that of the connection. */
    say(BYTES_LIT("GET /chunks HTTP/1.0\r\n\r\n"), 1000);
    expect("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\none two three");
    assert_true(rpc_conn_finished(pair.conn));
    again();
    say(BYTES_LIT("GET /hello HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"), 1000);
    expect(
        "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n"
        "Connection: keep-alive\r\n\r\nhello\n");
    assert_false(rpc_conn_finished(pair.conn));
}

#define POST    "POST /echo HTTP/1.1\r\nHost: x\r\n"
#define CHUNKED POST "Transfer-Encoding: chunked\r\n\r\n"

static void test_loose_lines(void **state)
{
    static const char *const refused[] = {
        POST "A:\rContent-Length: 0\r\n\r\n",
        POST "A: b\r\n\rX",
        POST "A: b\n\r\n",
        POST "A: b\r\n c\r\n\r\n",
        POST "Content-Length : 0\r\n\r\n",
        POST ": b\r\n\r\n",
        POST "Host: y\r\n\r\n",
        "POST /echo HTTP/1.1\nHost: x\r\n\r\n",
        "POST /echo HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        CHUNKED "1\rXa\r\n0\r\n\r\n",
        CHUNKED "1;a\nb\r\n0\r\n\r\n",
        CHUNKED "1 \r\na\r\n0\r\n\r\n",
        CHUNKED "1\r\naXX0\r\n\r\n",
        CHUNKED "00000000000000001\r\na\r\n0\r\n\r\n",
        CHUNKED "0\r\n\rX",
        CHUNKED "0\r\n\n",
    };
    for (size_t step = 1; step <= 1000; step *= 1000) {
        for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
            say(bytes_str(refused[i]), step);
            expect_start("HTTP/1.1 400 Bad Request\r\n");
            assert_true(rpc_conn_finished(pair.conn));
            again();
        }
        say(BYTES_LIT("POST /echo HTTP/1.1\nHost: x\nEmpty:\nContent-Length: 2\n\nab"), step);
        expect_start("HTTP/1.1 200 OK\r\n");
        again();
        say(BYTES_LIT("\nGET /hello HTTP/1.0\n\n"), step);
        expect_start("HTTP/1.1 200 OK\r\n");
        again();
    }
}

static void test_chunk_overhead(void **state)
{
    const char *const chunks[] = {"1\r\na\r\n", "1;an-extension-that-outweighs-the-data\r\na\r\n"};
    const char *const answers[] = {"HTTP/1.1 200 ", "HTTP/1.1 400 "};
    for (size_t i = 0; i < 2; i++) {
        say(BYTES_LIT(CHUNKED), 1000);
        for (unsigned n = 0; n < 10000; n++)
            say(bytes_str(chunks[i]), 1000);
        say(BYTES_LIT("0\r\n\r\n"), 1000);
        expect_start(answers[i]);
    }
}

static void test_refusals(void **state)
{
    char *long_head = malloc(100000);
    static const struct {
        const char *request, *status;
    } refused[] = {
        {"nonsense\r\n\r\n", "400 Bad Request"},
        {"GET /hello HTTP/1.1\r\n\r\n", "400 Bad Request"},
        {"GET /hello HTTP/2.1\r\nHost: x\r\n\r\n", "400 Bad Request"},
        {"CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n", "501 Not Implemented"},
        {"GET / HTTP/1.1\r\nHost: x\r\nExpect: wonders\r\n\r\n", "417 Expectation Failed"},
        {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 9999999\r\n\r\n",
         "413 Request Entity Too Large"},
        {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nTransfer-Encoding: "
         "chunked\r\n\r\n",
         "400 Bad Request"},
        {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nContent-Length: 5\r\n\r\n",
         "400 Bad Request"},
        {"POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
         "400 Bad Request"},
    };
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        char start[64];
        (void)snprintf(start, sizeof(start), "HTTP/1.1 %s\r\n", refused[i].status);
        say(bytes_str(refused[i].request), 1000);
        expect_start(start);
        assert_true(rpc_conn_finished(pair.conn));
        again();
    }
    int n = snprintf(long_head, 100000, "GET /%*d HTTP/1.1\r\n", 20000, 1);
    say(bytes_of(long_head, (size_t)n), 4096);
    expect_start("HTTP/1.1 4");
    again();
    n = snprintf(long_head, 100000, "GET /hello HTTP/1.1\r\nHost: x\r\nX-Long: %070000d\r\n\r\n",
                 1);
    say(bytes_of(long_head, (size_t)n), 4096);
    expect_start("HTTP/1.1 431 Request Header Fields Too Large\r\n");
    assert_true(rpc_conn_finished(pair.conn));
    again();
    n = snprintf(long_head, 100000, "GET /hello HTTP/1.1\r\nHost: x\r\n");
    for (unsigned i = 0; i < 200; i++)
        n += snprintf(long_head + n, 100, "X-%u: y\r\n", i);
    say(bytes_of(long_head, (size_t)n), 4096);
    expect_start("HTTP/1.1 431 Request Header Fields Too Large\r\n");
    assert_true(rpc_conn_finished(pair.conn));
    again();
    const struct bytes start_line = BYTES_LIT("GET /");
    memset(long_head, 'a', 20000);
    memcpy(long_head, start_line.data, start_line.len);
    say(bytes_of(long_head, 20000), 4096);
    expect_start("HTTP/1.1 414 Request URI Too Long\r\n");
    assert_true(rpc_conn_finished(pair.conn));
    free(long_head);
}

static void test_body_too_long(void **state)
{
    limits.body_bytes_max = 1000;
    again();
    say(BYTES_LIT("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"), 1000);
    for (unsigned i = 0; i < 10; i++)
        say(BYTES_LIT("80\r\n0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
                      "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\r\n"),
            1000);
    expect_start("HTTP/1.1 413 Request Entity Too Large\r\n");
    assert_true(rpc_conn_finished(pair.conn));
}

static void test_upgrade_is_ignored(void **state)
{
    say(BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings\r\n"
                  "Upgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAA\r\n\r\n"),
        1000);
    expect(HELLO);
    say(BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect(HELLO);
}

static void test_slow_header(void **state)
{
    say(BYTES_LIT("GET /hello HT"), 1000);
    for (unsigned i = 0; i < 100 && !rpc_conn_finished(pair.conn); i++) {
        pair_pass(&pair, limits.header_timeout_ms / 50);
        say(BYTES_LIT("T"), 1);
    }
    expect_start("HTTP/1.1 4");
    assert_true(rpc_conn_finished(pair.conn));
    again();
    say(BYTES_LIT("GET /hello HTTP/1.1\r\nX-A"), 1000);
    pair_pass(&pair, limits.header_timeout_ms - 1);
    assert_false(rpc_conn_finished(pair.conn));
    pair_pass(&pair, 2);
    hear(SIZE_MAX);
    expect_start("HTTP/1.1 408 Request Timeout\r\n");
    assert_true(rpc_conn_finished(pair.conn));
    again();
    say(BYTES_LIT("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n12"), 1000);
    pair_pass(&pair, limits.body_timeout_ms + 1);
    hear(SIZE_MAX);
    expect_start("HTTP/1.1 408 Request Timeout\r\n");
    assert_true(rpc_conn_finished(pair.conn));
}

static void allow_open_body(void *ctx, struct http_exchange *exchange)
{
    pages_handler.http_begin(ctx, exchange);
    open_body_allow(exchange);
}

static bool survives(uint64_t ms)
{
    pair_pass(&pair, ms);
    hear(SIZE_MAX);
    return !rpc_conn_finished(pair.conn);
}

static void test_open_body_deadline(void **state)
{
    static struct rpc_handler handler;
    handler = pages_handler;
    handler.http_begin = allow_open_body;
    pair_done(&pair);
    pair_init_with(&pair, &limits, RPC_PLAIN, RPC_CLIENT_HTTP1, &handler);
    say(BYTES_LIT(
            "POST /hold HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n{}\n\r\n"),
        1);
    assert_true(survives(limits.body_timeout_ms + 1));
    say(BYTES_LIT("1\r\n{\r\n"), 1);
    http_exchange_pause(pages.held);
    assert_true(survives(limits.body_timeout_ms + 1));
    http_exchange_resume(pages.held);
    hear(SIZE_MAX);
    assert_true(survives(limits.body_timeout_ms - 1));
    assert_false(survives(2));
    expect_start("HTTP/1.1 408 ");
}

static void test_endless(void **state)
{
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    struct http_exchange *stream = pages.held;
    http_response_begin(stream, 200, NULL, 0, HTTP_LENGTH_UNKNOWN);
    hear(SIZE_MAX);
    expect("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    uint8_t block[4096] = {0};
    unsigned sent = 0;
    for (; sent < 1000 && http_exchange_writable(stream); sent++)
        http_response_body(stream, bytes_of(block, sizeof(block)));
    assert_in_range(sent, 60, 66);
    assert_int_equal(pages.writable, 0);
    hear(10000);
    assert_int_equal(pages.writable, 1);
    assert_int_equal(heard.len, sent * (sizeof(block) + 8));
    assert_true(rpc_conn_wants_read(pair.conn));
    /* The other side goes: the stream is over. */
    rpc_conn_read_end(pair.conn, pair.now_ms);
    assert_true(rpc_conn_finished(pair.conn));
    assert_int_equal(pages.closed, 1);
    assert_int_equal(pages.complete, 0);
}

static void test_half_closed_client(void **state)
{
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    rpc_conn_read_end(pair.conn, pair.now_ms);
    assert_false(rpc_conn_finished(pair.conn));
    http_response(pages.held, 200, NULL, BYTES_LIT("late"));
    hear(SIZE_MAX);
    expect("HTTP/1.1 200 OK\r\nContent-Length: 4\r\nConnection: close\r\n\r\nlate");
    assert_true(rpc_conn_finished(pair.conn));
}

static void test_half_closed_pipeline(void **state)
{
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\nGET /hello HTTP/1.1\r\nHost: x\r\n\r\n"
                  "GET /hello HTTP/1.1\r\nHost: x\r\n\r\nGET /hel"),
        1000);
    rpc_conn_read_end(pair.conn, pair.now_ms);
    assert_false(rpc_conn_finished(pair.conn));
    http_response(pages.held, 200, NULL, BYTES_LIT("late"));
    hear(SIZE_MAX);
    expect("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlate" HELLO HELLO);
    assert_true(rpc_conn_finished(pair.conn));
}

static void test_last_answer_read_slowly(void **state)
{
    const struct bytes request =
        BYTES_LIT("GET /list?1000000 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    rpc_conn_read(pair.conn, request, pair.now_ms);
    for (unsigned i = 0; i < 5; i++) {
        struct iovec iov[1];
        unsigned count;
        assert_true(rpc_conn_output(pair.conn, iov, 1, &count) > 0);
        assert_true(err_ok(buf_append(&heard, bytes_of(iov[0].iov_base, 1))));
        rpc_conn_wrote(pair.conn, 1);
        pair_pass(&pair, 60000);
        assert_false(rpc_conn_finished(pair.conn));
    }
    hear(SIZE_MAX);
    assert_true(heard.len > 1000000);
    buf_clear(&heard);
    assert_true(rpc_conn_finished(pair.conn));
}

/* A handler that would wait without end takes the client's last byte for its leaving. */
static void test_half_closed_waiter(void **state)
{
    pages.gives_up = true;
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    rpc_conn_read_end(pair.conn, pair.now_ms);
    assert_true(rpc_conn_finished(pair.conn));
    assert_int_equal(pages.closed, 1);
    assert_int_equal(pages.complete, 0);
}

static void test_short_answer_cuts(void **state)
{
    say(BYTES_LIT("GET /short HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    assert_true(rpc_conn_finished(pair.conn));
    assert_int_equal(pages.complete, 0);
}

static void test_shutdown(void **state)
{
    say(BYTES_LIT("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    expect(HELLO);
    rpc_conn_shutdown(pair.conn);
    assert_true(rpc_conn_finished(pair.conn));
    again();
    say(BYTES_LIT("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n"), 1000);
    rpc_conn_shutdown(pair.conn);
    assert_false(rpc_conn_finished(pair.conn));
    http_response(pages.held, 200, NULL, BYTES_NONE);
    hear(SIZE_MAX);
    expect("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    assert_true(rpc_conn_finished(pair.conn));
}

static void test_source_with_short_writes(void **state)
{
    for (size_t n = 1; n < 3000; n += n < 50 ? 1 : 113) {
        say(BYTES_LIT("GET /list?2500 HTTP/1.1\r\nHost: x\r\n"), 1000);
        rpc_conn_read(pair.conn, BYTES_LIT("\r\n"), pair.now_ms);
        hear(n);
        struct bytes head = BYTES_LIT("HTTP/1.1 200 OK\r\nContent-Length: 2500\r\n\r\n");
        assert_int_equal(heard.len, head.len + 2500);
        assert_memory_equal(heard.data, head.data, head.len);
        for (size_t i = 0; i < 2500; i++)
            assert_int_equal(heard.data[head.len + i], pattern_at(i));
        buf_clear(&heard);
    }
    assert_int_equal(pages.released, pages.begun);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_get),
        TEST(test_pipelined),
        TEST(test_pipeline_is_bounded),
        TEST(test_unread_answers_are_bounded),
        TEST(test_all_bodies_are_bounded),
        TEST(test_a_small_body_passes_large_ones),
        TEST(test_bodies),
        TEST(test_heads),
        TEST(test_chunks),
        TEST(test_refusals),
        TEST(test_loose_lines),
        TEST(test_chunk_overhead),
        TEST(test_body_too_long),
        TEST(test_upgrade_is_ignored),
        TEST(test_slow_header),
        TEST(test_open_body_deadline),
        TEST(test_endless),
        TEST(test_half_closed_client),
        TEST(test_half_closed_pipeline),
        TEST(test_half_closed_waiter),
        TEST(test_last_answer_read_slowly),
        TEST(test_short_answer_cuts),
        TEST(test_shutdown),
        TEST(test_source_with_short_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
