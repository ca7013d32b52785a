/* A chunk: a run of changes that is delivered, in slices, to the watchers of one list.
 *
 *     READ ── rows from the start of a revision to the end of one: several revisions stay within
 *      │      bounds by number and bytes, a larger one comes alone and whole
 *     MATCH ─ each change: its key ─> ranges; each range gathers which changes it is notified of
 *      │ ▲    (one revision at a time, unless the chunk makes batches)
 *     SEND ── each of those ranges: one response, made once, to all of its watchers
 *
 * The responses for one range's watchers differ only by filters, prev_kv and the least revision
 * that each may get. A small response is encoded once for all watchers that want the same. Of a
 * large one only the length is computed; it is read from the store again as it is sent.
 *
 * 1. A pending's sums cover all its changes. Its refs do only if it is `whole`: if it has few
 *    enough events to be encoded here, and all refs together are few enough to be kept.
 * 2. A range that is pending or being matched is referenced, so that its number is not reused.
 * 3. at_watcher is in the list of at_pending's range. It moves on if that watcher leaves the list.
 * 4. A response of several revisions never exceeds hub.batch_bytes, previous values included.
 *    Clients refuse messages above 4 MB, and our batching must not be the cause.
 * 5. A revision of many changes is read and matched in rounds, and only changes that refs name are
 *    kept. Otherwise deleting millions of keys would take memory for each, on every front.
 * 6. A watcher whose events are not in memory leaves the chunk (watch_cold.c). */
#include "watch/watch_internal.h"

#include "base/array.h"
#include "base/budget.h"
#include "base/check.h"

#define CHUNK_CHANGES_MAX 1000
#define CHUNK_REFS_MAX    (UINT32_C(1) << 18)
/* Bytes copied that count as one step of the budget. */
#define BYTES_PER_STEP 1024
/* Intervals that share one descent of the tree. */
#define STAB_RANGES 64

void watch_chunk_init(struct watch_chunk *self, enum watch_list list)
{
    *self = (struct watch_chunk){.list = list};
    buf_init(&self->payload, 0);
}

/* Memory of an unusual chunk is not kept. */
void watch_chunk_drop(struct watch_hub *hub, struct watch_chunk *self)
{
    for (uint32_t i = self->at_pending; i < self->pending_count; i++) {
        watch_ranges_at(&hub->ranges, self->pendings[i].range)->pending[self->list] = 0;
        watch_ranges_unref(&hub->ranges, self->pendings[i].range);
    }
    if (self->at_range)
        watch_ranges_unref(&hub->ranges, self->at_range);
    if (self->cold) {
        if (!watch_cold_has_any(&hub->cold) || self->cold->run.first_seq < hub->cold.first_seq)
            hub->cold.first_seq = self->cold->run.first_seq;
        list_push(&hub->cold.groups, &self->cold->node);
        self->cold = NULL;
    }
    if (self->change_cap > 2 * CHUNK_CHANGES_MAX || self->ref_cap > 4 * CHUNK_CHANGES_MAX ||
        self->pending_cap > 4 * CHUNK_CHANGES_MAX) {
        free(self->changes);
        free(self->refs);
        free(self->pendings);
        self->changes = NULL;
        self->refs = NULL;
        self->pendings = NULL;
        self->change_cap = self->ref_cap = self->pending_cap = 0;
    }
    self->change_count = self->ref_count = self->pending_count = 0;
    self->at_pending = self->at_watcher = self->at_range = 0;
    self->phase = CHUNK_EMPTY;
}

void watch_chunk_done(struct watch_hub *hub, struct watch_chunk *self)
{
    watch_chunk_drop(hub, self);
    free(self->changes);
    free(self->refs);
    free(self->pendings);
    buf_done(&self->payload);
}

static void clear_pendings(struct watch_chunk *self)
{
    self->ref_count = self->pending_count = self->at_pending = 1;
    self->payload_pending = 0;
}

void watch_chunk_begin(struct watch_chunk *self, unsigned place, uint64_t first_seq,
                       uint64_t to_seq, int64_t to_revision)
{
    CHECK(self->phase == CHUNK_EMPTY);
    self->phase = CHUNK_READ;
    self->place = place;
    self->patience = WAITS_FOR_CHANGES;
    self->first_seq = self->read_seq = first_seq;
    self->to_seq = to_seq;
    self->to_revision = to_revision;
    self->floor = 0;
    self->read_bytes = 0;
    self->revision_begin = 0;
    self->long_revision = 0;
    self->at_change = self->kept_count = 0;
    self->key_matched = self->is_reported = self->sending = false;
    clear_pendings(self);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static unsigned kind_of(const struct chunk_change *change)
{
    return change->row.kind == MVCC_TOMBSTONE;
}

static struct watch_event event_of(const struct chunk_change *change)
{
    return (struct watch_event){.seq = change->row.seq,
                                .revision = change->row.main,
                                .is_delete = kind_of(change),
                                .is_create = !kind_of(change) && change->row.birth};
}

static size_t change_bytes(const struct chunk_change *change, bool with_before)
{
    struct watch_event event = event_of(change);
    return watch_event_size(&event, change->row.blob_bytes, with_before ? change->before_bytes : 0);
}

static void read_end(struct watch_chunk *self, uint64_t last_seq, int64_t last_revision)
{
    self->last_seq = last_seq;
    self->last_revision = last_revision;
    self->reads_on = false;
    self->phase = CHUNK_MATCH;
}

/* Several revisions, and too much: the last one is left for the next chunk. */
static void cut_revision(const struct watch_hub *hub, struct watch_chunk *self)
{
    bool large = self->change_count > CHUNK_CHANGES_MAX || self->read_bytes > hub->batch_bytes;
    if (self->revision_begin == 0 || !large)
        return;
    self->change_count = self->revision_begin;
    read_end(self, self->changes[self->revision_begin].row.seq - 1,
             self->changes[self->revision_begin - 1].row.main);
}

/* Turns a miss into a mark on the change, so that the chunk goes on. */
static err mark_if_cold(struct chunk_change *change, err outcome)
{
    if (!err_is(outcome, ERR_AGAIN))
        return outcome;
    revlog_slice_withdraw();
    change->is_cold = true;
    return OK;
}

static err read_row(const struct watch_hub *hub, struct watch_chunk *self,
                    const struct mvcc_view *view, const struct revlog_row *row)
{
    struct chunk_change change = {.row = *row};
    if (!watch_is_event(row))
        return OK;
    if (self->long_revision && row->main != self->long_revision) {
        read_end(self, row->seq - 1, self->long_revision);
        return OK;
    }
    /* Look up the previous value only if some watcher wants prev_kv. */
    if (hub->before_count) {
        err e = watch_before(view, row, self->floor, &change.before_seq, &change.before_bytes);
        TRY(self->patience == WAITS_FOR_ROWS ? e : mark_if_cold(&change, e));
    }
    if (self->change_count && row->main != self->changes[self->change_count - 1].row.main)
        self->revision_begin = self->change_count;
    self->changes =
        array_grow(self->changes, self->change_count, &self->change_cap, sizeof(self->changes[0]));
    self->changes[self->change_count++] = change;
    self->read_bytes += change_bytes(&change, true);
    cut_revision(hub, self);
    if (self->phase == CHUNK_READ && self->change_count - self->kept_count > CHUNK_CHANGES_MAX) {
        self->long_revision = row->main;
        self->reads_on = true;
        self->phase = CHUNK_MATCH;
    }
    return OK;
}

static err read_rows(const struct watch_hub *hub, struct watch_chunk *self,
                     const struct mvcc_view *view, unsigned *budget)
{
    struct revlog_rows rows;
    revlog_rows_begin(&rows, view->log, self->read_seq, self->to_seq);
    while (*budget > 0 && self->phase == CHUNK_READ) {
        struct revlog_row row;
        bool found;
        TRY(revlog_rows_next(&rows, &row, &found, NULL));
        (*budget)--;
        if (!found) {
            read_end(self, self->to_seq, self->to_revision);
            return OK;
        }
        TRY(read_row(hub, self, view, &row));
        self->read_seq = row.seq + 1;
    }
    return OK;
}

/* ── Matching ───────────────────────────────────────────────────────────────────────────────── */

static struct chunk_pending *pending_of(struct watch_hub *hub, struct watch_chunk *self,
                                        uint32_t number)
{
    struct watch_range *range = watch_ranges_at(&hub->ranges, number);
    if (!range->pending[self->list]) {
        const struct revlog_row *row = &self->changes[self->at_change].row;
        self->pendings = array_grow(self->pendings, self->pending_count, &self->pending_cap,
                                    sizeof(self->pendings[0]));
        self->pendings[self->pending_count] = (struct chunk_pending){
            .range = number, .first_seq = row->seq, .first_revision = row->main, .whole = true};
        watch_ranges_ref(&hub->ranges, number);
        range->pending[self->list] = self->pending_count++;
    }
    return &self->pendings[range->pending[self->list]];
}

static void add_ref(struct watch_chunk *self, struct chunk_pending *pending)
{
    uint64_t bytes = pending->bytes[0][0] + pending->bytes[1][0];
    if (bytes > WATCH_EVENTS_BYTES_MAX || self->ref_count > 2 * CHUNK_REFS_MAX)
        pending->whole = false;
    if (!pending->whole)
        return;
    self->refs = array_grow(self->refs, self->ref_count, &self->ref_cap, sizeof(self->refs[0]));
    self->refs[self->ref_count] = (struct chunk_ref){.change = self->kept_count};
    if (pending->last_ref)
        self->refs[pending->last_ref].next = self->ref_count;
    else
        pending->first_ref = self->ref_count;
    pending->last_ref = self->ref_count++;
}

/* A large response is read while it is sent, when no error can be put into words any more. So its
 * previous values are checked here, or by watch_cold.c. */
static err check_before(struct watch_chunk *self, const struct mvcc_view *view)
{
    struct chunk_change *change = &self->changes[self->at_change];
    bool is_large = self->revision_begin == 0 && self->read_bytes > WATCH_EVENTS_BYTES_MAX;
    if (!change->before_seq || !is_large || self->patience != WAITS_FOR_CHANGES)
        return OK;
    err e = revlog_check_soon(view->log, change->before_seq, NULL);
    return mark_if_cold(change, e.code ? e : revlog_slice_checked());
}

/* The change at hand is sent to the watchers of a range. Never misses. */
static err match_range(struct watch_hub *hub, struct watch_chunk *self,
                       const struct mvcc_view *view, uint32_t number)
{
    if (!watch_ranges_at(&hub->ranges, number)->watchers[self->list])
        return OK;
    if (!self->is_reported)
        TRY(check_before(self, view));
    const struct chunk_change *change = &self->changes[self->at_change];
    struct chunk_pending *pending = pending_of(hub, self, number);
    unsigned kind = kind_of(change);
    self->is_reported = true;
    pending->last_seq = change->row.seq;
    pending->last_revision = change->row.main;
    pending->counts[kind]++;
    pending->bytes[kind][0] += change_bytes(change, false);
    pending->bytes[kind][1] += change_bytes(change, true);
    pending->is_cold |= change->is_cold;
    if (watch_before_is_compacted(&change->row, self->floor))
        pending->lacks_before[kind] = change->row.main;
    add_ref(self, pending);
    return OK;
}

static void next_change(struct watch_chunk *self)
{
    if (self->ref_count > 1 && self->refs[self->ref_count - 1].change == self->kept_count)
        self->changes[self->kept_count++] = self->changes[self->at_change];
    self->at_change++;
    self->key_matched = self->is_reported = false;
}

static void move_to_range(struct watch_hub *hub, struct watch_chunk *self, uint32_t number)
{
    if (number)
        watch_ranges_ref(&hub->ranges, number);
    if (self->at_range)
        watch_ranges_unref(&hub->ranges, self->at_range);
    self->at_range = number;
}

static err match_change(struct watch_hub *hub, struct watch_chunk *self,
                        const struct mvcc_view *view, unsigned *budget)
{
    struct mvcc_record record;
    struct bytes key;
    unsigned steps = *budget; /* before the read, or a large value would be read for each range */
    TRY(revlog_read_ahead(view->log, self->changes[self->at_change].row.seq, &self->read_ahead,
                          &record, NULL));
    TRY(mvcc_record_key(&record, &key));
    if (!self->key_matched) {
        uint32_t number = watch_ranges_key(&hub->ranges, key);
        self->key_matched = true;
        (*budget)--;
        if (number)
            TRY(match_range(hub, self, view, number));
    }
    while (steps > 0) {
        uint32_t found[STAB_RANGES];
        unsigned max = steps < STAB_RANGES ? steps : STAB_RANGES;
        unsigned count =
            watch_ranges_stab(&hub->ranges, self->list, key, self->at_range, max, found);
        for (unsigned i = 0; i < count; i++) {
            move_to_range(hub, self, found[i]);
            budget_spend(budget, 1);
            TRY(match_range(hub, self, view, found[i]));
        }
        if (count < max) {
            move_to_range(hub, self, 0);
            next_change(self);
            return OK;
        }
        steps -= count;
    }
    return OK;
}

/* Between two changes: whether the matched ones go out before the rest is matched. */
static bool ends_delivery(const struct watch_chunk *self)
{
    const struct chunk_change *next = &self->changes[self->at_change];
    return self->pending_count > 1 && (!self->batches || self->ref_count > CHUNK_REFS_MAX) &&
           self->at_change < self->change_count && next->row.main != next[-1].row.main;
}

static err match(struct watch_hub *hub, struct watch_chunk *self, const struct mvcc_view *view,
                 unsigned *budget)
{
    while (*budget > 0 && self->at_change < self->change_count) {
        uint32_t before = self->at_change;
        TRY(match_change(hub, self, view, budget));
        if (self->at_change > before && ends_delivery(self)) {
            self->phase = CHUNK_SEND;
            return OK;
        }
    }
    if (self->at_change < self->change_count)
        return OK;
    if (self->reads_on) {
        self->phase = CHUNK_READ;
        self->at_change = self->change_count = self->kept_count;
    } else {
        self->phase = CHUNK_SEND;
    }
    return OK;
}

/* ── Sending ────────────────────────────────────────────────────────────────────────────────── */

static bool filtered(unsigned flags, unsigned kind)
{
    return flags & (kind ? WATCH_NO_DELETE : WATCH_NO_PUT);
}

/* What one watcher is owed of a pending. */
struct share {
    unsigned flags; /* filters and prev_kv */
    int64_t least;  /* 0: all revisions of it */
    uint64_t count;
    uint64_t bytes;
};

static void share_of_sums(const struct chunk_pending *pending, struct share *share)
{
    for (unsigned kind = 0; kind < 2; kind++) {
        if (filtered(share->flags, kind))
            continue;
        share->count += pending->counts[kind];
        share->bytes += pending->bytes[kind][(share->flags & WATCH_PREV_KV) != 0];
    }
}

static void share_of_refs(const struct watch_chunk *self, const struct chunk_pending *pending,
                          struct share *share)
{
    for (uint32_t i = pending->first_ref; i; i = self->refs[i].next) {
        const struct chunk_change *change = &self->changes[self->refs[i].change];
        if (change->row.main < share->least || filtered(share->flags, kind_of(change)))
            continue;
        share->count++;
        share->bytes += change_bytes(change, share->flags & WATCH_PREV_KV);
    }
}

static struct watch_reader reader_of(const struct watch_hub *hub, const struct watch_chunk *self,
                                     const struct chunk_pending *pending, const struct share *share)
{
    return (struct watch_reader){
        .span = watch_range_span(watch_ranges_at(&hub->ranges, pending->range)),
        .flags = share->flags,
        .least = share->least,
        .floor = self->floor,
        .next = pending->first_seq,
        .last = pending->last_seq,
    };
}

/* Of few changes: a revision of many comes alone, and none begins in the middle of it. */
static err share_of_reader(const struct watch_hub *hub, const struct watch_chunk *self,
                           const struct chunk_pending *pending, const struct mvcc_view *view,
                           struct share *share)
{
    struct watch_reader reader = reader_of(hub, self, pending, share);
    while (reader.next <= reader.last) {
        struct watch_event event;
        unsigned budget = CHUNK_CHANGES_MAX;
        bool found;
        TRY(watch_reader_next(&reader, view, &budget, &event, &found));
        if (!found)
            continue;
        share->count++;
        share->bytes += watch_event_size(&event, event.kv.len, event.before.len);
    }
    return OK;
}

static err measure(const struct watch_hub *hub, const struct watch_chunk *self,
                   const struct chunk_pending *pending, const struct mvcc_view *view,
                   struct share *share)
{
    if (share->least == 0)
        share_of_sums(pending, share);
    else if (share->least > pending->last_revision)
        return OK;
    else if (pending->whole)
        share_of_refs(self, pending, share);
    else
        return share_of_reader(hub, self, pending, view, share);
    return OK;
}

static err put_change(struct watch_chunk *self, const struct mvcc_view *view,
                      const struct chunk_change *change, bool with_before)
{
    struct watch_event event = event_of(change);
    struct mvcc_record record;
    TRY(mvcc_view_read(view, change->row.seq, &record, NULL));
    event.kv = record.blob;
    if (with_before && change->before_seq) {
        TRY(mvcc_view_read(view, change->before_seq, &record, NULL));
        event.before = record.blob;
    }
    TRY(buf_reserve(&self->payload, watch_event_size(&event, event.kv.len, event.before.len)));
    uint8_t *at = self->payload.data + self->payload.len;
    self->payload.len += (size_t)(watch_event_put(&event, at) - at);
    return OK;
}

/* Makes the response's events, unless the last watcher was owed the same. */
static err make_payload(struct watch_chunk *self, const struct mvcc_view *view,
                        const struct share *share, unsigned *budget)
{
    if (self->payload_pending == self->at_pending && self->payload_flags == share->flags &&
        self->payload_count == share->count && self->payload.len == share->bytes)
        return OK; /* a later least revision leaves a shorter rest of the same */
    const struct chunk_pending *pending = &self->pendings[self->at_pending];
    buf_clear(&self->payload);
    self->payload_pending = 0;
    for (uint32_t i = pending->first_ref; i; i = self->refs[i].next) {
        const struct chunk_change *change = &self->changes[self->refs[i].change];
        if (change->row.main >= share->least && !filtered(share->flags, kind_of(change)))
            TRY(put_change(self, view, change, share->flags & WATCH_PREV_KV));
    }
    CHECK(self->payload.len == share->bytes);
    self->payload_pending = self->at_pending;
    self->payload_flags = share->flags;
    self->payload_count = share->count;
    *budget = *budget > share->count ? *budget - (unsigned)share->count : 0;
    return OK;
}

static bool lacks_before(const struct chunk_pending *pending, const struct watcher *watcher)
{
    for (unsigned kind = 0; kind < 2; kind++)
        if (pending->lacks_before[kind] >= watcher->least && !filtered(watcher->flags, kind))
            return watcher->flags & WATCH_PREV_KV;
    return false;
}

/* An update without its previous value would look like a creation. Clients resume at the revision
 * that a cancellation names, so it names the first one that has its previous values. */
static void cancel_for_before(struct watch_hub *hub, const struct watch_chunk *self,
                              uint32_t number)
{
    const struct watcher *watcher = watcher_at(hub, number);
    struct watch_stream *stream = hub->streams[watcher->stream];
    if (!stream->blocked && hub->ops->compacted(stream->owner, watcher->id, self->floor + 1)) {
        watcher_set(hub, number, WATCHER_FREE);
    } else if (!stream->dead) {
        stream->blocked = true;
        watcher_wait(hub, number, watcher->least);
    }
}

/* Fails: ERR_AGAIN if the events are not in memory; nothing has changed then. */
static err deliver(struct watch_hub *hub, struct watch_chunk *self, const struct mvcc_view *view,
                   uint32_t number, unsigned *budget)
{
    struct watcher *watcher = watcher_at(hub, number);
    struct watch_stream *stream = hub->streams[watcher->stream];
    const struct chunk_pending *pending = &self->pendings[self->at_pending];
    int64_t first = pending->first_revision;
    struct share share = {.flags =
                              watcher->flags & (WATCH_NO_PUT | WATCH_NO_DELETE | WATCH_PREV_KV)};
    if (watcher->least > first)
        share.least = watcher->least;
    (*budget)--;
    if (stream->dead || watcher->place != self->place)
        return OK;
    if (lacks_before(pending, watcher)) {
        cancel_for_before(hub, self, number);
        return OK;
    }
    TRY(measure(hub, self, pending, view, &share));
    if (share.count == 0)
        return OK;
    bool taken = false;
    if (!stream->blocked && !(stream->crowded && self->place == WATCHER_LIVE)) {
        if (pending->is_cold && (share.flags & WATCH_PREV_KV))
            return ERR_AGAIN;
        /* The header must name no later revision than was delivered, because clients resume after
         * it. */
        int64_t revision = pending->last_revision;
        struct watch_delivery delivery = {.watch_id = watcher->id,
                                          .revision = revision,
                                          .flags = watcher->flags,
                                          .bytes = share.bytes,
                                          .count = share.count,
                                          .reader = reader_of(hub, self, pending, &share)};
        if (pending->whole && share.bytes <= WATCH_EVENTS_BYTES_MAX) {
            TRY(make_payload(self, view, &share, budget));
            delivery.events = buf_bytes(&self->payload);
            unsigned steps = (unsigned)(share.bytes / BYTES_PER_STEP);
            *budget = *budget > steps ? *budget - steps : 0;
        }
        struct revlog_slice slice; /* without a reader, because the op cannot be repeated */
        revlog_slice_begin(&slice, NULL, view->log, budget, hub->now_ms);
        taken = hub->ops->deliver(stream->owner, &delivery);
        TRY(revlog_slice_end(&slice, OK));
        stream->blocked = !taken;
    }
    if (taken) {
        watcher_note_sent(watcher, pending->last_revision);
        watcher->has_turn = false;
        hub->events += share.count;
        if (self->place == WATCHER_LIVE)
            hub->live_deliveries++;
        else if (!self->batches && stream->late_deliveries++ == 0)
            stream->late_since_ms = hub->now_ms;
    } else if (!stream->dead) {
        stream->crowded = true;
        watcher_wait(hub, number, share.least ? share.least : first);
    }
    return OK;
}

static bool reads_the_same(const struct watch_hub *hub, const struct cold_watcher *a,
                           const struct cold_watcher *b)
{
    const struct watcher *first = watcher_at(hub, a->number), *second = watcher_at(hub, b->number);
    return first->place == WATCHER_COLD && first->range == second->range &&
           first->flags == second->flags && a->least == b->least;
}

static void leave(struct watch_hub *hub, struct watch_chunk *self, uint32_t number, int64_t least)
{
    const struct chunk_pending *pending = &self->pendings[self->at_pending];
    if (!self->cold) {
        self->cold = calloc(1, sizeof(*self->cold));
        CHECK(self->cold);
        self->cold->run = (struct cold_run){self->first_seq, self->last_seq, self->floor,
                                            self->patience == WAITS_FOR_CHANGES ? WAITS_FOR_VALUES
                                                                                : WAITS_FOR_ROWS,
                                            self->batches && self->place != WATCHER_LIVE};
    }
    struct cold_group *group = self->cold;
    struct cold_watcher cold = {number, least, pending->first_seq, pending->last_seq};
    if (group->count && reads_the_same(hub, &group->watchers[group->count - 1], &cold))
        cold.last_seq = 0;
    group->watchers = array_grow(group->watchers, group->count, &group->cap, sizeof(cold));
    group->watchers[group->count++] = cold;
    watcher_wait_for_disk(hub, number, least);
}

static err deliver_or_leave(struct watch_hub *hub, struct watch_chunk *self,
                            const struct mvcc_view *view, uint32_t number, unsigned *budget)
{
    err e = deliver(hub, self, view, number, budget);
    if (!err_is(e, ERR_AGAIN))
        return e;
    const struct watcher *watcher = watcher_at(hub, number);
    const struct chunk_pending *pending = &self->pendings[self->at_pending];
    int64_t least =
        watcher->least > pending->first_revision ? watcher->least : pending->first_revision;
    if (self->patience != WAITS_FOR_CHANGES && !pending->is_cold) {
        struct watch_reader reader =
            reader_of(hub, self, pending, &(struct share){.flags = watcher->flags, .least = least});
        watch_reader_look_ahead(&reader, view);
        self->at_watcher = number;
        return e;
    }
    revlog_slice_withdraw();
    leave(hub, self, number, least);
    return OK;
}

static void next_pending(struct watch_hub *hub, struct watch_chunk *self)
{
    uint32_t number = self->pendings[self->at_pending].range;
    watch_ranges_at(&hub->ranges, number)->pending[self->list] = 0;
    self->at_pending++;
    self->sending = false;
    watch_ranges_unref(&hub->ranges, number);
}

static err send(struct watch_hub *hub, struct watch_chunk *self, const struct mvcc_view *view,
                unsigned *budget)
{
    while (*budget > 0 && self->at_pending < self->pending_count) {
        if (!self->sending) {
            uint32_t number = self->pendings[self->at_pending].range;
            self->at_watcher = watch_ranges_at(&hub->ranges, number)->watchers[self->list];
            self->sending = true;
        }
        uint32_t number = self->at_watcher;
        if (number) {
            self->at_watcher = watcher_at(hub, number)->next;
            TRY(deliver_or_leave(hub, self, view, number, budget));
        } else {
            next_pending(hub, self);
        }
    }
    return OK;
}

err watch_chunk_run(struct watch_hub *hub, struct watch_chunk *self, const struct mvcc_view *view,
                    unsigned *budget, bool *ret_done)
{
    *ret_done = false;
    CHECK(*budget > 0);
    if (self->phase == CHUNK_READ)
        TRY(read_rows(hub, self, view, budget));
    if (self->phase == CHUNK_MATCH)
        TRY(match(hub, self, view, budget));
    if (self->phase != CHUNK_SEND)
        return OK;
    TRY(send(hub, self, view, budget));
    if (self->at_pending < self->pending_count)
        return OK;
    *ret_done = self->at_change == self->change_count;
    if (*ret_done) {
        watch_chunk_drop(hub, self);
    } else {
        clear_pendings(self);
        self->first_seq = self->changes[self->at_change].row.seq;
        self->phase = CHUNK_MATCH;
    }
    return OK;
}
