#include "api/watch_internal.h"

#include "api/services.h"
#include "base/check.h"
#include "base/clock.h"

#include <stdlib.h>

/* Steps of the hub between two looks at the clock: about a tenth of a millisecond. */
#define RUN_BUDGET 256
/* A stream that requires a leader ends after this many election timeouts without one. */
#define LEADERLESS_TIMEOUTS 3

/* ── Owners ─────────────────────────────────────────────────────────────────────────────────── */

static bool dispatch_deliver(void *owner, const struct watch_delivery *delivery)
{
    return ((struct watch_owner *)owner)->ops->deliver(owner, delivery);
}

static bool dispatch_compacted(void *owner, int64_t watch_id, int64_t compact_revision)
{
    return ((struct watch_owner *)owner)->ops->compacted(owner, watch_id, compact_revision);
}

static void dispatch_progress(void *owner, int64_t watch_id, int64_t revision)
{
    ((struct watch_owner *)owner)->ops->progress(owner, watch_id, revision);
}

static const struct watch_ops dispatch = {dispatch_deliver, dispatch_compacted, dispatch_progress};

static struct mvcc_reader reader_of(void *owner)
{
    return request_reader(((struct watch_owner *)owner)->request);
}

static struct watch_hub *new_hub(struct watch_front *self)
{
    const struct watch_hub_config config = {.seed = prng_next(&self->prng),
                                            .pins = self->front->config.pins,
                                            .ops = &dispatch,
                                            .reader_of = reader_of,
                                            .interest = &self->bell.interest,
                                            .live_reader = &self->live_fetcher.reader,
                                            .walk_reader = &self->walk_fetcher.reader,
                                            .cold_reader = &self->cold_fetcher.reader};
    return watch_hub_new(&config);
}

/* From now on the core wakes this front for new views, until no stream needs them any more. */
static void want_views(void *state)
{
    struct watch_front *self = state;
    atomic_store(&self->bell.wanted, true);
    atomic_thread_fence(memory_order_seq_cst); /* watch_bell.h */
}

void watch_owner_init(struct watch_owner *self, struct watch_front *watch)
{
    self->watch = watch;
    self->stream = watch_stream_new(watch->hub, self);
    list_push(&watch->owners, &self->node);
    want_views(watch);
}

void watch_owner_done(struct watch_owner *self, struct watch_front *watch)
{
    list_remove(&self->node);
    if (!self->stream)
        return;
    watch_stream_free(watch->hub, self->stream);
    watch_front_wake(watch);
}

/* A stream's first few watchers do not yield to other bounds, because they cost about as much as
 * the stream. */
#define MODEST_WATCHERS  8
#define MODEST_KEY_BYTES 512

/* Tells the other fronts of this front's watchers, and returns the bytes of all. */
static size_t share_bytes(struct watch_front *self)
{
    size_t own = watch_hub_bytes(self->hub);
    return own +
           shared_bound_update(&self->front->config.bounds->watchers, &self->reported_bytes, own);
}

bool watch_front_has_space(struct watch_front *self, const struct watch_stream *stream,
                           size_t key_bytes)
{
    const struct shared_bound *bound = &self->front->config.bounds->watchers;
    bool is_modest =
        watch_stream_watchers(stream) < MODEST_WATCHERS && key_bytes <= MODEST_KEY_BYTES;
    return share_bytes(self) < (is_modest ? bound->alone_bytes : bound->max_bytes);
}

/* ── Running ────────────────────────────────────────────────────────────────────────────────── */

void watch_front_wake(struct watch_front *self)
{
    io_loop_wake(self->front->config.loop);
}

static void cancel_fetches(struct watch_front *self)
{
    fetcher_cancel(&self->live_fetcher);
    fetcher_cancel(&self->walk_fetcher);
    fetcher_cancel(&self->cold_fetcher);
}

static void replace_hub(struct watch_front *self)
{
    watch_metrics_count(self);
    cancel_fetches(self);
    watch_hub_free(self->hub);
    self->hub = new_hub(self);
    self->counted.events = 0; /* the gauges are taken back by the next count */
}

static void lose_stream(struct watch_owner *owner, err why)
{
    bool was_behind = watch_stream_is_behind(owner->stream);
    watch_owner_done(owner, owner->watch);
    owner->stream = NULL;
    owner->lost(owner, why, was_behind);
}

/* The hub cannot read changes any more. Ends all streams, so that their clients start again. */
static void lose_hub(struct watch_front *self, err why)
{
    LIST_FOREACH_SAFE (node, after, &self->owners)
        lose_stream(LIST_ENTRY(node, struct watch_owner, node), why);
    replace_hub(self);
}

static bool run_hub(struct watch_front *self, const struct mvcc_view *view, uint64_t begin_ns)
{
    uint64_t now_ms = io_loop_now_ms(self->front->config.loop);
    bool more;
    self->ran_ms = now_ms;
    self->sent_responses = self->sent_events = 0;
    watch_hub_limit_batches(self->hub, rpc_pool_call_unsent_bytes_max(self->front->conns.pool));
    do {
        unsigned budget = RUN_BUDGET;
        more = watch_hub_run(self->hub, view, now_ms, &budget);
    } while (more && !front_slice_over(self->front, begin_ns));
    if (self->sent_responses)
        watch_metrics_sent(clock_mono_ns() - begin_ns, self->sent_responses, self->sent_events);
    return more;
}

/* Streams take turns, in a slice of their own: the hub may use all of its slices for minutes. */
static bool run_busy(struct watch_front *self)
{
    if (list_empty(&self->busy))
        return false;
    uint64_t begin_ns = clock_mono_ns();
    do {
        struct list *node = list_pop(&self->busy);
        struct watch_owner *owner = LIST_ENTRY(node, struct watch_owner, busy_node);
        unsigned budget = RUN_BUDGET;
        list_push(&self->busy, node);
        if (owner->work(owner, &budget))
            list_remove(node);
    } while (!list_empty(&self->busy) && !front_slice_over(self->front, begin_ns));
    return true; /* the work may have made a stream ready for the hub */
}

/* Ends the streams that require a leader. Other streams continue with local data. */
static void end_leaderless(struct watch_front *self)
{
    struct front *front = self->front;
    for (size_t i = 0; i < front->requests.slot_count; i++) {
        struct request *request = front->requests.slots[i].request;
        if (request && request->wants_leader && request->state == REQUEST_OPEN)
            request_fail(request, ERR_NO_LEADER);
    }
}

static uint64_t watch_leader(struct watch_front *self, const struct replica_view *view)
{
    uint64_t limit_ms = LEADERLESS_TIMEOUTS * self->front->config.election_timeout_ms;
    uint64_t now_ms = io_loop_now_ms(self->front->config.loop);
    if (view->leader_id || !view->leaderless_since_ms)
        return WHEEL_NEVER;
    if (now_ms < view->leaderless_since_ms + limit_ms)
        return view->leaderless_since_ms + limit_ms;
    end_leaderless(self);
    return now_ms + limit_ms;
}

/* A follower that the others leave behind because its disk is full or does not answer. */
static bool gets_no_entries(const struct replica_view *view)
{
    bool follows = view->leader_id && view->leader_id != view->member_id;
    return follows && view->declines && (view->disk_full || view->disk_stalled);
}

/* Watches on such a member would stay open and silent while the cluster changes. Ends them, so that
 * their clients resume on another member. Returns when to look again. */
static uint64_t end_stale(struct watch_front *self, const struct replica_view *view)
{
    uint64_t limit_ms = LEADERLESS_TIMEOUTS * self->front->config.election_timeout_ms;
    uint64_t now_ms = io_loop_now_ms(self->front->config.loop);
    if (!gets_no_entries(view)) {
        self->stale_since_ms = 0;
        return WHEEL_NEVER;
    }
    if (!self->stale_since_ms)
        self->stale_since_ms = now_ms;
    if (now_ms < self->stale_since_ms + limit_ms)
        return self->stale_since_ms + limit_ms;
    self->stale_since_ms = 0;
    LIST_FOREACH_SAFE (node, after, &self->owners) {
        struct watch_owner *owner = LIST_ENTRY(node, struct watch_owner, node);
        if (view->disk_full || !owner->outlasts_stall)
            lose_stream(owner, view->disk_full ? ERR_DISK_FULL : ERR_TIMEOUT);
    }
    return WHEEL_NEVER;
}

static void arm(struct watch_front *self, const struct mvcc_view *view, uint64_t leader_ms)
{
    uint64_t due_ms = self->ran_ms + watch_hub_idle_ms(self->hub, view);
    io_loop_timer_at(self->front->config.loop, &self->timer,
                     leader_ms < due_ms ? leader_ms : due_ms);
}

static void note_auth_change(struct watch_front *self, const struct auth_view *auth)
{
    if (self->auth_stamp == auth_view_stamp(auth))
        return;
    self->auth_stamp = auth_view_stamp(auth);
    LIST_FOREACH (node, &self->owners) {
        struct watch_owner *owner = LIST_ENTRY(node, struct watch_owner, node);
        if (owner->auth_changed)
            owner->auth_changed(owner);
    }
}

static bool run(void *ctx)
{
    struct watch_front *self = ctx;
    struct front *front = self->front;
    bool idle =
        self->counted.streams == 0 && self->counted.watchers == 0 && !watch_hub_holds(self->hub);
    if (list_empty(&self->owners) && idle && front->leader_wishes == 0) {
        front->conns.events.is_behind = false;
        /* A store in each pass would take the cache line away from the core. */
        if (atomic_load_explicit(&self->bell.wanted, memory_order_relaxed))
            atomic_store_explicit(&self->bell.wanted, false, memory_order_relaxed);
        return false;
    }
    atomic_thread_fence(memory_order_seq_cst); /* watch_bell.h */
    front_guard_enter(front);
    const struct replica_view *view = front_view(front);
    uint64_t begin_ns = clock_mono_ns();
    uint64_t idle_ms = io_loop_now_ms(front->config.loop) - self->ran_ms;
    bool more = false;
    note_auth_change(self, &view->auth);
    if (watch_hub_has_work(self->hub, view->mvcc) ||
        idle_ms >= watch_hub_idle_ms(self->hub, view->mvcc)) {
        more = run_hub(self, view->mvcc, begin_ns);
        if (watch_hub_fault(self->hub).code)
            lose_hub(self, watch_hub_fault(self->hub));
    }
    front->conns.events.is_behind = more && watch_hub_owes_revisions(self->hub, view->mvcc);
    uint64_t stale_ms = end_stale(self, view);
    more = run_busy(self) || more;
    (void)share_bytes(self);
    watch_metrics_count(self);
    arm(self, view->mvcc, view->leader_id ? stale_ms : watch_leader(self, view));
    front_guard_leave(front);
    return more;
}

static void timer_fired(void *ctx)
{
    /* The timer only has to wake the loop. */
    (void)ctx;
}

static void view_changed(void *state, const struct replica_view *view)
{
    struct watch_front *self = state;
    if (watch_bell_rings(&self->bell, view))
        watch_front_wake(self);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

static void *watch_front_new(struct front *front)
{
    struct watch_front *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->front = front;
    prng_init(&self->prng, front->config.seed);
    fetcher_init(&self->live_fetcher, &front->fetching, NULL);
    fetcher_init(&self->walk_fetcher, &front->fetching, NULL);
    fetcher_init(&self->cold_fetcher, &front->fetching, NULL);
    self->hub = new_hub(self);
    list_init(&self->owners);
    list_init(&self->busy);
    self->ran_ms = io_loop_now_ms(front->config.loop);
    self->stage = (struct io_stage){.order = FRONT_STAGE_WATCH, .run = run, .ctx = self};
    list_init(&self->stage.node);
    io_timer_init(&self->timer, timer_fired, self);
    io_loop_stage_add(front->config.loop, &self->stage);
    return self;
}

static void watch_front_free(void *state)
{
    struct watch_front *self = state;
    CHECK(list_empty(&self->owners));
    io_loop_timer_stop(self->front->config.loop, &self->timer);
    io_loop_stage_remove(self->front->config.loop, &self->stage);
    cancel_fetches(self);
    watch_hub_free(self->hub);
    self->hub = NULL;
    free(self);
}

/* A hub keeps the memory of the most watchers that it has had. */
static void free_spares(void *state)
{
    struct watch_front *self = state;
    if (list_empty(&self->owners))
        replace_hub(self);
}

static void leave_store(void *state)
{
    struct watch_front *self = state;
    cancel_fetches(self);
    watch_hub_leave_store(self->hub);
}

static void enter_store(void *state)
{
    struct watch_front *self = state;
    struct front *front = self->front;
    watch_bell_enter_store(&self->bell);
    watch_hub_enter_store(self->hub, front->config.pins, front_view(front)->mvcc,
                          io_loop_now_ms(front->config.loop));
}

const struct service watch_hub_service = {
    .register_metrics = watch_metrics_init,
    .open = watch_front_new,
    .close = watch_front_free,
    .leave_store = leave_store,
    .enter_store = enter_store,
    .view_changed = view_changed,
    .leader_wanted = want_views,
    .free_spares = free_spares,
};

struct watch_front *watch_front_of(const struct front *front)
{
    return service_state(front, &watch_hub_service);
}
