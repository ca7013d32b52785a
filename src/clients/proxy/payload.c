#include "proxy/payload.h"

#include "base/check.h"
#include "conns/client_conns.h"
#include "proxy/proxy_bounds.h"

#include <stdlib.h>

/* What the allocator and the holders of a payload take beside its bytes. */
#define OVERHEAD_BYTES 64
/* Up to here a copy is cheaper than a data source. */
#define COPY_BYTES_MAX 2048

static size_t memory_bytes;

struct payload *payload_new(struct bytes message)
{
    struct payload *self = malloc(sizeof(*self) + message.len);
    CHECK(self);
    *self = (struct payload){.refs = 1, .len = message.len, .data = (uint8_t *)(self + 1)};
    if (message.len)
        memcpy(self + 1, message.data, message.len);
    memory_bytes += message.len + OVERHEAD_BYTES;
    return self;
}

struct payload *payload_adopt(void *memory, struct bytes message)
{
    struct payload *self = payload_new(BYTES_NONE);
    *self =
        (struct payload){.refs = 1, .len = message.len, .data = message.data, .adopted = memory};
    memory_bytes += message.len;
    return self;
}

struct payload *payload_ref(struct payload *self)
{
    self->refs++;
    return self;
}

void payload_unref(struct payload *self)
{
    if (!self || --self->refs > 0)
        return;
    memory_bytes -= self->len + OVERHEAD_BYTES;
    free(self->adopted);
    free(self);
}

size_t payload_memory_bytes(void)
{
    return memory_bytes;
}

bool payload_memory_is_short(void)
{
    return memory_bytes > proxy_bounds.payload_bytes;
}

/* A message that is being written. Positions count from the start of its head. */
struct cursor {
    struct payload *payload;
    struct client_conn *conn;
    struct bytes part;
    size_t committed, shown;
    size_t head_len;
    uint8_t head[];
};

static err produce(void *ctx, struct rpc_slice *slice)
{
    struct cursor *self = ctx;
    if (self->shown < self->head_len)
        self->shown +=
            rpc_slice_put(slice, bytes_skip(bytes_of(self->head, self->head_len), self->shown));
    if (self->shown >= self->head_len)
        self->shown += rpc_slice_put(slice, bytes_skip(self->part, self->shown - self->head_len));
    return OK;
}

static void advance(void *ctx, size_t n)
{
    struct cursor *self = ctx;
    self->committed += n;
    self->shown = self->committed;
}

static void release(void *ctx)
{
    struct cursor *self = ctx;
    self->conn->held_bytes -= self->part.len;
    payload_unref(self->payload);
    free(self);
}

static struct rpc_data_source source_of(struct payload *self, struct rpc_call *call,
                                        struct bytes head, struct bytes part)
{
    static const struct rpc_data_source_ops ops = {produce, advance, release};
    struct cursor *cursor = malloc(sizeof(*cursor) + head.len);
    CHECK(cursor);
    *cursor = (struct cursor){.payload = payload_ref(self), .part = part, .head_len = head.len};
    cursor->conn = rpc_conn_ctx(rpc_call_conn(call));
    cursor->conn->held_bytes += part.len;
    if (head.len)
        memcpy(cursor->head, head.data, head.len);
    return (struct rpc_data_source){.len = head.len + part.len, .ops = &ops, .ctx = cursor};
}

size_t payload_part_bytes_max(const struct rpc_call *call)
{
    const struct client_conn *conn = rpc_conn_ctx(rpc_call_conn(call));
    size_t bytes = rpc_pool_call_unsent_bytes_max(conn->set->pool);
    return bytes < conn->set->config.limits.call_unsent_bytes_max ? bytes : SIZE_MAX;
}

void payload_send(struct payload *self, struct rpc_call *call, struct bytes head, struct bytes part)
{
    bool is_cut = part.len < self->len && payload_part_bytes_max(call) != SIZE_MAX;
    if (part.len <= (is_cut ? payload_part_bytes_max(call) : COPY_BYTES_MAX)) {
        rpc_call_send(call, (struct bytes[]){head, part}, 2);
        return;
    }
    struct rpc_data_source source = source_of(self, call, head, part);
    rpc_call_send_source(call, &source);
}

void payload_answer(struct payload *self, struct rpc_call *call)
{
    struct bytes whole = payload_bytes(self);
    if (whole.len <= COPY_BYTES_MAX) {
        rpc_call_answer(call, &whole, 1);
        return;
    }
    struct rpc_data_source source = source_of(self, call, BYTES_NONE, whole);
    rpc_call_answer_source(call, &source);
}
