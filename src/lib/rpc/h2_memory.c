#include "rpc/h2_memory.h"

#include "base/check.h"

#include <string.h>

#define ALIGNMENT ((size_t)8) /* as the pool's */
/* The first page keeps space for the beginning of a large block, which is the part in use. */
#define SMALL_BLOCKS_BYTES (PAGE_BYTES - 64)

static bool is_in_run(const struct h2_memory *self, const void *p)
{
    return (uintptr_t)p - (uintptr_t)self->pages < PAGE_RUN_BYTES;
}

static void *mem_malloc(size_t n, void *ctx)
{
    struct h2_memory *self = ctx;
    if (!self->is_new)
        return pool_alloc(self->pool, n);
    if (n == 0 || n > self->high - self->low ||
        (n < PAGE_BYTES && self->low + n > SMALL_BLOCKS_BYTES))
        return pool_alloc_exact(self->pool, n);
    if (n % PAGE_BYTES == 0) {
        self->high -= (uint32_t)n;
        return self->pages + self->high;
    }
    uint8_t *block = self->pages + self->low;
    self->low += (uint32_t)((n + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT);
    return block;
}

static void *mem_calloc(size_t count, size_t size, void *ctx)
{
    return memset(mem_malloc(count * size, ctx), 0, count * size);
}

static void mem_free(void *p, void *ctx)
{
    struct h2_memory *self = ctx;
    if (!is_in_run(self, p))
        pool_release(self->pool, p);
}

static void *mem_realloc(void *p, size_t n, void *ctx)
{
    struct h2_memory *self = ctx;
    if (!p)
        return mem_malloc(n, self);
    if (!is_in_run(self, p))
        return pool_realloc(self->pool, p, n);
    size_t old_max = (size_t)(self->pages + PAGE_RUN_BYTES - (uint8_t *)p);
    return memcpy(pool_alloc(self->pool, n), p, old_max < n ? old_max : n);
}

nghttp2_session *h2_memory_open(struct h2_memory *self, struct rpc_pool *pool, void *user_data)
{
    uint8_t *pages = page_runs_take(&pool->session_pages);
    pool->used_bytes += PAGE_RUN_BYTES;
    *self =
        (struct h2_memory){.pool = pool, .pages = pages, .high = PAGE_RUN_BYTES, .is_new = true};
    nghttp2_mem mem = {self, mem_malloc, mem_free, mem_calloc, mem_realloc};
    nghttp2_session *session;
    CHECK(nghttp2_session_server_new3(&session, pool->server_callbacks, user_data,
                                      pool->server_option, &mem) == 0);
    self->is_new = false;
    return session;
}

void h2_memory_done(struct h2_memory *self)
{
    self->pool->used_bytes -= PAGE_RUN_BYTES;
    page_runs_give(&self->pool->session_pages, self->pages);
}

static bool is_zero(const uint8_t *bytes, size_t len)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0;
}

void h2_memory_trim(struct h2_memory *self)
{
    size_t from = 0;
    for (size_t at = 0; at <= PAGE_RUN_BYTES; at += PAGE_BYTES) {
        if (at < PAGE_RUN_BYTES && is_zero(self->pages + at, PAGE_BYTES))
            continue;
        if (from < at)
            page_run_discard(self->pages + from, at - from);
        from = at + PAGE_BYTES;
    }
}
