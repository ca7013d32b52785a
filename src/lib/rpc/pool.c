#include "rpc/pool_internal.h"

#include "base/check.h"
#include "base/err.h"
#include "base/sanitizer.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

/* Before each block. With malloc's own 8 bytes, a block takes 16 more than its size. */
struct pool_head {
    uint64_t size : 40;
    uint64_t class : 8;  /* POOL_CLASSES: straight from malloc */
    uint64_t magic : 16; /* POOL_MAGIC only while the block is in use, so a double free fails */
};
#define POOL_MAGIC      0x706fu
#define SPARE_MAGIC     0x7370u
#define BLOCK_BYTES_MAX ((UINT64_C(1) << 40) - 1)

#if ADDRESS_SANITIZED || defined(CORACLE_DCHECK)
#define POOL_KEEPS false
#else
#define POOL_KEEPS true
#endif

void *rpc_malloc(size_t n)
{
    void *p = malloc(n ? n : 1);
    CHECK(p);
    return p;
}

void *rpc_realloc(void *p, size_t n)
{
    p = realloc(p, n ? n : 1);
    CHECK(p);
    return p;
}

/* Rounds *bytes up to the size of its class. POOL_CLASSES: it is too large for any. */
static unsigned class_of(size_t *bytes)
{
    size_t last = *bytes ? *bytes - 1 : 0;
    unsigned step_log = 60 - (unsigned)__builtin_clzll(last | 128); /* 4 for up to 256 bytes */
    unsigned steps = (unsigned)(last >> step_log);
    unsigned class = (step_log - 4) * 8 + steps;
    if (class >= POOL_CLASSES)
        return POOL_CLASSES;
    *bytes = (size_t)(steps + 1) << step_log;
    return class;
}

static inline void *block_take(struct rpc_pool *self, size_t n, size_t size, unsigned class)
{
    self->used_bytes += size;
    if (self->used_bytes > self->most_bytes)
        self->most_bytes = self->used_bytes;
    if (class < POOL_CLASSES && self->free[class]) {
        struct pool_free *taken = self->free[class];
        self->free[class] = taken->next;
        __builtin_prefetch(taken->next); /* its link is read by the next call; NULL does no harm */
        self->kept_bytes -= size;
        struct pool_head *head = (struct pool_head *)(void *)taken - 1;
        CHECK(head->magic == SPARE_MAGIC); /* else a write after free has changed a link */
        head->magic = POOL_MAGIC;
        return taken;
    }
    CHECK(size <= BLOCK_BYTES_MAX);
    /* A block of a class is made whole; in sanitizer builds to the byte. */
    struct pool_head *head = rpc_malloc(sizeof(*head) + (POOL_KEEPS ? size : n));
    *head = (struct pool_head){
        .size = size & BLOCK_BYTES_MAX, .class = (uint8_t)class, .magic = POOL_MAGIC};
    return head + 1;
}

void *pool_alloc(struct rpc_pool *self, size_t n)
{
    size_t size = n;
    unsigned class = class_of(&size);
    return block_take(self, n, size, class);
}

void *pool_alloc_exact(struct rpc_pool *self, size_t n)
{
    return block_take(self, n, n, POOL_CLASSES);
}

void *pool_calloc(struct rpc_pool *self, size_t n)
{
    return memset(pool_alloc(self, n), 0, n);
}

void pool_release(struct rpc_pool *self, void *p)
{
    if (!p)
        return;
    struct pool_head *head = (struct pool_head *)p - 1;
    CHECK(head->magic == POOL_MAGIC);
    self->used_bytes -= head->size;
    if (POOL_KEEPS && head->class < POOL_CLASSES &&
        self->kept_bytes + head->size <= self->limits.spare_bytes_max) {
        head->magic = SPARE_MAGIC;
        struct pool_free *freed = p;
        freed->next = self->free[head->class];
        self->free[head->class] = freed;
        self->kept_bytes += head->size;
        return;
    }
    explicit_bzero(head, sizeof(*head)); /* the compiler would drop a plain store before free */
    free(head);
}

void *pool_realloc(struct rpc_pool *self, void *p, size_t n)
{
    if (!p)
        return pool_alloc(self, n);
    struct pool_head *head = (struct pool_head *)p - 1;
    CHECK(head->magic == POOL_MAGIC);
    if (POOL_KEEPS && n <= head->size)
        return p;
    void *moved = pool_alloc(self, n);
    memcpy(moved, p, head->size < n ? head->size : n);
    pool_release(self, p);
    return moved;
}

static void *mem_malloc(size_t n, void *pool)
{
    return pool_alloc(pool, n);
}

static void mem_free(void *p, void *pool)
{
    pool_release(pool, p);
}

static void *mem_calloc(size_t count, size_t size, void *pool)
{
    return pool_calloc(pool, count * size);
}

static void *mem_realloc(void *p, size_t n, void *pool)
{
    return pool_realloc(pool, p, n);
}

uint8_t *pool_scratch(struct rpc_pool *self)
{
    if (!self->scratch)
        self->scratch = rpc_malloc(self->limits.slice_bytes);
    return self->scratch;
}

#define NGHTTP2_WITH_GLITCHES 0x014300 /* 1.67 */

/* A frame for a cancelled call counts as a glitch. A burst of timeouts would close the connection,
 * which at a proxy also carries the calls of other clients. */
static void allow_glitches(nghttp2_option *option)
{
#if NGHTTP2_VERSION_NUM >= NGHTTP2_WITH_GLITCHES
    nghttp2_option_set_glitch_rate_limit(option, UINT64_MAX, UINT64_MAX);
#else
    /* A package may run on a newer system than it was built on. */
    void (*set_limit)(nghttp2_option *, uint64_t, uint64_t) = NULL;
    if (nghttp2_version(NGHTTP2_WITH_GLITCHES))
        set_limit = dlsym(RTLD_DEFAULT, "nghttp2_option_set_glitch_rate_limit");
    if (set_limit)
        set_limit(option, UINT64_MAX, UINT64_MAX);
#endif
}

/* New after 1.70, and distributions may add it to older versions. */
__attribute__((weak, visibility("default"))) void
nghttp2_option_set_max_outbound_queue_size(nghttp2_option *option, size_t val);

/* Calls that wait for a free stream count as queued frames, so a slow member would cost a proxy its
 * connection. We bound both ourselves. */
static void allow_long_queues(nghttp2_option *option)
{
    if (nghttp2_option_set_max_outbound_queue_size)
        nghttp2_option_set_max_outbound_queue_size(option, SIZE_MAX);
}

static void options_init(struct rpc_pool *self)
{
    const struct rpc_limits *limits = &self->limits;
    CHECK(nghttp2_option_new(&self->server_option) == 0);
    CHECK(nghttp2_option_new(&self->client_option) == 0);
    nghttp2_option *both[] = {self->server_option, self->client_option};
    for (unsigned i = 0; i < 2; i++) {
        nghttp2_option_set_no_closed_streams(both[i], 1);
        nghttp2_option_set_no_auto_window_update(both[i], 1);
        nghttp2_option_set_max_continuations(both[i], limits->continuations_max);
        nghttp2_option_set_max_settings(both[i], limits->settings_entries_max);
        /* This limit is never reached. We stop reading at queued_frames_max waiting frames, and one
         * read adds fewer than a thousand. */
        nghttp2_option_set_max_outbound_ack(both[i], (size_t)limits->queued_frames_max * 2 + 1000);
        allow_glitches(both[i]);
        allow_long_queues(both[i]);
    }
    /* Do not limit cancellations: honest clients make many, and they cost no more than calls. */
    nghttp2_option_set_stream_reset_rate_limit(self->server_option, UINT64_MAX, UINT64_MAX);
    nghttp2_option_set_no_auto_ping_ack(self->server_option, 1);  /* h2_pings.c answers */
    nghttp2_option_set_no_http_messaging(self->server_option, 1); /* h2_head.c checks */
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(self->client_option, 1);
}

struct rpc_pool *rpc_pool_new(const struct rpc_limits *limits, uint64_t now_ms)
{
    struct rpc_pool *self = rpc_malloc(sizeof(*self));
    memset(self, 0, sizeof(*self));
    self->limits = *limits;
    self->now_ms = now_ms;
    wheel_init(&self->wheel, now_ms);
    self->mem = (nghttp2_mem){self, mem_malloc, mem_free, mem_calloc, mem_realloc};
    options_init(self);
    return self;
}

void rpc_pool_free_spares(struct rpc_pool *self)
{
    for (unsigned i = 0; i < POOL_CLASSES; i++) {
        for (struct pool_free *block = TAKE(self->free[i]), *next; block; block = next) {
            next = block->next;
            free((struct pool_head *)(void *)block - 1);
        }
    }
    self->kept_bytes = 0;
    page_runs_trim(&self->session_pages);
    free(TAKE(self->scratch));
}

void rpc_pool_free(struct rpc_pool *self)
{
    if (!self)
        return;
    CHECK(self->connection_count == 0);
    CHECK(self->used_bytes == 0);
    rpc_pool_free_spares(self);
    page_runs_done(&self->session_pages);
    nghttp2_option_del(self->server_option);
    nghttp2_option_del(self->client_option);
    nghttp2_session_callbacks_del(self->server_callbacks);
    nghttp2_session_callbacks_del(self->client_callbacks);
    if (self->decompressor)
        libdeflate_free_decompressor(self->decompressor);
    free(self);
}

const struct rpc_limits *rpc_pool_limits(const struct rpc_pool *self)
{
    return &self->limits;
}

void rpc_pool_set_now(struct rpc_pool *self, uint64_t now_ms)
{
    pool_set_now(self, now_ms);
}

void pool_timer_init(struct pool_timer *timer, void (*fire)(struct pool_timer *self))
{
    wheel_deadline_init(&timer->deadline);
    timer->fire = fire;
}

void pool_timer_set(struct rpc_pool *self, struct pool_timer *timer, uint64_t due_ms)
{
    /* Always in the wheel's future, or a timer that sets itself again could make a tick endless. */
    uint64_t earliest_ms = self->wheel.now_ms + 1;
    wheel_set(&self->wheel, &timer->deadline, due_ms > earliest_ms ? due_ms : earliest_ms);
}

void pool_timer_by(struct rpc_pool *self, struct pool_timer *timer, uint64_t due_ms)
{
    if (due_ms != UINT64_MAX && !(timer->deadline.armed && timer->deadline.at_ms <= due_ms))
        pool_timer_set(self, timer, due_ms);
}

void pool_timer_clear(struct rpc_pool *self, struct pool_timer *timer)
{
    wheel_cancel(&self->wheel, &timer->deadline);
}

void rpc_pool_tick(struct rpc_pool *self, uint64_t now_ms)
{
    pool_set_now(self, now_ms);
    struct wheel_deadline *deadline;
    while ((deadline = wheel_take(&self->wheel, self->now_ms))) {
        struct pool_timer *timer = LIST_ENTRY(deadline, struct pool_timer, deadline);
        timer->fire(timer);
    }
}

uint64_t rpc_pool_next_ms(const struct rpc_pool *self)
{
    return wheel_next_ms(&self->wheel);
}

size_t rpc_pool_bytes(const struct rpc_pool *self)
{
    return self->used_bytes + self->kept_bytes + (self->scratch ? self->limits.slice_bytes : 0);
}

size_t rpc_pool_bodies_bytes(const struct rpc_pool *self)
{
    return self->bodies_bytes;
}

size_t rpc_pool_unsent_bytes(const struct rpc_pool *self)
{
    return self->unsent_bytes;
}

size_t rpc_pool_call_unsent_bytes_max(const struct rpc_pool *self)
{
    return pool_unless_crowded(self, self->limits.call_unsent_bytes_max);
}

void rpc_pool_set_elsewhere(struct rpc_pool *self, size_t arriving_bytes, size_t bodies_bytes,
                            size_t unsent_bytes)
{
    self->unsent_elsewhere_bytes = unsent_bytes;
    self->arriving_elsewhere_bytes = arriving_bytes;
    self->bodies_elsewhere_bytes = bodies_bytes;
}

void rpc_pool_set_limits(struct rpc_pool *self, size_t arriving_bytes_max, size_t unsent_bytes_max)
{
    self->limits.arriving_bytes_max = arriving_bytes_max;
    self->limits.unsent_bytes_max = unsent_bytes_max;
}

unsigned rpc_pool_session_count(const struct rpc_pool *self)
{
    return self->session_count;
}

size_t rpc_pool_freed_bytes(const struct rpc_pool *self)
{
    return self->most_bytes - self->used_bytes;
}

void rpc_pool_forget_freed(struct rpc_pool *self)
{
    self->most_bytes = self->used_bytes;
}

size_t rpc_pool_arriving_bytes(const struct rpc_pool *self)
{
    return self->arriving_bytes;
}

struct rpc_limits rpc_limits_default(void)
{
    return (struct rpc_limits){
        .receive_bytes_max = 1572864 + 524288,
        .send_bytes_max = 2147483647,
        .streams_announced = UINT32_MAX,
        .streams_max = 1000000,
        .header_list_bytes_max = 64 << 10,
        .window_bytes = 65535,
        .wide_conns_max = UINT32_MAX,
        .arriving_bytes_max = 256 << 20,
        .control_burst = 10000,
        .control_per_s = 1000,
        .continuations_max = 8,
        .settings_entries_max = 32,
        .queued_frames_max = 2000,
        .slice_bytes = 252 << 10, /* four batches of TLS, without a rest for a fifth write */
        .call_unsent_bytes_max = 256 << 10,
        .crowded_bytes = SIZE_MAX,
        .conn_unsent_bytes_max = 64 << 20,
        .unsent_bytes_max = 512 << 20,
        .stall_timeout_ms = 5 * 60 * 1000,
        .spare_bytes_max = 8 << 20,
        .body_bytes_max = 1572864 + 524288,
        .bodies_bytes_max = 256 << 20,
        .target_bytes_max = 16 << 10,
        .headers_max = 128,
        .pipeline_bytes_max = 16 << 10,
        .preface_timeout_ms = 5 * 60 * 1000,
        .header_timeout_ms = 5 * 60 * 1000,
        .body_timeout_ms = 5 * 60 * 1000,
        .idle_timeout_ms = 0,
        .ping_interval_ms = 2ULL * 3600 * 1000,
        .ping_timeout_ms = 20 * 1000,
        .ping_policing = true,
        .ping_min_ms = 5 * 1000,
    };
}
