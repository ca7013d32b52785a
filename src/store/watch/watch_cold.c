/* Watchers whose next events are not in memory. Usually those are previous values, which lie all
 * over the store. A chunk serves many watchers, so it must not wait for some of them.
 *
 *     live or walked ── a miss ──> cold: reads and checks its events ──> a walk, which sends them
 *
 * 1. The watchers that leave one chunk stay together, so that one walk reads it again for all.
 * 2. Such groups take turns at one reader, for at most two fetches each.
 * 3. The hub's pin keeps their changes. So a compaction meanwhile neither ends a watcher nor takes
 *    its previous values.
 * 4. If the kernel has dropped the pages again, the walk waits for them. So events get through
 *    however small the page cache is. */
#include "watch/watch_internal.h"

#include "base/budget.h"

/* So many watchers join a walk in one step: less than a millisecond's work. */
#define RESUMED_MAX 16384

static struct cold_group *group_of(const struct list *node)
{
    return LIST_ENTRY(node, struct cold_group, node);
}

static void group_free(struct cold_group *group)
{
    free(group->watchers);
    free(group);
}

void watch_cold_clear(struct watch_cold *self)
{
    LIST_FOREACH_SAFE (node, after, &self->groups)
        group_free(group_of(node));
    list_init(&self->groups);
}

/* The pin moves once in a round of turns, so that a turn takes constant time. */
static void end_turn(struct watch_cold *self)
{
    if (self->turns_left > 1) {
        self->turns_left--;
        return;
    }
    self->turns_left = 0;
    self->first_seq = UINT64_MAX;
    LIST_FOREACH (node, &self->groups) {
        uint64_t seq = group_of(node)->run.first_seq;
        self->first_seq = seq < self->first_seq ? seq : self->first_seq;
        self->turns_left++;
    }
}

/* If the number has been reused, the group's run suits any watcher with the same `least`. */
static bool is_cancelled(const struct watch_hub *hub, const struct cold_watcher *cold)
{
    const struct watcher *watcher = watcher_at(hub, cold->number);
    return watcher->place != WATCHER_COLD || watcher->least != cold->least;
}

/* False: the watcher has nothing more to read. */
static bool find_unread(const struct watch_hub *hub, const struct cold_group *group, uint32_t at,
                        struct watch_reader *ret_reader)
{
    const struct cold_watcher *cold = &group->watchers[at];
    const struct watcher *watcher = watcher_at(hub, cold->number);
    if (is_cancelled(hub, cold) || cold->next_seq > cold->last_seq)
        return false;
    *ret_reader = (struct watch_reader){
        .span = watch_range_span(watch_ranges_at(&hub->ranges, watcher->range)),
        .flags = watcher->flags,
        .least = cold->least,
        .floor = group->run.floor,
        .next = cold->next_seq,
        .last = cold->last_seq,
    };
    return true;
}

struct ahead {
    const struct watch_hub *hub;
    const struct mvcc_view *view;
    const struct cold_group *group;
    uint32_t at;
};

/* One event of each later watcher, because many watch only one key. */
static bool expect_next(void *ctx)
{
    struct ahead *self = ctx;
    struct watch_reader reader;
    if (self->at < self->group->count) {
        if (find_unread(self->hub, self->group, self->at++, &reader))
            watch_reader_expect(&reader, self->view);
        return true;
    }
    if (self->group->node.next == &self->hub->cold.groups)
        return false;
    self->group = group_of(self->group->node.next);
    self->at = self->group->read_count;
    return true;
}

static err read_event(struct watch_hub *hub, struct cold_group *group, const struct mvcc_view *view,
                      unsigned *budget)
{
    struct watch_reader reader;
    struct watch_event event;
    bool found;
    if (!find_unread(hub, group, group->read_count, &reader)) {
        group->read_count++;
        budget_spend(budget, 1);
        return OK;
    }
    err e = watch_reader_next(&reader, view, budget, &event, &found);
    group->watchers[group->read_count].next_seq = reader.next;
    if (!err_is(e, ERR_AGAIN))
        return e;
    revlog_slice_look_ahead(expect_next, &(struct ahead){hub, view, group, group->read_count + 1});
    if (group->has_fetched) {
        list_push(&hub->cold.groups, list_pop(&hub->cold.groups));
        end_turn(&hub->cold);
    }
    group->has_fetched = !group->has_fetched;
    return e;
}

static void resume(struct watch_hub *hub, struct cold_group *group, unsigned *budget)
{
    struct watch_walk *walk = watch_walks_repeat(&hub->walks, &group->run);
    for (unsigned i = 0; i < RESUMED_MAX && group->resumed_count < group->count; i++) {
        const struct cold_watcher *cold = &group->watchers[group->resumed_count++];
        budget_spend(budget, 1);
        if (is_cancelled(hub, cold))
            continue;
        watch_walk_join(hub, cold->number, walk);
        /* It may stay a few events behind for hours, and must not hold up compactions. */
        struct watch_stream *stream = watcher_stream(hub, watcher_at(hub, cold->number));
        if (stream->behind == 1)
            watch_hub_keep_less(hub, stream, group->run.first_seq - 1, cold->least - 1);
    }
    if (group->resumed_count == group->count) {
        (void)list_pop(&hub->cold.groups);
        end_turn(&hub->cold);
        group_free(group);
    }
}

err watch_cold_run(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget)
{
    while (*budget > 0 && watch_cold_has_any(&hub->cold) && watch_walks_has_space(&hub->walks)) {
        struct cold_group *group = group_of(hub->cold.groups.next);
        if (group->read_count < group->count)
            TRY(read_event(hub, group, view, budget));
        else
            resume(hub, group, budget);
    }
    return OK;
}
