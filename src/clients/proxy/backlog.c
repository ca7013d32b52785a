#include "proxy/backlog.h"

#include "base/array.h"

void backlog_reset(struct backlog *self, int64_t next)
{
    backlog_drop_before(self, INT64_MAX);
    self->first = self->next = next;
}

void backlog_append(struct backlog *self, struct backlog_batch batch)
{
    CHECK(batch.first_revision >= self->next && batch.last_revision >= batch.first_revision);
    self->batches = array_grow(self->batches, self->count, &self->cap, sizeof(batch));
    self->batches[self->count++] = batch;
    self->bytes += batch.events->len;
    self->next = batch.last_revision + 1;
}

void backlog_copy(struct backlog *self, const struct backlog *from)
{
    CHECK(self->count == 0);
    self->first = self->next = from->first;
    for (size_t i = 0; i < from->count; i++) {
        (void)payload_ref(from->batches[i].events);
        backlog_append(self, from->batches[i]);
    }
    self->next = from->next;
}

static size_t count_before(const struct backlog *self, int64_t revision)
{
    size_t low = 0, high = self->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (self->batches[middle].last_revision < revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct backlog_batch *backlog_find(const struct backlog *self, int64_t revision)
{
    CHECK(revision >= self->first); /* or else a watcher would miss events */
    size_t index = count_before(self, revision);
    return index < self->count ? &self->batches[index] : NULL;
}

void backlog_drop_before(struct backlog *self, int64_t revision)
{
    size_t dropped = count_before(self, revision);
    if (dropped == 0)
        return;
    self->first = self->batches[dropped - 1].last_revision + 1;
    for (size_t i = 0; i < dropped; i++) {
        self->bytes -= self->batches[i].events->len;
        payload_unref(self->batches[i].events);
    }
    self->count -= dropped;
    memmove(self->batches, self->batches + dropped, self->count * sizeof(self->batches[0]));
    if (self->count == 0) {
        free(TAKE(self->batches));
        self->cap = 0;
    }
}
