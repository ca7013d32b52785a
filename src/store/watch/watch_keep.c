/* The changes that the store must keep despite compactions, because they are not delivered yet:
 *
 *     live watchers   from `delivered` on
 *     walks           from their positions on
 *     cold watchers   from the chunks that they have left
 *     kept streams    from where each was when its client stopped reading, for WATCH_KEPT_MS;
 *                     the first of their list needs most
 *     keeps           from the first change of a response that is read as its client takes it
 *
 * One pin lies below all of them. The last two depend on a client, and are given up if the core
 * cancels slow readers, or if they have stalled while a defragmentation waits for them. */
#include "watch/watch_internal.h"

#include "base/check.h"

/* ── The pin ────────────────────────────────────────────────────────────────────────────────── */

/* No walk needs the history up to this seq any more. UINT64_MAX if there is no walk. */
static uint64_t walks_needed(const struct watch_walks *self)
{
    uint64_t needed = self->chunk.cold ? self->chunk.cold->run.first_seq - 1 : UINT64_MAX;
    for (unsigned i = 0; i < WATCH_WALKS && self->count; i++)
        if (self->all[i].count && self->all[i].seq - 1 < needed)
            needed = self->all[i].seq - 1;
    return needed;
}

uint64_t watch_hub_needed(const struct watch_hub *self)
{
    uint64_t seq = walks_needed(&self->walks);
    if (watch_cold_has_any(&self->cold) && self->cold.first_seq - 1 < seq)
        seq = self->cold.first_seq - 1;
    if ((self->live_count || !watch_chunk_is_empty(&self->live)) && self->delivered_seq < seq)
        seq = self->delivered_seq;
    if (!list_empty(&self->kept)) {
        const struct watch_stream *oldest =
            LIST_ENTRY(self->kept.next, struct watch_stream, kept_node);
        seq = oldest->kept_seq < seq ? oldest->kept_seq : seq;
    }
    LIST_FOREACH (node, &self->keeps) {
        const struct watch_keep *keep = LIST_ENTRY(node, struct watch_keep, node);
        seq = keep->seq < seq ? keep->seq : seq;
    }
    return seq;
}

/* Names the pin after the client that is furthest behind the compaction, if there is one. */
static void name_pin(struct watch_hub *self, const struct mvcc_view *view)
{
    struct mvcc_reader reader = {.call = "Watch"};
    uint64_t seq = view->compact_seq;
    if (!list_empty(&self->kept)) {
        const struct watch_stream *oldest =
            LIST_ENTRY(self->kept.next, struct watch_stream, kept_node);
        if (oldest->kept_seq < seq && self->reader_of && !oldest->dead)
            reader = self->reader_of(oldest->owner);
        seq = oldest->kept_seq < seq ? oldest->kept_seq : seq;
    }
    LIST_FOREACH (node, &self->keeps) {
        const struct watch_keep *keep = LIST_ENTRY(node, struct watch_keep, node);
        if (keep->seq < seq && !list_empty(&keep->names))
            reader = LIST_ENTRY(keep->names.next, struct watch_keep_name, node)->reader;
        seq = keep->seq < seq ? keep->seq : seq;
    }
    mvcc_pin_name_shared(self->pins, &self->pin, seq < view->compact_seq ? &reader : NULL);
}

void watch_hub_hold(struct watch_hub *self, const struct mvcc_view *view, uint64_t now_ms)
{
    uint64_t seq = watch_hub_needed(self);
    self->compact_revision = view->compact_revision;
    if (!self->pins)
        return;
    seq = seq ? seq : 1; /* nothing is before the first change */
    if (seq == UINT64_MAX || !self->pin.slot || mvcc_pin_move(&self->pin, seq, now_ms).code) {
        mvcc_pin_drop(self->pins, &self->pin);
        if (seq != UINT64_MAX)
            mvcc_pin_take(self->pins, seq, now_ms, &self->pin);
    }
    name_pin(self, view);
}

err watch_hub_check_held(struct watch_hub *self, const struct mvcc_view *view)
{
    bool held = !self->pins || (self->pin.slot && err_ok(mvcc_pin_touch(&self->pin, self->now_ms)));
    if (held || view->compact_revision == self->compact_revision ||
        watch_hub_needed(self) >= view->compact_seq)
        return OK;
    return ERR_NOT_FOUND;
}

bool watch_hub_holds(const struct watch_hub *self)
{
    return self->pin.slot != NULL;
}

uint64_t watch_hub_idle_ms(const struct watch_hub *self, const struct mvcc_view *view)
{
    bool is_in_way = self->pin.slot && self->pin.seq < view->compact_seq;
    return is_in_way ? WATCH_STALLED_MS / 10 : WATCH_HUB_IDLE_MS;
}

/* ── Streams that take no more ──────────────────────────────────────────────────────────────── */

void watch_hub_keep_for(struct watch_hub *self, struct watch_stream *stream)
{
    if (!list_empty(&stream->kept_node))
        return;
    stream->kept_since_ms = self->now_ms;
    stream->kept_seq = self->delivered_seq;
    stream->kept_revision = self->delivered;
    list_push(&self->kept, &stream->kept_node);
}

void watch_hub_keep_less(struct watch_hub *self, struct watch_stream *stream, uint64_t seq,
                         int64_t revision)
{
    if (list_empty(&stream->kept_node) || seq <= stream->kept_seq)
        return;
    stream->kept_seq = seq;
    stream->kept_revision = revision;
    list_remove(&stream->kept_node);
    struct list *next = &self->kept;
    while (next->prev != &self->kept &&
           LIST_ENTRY(next->prev, struct watch_stream, kept_node)->kept_seq > seq)
        next = next->prev;
    list_push(next, &stream->kept_node);
}

/* It stops at a response that is being read. That holds the pin anyway, and the later responses and
 * the blocked stream of the same client only wait for it. */
static void give_up_stalled(struct watch_hub *self, uint64_t awaited_seq)
{
    LIST_FOREACH_SAFE (node, after, &self->keeps) {
        const struct watch_keep *keep = LIST_ENTRY(node, struct watch_keep, node);
        if (keep->seq >= awaited_seq)
            continue;
        if (self->now_ms < keep->touched_ms + WATCH_STALLED_MS)
            return;
        list_remove(node);
    }
    LIST_FOREACH_SAFE (node, after, &self->kept) {
        struct watch_stream *stream = LIST_ENTRY(node, struct watch_stream, kept_node);
        if (stream->kept_seq >= awaited_seq)
            return;
        if (stream->blocked && !stream->stalled_ms)
            stream->stalled_ms = self->now_ms;
        if (stream->blocked && self->now_ms >= stream->stalled_ms + WATCH_STALLED_MS)
            list_remove(node);
    }
}

void watch_hub_keep_no_longer(struct watch_hub *self, const struct mvcc_view *view)
{
    uint64_t awaited_seq =
        self->pins ? atomic_load_explicit(&self->pins->awaited_seq, memory_order_relaxed) : 0;
    if (awaited_seq)
        give_up_stalled(self, awaited_seq);
    LIST_FOREACH_SAFE (node, after, &self->keeps) {
        const struct watch_keep *keep = LIST_ENTRY(node, struct watch_keep, node);
        if (self->now_ms >= keep->touched_ms + WATCH_KEPT_MS || keep->seq < view->cancelled_seq)
            list_remove(node);
    }
    while (!list_empty(&self->kept)) {
        struct watch_stream *oldest = LIST_ENTRY(self->kept.next, struct watch_stream, kept_node);
        if (self->now_ms < oldest->kept_since_ms + WATCH_KEPT_MS &&
            oldest->kept_seq >= view->cancelled_seq)
            return;
        list_remove(&oldest->kept_node);
    }
}

/* ── What is read later ─────────────────────────────────────────────────────────────────────── */

struct watch_keep *watch_keep_from(struct watch_hub *hub, const struct watch_delivery *delivery)
{
    uint64_t seq = delivery->reader.next - 1;
    struct watch_keep *newest = LIST_ENTRY(hub->keeps.prev, struct watch_keep, node);
    if (!list_empty(&hub->keeps) && hub->now_ms < newest->since_ms + WATCH_KEEP_MS) {
        newest->seq = seq < newest->seq ? seq : newest->seq;
        newest->touched_ms = hub->now_ms;
        return watch_keep_ref(newest);
    }
    struct watch_keep *self = calloc(1, sizeof(*self));
    CHECK(self);
    *self = (struct watch_keep){
        .seq = seq, .since_ms = hub->now_ms, .touched_ms = hub->now_ms, .refs = 1};
    list_init(&self->names);
    list_push(&hub->keeps, &self->node);
    return self;
}

struct watch_keep *watch_keep_ref(struct watch_keep *self)
{
    self->refs++;
    return self;
}

err watch_keep_touch(struct watch_keep *self, const struct mvcc_view *view, uint64_t next_seq,
                     uint64_t now_ms)
{
    self->touched_ms = now_ms;
    return list_empty(&self->node) && next_seq <= view->compact_seq ? ERR_COMPACTED : OK;
}

void watch_keep_name(struct watch_keep *self, struct watch_keep_name *name)
{
    list_push(&self->names, &name->node);
}

bool watch_keep_unref(struct watch_keep *self)
{
    if (--self->refs > 0)
        return false;
    list_remove(&self->node);
    free(self);
    return true;
}
