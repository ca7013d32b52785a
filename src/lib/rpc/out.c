#include "rpc/out.h"

#include "base/array.h"
#include "base/check.h"

#include <stdlib.h>

struct out_block {
    struct out_block *next;
    size_t cap;
    size_t used; /* bytes put in */
    size_t went; /* of those, taken by the socket */
    uint8_t data[];
};

struct rpc_slice {
    struct iovec *iov;
    unsigned count, max;
    size_t space;
    uint8_t *scratch; /* where the next small copy goes; as large as space at first */
};

static const uint8_t zeros[16 << 10];

/* The first block of a quiet connection is small: most answers are. */
#define OUT_BLOCK_SMALL_BYTES (1024u - (unsigned)sizeof(struct out_block))
#define OUT_BLOCK_BYTES       ((16u << 10) - (unsigned)sizeof(struct out_block))

void out_init(struct out *self, struct rpc_pool *pool)
{
    *self = (struct out){.pool = pool};
}

/* More than a kernel takes at first for a process that does not read. */
#define READER_BYTES_MIN ((uint64_t)512 << 10)

/* A client that has shown that it reads is not slowed by the others, until the bound is used up. */
static size_t unless_crowded(const struct out *self, size_t bytes)
{
    const struct rpc_pool *pool = self->pool;
    bool has_space =
        pool->unsent_bytes + pool->unsent_elsewhere_bytes < pool->limits.unsent_bytes_max;
    return has_space && self->written_bytes > READER_BYTES_MIN ? bytes
                                                               : pool_unless_crowded(pool, bytes);
}

size_t out_slice_bytes(const struct out *self)
{
    return unless_crowded(self, self->pool->limits.slice_bytes);
}

size_t out_call_unsent_bytes_max(const struct out *self)
{
    return unless_crowded(self, self->pool->limits.call_unsent_bytes_max);
}

/* ---- data sources --------------------------------------------------------------------------- */

struct out_source *out_source_new(struct rpc_pool *pool, const struct rpc_data_source *source)
{
    struct out_source *self = POOL_NEW(pool, struct out_source);
    self->source = *source;
    self->unframed = source->len;
    self->refs = 1;
    return self;
}

static void source_release(struct out_source *self)
{
    if (self->over)
        return;
    self->over = true;
    self->source.ops->release(self->source.ctx);
}

void out_source_unref(struct rpc_pool *pool, struct out_source *self)
{
    CHECK(self->refs > 0);
    if (--self->refs > 0)
        return;
    source_release(self);
    pool_release(pool, self);
}

void out_source_drop(struct rpc_pool *pool, struct out_source *self)
{
    self->unframed = 0;
    source_release(self);
    out_source_unref(pool, self);
}

/* ---- putting ---------------------------------------------------------------------------- */

static struct out_segment *segment_at(struct out *self, unsigned i)
{
    return &self->segments[(self->head + i) & (self->cap - 1)];
}

static struct out_segment *segment_push(struct out *self)
{
    if (self->count == self->cap) {
        unsigned cap = self->cap ? self->cap * 2 : 8;
        struct out_segment *segments = pool_alloc(self->pool, cap * sizeof(*segments));
        for (unsigned i = 0; i < self->count; i++)
            segments[i] = *segment_at(self, i);
        pool_release(self->pool, self->segments);
        self->segments = segments;
        self->cap = cap;
        self->head = 0;
    }
    self->count++;
    struct out_segment *segment = segment_at(self, self->count - 1);
    *segment = (struct out_segment){0};
    return segment;
}

static void block_push(struct out *self, size_t at_least)
{
    size_t cap =
        self->first || at_least > OUT_BLOCK_SMALL_BYTES ? OUT_BLOCK_BYTES : OUT_BLOCK_SMALL_BYTES;
    CHECK(at_least <= cap);
    if (unless_crowded(self, cap) < cap) /* it may stay for long */
        cap = at_least > OUT_BLOCK_SMALL_BYTES ? at_least : OUT_BLOCK_SMALL_BYTES;
    struct out_block *block = pool_alloc(self->pool, sizeof(*block) + cap);
    *block = (struct out_block){.cap = cap};
    if (self->last)
        self->last->next = block;
    else
        self->first = block;
    self->last = block;
}

uint8_t *out_reserve(struct out *self, size_t n)
{
    if (!self->last || self->last->cap - self->last->used < n)
        block_push(self, n);
    struct out_block *block = self->last;
    uint8_t *at = block->data + block->used;
    struct out_segment *tail = self->count ? segment_at(self, self->count - 1) : NULL;
    if (!tail || tail->source || tail->data + tail->len != at) {
        tail = segment_push(self);
        tail->data = at;
    }
    tail->len += n;
    block->used += n;
    self->bytes += n;
    self->pool->unsent_bytes += n;
    return at;
}

void out_put(struct out *self, struct bytes literal)
{
    while (literal.len > 0) {
        size_t capacity = self->last ? self->last->cap - self->last->used : 0;
        size_t n = literal.len;
        if (n > capacity)
            n = capacity >= 256 ? capacity : n < OUT_BLOCK_BYTES ? n : OUT_BLOCK_BYTES;
        memcpy(out_reserve(self, n), literal.data, n);
        literal = bytes_skip(literal, n);
    }
}

void out_put_source(struct out *self, struct out_source *source, size_t n)
{
    CHECK(n <= source->unframed);
    if (n == 0)
        return;
    source->unframed -= n;
    source->refs++;
    struct out_segment *segment = segment_push(self);
    segment->source = source;
    segment->len = n;
    self->bytes += n;
    self->pool->unsent_bytes += n;
}

/* ---- showing ---------------------------------------------------------------------------- */

size_t rpc_slice_capacity(const struct rpc_slice *self)
{
    return self->count < self->max ? self->space : 0;
}

size_t rpc_slice_put(struct rpc_slice *self, struct bytes run)
{
    if (run.len == 0)
        return 0;
    size_t n = run.len < self->space ? run.len : self->space;
    if (n == 0)
        return 0;
    CHECK(self->iov);
    if (run.len < RPC_LEND_BYTES) {
        struct iovec *tail = self->count ? &self->iov[self->count - 1] : NULL;
        bool joins = tail && (uint8_t *)tail->iov_base + tail->iov_len == self->scratch;
        if (!joins && self->count == self->max)
            return 0;
        memcpy(self->scratch, run.data, n);
        if (joins)
            tail->iov_len += n;
        else
            self->iov[self->count++] = (struct iovec){self->scratch, n};
        self->scratch += n;
    } else {
        if (self->count == self->max)
            return 0;
        self->iov[self->count++] = (struct iovec){(void *)(uintptr_t)run.data, n};
    }
    self->space -= n;
    return n;
}

err rpc_data_source_copy(const struct rpc_data_source *self, uint8_t *to, size_t len)
{
    uint8_t scratch[16 << 10];
    struct iovec iov[64];
    while (len > 0) {
        size_t capacity = len < sizeof(scratch) ? len : sizeof(scratch);
        struct rpc_slice slice = {
            .iov = iov, .max = COUNT(iov), .space = capacity, .scratch = scratch};
        TRY(self->ops->produce(self->ctx, &slice));
        if (slice.space == capacity)
            return ERR_CORRUPT;
        for (unsigned i = 0; i < slice.count; i++)
            to = mempcpy(to, iov[i].iov_base, iov[i].iov_len);
        self->ops->advance(self->ctx, capacity - slice.space);
        len -= capacity - slice.space;
    }
    return OK;
}

static void show_zeros(struct rpc_slice *slice)
{
    while (slice->space > 0 && slice->count < slice->max) {
        size_t n = slice->space < sizeof(zeros) ? slice->space : sizeof(zeros);
        slice->iov[slice->count++] = (struct iovec){(void *)(uintptr_t)zeros, n};
        slice->space -= n;
    }
}

/* Adds `want` bytes of the data source to the slice, or fewer if the iovecs run out. */
static void show_source(struct out *self, struct out_source *source, struct rpc_slice *slice,
                        size_t want)
{
    size_t rest = slice->space - want;
    slice->space = want;
    while (slice->space > 0 && slice->count < slice->max) {
        if (source->over || source->broken) {
            show_zeros(slice);
            break;
        }
        size_t before = slice->space;
        source->shown = true;
        err e = source->source.ops->produce(source->source.ctx, slice);
        if (err_is(e, ERR_AGAIN))
            break;
        if (!err_ok(e) || (slice->space == before && slice->count < slice->max)) {
            /* If the last bytes are already framed, padding with zeros would complete a corrupt
             * message. Break the connection instead. */
            if (source->unframed == 0)
                self->broken = true;
            source->broken = true;
            source->may_repeat = err_is(e, ERR_DECLINED);
            continue;
        }
        if (slice->space == before)
            break;
    }
    slice->space += rest;
}

size_t out_show(struct out *self, struct iovec *iov, unsigned iov_max, unsigned *ret_iov_count)
{
    CHECK(iov && iov_max > 0);
    size_t slice_bytes = self->pool->limits.slice_bytes;
    struct rpc_slice slice = {.iov = iov, .max = iov_max, .space = slice_bytes};
    for (unsigned i = 0; i < self->count && slice.space > 0 && slice.count < slice.max; i++) {
        struct out_segment *segment = segment_at(self, i);
        size_t want = segment->len < slice.space ? segment->len : slice.space;
        size_t before = slice.space;
        if (segment->source) {
            if (!slice.scratch)
                slice.scratch = pool_scratch(self->pool);
            show_source(self, segment->source, &slice, want);
        } else {
            iov[slice.count++] = (struct iovec){(void *)(uintptr_t)segment->data, want};
            slice.space -= want;
        }
        if (before - slice.space < want)
            break;
    }
    if (self->broken)
        return 0;
    *ret_iov_count = slice.count;
    return slice_bytes - slice.space;
}

/* ---- writing ---------------------------------------------------------------------------- */

static void block_went(struct out *self, size_t n)
{
    while (n > 0) {
        struct out_block *block = self->first;
        size_t here = block->used - block->went;
        size_t took = n < here ? n : here;
        block->went += took;
        n -= took;
        if (block->went < block->used)
            return;
        /* The tail still takes bytes, unless nothing is left at all. */
        if (block == self->last) {
            CHECK(n == 0);
            return;
        }
        self->first = block->next;
        pool_release(self->pool, block);
    }
}

/* Tells the data source how far it came in this write. */
static void source_settle(struct out_source *source)
{
    size_t went = source->went;
    if (!source->shown && went == 0)
        return;
    source->shown = false;
    source->went = 0;
    if (source->broken)
        source_release(source);
    if (!source->over)
        source->source.ops->advance(source->source.ctx, went);
}

void out_wrote(struct out *self, size_t n)
{
    CHECK(n <= self->bytes);
    self->bytes -= n;
    self->pool->unsent_bytes -= n;
    self->written_bytes += n;
    size_t literal = 0;
    unsigned touched = 0;
    for (size_t left = n; left > 0; touched++) {
        struct out_segment *segment = segment_at(self, touched);
        size_t took = left < segment->len ? left : segment->len;
        segment->len -= took;
        left -= took;
        if (segment->source) {
            segment->source->went += took;
        } else {
            segment->data += took;
            literal += took;
        }
    }
    /* Those that were only shown lie right behind: at most slice_bytes of them. */
    size_t shown = 0;
    for (unsigned i = 0; i < self->count; i++) {
        struct out_segment *segment = segment_at(self, i);
        if (i >= touched && shown >= self->pool->limits.slice_bytes)
            break;
        shown += i >= touched ? segment->len : 0;
        if (segment->source)
            source_settle(segment->source);
    }
    while (self->count && segment_at(self, 0)->len == 0) {
        struct out_source *source = segment_at(self, 0)->source;
        self->head = (self->head + 1) & (self->cap - 1);
        self->count--;
        if (source)
            out_source_unref(self->pool, source);
    }
    block_went(self, literal);
    if (self->bytes == 0)
        out_done(self);
}

void out_done(struct out *self)
{
    for (unsigned i = 0; i < self->count; i++) {
        struct out_source *source = segment_at(self, i)->source;
        if (source)
            out_source_unref(self->pool, source);
    }
    for (struct out_block *block = self->first, *next; block; block = next) {
        next = block->next;
        pool_release(self->pool, block);
    }
    pool_release(self->pool, self->segments);
    self->pool->unsent_bytes -= self->bytes;
    *self = (struct out){
        .pool = self->pool, .written_bytes = self->written_bytes, .broken = self->broken};
}
