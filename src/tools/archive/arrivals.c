#include "archive/arrivals.h"

#include "archive/object.h"
#include "base/array.h"

#include <sys/param.h>

#define REVISIONS_MAX (ARCHIVE_CONTENT_BYTES_MAX / 16)

void archive_arrival_note(struct archive_arrival *self, uint64_t time_ms, bool is_late)
{
    time_ms = MIN(time_ms, ARCHIVE_TIME_MS_MAX);
    if (!self->first_ms || time_ms < self->first_ms)
        self->first_ms = time_ms;
    if (!is_late && time_ms > self->last_ms)
        self->last_ms = time_ms;
}

uint64_t archive_arrival_dispute_ms(struct archive_arrival self)
{
    return self.last_ms > self.first_ms ? self.last_ms - self.first_ms : 0;
}

void archive_arrivals_done(struct archive_arrivals *self)
{
    free(self->items);
    *self = (struct archive_arrivals){0};
}

void archive_arrivals_advance(struct archive_arrivals *self, int64_t after)
{
    CHECK(after >= self->after);
    size_t count = MIN((uint64_t)(after - self->after), self->count);
    self->after = after;
    self->count -= count;
    if (self->count)
        memmove(self->items, self->items + count, self->count * sizeof(*self->items));
}

struct archive_arrival archive_arrivals_note(struct archive_arrivals *self, int64_t revision,
                                             uint64_t time_ms, bool is_late)
{
    struct archive_arrival outside = {0}, *arrival = &outside;
    uint64_t index = (uint64_t)(revision - 1 - self->after);
    if (index < REVISIONS_MAX) {
        while (self->count <= index) {
            self->items = array_grow(self->items, self->count, &self->cap, sizeof(*arrival));
            self->items[self->count++] = (struct archive_arrival){0};
        }
        arrival = &self->items[index];
    }
    archive_arrival_note(arrival, time_ms, is_late);
    return *arrival;
}
