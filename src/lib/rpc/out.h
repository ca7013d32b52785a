/* A connection's output queue: literal bytes, and data sources whose bytes are made at write time.
 *
 *     segments   [literal 9][source A 16384][literal 9][source A 16384][literal 120][source B …
 *
 * Literal bytes lie one after the other in blocks of up to 16 KiB. An idle queue holds no memory.
 * 1. bytes is the sum of the segments' lengths.
 * 2. Blocks are in the order of their bytes; the first is freed when its last byte is written.
 * 3. A source's framed bytes are those in its segments. It is released when all its bytes are
 *    written, or at once if it is dropped. Its segments then give zeros, because the peer has
 *    already been told their length.
 * Thread: the connection's.  Owns: blocks, and references to sources. */
#pragma once

#include "rpc/data_source.h"
#include "rpc/pool_internal.h"

struct out_source {
    struct rpc_data_source source;
    size_t unframed; /* not yet in any queue */
    unsigned refs;   /* its sender's and its segments' */
    bool over;       /* released: segments give zeros */
    bool broken;     /* produce failed: the same, released after this write, which may hold
                        bytes that it lent before */
    bool may_repeat; /* it failed with ERR_DECLINED */
    bool shown;      /* produce was called since the last advance */
    size_t went;     /* of the write that is accounted for */
};

struct out_block;
struct out_segment {
    struct out_source *source; /* NULL: literal */
    const uint8_t *data;
    size_t len;
};

struct out {
    struct rpc_pool *pool;
    struct out_segment *segments; /* a ring of cap, a power of two */
    unsigned head, count, cap;
    struct out_block *first, *last;
    size_t bytes;
    uint64_t written_bytes; /* since out_init */
    bool broken; /* a data source failed where zeros would be taken for a whole message */
};

/* What limits.slice_bytes and limits.call_unsent_bytes_max come to for this connection now. */
size_t out_slice_bytes(const struct out *self);
size_t out_call_unsent_bytes_max(const struct out *self);

void out_init(struct out *self, struct rpc_pool *pool);
void out_done(struct out *self);
/* Copies. */
void out_put(struct out *self, struct bytes literal);
/* Space for exactly n literal bytes that the caller fills at once; n <= 1024. */
uint8_t *out_reserve(struct out *self, size_t n);
/* The next n unframed bytes of the data source. */
void out_put_source(struct out *self, struct out_source *source, size_t n);
/* Fills iovecs from the front, at most slice_bytes. Returns the bytes; 0: empty or broken. */
size_t out_show(struct out *self, struct iovec *iov, unsigned iov_max, unsigned *ret_iov_count);
void out_wrote(struct out *self, size_t n);

struct out_source *out_source_new(struct rpc_pool *pool, const struct rpc_data_source *source);
/* Releases the source now. Bytes that are already framed go out as zeros; the rest is never
 * sent. */
void out_source_drop(struct rpc_pool *pool, struct out_source *self);
/* The sender's reference. */
void out_source_unref(struct rpc_pool *pool, struct out_source *self);
