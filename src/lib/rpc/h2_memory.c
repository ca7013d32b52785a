#include "rpc/h2_memory.h"

#include "base/check.h"
#include "rpc/h2_link.h"

#include <string.h>

#define TABLE_BYTES PAGE_BYTES
#define FRAME_BYTES (H2_FRAME_HEAD_BYTES + 1 + 16384) /* head, length of the padding, payload */
_Static_assert(TABLE_BYTES + FRAME_BYTES <= PAGE_RUN_BYTES, "both fit into one run");

static void *mem_malloc(size_t n, void *ctx)
{
    struct h2_memory *self = ctx;
    if (!self->is_new)
        return pool_alloc(self->pool, n);
    if (!self->frame && n == FRAME_BYTES)
        return self->frame = self->pages + TABLE_BYTES;
    return pool_alloc_exact(self->pool, n);
}

static void *mem_calloc(size_t count, size_t size, void *ctx)
{
    struct h2_memory *self = ctx;
    if (self->is_new && !self->table && count * size == TABLE_BYTES)
        return self->table = memset(self->pages, 0, TABLE_BYTES);
    return memset(mem_malloc(count * size, self), 0, count * size);
}

static void mem_free(void *p, void *ctx)
{
    struct h2_memory *self = ctx;
    if (p == self->table)
        self->table = NULL;
    else if (p == self->frame)
        self->frame = NULL;
    else
        pool_release(self->pool, p);
}

static void *mem_realloc(void *p, size_t n, void *ctx)
{
    struct h2_memory *self = ctx;
    if (!p)
        return mem_malloc(n, self);
    if (p != self->table && p != self->frame)
        return pool_realloc(self->pool, p, n);
    size_t old = p == self->table ? TABLE_BYTES : FRAME_BYTES;
    void *moved = memcpy(pool_alloc(self->pool, n), p, old < n ? old : n);
    mem_free(p, self);
    return moved;
}

nghttp2_session *h2_memory_open(struct h2_memory *self, struct rpc_pool *pool, void *user_data)
{
    uint8_t *pages = page_runs_take(&pool->session_pages);
    pool->used_bytes += TABLE_BYTES + FRAME_BYTES;
    *self = (struct h2_memory){.pool = pool, .pages = pages, .is_new = true};
    nghttp2_mem mem = {self, mem_malloc, mem_free, mem_calloc, mem_realloc};
    nghttp2_session *session;
    CHECK(nghttp2_session_server_new3(&session, pool->server_callbacks, user_data,
                                      pool->server_option, &mem) == 0);
    self->is_new = false;
    return session;
}

void h2_memory_done(struct h2_memory *self)
{
    self->pool->used_bytes -= TABLE_BYTES + FRAME_BYTES;
    page_runs_give(&self->pool->session_pages, self->pages);
}

static bool is_zero(const uint8_t *bytes, size_t len)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0;
}

void h2_memory_trim(struct h2_memory *self, nghttp2_session *session)
{
    if (nghttp2_session_want_write(session))
        return; /* the buffer may hold a frame */
    bool has_streams = self->table && !is_zero(self->table, TABLE_BYTES);
    page_run_discard(self->pages, has_streams ? TABLE_BYTES : 0);
}
