#include "front/store_source.h"

#include "base/check.h"
#include "front/context.h"

#include <stdlib.h>
#include <sys/param.h>

/* More than rpc frames ahead of the socket. A source that fails after its last byte has been framed
 * closes the connection. */
#define COPY_BYTES_MAX ((size_t)2 << 20)
#define FRAME_BUDGET   512

struct store_source {
    struct front_conn *conn;
    struct list node;             /* front.store_sources, while `inner` is in use */
    struct rpc_data_source inner; /* ops NULL: released */
    size_t left;                  /* bytes that the socket has not taken */
    uint8_t *copy;                /* of the rest, once inner is released; NULL: the rest is lost */
    struct shared_bound *bound;   /* counts the copy */
    size_t taken, shown;          /* of the copy */
};

static err produce_from_store(struct store_source *self, struct rpc_slice *output)
{
    struct front *front = self->conn->front;
    struct revlog_reader *reader = &self->conn->fetcher.reader;
    if (reader->is_waiting)
        return ERR_AGAIN;
    struct revlog_slice slice;
    unsigned budget = FRAME_BUDGET;
    front_guard_enter(front);
    revlog_slice_begin(&slice, reader, front_view(front)->mvcc->log, &budget,
                       io_loop_now_ms(front->config.loop));
    err e = self->inner.ops->produce(self->inner.ctx, output);
    (void)revlog_slice_end(&slice, e); /* rpc has to see ERR_AGAIN too */
    front_guard_leave(front);
    return e;
}

static err produce(void *ctx, struct rpc_slice *slice)
{
    struct store_source *self = ctx;
    if (self->inner.ops)
        return produce_from_store(self, slice);
    if (!self->copy)
        return ERR_TIMEOUT;
    size_t end = self->taken + self->left;
    self->shown += rpc_slice_put(slice, bytes_of(self->copy + self->shown, end - self->shown));
    return OK;
}

static void advance(void *ctx, size_t n)
{
    struct store_source *self = ctx;
    self->left -= n;
    if (self->inner.ops)
        self->inner.ops->advance(self->inner.ctx, n);
    else
        self->shown = self->taken += n;
}

static void release_inner(struct store_source *self)
{
    const struct rpc_data_source_ops *ops = TAKE(self->inner.ops);
    list_remove(&self->node);
    if (ops)
        ops->release(self->inner.ctx);
}

static void release(void *ctx)
{
    struct store_source *self = ctx;
    release_inner(self);
    if (self->copy)
        self->bound->used_bytes -= self->taken + self->left;
    free(self->copy);
    free(self);
}

struct rpc_data_source store_source_wrap(struct front_conn *conn,
                                         const struct rpc_data_source *source)
{
    static const struct rpc_data_source_ops ops = {
        .produce = produce, .advance = advance, .release = release};
    struct store_source *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct store_source){.conn = conn, .inner = *source, .left = source->len};
    list_push(&conn->front->store_sources, &self->node);
    return (struct rpc_data_source){.len = source->len, .ops = &ops, .ctx = self};
}

static void copy_rest(struct store_source *self, struct shared_bound *bound)
{
    self->bound = bound;
    self->copy = malloc(self->left);
    CHECK(self->copy);
    if (err_ok(rpc_data_source_copy(&self->inner, self->copy, self->left)))
        bound->used_bytes += self->left;
    else
        free(TAKE(self->copy));
}

void store_sources_leave(struct front *front)
{
    struct shared_bound *bound = &front->config.bounds->copies;
    LIST_FOREACH_SAFE (node, after, &front->store_sources) {
        struct store_source *self = LIST_ENTRY(node, struct store_source, node);
        if (self->left && self->left <= COPY_BYTES_MAX &&
            bound->used_bytes + self->left <= MAX(bound->max_bytes, COPY_BYTES_MAX))
            copy_rest(self, bound);
        release_inner(self);
    }
}
