/* From a moment to a revision, also if a follower's clock was wrong for a while.
 *
 * Each name is a *stamp*: its last revision had arrived by its time. Most stamps also show that the
 * next revision had not arrived much earlier. Times *fall* where a later stamp contradicts that.
 *
 * Thread: one at a time. */
#pragma once

#include "archive/name.h"

/* The clocks of two followers differ a little. */
#define ARCHIVE_SKEW_MS UINT64_C(2000)

struct archive_stamp {
    int64_t revision;
    uint64_t time_ms;
    uint64_t floor_ms; /* no later revision arrived before this time */
};

/* Begins as all zero. */
struct archive_times {
    struct archive_stamp *stamps;
    size_t count, cap;
};

/* Takes bases, changes and gaps in the order of `last`. */
void archive_times_add(struct archive_times *self, const struct archive_name *name);
/* The same for all names of a timeline. */
void archive_times_add_all(struct archive_times *self, const struct archive_names *gaps,
                           const struct archive_names *changes, const struct archive_names *bases);
void archive_times_done(struct archive_times *self);

/* Forgets the oldest `count` stamps. Returns the first revision that is dated before one of them;
 * 0 if there is none. */
int64_t archive_times_take_fall(struct archive_times *self, size_t count);

/* The newest revision that had arrived by a moment; 0 if there is none. If `low` is below `high`,
 * times fall around the moment, and it is some revision between the two. */
struct archive_moment {
    int64_t low, high;
    bool next_is_late; /* the next revision may have been made by then too */
    /* If not 0, another follower's times are so much later that `low` came after the moment. */
    uint64_t dispute_ms;
};

struct archive_moment archive_times_find(const struct archive_times *self, uint64_t time_ms,
                                         uint64_t now_ms);
