/* Writes the answers of HTTP/1.1. */
#include "rpc/conn_internal.h"
#include "rpc/h1_head.h"

#include <stdio.h>

void h1_response_begin(struct http_exchange *exchange, unsigned status,
                       const struct http_header *headers, size_t header_count)
{
    struct rpc_conn *conn = exchange->conn;
    struct out *out = &conn->out;
    char line[128];
    int n = snprintf(line, sizeof(line), "HTTP/1.1 %u %s\r\n", status, http_status_text(status));
    out_put(out, bytes_of(line, (size_t)n));
    for (size_t i = 0; i < header_count; i++) {
        out_put(out, headers[i].name);
        out_put(out, BYTES_LIT(": "));
        out_put(out, headers[i].value);
        out_put(out, BYTES_LIT("\r\n"));
    }
    /* A body that nobody reads would be taken for the next request. */
    exchange->close_after |= exchange->has_body || conn->shutdown;
    if (status == 204 || status == 304) {
        n = 0;
    } else if (exchange->length != HTTP_LENGTH_UNKNOWN) {
        n = snprintf(line, sizeof(line), "Content-Length: %llu\r\n",
                     (unsigned long long)exchange->length);
    } else if (exchange->http10) {
        exchange->close_after = true;
        n = 0;
    } else {
        exchange->chunked = true;
        n = snprintf(line, sizeof(line), "Transfer-Encoding: chunked\r\n");
    }
    out_put(out, bytes_of(line, (size_t)n));
    if (exchange->close_after)
        out_put(out, BYTES_LIT("Connection: close\r\n"));
    else if (exchange->http10)
        out_put(out, BYTES_LIT("Connection: keep-alive\r\n"));
    out_put(out, BYTES_LIT("\r\n"));
}

void h1_response_body(struct http_exchange *exchange, struct bytes piece)
{
    struct out *out = &exchange->conn->out;
    if (exchange->chunked)
        h1_put_chunk_head(out, piece.len);
    out_put(out, piece);
    if (exchange->chunked)
        out_put(out, BYTES_LIT("\r\n"));
}

void h1_response_body_source(struct http_exchange *exchange, const struct rpc_data_source *source)
{
    struct out *out = &exchange->conn->out;
    struct out_source *run_of = out_source_new(out->pool, source);
    if (exchange->chunked)
        h1_put_chunk_head(out, source->len);
    out_put_source(out, run_of, source->len);
    out_source_unref(out->pool, run_of);
    if (exchange->chunked)
        out_put(out, BYTES_LIT("\r\n"));
}

void h1_response_end(struct http_exchange *exchange)
{
    if (exchange->upgrade)
        exchange->upgrade->write(exchange, BYTES_NONE, true);
    else if (exchange->chunked && !exchange->no_body)
        out_put(&exchange->conn->out, BYTES_LIT("0\r\n\r\n"));
    exchange->complete = true;
}

void h1_exchange_abort(struct http_exchange *exchange)
{
    conn_close_soon(exchange->conn);
}
