/* A watcher's place: in its stream's table, and in the lists of those that are live, wait or walk.
 */
#include "base/array.h"
#include "base/bug.h"
#include "base/check.h"
#include "watch/watch_internal.h"

#include "base/hash.h"

/* ── Numbers ────────────────────────────────────────────────────────────────────────────────── */

void watch_numbers_push(struct watch_numbers *self, uint32_t number)
{
    self->items = array_grow(self->items, self->first + self->count, &self->cap, sizeof(number));
    self->items[self->first + self->count++] = number;
}

uint32_t watch_numbers_pop(struct watch_numbers *self)
{
    CHECK(self->count > 0);
    uint32_t number = self->items[self->first++];
    if (--self->count == 0) {
        watch_numbers_done(self);
    } else if (self->first > self->count) {
        memcpy(self->items, self->items + self->first, self->count * sizeof(self->items[0]));
        self->first = 0;
    }
    return number;
}

void watch_numbers_done(struct watch_numbers *self)
{
    free(self->items);
    *self = (struct watch_numbers){0};
}

/* ── A stream's watchers by id ──────────────────────────────────────────────────────────────── */

static uint64_t id_hash(const struct watch_hub *hub, int64_t id)
{
    uint8_t bytes[8];
    bytes_put_le64(bytes, (uint64_t)id);
    return hash_bytes(hub->ranges.seed, bytes_of(bytes, 8));
}

static uint64_t watcher_hash(const void *ctx, uint32_t number)
{
    return id_hash(ctx, watcher_at(ctx, number)->id);
}

static bool watcher_is(const void *ctx, uint32_t number, const void *wanted)
{
    return watcher_at(ctx, number)->id == *(const int64_t *)wanted;
}

uint32_t watch_stream_find(const struct watch_hub *hub, const struct watch_stream *self, int64_t id)
{
    return watch_table_find(&self->table, id_hash(hub, id), watcher_is, hub, &id);
}

void watch_stream_add(struct watch_hub *hub, struct watch_stream *self, uint32_t number)
{
    watch_table_add(&self->table, number, watcher_hash, hub);
}

/* ── Watchers ───────────────────────────────────────────────────────────────────────────────── */

static enum watch_list list_of(const struct watcher *watcher)
{
    return watcher->place == WATCHER_LIVE ? WATCH_LIST_LIVE : WATCH_LIST_WALKED;
}

static uint32_t list_head(const struct watch_hub *hub, const struct watcher *watcher)
{
    return watch_ranges_at(&hub->ranges, watcher->range)->watchers[list_of(watcher)];
}

/* Appends, so that watchers are served in the order in which they have waited. */
static void list_link(struct watch_hub *hub, uint32_t number)
{
    struct watcher *watcher = watcher_at(hub, number);
    uint32_t head = list_head(hub, watcher);
    watcher->next = 0;
    if (!head) {
        watcher->prev = number & WATCHER_MASK;
        watch_ranges_set_first(&hub->ranges, watcher->range, list_of(watcher), number);
        return;
    }
    struct watcher *first = watcher_at(hub, head);
    watcher->prev = first->prev;
    watcher_at(hub, first->prev)->next = number & WATCHER_MASK;
    first->prev = number & WATCHER_MASK;
}

static void list_unlink(struct watch_hub *hub, uint32_t number)
{
    struct watcher *watcher = watcher_at(hub, number);
    struct watch_chunk *chunks[] = {&hub->live, &hub->walks.chunk};
    for (unsigned i = 0; i < 2; i++)
        if (chunks[i]->at_watcher == number)
            chunks[i]->at_watcher = watcher->next;
    uint32_t head = list_head(hub, watcher);
    watcher_at(hub, watcher->next ? watcher->next : head)->prev = watcher->prev;
    if (head == number)
        watch_ranges_set_first(&hub->ranges, watcher->range, list_of(watcher), watcher->next);
    else
        watcher_at(hub, watcher->prev)->next = watcher->next;
}

static bool is_listed(unsigned place)
{
    return place == WATCHER_LIVE || place >= WATCHER_WALKED;
}

struct watch_stream *watcher_stream(const struct watch_hub *hub, const struct watcher *watcher)
{
    return hub->streams[watcher->stream];
}

static void watcher_free(struct watch_hub *hub, uint32_t number)
{
    struct watcher *watcher = watcher_at(hub, number);
    struct watch_stream *stream = watcher_stream(hub, watcher);
    watch_table_remove(&stream->table, number, watcher_hash, hub);
    watch_ranges_unref(&hub->ranges, watcher->range);
    hub->watcher_count--;
    hub->before_count -= (watcher->flags & WATCH_PREV_KV) != 0;
    watch_slab_free(&hub->watchers, number);
}

static void count_walked(struct watch_hub *hub, unsigned place, int by)
{
    if (place < WATCHER_WALKED)
        return;
    struct watch_walk *walk = watch_walk_at(hub, place);
    walk->count += (uint32_t)by;
    hub->walks.count += (uint64_t)(int64_t)by;
    if (walk->count == 0)
        watch_numbers_done(&walk->members);
}

static void stream_caught_up(struct watch_hub *hub, struct watch_stream *self)
{
    list_remove(&self->kept_node);
    if (self->owes_progress && list_empty(&self->node))
        list_push(&hub->wishes, &self->node);
    self->fell_cold = self->owes_progress = false;
    self->late_deliveries = 0;
}

void watcher_set(struct watch_hub *hub, uint32_t number, unsigned place)
{
    struct watcher *watcher = watcher_at(hub, number);
    unsigned before = watcher->place;
    struct watch_stream *stream = watcher_stream(hub, watcher);
    if (is_listed(before))
        list_unlink(hub, number);
    count_walked(hub, place, 1);
    count_walked(hub, before, -1);
    hub->live_count -= before == WATCHER_LIVE;
    hub->live_count += place == WATCHER_LIVE;
    stream->behind -= before != WATCHER_FREE && before != WATCHER_LIVE;
    stream->behind += place != WATCHER_FREE && place != WATCHER_LIVE;
    if (stream->behind == 0)
        stream_caught_up(hub, stream);
    watcher->place = place & 31;
    if (place == WATCHER_LIVE)
        watcher->replays = false;
    if (is_listed(place))
        list_link(hub, number);
    if (place == WATCHER_FREE)
        watcher_free(hub, number);
}

void watcher_note_sent(struct watcher *watcher, int64_t revision)
{
    watcher->reported = true;
    watcher->ordered = watcher->at_floor = false;
    if (!BUG(watch_event_twice))
        watcher->least = revision + 1;
}

void watch_stream_wait(struct watch_hub *hub, struct watch_stream *self, uint32_t number)
{
    watch_numbers_push(watcher_at(hub, number)->has_turn ? &self->unserved : &self->waiting,
                       number);
    list_remove(&self->ready_node);
    if (!self->blocked && !self->dead)
        list_push(&hub->ready, &self->ready_node);
}

static void fall_behind(struct watch_hub *hub, uint32_t number, unsigned place, int64_t least)
{
    struct watcher *watcher = watcher_at(hub, number);
    struct watch_stream *stream = watcher_stream(hub, watcher);
    bool was_live = watcher->place == WATCHER_LIVE;
    watcher->at_floor = watcher->at_floor && watcher->least == least;
    watcher->least = least;
    watcher_set(hub, number, place);
    stream->fell_cold |= was_live && place == WATCHER_COLD;
    if (was_live)
        watch_hub_keep_for(hub, stream);
}

void watcher_wait(struct watch_hub *hub, uint32_t number, int64_t least)
{
    fall_behind(hub, number, WATCHER_WAITING, least + BUG(watch_starved_loses));
    watch_stream_wait(hub, watcher_stream(hub, watcher_at(hub, number)), number);
}

void watcher_wait_for_disk(struct watch_hub *hub, uint32_t number, int64_t least)
{
    fall_behind(hub, number, WATCHER_COLD, least);
}

void watcher_compacted(struct watch_hub *hub, uint32_t number, int64_t compact_revision)
{
    const struct watcher *watcher = watcher_at(hub, number);
    struct watch_stream *stream = watcher_stream(hub, watcher);
    if (stream->dead || hub->ops->compacted(stream->owner, watcher->id, compact_revision)) {
        watcher_set(hub, number, WATCHER_FREE);
    } else {
        stream->blocked = true;
        watch_stream_wait(hub, stream, number);
    }
}
