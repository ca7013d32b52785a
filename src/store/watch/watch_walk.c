/* Walks let watchers that are behind catch up.
 *
 *     waiting on its stream ──> a walk ──┬─ its stream takes no more ──> waiting again
 *                                        ├─ the walk reaches the next one ──> that one
 *                                        └─ it reaches the live ones ──> live
 *
 * A walk is a position in the history, and the watchers that have had everything before it. Each
 * change is read once for all of them. Walks take turns, one chunk each. First comes the foremost,
 * so that a watcher that is nearly live gets there at once. Then comes the hindmost, which absorbs
 * the walks that it reaches, so that all together read the history about twice.
 *
 * 1. No watcher waits for another's history. It joins an earlier walk only if that walk's distance
 *    to it is at most its own distance to the end.
 * 2. A walk always stands at the start of a revision, so no revision is split.
 * 3. A walk ends with its last watcher.
 * 4. Watchers join or change walks only between chunks. They become live only at the live
 * position, and only while no live chunk is being sent.
 * 5. The watchers of a full stream take turns. Once their client has proved slow, they join walks
 *    that make batches. A response costs Go's client several times as much as an event in it, so
 *    this is what lets an overloaded client catch up.
 * 6. A walk that misses gives up its chunk, and the others go on during the fetch. */
#include "base/bug.h"
#include "watch/watch_internal.h"

#include "base/check.h"

/* A watcher joins a walk that is at most this many changes behind it: less than a millisecond's
 * reading. */
#define WALK_NEAR 1000
/* How many watchers of a ready stream join walks before the first of them is served. */
#define FIRST_BATCH 128
/* After so many misses a walk keeps its chunk, and the other walks wait. Otherwise a revision that
 * is larger than the page cache would begin again forever. */
#define RESTARTS_MAX 8
/* Walks that are kept for watchers near the present, because old history may be slow to read. */
#define RESERVED_WALKS 4

static unsigned place_of(const struct watch_walks *self, const struct watch_walk *walk)
{
    return WATCHER_WALKED + (unsigned)(walk - self->all);
}

/* ── Joining ────────────────────────────────────────────────────────────────────────────────── */

/* A walk that has lost its watchers still has its chunk, until run_chunk drops that. */
static bool is_free(const struct watch_walks *self, const struct watch_walk *walk)
{
    return !walk->count &&
           (watch_chunk_is_empty(&self->chunk) || self->chunk.place != place_of(self, walk));
}

static unsigned free_count(const struct watch_walks *self)
{
    unsigned count = 0;
    for (unsigned i = 0; i < WATCH_WALKS; i++)
        count += is_free(self, &self->all[i]);
    return count;
}

bool watch_walks_has_space(const struct watch_walks *self)
{
    return free_count(self) > 0;
}

/* There is a free one. */
static struct watch_walk *new_walk(struct watch_walks *self, uint64_t seq, int64_t floor,
                                   bool batches)
{
    struct watch_walk *walk = self->all;
    while (!is_free(self, walk))
        walk++;
    watch_numbers_done(&walk->members);
    *walk = (struct watch_walk){.seq = seq, .floor = floor, .batches = batches};
    return walk;
}

struct watch_walk *watch_walks_repeat(struct watch_walks *self, const struct cold_run *run)
{
    struct watch_walk *walk = new_walk(self, run->first_seq, run->floor, run->batches);
    walk->repeats = *run;
    return walk;
}

static bool is_repeating(const struct watch_walk *walk)
{
    return walk->seq <= walk->repeats.last_seq;
}

/* There is a free one. NULL: it is reserved. */
static struct watch_walk *walk_for(struct watch_hub *hub, uint64_t seq, int64_t floor, bool batches)
{
    struct watch_walks *self = &hub->walks;
    struct watch_walk *behind = NULL;
    uint64_t own = hub->delivered_seq > seq ? hub->delivered_seq - seq : 0;
    bool is_near = own <= WALK_NEAR;
    for (unsigned i = 0; i < WATCH_WALKS; i++) {
        struct watch_walk *walk = &self->all[i];
        if (walk->batches != batches || is_repeating(walk) ||
            (is_near && walk->is_cold && walk->seq != seq))
            continue;
        if (walk->count && walk->seq <= seq && (!behind || walk->seq > behind->seq))
            behind = walk;
    }
    if (behind && seq - behind->seq <= own + WALK_NEAR)
        return behind;
    return is_near || free_count(self) > RESERVED_WALKS ? new_walk(self, seq, floor, batches)
                                                        : NULL;
}

void watch_walk_join(struct watch_hub *hub, uint32_t number, struct watch_walk *walk)
{
    watcher_set(hub, number, place_of(&hub->walks, walk));
    watch_numbers_push(&walk->members, number);
}

/* What came behind kept_revision is still there for a stream that was up to date then. */
static bool is_kept(const struct watch_stream *stream, int64_t revision)
{
    return !list_empty(&stream->kept_node) && revision > stream->kept_revision;
}

/* A compaction spares the events of its own revision, but not their previous values. A watcher that
 * asked to start there does without them, because clients resume there after a cancellation. */
static bool is_compacted(const struct watcher *watcher, int64_t compact_revision)
{
    bool needs_before = (watcher->flags & WATCH_PREV_KV) && !watcher->at_floor;
    return watcher->least - needs_before < compact_revision + BUG(watch_compacted_revision_lost);
}

/* Each watcher that is behind needs another delivery. */
static bool is_slow(const struct watch_stream *stream, uint64_t now_ms)
{
    /* Time that went by for the member's disk says nothing about the client. */
    bool takes_long = stream->late_deliveries && !stream->fell_cold &&
                      now_ms >= stream->late_since_ms + WATCH_SLOW_MS;
    return takes_long || stream->late_deliveries + stream->behind > WATCH_SLOW_DELIVERIES;
}

static err enter_one(struct watch_hub *hub, const struct mvcc_view *view,
                     struct watch_stream *stream, uint32_t number)
{
    struct watcher *watcher = watcher_at(hub, number);
    int64_t least = watcher->least;
    uint64_t before;
    /* The number may have been reused for another watcher. */
    if (watcher->place != WATCHER_WAITING || watcher->stream != stream->number)
        return OK;
    if (!is_kept(stream, least) && is_compacted(watcher, view->compact_revision)) {
        watcher_compacted(hub, number, view->compact_revision);
        return OK;
    }
    int64_t gap_end = 0;
    err e = watcher->replays ? mvcc_view_find_gap(view, least - 1, &gap_end) : OK;
    if (gap_end) {
        watcher_compacted(hub, number, gap_end);
        return OK;
    }
    watcher->has_turn = true;
    bool batches = watcher->replays || is_slow(stream, hub->now_ms);
    if (err_ok(e))
        e = revlog_find_revision(view->log, least - 1, view->seq, &before, NULL);
    struct watch_walk *walk =
        err_ok(e) ? walk_for(hub, before + 1, view->compact_revision, batches) : NULL;
    if (walk) {
        if (least <= walk->floor && is_kept(stream, least))
            walk->floor = least - 1;
        watch_walk_join(hub, number, walk);
    } else {
        watch_stream_wait(hub, stream, number);
        list_remove(&stream->ready_node);
        list_push(e.code ? &hub->walks.cold_streams : &hub->walks.far_streams, &stream->ready_node);
    }
    return e;
}

/* A stream's watchers join in batches that double. If all joined at once, most would find the
 * stream full again, and one change would cost the square of their number. */
static bool ends_batch(uint32_t entered)
{
    return entered >= FIRST_BATCH && (entered & (entered - 1)) == 0;
}

/* One large response can fill a stream, so only the walk that goes first may be served. If that
 * were always the hindmost, new events would wait for the whole history of another watcher. */
static void alternate_first_walk(struct watch_walks *self, struct watch_stream *stream)
{
    self->hindmost = stream->hindmost_first;
    stream->hindmost_first = !stream->hindmost_first;
}

static err enter(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget)
{
    while (*budget > 0 && !list_empty(&hub->ready) && watch_walks_has_space(&hub->walks)) {
        struct watch_stream *stream = LIST_ENTRY(hub->ready.next, struct watch_stream, ready_node);
        (*budget)--;
        if (stream->blocked || !watch_stream_has_waiting(stream)) {
            list_remove(&stream->ready_node);
            continue;
        }
        if (stream->entered == 0 && stream->unserved.count > 0)
            alternate_first_walk(&hub->walks, stream);
        uint32_t number =
            watch_numbers_pop(stream->unserved.count ? &stream->unserved : &stream->waiting);
        stream->crowded &= watch_stream_has_waiting(stream);
        TRY(enter_one(hub, view, stream, number));
        if (ends_batch(++stream->entered) && !stream->dead) {
            list_remove(&stream->ready_node);
            list_push(&hub->ready, &stream->ready_node);
            break;
        }
    }
    return OK;
}

/* ── Going on ───────────────────────────────────────────────────────────────────────────────── */

static bool has_arrived(const struct watch_hub *hub, const struct watch_walk *walk)
{
    return walk->seq + BUG(watch_arrives_early) > hub->delivered_seq;
}

/* False if it waits for the disk, or for the live chunk to finish. */
static bool may_go_on(const struct watch_hub *hub, const struct watch_walk *walk)
{
    return walk->count && !(walk->is_cold && revlog_reader_is_waiting(hub->walk_reader)) &&
           (watch_chunk_is_empty(&hub->live) || !has_arrived(hub, walk));
}

/* NULL if every walk must wait. */
static struct watch_walk *choose(struct watch_hub *hub)
{
    struct watch_walks *self = &hub->walks;
    struct watch_walk *best = NULL;
    for (unsigned i = 0; i < WATCH_WALKS; i++) {
        struct watch_walk *walk = &self->all[i];
        if (!may_go_on(hub, walk))
            continue;
        if (!best || (self->hindmost ? walk->seq < best->seq : walk->seq > best->seq))
            best = walk;
    }
    self->hindmost = !self->hindmost;
    return best;
}

static struct watch_walk *next_ahead(struct watch_walks *self, const struct watch_walk *walk)
{
    struct watch_walk *ahead = NULL;
    for (unsigned i = 0; i < WATCH_WALKS; i++) {
        struct watch_walk *other = &self->all[i];
        if (other != walk && other->count && other->batches == walk->batches &&
            !is_repeating(other) && other->seq >= walk->seq && (!ahead || other->seq < ahead->seq))
            ahead = other;
    }
    return ahead;
}

/* Moves the walk's watchers, in slices, to another walk at the same position, or makes them live if
 * into is NULL. */
static void arrive(struct watch_hub *hub, struct watch_walk *walk, struct watch_walk *into,
                   unsigned *budget)
{
    unsigned place = place_of(&hub->walks, walk);
    while (*budget > 0 && walk->members.count > 0) {
        uint32_t number = watch_numbers_pop(&walk->members);
        (*budget)--;
        if (watcher_at(hub, number)->place != place)
            continue;
        if (into)
            watch_walk_join(hub, number, into);
        else
            watcher_set(hub, number, WATCHER_LIVE);
    }
}

static void begin_chunk(struct watch_walks *self, const struct watch_walk *walk, uint64_t to_seq)
{
    watch_chunk_begin(&self->chunk, place_of(self, walk), walk->seq, to_seq, 0);
    self->chunk.floor = walk->floor;
    self->chunk.batches = walk->batches;
}

/* Between two chunks. */
static void go_on(struct watch_hub *hub, struct watch_walk *walk, unsigned *budget)
{
    struct watch_walk *ahead = next_ahead(&hub->walks, walk);
    uint64_t to_seq = hub->delivered_seq;
    if (has_arrived(hub, walk)) {
        arrive(hub, walk, NULL, budget);
    } else if (is_repeating(walk)) {
        to_seq = walk->repeats.last_seq < to_seq ? walk->repeats.last_seq : to_seq;
        begin_chunk(&hub->walks, walk, to_seq);
        hub->walks.chunk.patience = walk->repeats.patience;
    } else if (ahead && ahead->seq == walk->seq) {
        bool larger = walk->count > ahead->count;
        walk->floor = ahead->floor = walk->floor < ahead->floor ? walk->floor : ahead->floor;
        arrive(hub, larger ? ahead : walk, larger ? walk : ahead, budget); /* fewer are moved */
    } else {
        /* Near the end, stopping to merge would save little reading and split the responses. */
        if (ahead && ahead->seq - 1 + WALK_NEAR < to_seq)
            to_seq = ahead->seq - 1;
        begin_chunk(&hub->walks, walk, to_seq);
    }
}

static err run_chunk(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget)
{
    struct watch_chunk *chunk = &hub->walks.chunk;
    struct watch_walk *walk = watch_walk_at(hub, chunk->place);
    bool done;
    if (walk->count == 0) {
        watch_chunk_drop(hub, chunk);
        return OK;
    }
    err e = watch_chunk_run(hub, chunk, view, budget, &done);
    walk->is_cold = err_is(e, ERR_AGAIN);
    if (walk->is_cold && ++walk->misses <= RESTARTS_MAX) {
        walk->seq = chunk->first_seq;
        watch_chunk_drop(hub, chunk); /* a watcher's `least` keeps it from getting events twice */
    }
    if (done) {
        walk->seq = chunk->last_seq + 1;
        walk->misses = 0;
    }
    return e;
}

/* The node of a stream that was set aside, and may now try again; or NULL. */
static struct list *next_retry(const struct watch_hub *hub)
{
    const struct watch_walks *self = &hub->walks;
    if (!list_empty(&self->cold_streams) && !revlog_reader_is_waiting(hub->walk_reader))
        return self->cold_streams.next;
    if (!list_empty(&self->far_streams) && free_count(self) > RESERVED_WALKS)
        return self->far_streams.next;
    return NULL;
}

bool watch_walks_may_run(const struct watch_hub *hub)
{
    const struct watch_walks *self = &hub->walks;
    bool fetches = revlog_reader_is_waiting(hub->walk_reader);
    if (!watch_chunk_is_empty(&self->chunk))
        return !fetches || !self->all[self->chunk.place - WATCHER_WALKED].is_cold;
    for (unsigned i = 0; i < WATCH_WALKS && self->count; i++)
        if (may_go_on(hub, &self->all[i]))
            return true;
    return (!list_empty(&hub->ready) || next_retry(hub)) && watch_walks_has_space(self);
}

err watch_walks_run(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget,
                    bool *ret_more)
{
    struct watch_walks *self = &hub->walks;
    *ret_more = true;
    if (!watch_chunk_is_empty(&self->chunk))
        return run_chunk(hub, view, budget);
    for (struct list *node; (node = next_retry(hub));) {
        list_remove(node);
        list_push(&hub->ready, node);
    }
    TRY(enter(hub, view, budget));
    struct watch_walk *walk = *budget > 0 ? choose(hub) : NULL;
    if (walk)
        go_on(hub, walk, budget);
    else
        *ret_more = false;
    return OK;
}
