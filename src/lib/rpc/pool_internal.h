/* The pool as the folder's own files see it: memory by size class, output blocks, the wheel.
 * Size classes: steps of 16 bytes up to 256, then eight steps a doubling up to 16 KiB. Each block
 * follows a head that names its class, and is aligned to 8 bytes. Freed blocks wait in their
 * class's list until limits.spare_bytes_max, then go back to malloc. Sanitizer and DCHECK builds
 * keep none, so that use after free is seen. */
#pragma once

#include "base/list.h"
#include "base/wheel.h"
#include "rpc/page_runs.h"
#include "rpc/pool.h"

#include <libdeflate.h>
#include <nghttp2/nghttp2.h>

#define POOL_CLASSES 64

struct pool_free {
    struct pool_free *next;
};

struct rpc_pool {
    struct rpc_limits limits;
    struct wheel wheel;
    uint64_t now_ms; /* the latest that anyone reported; the wheel's is that of its last tick */
    struct pool_free *free[POOL_CLASSES];
    size_t kept_bytes; /* in the free lists */
    size_t used_bytes; /* handed out */
    size_t most_bytes; /* of them, since rpc_pool_forget_freed */
    uint8_t *scratch;  /* copies of small runs for one write; slice_bytes; made at first need */
    unsigned connection_count;
    unsigned session_count;   /* those of a server that speak HTTP/2 */
    unsigned wide_conn_count; /* see limits.wide_conns_max */
    size_t bodies_bytes;      /* of HTTP requests, collected so far */
    size_t arriving_elsewhere_bytes, bodies_elsewhere_bytes, unsent_elsewhere_bytes;
    size_t arriving_bytes; /* of HTTP/2 calls whose messages are not whole (h2_window.c) */
    size_t unsent_bytes;   /* in the queues of connections, and held by streams for their output */

    struct page_runs session_pages; /* h2_memory.c */
    nghttp2_mem mem;                /* for the HTTP/2 sessions of clients */
    nghttp2_option *server_option;
    nghttp2_option *client_option;
    nghttp2_session_callbacks *server_callbacks; /* each made for its first session */
    nghttp2_session_callbacks *client_callbacks;

    struct libdeflate_decompressor *decompressor; /* made at first need */
};

static inline uint64_t pool_now_ms(const struct rpc_pool *self)
{
    return self->now_ms;
}

static inline void pool_set_now(struct rpc_pool *self, uint64_t now_ms)
{
    if (now_ms > self->now_ms)
        self->now_ms = now_ms;
}

static inline size_t pool_unless_crowded(const struct rpc_pool *self, size_t bytes)
{
    const struct rpc_limits *limits = &self->limits;
    bool is_crowded =
        self->unsent_bytes + self->unsent_elsewhere_bytes > limits->unsent_bytes_max / 4;
    return is_crowded && limits->crowded_bytes < bytes ? limits->crowded_bytes : bytes;
}

/* Never NULL: a failed allocation ends the process. Not zeroed. */
void *pool_alloc(struct rpc_pool *self, size_t n);
void *pool_calloc(struct rpc_pool *self, size_t n);
void *pool_realloc(struct rpc_pool *self, void *p, size_t n);
/* For a block that lives long: it is neither rounded up nor kept for reuse. */
void *pool_alloc_exact(struct rpc_pool *self, size_t n);
/* NULL is legal. */
void pool_release(struct rpc_pool *self, void *p);
#define POOL_NEW(pool, type) ((type *)pool_calloc((pool), sizeof(type)))

/* malloc, realloc that end the process where memory is out. */
void *rpc_malloc(size_t n);
void *rpc_realloc(void *p, size_t n);

uint8_t *pool_scratch(struct rpc_pool *self);

/* A deadline of a connection or call. rpc_pool_tick fires it. */
struct pool_timer {
    struct wheel_deadline deadline;
    void (*fire)(struct pool_timer *self); /* may set or clear any timer */
};

void pool_timer_init(struct pool_timer *timer, void (*fire)(struct pool_timer *self));
/* Arms the timer, or moves it to another time. */
void pool_timer_set(struct rpc_pool *self, struct pool_timer *timer, uint64_t due_ms);
/* The timer fires at due_ms at the latest. UINT64_MAX changes nothing. */
void pool_timer_by(struct rpc_pool *self, struct pool_timer *timer, uint64_t due_ms);
/* Harmless if the timer is not armed. */
void pool_timer_clear(struct rpc_pool *self, struct pool_timer *timer);
