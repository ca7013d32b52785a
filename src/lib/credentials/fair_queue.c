#include "credentials/fair_queue.h"

#include "base/check.h"

#include <stdlib.h>

struct fair_line {
    struct list turn;
    struct list equals; /* in by_length */
    struct list items;
    uint64_t caller;
    unsigned count;
};

void fair_queue_init(struct fair_queue *self, unsigned count_max)
{
    *self = (struct fair_queue){.count_max = count_max};
    map_init(&self->lines);
    list_init(&self->turns);
    size_t lengths = (size_t)count_max + 2; /* from 0 to one item too many */
    self->by_length = calloc(lengths, sizeof(self->by_length[0]));
    CHECK(self->by_length);
    for (size_t i = 0; i < lengths; i++)
        list_init(&self->by_length[i]);
}

void fair_queue_done(struct fair_queue *self)
{
    CHECK(self->count == 0);
    map_done(&self->lines);
    free(self->by_length);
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
    list_init(&line->equals);
    list_push(&self->turns, &line->turn);
    (void)map_put(&self->lines, caller, line);
    return line;
}

/* The length changes by one. */
static void set_length(struct fair_queue *self, struct fair_line *line, unsigned count)
{
    line->count = count;
    list_remove(&line->equals);
    list_push(&self->by_length[count], &line->equals);
    if (count > self->longest || list_empty(&self->by_length[self->longest]))
        self->longest = count;
}

struct fair_item *fair_queue_push(struct fair_queue *self, uint64_t caller, struct fair_item *item)
{
    item->line = line_of(self, caller);
    set_length(self, item->line, item->line->count + 1);
    list_push(&item->line->items, &item->node);
    if (++self->count <= self->count_max)
        return NULL;

    /* Of equal lines the last one loses, which is the caller's own if that is among them. */
    struct fair_line *longest =
        LIST_ENTRY(self->by_length[self->longest].prev, struct fair_line, equals);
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
    set_length(self, line, line->count - 1);
    if (line->count > 0)
        return;
    list_remove(&line->equals);
    list_remove(&line->turn);
    (void)map_remove(&self->lines, line->caller);
    free(line);
}
