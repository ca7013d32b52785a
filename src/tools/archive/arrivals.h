/* When revisions reached the archivers, each by its own clock. Thread: one at a time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Of one revision. Begins as all zero. */
struct archive_arrival {
    uint64_t first_ms; /* this is the revision's time */
    uint64_t last_ms;  /* leaving out archivers that knew that they were late */
};

void archive_arrival_note(struct archive_arrival *self, uint64_t time_ms, bool is_late);
/* By how much the archivers disagree. */
uint64_t archive_arrival_dispute_ms(struct archive_arrival self);

/* Of the revisions that follow `after`, as many as one object can hold. Begins as all zero. */
struct archive_arrivals {
    int64_t after;
    struct archive_arrival *items;
    size_t count, cap;
};

void archive_arrivals_done(struct archive_arrivals *self);
/* Forgets the revisions up to `after`, which must not go back. */
void archive_arrivals_advance(struct archive_arrivals *self, int64_t after);
/* Returns all that is known of the revision now. */
struct archive_arrival archive_arrivals_note(struct archive_arrivals *self, int64_t revision,
                                             uint64_t time_ms, bool is_late);
