#include "credentials/fair_queue.h"

#include "base/check.h"

#include <stdlib.h>

struct fair_line {
    struct list turn;
    struct list items;
    uint64_t caller;
    unsigned count;
};

void fair_queue_init(struct fair_queue *self, unsigned count_max)
{
    *self = (struct fair_queue){.count_max = count_max};
    map_init(&self->lines);
    list_init(&self->turns);
}

void fair_queue_done(struct fair_queue *self)
{
    CHECK(self->count == 0);
    map_done(&self->lines);
}

static struct fair_line *line_of(struct fair_queue *self, uint64_t caller)
{
    struct fair_line *line = map_get(&self->lines, caller);
    if (line)
        return line;
    line = calloc(1, sizeof(*line));
    CHECK(line);
    line->caller = caller;
    list_init(&line->items);
    list_push(&self->turns, &line->turn);
    (void)map_put(&self->lines, caller, line);
    return line;
}

struct fair_item *fair_queue_push(struct fair_queue *self, uint64_t caller, struct fair_item *item)
{
    item->line = line_of(self, caller);
    item->line->count++;
    list_push(&item->line->items, &item->node);
    if (++self->count <= self->count_max)
        return NULL;

    struct fair_line *longest = item->line;
    LIST_FOREACH (node, &self->turns) {
        struct fair_line *line = LIST_ENTRY(node, struct fair_line, turn);
        if (line->count > longest->count)
            longest = line;
    }
    struct fair_item *newest = LIST_ENTRY(longest->items.prev, struct fair_item, node);
    fair_queue_remove(self, newest);
    return newest;
}

struct fair_item *fair_queue_pop(struct fair_queue *self)
{
    struct list *turn = list_pop(&self->turns);
    if (!turn)
        return NULL;
    list_push(&self->turns, turn);
    struct fair_line *line = LIST_ENTRY(turn, struct fair_line, turn);
    struct fair_item *item = LIST_ENTRY(line->items.next, struct fair_item, node);
    fair_queue_remove(self, item);
    return item;
}

void fair_queue_remove(struct fair_queue *self, struct fair_item *item)
{
    struct fair_line *line = item->line;
    item->line = NULL;
    list_remove(&item->node);
    self->count--;
    if (--line->count > 0)
        return;
    list_remove(&line->turn);
    (void)map_remove(&self->lines, line->caller);
    free(line);
}
