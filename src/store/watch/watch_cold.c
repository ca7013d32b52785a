/* Watchers whose next events are not in memory. Usually those are previous values, which lie all
 * over the store. A chunk serves many watchers, so it must not wait for one of them.
 *
 *     live or walked ── a miss ──> cold: reads and checks its events ──> a walk, which sends them
 *
 * 1. Cold watchers take turns at one reader, for at most two fetches each.
 * 2. The hub's pin keeps their changes, so no compaction ends a watcher for the disk's slowness.
 * 3. A watcher does not become cold twice for one delivery. If the kernel has dropped the pages
 *    again, its walk waits for them. So events get through however small the page cache is. */
#include "watch/watch_internal.h"

#include "base/budget.h"
#include "base/check.h"

void watch_cold_clear(struct watch_cold *self)
{
    for (struct list *node;
         (node = list_pop(&self->round)) || (node = list_pop(&self->next_round));)
        free(LIST_ENTRY(node, struct cold_watcher, node));
}

/* The pin moves once in a round, so that a turn takes constant time. */
static void begin_round(struct watch_cold *self)
{
    self->first_seq = UINT64_MAX;
    for (struct list *node; (node = list_pop(&self->next_round));) {
        uint64_t seq = LIST_ENTRY(node, struct cold_watcher, node)->first_seq;
        self->first_seq = seq < self->first_seq ? seq : self->first_seq;
        list_push(&self->round, node);
    }
}

static err read_event(struct watch_hub *hub, struct cold_watcher *cold,
                      const struct mvcc_view *view, unsigned *budget)
{
    const struct watcher *watcher = watcher_at(hub, cold->number);
    struct watch_reader reader = {
        .span = watch_range_span(watch_ranges_at(&hub->ranges, watcher->range)),
        .flags = watcher->flags,
        .least = cold->least,
        .floor = view->compact_revision,
        .next = cold->next_seq,
        .last = cold->last_seq,
    };
    struct watch_event event;
    bool found;
    err e = watch_reader_next(&reader, view, budget, &event, &found);
    cold->next_seq = reader.next;
    if (err_is(e, ERR_AGAIN)) {
        if (cold->has_fetched)
            list_push(&hub->cold.next_round, list_pop(&hub->cold.round));
        cold->has_fetched = !cold->has_fetched;
    }
    return e;
}

err watch_cold_run(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget)
{
    struct watch_cold *self = &hub->cold;
    while (*budget > 0 && watch_cold_has_any(self) && watch_walks_has_room(&hub->walks)) {
        if (list_empty(&self->round))
            begin_round(self);
        struct cold_watcher *cold = LIST_ENTRY(self->round.next, struct cold_watcher, node);
        const struct watcher *watcher = watcher_at(hub, cold->number);
        /* If the number has been reused, first_seq suits any watcher with the same `least`. */
        bool is_cancelled = watcher->place != WATCHER_COLD || watcher->least != cold->least;
        if (!is_cancelled && cold->next_seq <= cold->last_seq) {
            TRY(read_event(hub, cold, view, budget));
            continue;
        }
        if (!is_cancelled)
            watch_walks_resume(hub, cold->number, cold->first_seq, cold->last_seq);
        free(LIST_ENTRY(list_pop(&self->round), struct cold_watcher, node));
        budget_spend(budget, 1);
    }
    return OK;
}
