#include "base/array.h"
#include "base/bug.h"
#include "watch/watch_internal.h"

#include "base/check.h"

/* Walks get at least one in this many steps of a run. */
#define WALK_SHARE 4
/* A watcher with its places in its stream's table and queue. */
#define WATCHER_COST_BYTES (sizeof(struct watcher) + 4 * sizeof(uint32_t))

/* ── Streams ────────────────────────────────────────────────────────────────────────────────── */

struct watch_stream *watch_stream_new(struct watch_hub *hub, void *owner)
{
    struct watch_stream *self = calloc(1, sizeof(*self));
    CHECK(self);
    list_init(&self->node);
    list_init(&self->ready_node);
    list_init(&self->kept_node);
    self->owner = owner;
    if (hub->free_stream_count) {
        self->number = hub->free_streams[--hub->free_stream_count];
    } else {
        hub->streams = array_grow(hub->streams, hub->stream_next, &hub->stream_cap, sizeof(void *));
        self->number = hub->stream_next++;
    }
    hub->streams[self->number] = self;
    hub->stream_count++;
    return self;
}

void watch_stream_free(struct watch_hub *hub, struct watch_stream *self)
{
    if (!self || self->dead)
        return;
    self->dead = true;
    hub->stream_count--;
    list_remove(&self->ready_node);
    list_remove(&self->kept_node);
    list_remove(&self->node);
    list_push(&hub->dying, &self->node);
}

static void stream_bury(struct watch_hub *hub, struct watch_stream *self)
{
    list_remove(&self->node);
    hub->streams[self->number] = NULL;
    hub->free_streams = array_grow(hub->free_streams, hub->free_stream_count, &hub->free_stream_cap,
                                   sizeof(self->number));
    hub->free_streams[hub->free_stream_count++] = self->number;
    watch_numbers_done(&self->waiting);
    watch_numbers_done(&self->unserved);
    watch_table_done(&self->table);
    free(self);
}

/* One slot; false: that was the last. */
static bool reap_one(struct watch_hub *self, struct watch_stream *stream)
{
    uint32_t place = stream->reaped;
    uint32_t number;
    if (!watch_table_step(&stream->table, &place, &number))
        return false;
    if (number)
        watcher_set(self, number, WATCHER_FREE); /* what is shifted back stands there now */
    else
        stream->reaped = place;
    return true;
}

static void reap(struct watch_hub *self, unsigned *budget)
{
    while (!list_empty(&self->dying)) {
        struct watch_stream *stream = LIST_ENTRY(self->dying.next, struct watch_stream, node);
        bool more = true;
        for (; *budget > 0 && more; (*budget)--)
            more = reap_one(self, stream); // NOLINT(clang-analyzer-unix.Malloc): popped by bury
        if (more)
            return;
        CHECK(stream->table.count == 0);
        stream_bury(self, stream);
    }
}

void watch_stream_ready(struct watch_hub *hub, struct watch_stream *self)
{
    self->blocked = false;
    self->stalled_ms = 0;
    self->entered = 0;
    if (!watch_stream_has_waiting(self) || self->dead)
        return;
    list_remove(&self->ready_node);
    list_push(&hub->ready, &self->ready_node);
}

uint64_t watch_stream_watchers(const struct watch_stream *self)
{
    return self->table.count;
}

/* ── Creating, cancelling ───────────────────────────────────────────────────────────────────── */

int64_t watch_hub_read(const struct watch_hub *self)
{
    return watch_chunk_is_empty(&self->live) ? self->delivered : self->live.to_revision;
}

/* Without live watchers, new changes need not be read. */
static void skip_ahead(struct watch_hub *self, const struct mvcc_view *view)
{
    if (self->started && (self->live_count || !watch_chunk_is_empty(&self->live)))
        return;
    self->started = true;
    self->log = view->log;
    self->delivered_seq = view->seq;
    self->delivered = view->revision;
}

static err check_spec(const struct watch_hub *hub, const struct watch_stream *stream,
                      const struct watch_spec *spec, const struct mvcc_span *span)
{
    if (spec->start_revision < 0)
        return ERR_COMPACTED;
    if (span->kind == MVCC_SPAN_RANGE && bytes_compare(span->key, span->end) >= 0)
        return ERR_WATCH_EMPTY_RANGE;
    if (spec->id && watch_stream_find(hub, stream, spec->id))
        return ERR_WATCH_DUPLICATE_ID;
    if (hub->watcher_count >= WATCHERS_MAX || stream->number > WATCH_STREAM_MASK ||
        span->key.len > MVCC_KEY_BYTES_MAX ||
        (span->kind == MVCC_SPAN_RANGE && span->end.len > MVCC_KEY_BYTES_MAX))
        return ERR_LIMIT;
    return OK;
}

static int64_t choose_id(const struct watch_hub *hub, struct watch_stream *stream, int64_t wanted)
{
    if (wanted)
        return wanted;
    while (watch_stream_find(hub, stream, stream->next_id))
        stream->next_id++;
    return stream->next_id++;
}

err watch_create(struct watch_hub *hub, struct watch_stream *stream, const struct watch_spec *spec,
                 const struct mvcc_view *view, int64_t *ret_id)
{
    struct bytes key = spec->key.len ? spec->key : bytes_of((const uint8_t *)"", 1);
    struct mvcc_span span = mvcc_span_of(key, spec->range_end);
    TRY(check_spec(hub, stream, spec, &span));
    bool needed = watch_hub_needed(hub) != UINT64_MAX;
    skip_ahead(hub, view);
    int64_t id = choose_id(hub, stream, spec->id);
    uint32_t number = watch_slab_alloc(&hub->watchers);
    struct watcher *watcher = watcher_at(hub, number);
    watcher->stream = stream->number & WATCH_STREAM_MASK;
    watcher->id = id;
    watcher->flags = spec->flags & WATCH_FLAGS_ALL;
    watcher->range = watch_ranges_get(&hub->ranges, &span);
    watcher->ordered = spec->start_revision > view->revision;
    watcher->least = spec->start_revision ? spec->start_revision : view->revision + 1;
    watcher->replays = watcher->least <= view->revision;
    watcher->at_floor = watcher->least == view->compact_revision;
    if (BUG(watch_back_in_time) && watcher->ordered)
        watcher->least = view->revision + 1;
    watch_stream_add(hub, stream, number);
    hub->watcher_count++;
    hub->before_count += (spec->flags & WATCH_PREV_KV) != 0;
    if (watcher->ordered && spec->start_revision > stream->future)
        stream->future = spec->start_revision;
    if (watcher->least > watch_hub_read(hub)) {
        watcher_set(hub, number, WATCHER_LIVE);
    } else {
        watcher_set(hub, number, WATCHER_WAITING);
        watch_stream_wait(hub, stream, number);
    }
    if (!needed)
        watch_hub_hold(hub, view, UINT64_MAX); /* until the next run says what time it is */
    *ret_id = id;
    return OK;
}

bool watch_cancel(struct watch_hub *hub, struct watch_stream *stream, int64_t id)
{
    uint32_t number = watch_stream_find(hub, stream, id);
    if (!number)
        return false;
    watcher_set(hub, number, WATCHER_FREE);
    return true;
}

/* ── Progress ───────────────────────────────────────────────────────────────────────────────── */

void watch_stream_ask_progress(struct watch_hub *hub, struct watch_stream *self)
{
    if (self->dead)
        return;
    list_remove(&self->node);
    list_push(&hub->wishes, &self->node);
}

static bool waits_for_future(const struct watch_hub *hub, const struct watcher *watcher)
{
    return watcher->ordered && watcher->least > hub->delivered;
}

static bool is_ahead(const struct watch_hub *hub, const struct watch_stream *stream,
                     uint32_t number)
{
    const struct watcher *watcher = number ? watcher_at(hub, number) : NULL;
    return watcher && watcher->place != WATCHER_FREE && watcher->stream == stream->number &&
           waits_for_future(hub, watcher);
}

/* Searches the stream's watchers only if the one found last time no longer waits. */
static bool stream_waits_for_future(const struct watch_hub *hub, struct watch_stream *stream)
{
    uint32_t place = 0, number;
    if (stream->future <= hub->delivered)
        return false;
    if (is_ahead(hub, stream, stream->ahead))
        return true;
    while (watch_table_step(&stream->table, &place, &number)) {
        if (is_ahead(hub, stream, number)) {
            stream->ahead = number;
            return true;
        }
    }
    stream->future = 0;
    return false;
}

static void answer_wishes(struct watch_hub *self)
{
    while (!list_empty(&self->wishes)) {
        struct watch_stream *stream =
            LIST_ENTRY(list_pop(&self->wishes), struct watch_stream, node);
        stream->owes_progress = stream->fell_cold;
        if (stream->table.count && (!stream->behind || BUG(watch_progress_ahead)) &&
            !stream_waits_for_future(self, stream))
            self->ops->progress(stream->owner, WATCH_ID_ALL, self->delivered);
    }
}

bool watch_stream_step(struct watch_hub *hub, const struct watch_stream *stream, uint32_t *place,
                       int64_t *ret_id, struct mvcc_span *ret_span)
{
    uint32_t number;
    if (!watch_table_step(&stream->table, place, &number))
        return false;
    const struct watcher *watcher = number ? watcher_at(hub, number) : NULL;
    *ret_id = watcher ? watcher->id : 0;
    *ret_span = watcher ? watch_range_span(watch_ranges_at(&hub->ranges, watcher->range))
                        : (struct mvcc_span){0};
    return true;
}

bool watch_stream_notify(struct watch_hub *hub, struct watch_stream *self, uint32_t *place,
                         unsigned *budget)
{
    uint32_t number;
    /* While a live chunk is being sent, some watchers have already had revisions after
     * `delivered`. */
    bool busy = !watch_chunk_is_empty(&hub->live);
    while (*budget > 0) {
        (*budget)--;
        if (!watch_table_step(&self->table, place, &number))
            return true;
        struct watcher *watcher = number ? watcher_at(hub, number) : NULL;
        if (!watcher || !(watcher->flags & WATCH_NOTIFY))
            continue;
        /* A newer watcher's `created` response named a later revision; progress must not go
         * back. */
        bool is_new = watcher->least > hub->delivered + 1;
        if (!watcher->reported && watcher->place == WATCHER_LIVE && !is_new &&
            !waits_for_future(hub, watcher))
            hub->ops->progress(self->owner, watcher->id, hub->delivered);
        watcher->reported = watcher->reported && busy;
    }
    return false;
}

/* ── Work ───────────────────────────────────────────────────────────────────────────────────── */

/* False: there is nothing new. */
static bool live_begin(struct watch_hub *self, const struct mvcc_view *view)
{
    skip_ahead(self, view);
    if (self->delivered_seq >= view->seq) {
        self->delivered = view->revision;
        self->live_deliveries = 0;
        return false;
    }
    watch_chunk_begin(&self->live, WATCHER_LIVE, self->delivered_seq + 1, view->seq,
                      view->revision);
    return true;
}

static err live_run(struct watch_hub *self, const struct mvcc_view *view, unsigned *budget)
{
    bool done;
    if (self->live_count == 0) {
        watch_chunk_drop(self, &self->live);
        return OK;
    }
    self->live.batches = self->live_deliveries >= WATCH_OVERLOAD_DELIVERIES;
    TRY(watch_chunk_run(self, &self->live, view, budget, &done));
    if (done) {
        self->delivered_seq = self->live.last_seq - BUG(watch_event_twice);
        self->delivered = self->live.last_revision;
    }
    return OK;
}

static bool has_walks(const struct watch_hub *self)
{
    return self->walks.count > 0 || !watch_chunk_is_empty(&self->walks.chunk) ||
           !list_empty(&self->ready) || !list_empty(&self->walks.cold_streams) ||
           !list_empty(&self->walks.far_streams) || watch_cold_has_any(&self->cold);
}

static err serve_live(struct watch_hub *self, const struct mvcc_view *view, unsigned *budget)
{
    while (*budget > 0) {
        if (!watch_chunk_is_empty(&self->live)) {
            TRY(live_run(self, view, budget));
        } else if (!live_begin(self, view)) {
            answer_wishes(self);
            break;
        }
    }
    return OK;
}

static err serve_walks(struct watch_hub *self, const struct mvcc_view *view, unsigned *budget)
{
    for (bool more = true; more && *budget > 0;)
        TRY(watch_walks_run(self, view, budget, &more));
    return OK;
}

static bool may_serve_cold(const struct watch_hub *self)
{
    return watch_cold_has_any(&self->cold) && !revlog_reader_is_waiting(self->cold_reader) &&
           watch_walks_has_space(&self->walks);
}

static bool may_catch_up(const struct watch_hub *self)
{
    return may_serve_cold(self) || watch_walks_may_run(self);
}

/* Cold watchers get half of the budget at most. */
static err catch_up(struct watch_hub *self, const struct mvcc_view *view, unsigned *budget)
{
    struct revlog_slice slice;
    if (may_serve_cold(self)) {
        unsigned kept = *budget / 2;
        *budget -= kept;
        revlog_slice_begin(&slice, self->cold_reader, view->log, budget, self->now_ms);
        TRY(revlog_slice_end(&slice, watch_cold_run(self, view, budget)));
        *budget += kept;
    }
    if (watch_walks_may_run(self)) {
        revlog_slice_begin(&slice, self->walk_reader, view->log, budget, self->now_ms);
        TRY(revlog_slice_end(&slice, serve_walks(self, view, budget)));
    }
    /* At once, because the next change may make the same watcher cold again. */
    if (watch_chunk_is_empty(&self->live) && self->delivered == view->revision)
        answer_wishes(self);
    return OK;
}

/* Live watchers come first, but a quarter of the budget is kept for walks, so that they finish. */
static err run(struct watch_hub *self, const struct mvcc_view *view, unsigned *budget,
               bool *ret_more)
{
    struct revlog_slice slice;
    unsigned kept = has_walks(self) ? *budget / WALK_SHARE : 0;
    unsigned live = *budget - kept;
    if (!revlog_reader_is_waiting(self->live_reader)) {
        revlog_slice_begin(&slice, self->live_reader, view->log, &live, self->now_ms);
        TRY(revlog_slice_end(&slice, serve_live(self, view, &live)));
    }
    *budget = kept + live;
    /* Walks run after the live chunks, because a watcher can become live only between two of
     * those. */
    if (kept > 0)
        TRY(catch_up(self, view, budget));
    *ret_more = live == 0 || may_catch_up(self) || !list_empty(&self->dying);
    return OK;
}

bool watch_hub_run(struct watch_hub *self, const struct mvcc_view *view, uint64_t now_ms,
                   unsigned *budget)
{
    bool more = false;
    self->now_ms = now_ms;
    /* Half of the budget at most: freeing a million watchers takes a second. */
    unsigned reserved = *budget / 2;
    *budget -= reserved;
    reap(self, budget);
    *budget += reserved;
    if (self->started && self->log != view->log && !self->fault.code)
        self->fault = ERR_AGAIN;
    if (self->fault.code)
        return !list_empty(&self->dying);
    watch_hub_keep_no_longer(self, view);
    self->fault = watch_hub_check_held(self, view);
    if (err_ok(self->fault))
        self->fault = run(self, view, budget, &more);
    watch_hub_hold(self, view, now_ms);
    return more && !self->fault.code;
}

bool watch_hub_has_work(const struct watch_hub *self, const struct mvcc_view *view)
{
    if (!list_empty(&self->dying) || !list_empty(&self->wishes))
        return true;
    if (self->fault.code)
        return false;
    uint64_t needed = watch_hub_needed(self);
    bool moves = self->pin.slot && needed > self->pin.seq;
    bool unheld = self->pins && !self->pin.slot && needed != UINT64_MAX;
    /* A reader has got into a compaction's way and must be named, or must now be given up. */
    if (needed < view->compact_seq &&
        (self->compact_revision != view->compact_revision || needed < view->cancelled_seq))
        return true;
    if (!self->watcher_count)
        return moves;
    return !self->started || self->delivered_seq < view->seq || self->delivered < view->revision ||
           (moves && self->pin.seq < view->compact_seq) || unheld || has_walks(self);
}

bool watch_hub_owes_revisions(const struct watch_hub *self, const struct mvcc_view *view)
{
    return self->live_count > 0 && self->delivered + 1 < view->revision &&
           !revlog_reader_is_waiting(self->live_reader);
}

err watch_hub_fault(const struct watch_hub *self)
{
    return self->fault;
}

bool watch_stream_is_behind(const struct watch_stream *self)
{
    return self->behind > 0;
}

void watch_hub_counts(const struct watch_hub *self, struct watch_counts *ret_counts)
{
    *ret_counts = (struct watch_counts){
        .streams = self->stream_count,
        .watchers = self->watcher_count,
        .behind = self->watcher_count - self->live_count,
        .events = self->events,
        .pending = watch_chunk_events(&self->live) + watch_chunk_events(&self->walks.chunk),
    };
}

size_t watch_hub_bytes(const struct watch_hub *self)
{
    return self->watcher_count * WATCHER_COST_BYTES + self->ranges.bytes;
}

/* ── Another store ───────────────────────────────────────────────────────────────────────────── */

void watch_hub_leave_store(struct watch_hub *self)
{
    if (!watch_chunk_is_empty(&self->live))
        watch_chunk_drop(self, &self->live);
    if (!watch_chunk_is_empty(&self->walks.chunk))
        watch_chunk_drop(self, &self->walks.chunk);
    watch_cold_clear(&self->cold);
    while (list_pop(&self->keeps) || list_pop(&self->kept))
        ;
    if (self->pins)
        mvcc_pin_drop(self->pins, &self->pin);
    self->pins = NULL;
    self->log = NULL;
}

/* Seqs differ between stores, so only the watcher's revision counts. */
static void place_anew(struct watch_hub *self, uint32_t number, int64_t revision)
{
    struct watcher *watcher = watcher_at(self, number);
    if (watcher->place == WATCHER_WAITING)
        return;
    if (watcher->place == WATCHER_LIVE && watcher->least <= self->delivered) {
        watcher->least = self->delivered + 1;
        watcher->at_floor = false;
    }
    if (watcher->least > revision) {
        watcher_set(self, number, WATCHER_LIVE);
    } else {
        watcher->ordered = false;
        watcher_set(self, number, WATCHER_WAITING);
        watch_stream_wait(self, watcher_stream(self, watcher), number);
    }
}

void watch_hub_enter_store(struct watch_hub *self, struct mvcc_pins *pins,
                           const struct mvcc_view *view, uint64_t now_ms)
{
    for (uint32_t i = 1; i < self->stream_next; i++) {
        uint32_t place = 0, number;
        while (self->streams[i] && watch_table_step(&self->streams[i]->table, &place, &number))
            if (number)
                place_anew(self, number, view->revision);
    }
    CHECK(self->walks.count == 0);
    self->pins = pins;
    self->started = false;
    skip_ahead(self, view);
    watch_hub_hold(self, view, now_ms);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

struct watch_hub *watch_hub_new(const struct watch_hub_config *config)
{
    struct watch_hub *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->ops = config->ops;
    self->reader_of = config->reader_of;
    self->pins = config->pins;
    self->live_reader = config->live_reader;
    self->walk_reader = config->walk_reader;
    self->cold_reader = config->cold_reader;
    self->batch_bytes = WATCH_EVENTS_BYTES_MAX;
    self->stream_next = 1;
    watch_ranges_init(&self->ranges, config->seed, config->interest);
    watch_slab_init(&self->watchers, sizeof(struct watcher));
    list_init(&self->dying);
    list_init(&self->wishes);
    list_init(&self->ready);
    list_init(&self->kept);
    list_init(&self->keeps);
    list_init(&self->walks.cold_streams);
    list_init(&self->walks.far_streams);
    list_init(&self->cold.groups);
    watch_chunk_init(&self->live, WATCH_LIST_LIVE);
    watch_chunk_init(&self->walks.chunk, WATCH_LIST_WALKED);
    return self;
}

void watch_hub_limit_batches(struct watch_hub *self, size_t bytes)
{
    self->batch_bytes = bytes < WATCH_EVENTS_BYTES_MAX ? bytes : WATCH_EVENTS_BYTES_MAX;
}

void watch_hub_free(struct watch_hub *self)
{
    if (!self)
        return;
    for (uint32_t i = 1; i < self->stream_next; i++)
        if (self->streams[i])
            stream_bury(self, self->streams[i]);
    while (list_pop(&self->keeps))
        ; /* freed with what they are for */
    if (self->pins)
        mvcc_pin_drop(self->pins, &self->pin);
    watch_chunk_done(self, &self->live);
    watch_chunk_done(self, &self->walks.chunk);
    watch_cold_clear(&self->cold);
    for (unsigned i = 0; i < WATCH_WALKS; i++)
        watch_numbers_done(&self->walks.all[i].members);
    watch_ranges_done(&self->ranges);
    watch_slab_done(&self->watchers);
    free(self->streams);
    free(self->free_streams);
    free(self);
}
