#include "rpc/open_body.h"

#include "base/check.h"
#include "rpc/conn_internal.h"

bool nesting_step(struct nesting *self, uint8_t c)
{
    if (self->in_string) {
        self->in_string = self->after_backslash || c != '"';
        self->after_backslash = !self->after_backslash && c == '\\';
        return false;
    }
    self->in_string = c == '"';
    self->depth += c == '{';
    return c == '}' && self->depth > 0 && --self->depth == 0;
}

bool open_body_is_possible(const struct http_exchange *exchange)
{
    bool is_duplex = exchange->version == 2 || exchange->close_after;
    for (size_t i = 0; i < exchange->header_count; i++) {
        if (bytes_equal(exchange->headers[i].name, BYTES_LIT("content-length")))
            return false;
        is_duplex |= bytes_equal(exchange->headers[i].name, BYTES_LIT("expect"));
    }
    return is_duplex;
}

void open_body_allow(struct http_exchange *exchange)
{
    exchange->open.delivers = true;
}

bool open_body_has_begun(const struct http_exchange *exchange)
{
    return exchange && exchange->open.has_begun;
}

static void deliver_scanned(struct http_exchange *exchange)
{
    struct open_body *self = &exchange->open;
    const struct rpc_handler *handler = exchange->conn->handler;
    struct bytes text = bytes_of(exchange->body.data + self->start, self->scanned - self->start);
    bool is_first = !self->has_begun;
    self->start = self->scanned;
    self->has_begun = exchange->request_reported = true;
    (is_first ? handler->http_request : handler->http_body)(exchange->conn->ctx, exchange, text);
}

/* The rest gets a new buffer, so that an idle stream does not keep a large one. */
static void drop_delivered(struct http_exchange *exchange)
{
    struct open_body *self = &exchange->open;
    AUTO(buf_done) struct buf old = exchange->body;
    buf_init(&exchange->body, old.limit);
    CHECK(err_ok(buf_append(&exchange->body, bytes_skip(buf_bytes(&old), self->start))));
    exchange->conn->pool->bodies_bytes -= self->start;
    self->scanned -= self->start;
    self->start = 0;
}

void open_body_deliver(struct http_exchange *exchange)
{
    struct open_body *self = &exchange->open;
    while (self->delivers && !exchange->over && !exchange->paused) {
        if (self->scanned < exchange->body.len) {
            if (nesting_step(&self->nesting, exchange->body.data[self->scanned++]))
                deliver_scanned(exchange);
        } else if (self->start) {
            drop_delivered(exchange);
        } else if (exchange->has_body) {
            return;
        } else if (self->scanned) {
            deliver_scanned(exchange); /* white space, or bad text */
        } else {
            self->delivers = false;
            exchange->conn->handler->http_body_end(exchange->conn->ctx, exchange);
        }
    }
}
