/* What an archive can restore, as the names of its objects tell it.
 *
 * A revision can be restored if a base is not newer, and objects of changes hold every revision
 * between that base's `after` and it.
 *
 * Thread: the archive's.  Owns: all names, 48 bytes each. */
#pragma once

#include "archive/replay.h"

enum archive_span_kind {
    ARCHIVE_SPAN_RESTORABLE,
    ARCHIVE_SPAN_GAP,     /* a follower has recorded that it missed revisions */
    ARCHIVE_SPAN_MISSING, /* an object has disappeared */
    ARCHIVE_SPAN_NO_BASE, /* the timeline has none that can be used */
};

/* Revisions that follow each other. The times of a span that cannot be restored are those of the
 * objects around it. */
struct archive_span {
    enum archive_span_kind kind;
    int64_t first, last;
    uint64_t first_ms, last_ms;
};

struct archive_timeline {
    uint32_t number;
    struct archive_names bases, changes, gaps; /* in order */
    struct archive_span *spans;                /* ascending; none if there are no objects */
    size_t span_count, span_cap;
};

struct archive_catalog {
    struct archive_timeline *timelines; /* ascending */
    size_t count;
};

/* archive_catalog_done is due also after a failure. Fails also: ERR_NOT_FOUND without timelines. */
MUST err archive_catalog_load(struct archive_catalog *self, struct archive *archive);
void archive_catalog_done(struct archive_catalog *self);

/* NULL if no span holds the revision. */
const struct archive_span *archive_timeline_span(const struct archive_timeline *self,
                                                 int64_t revision);
/* NULL if nothing can be restored. */
const struct archive_span *archive_timeline_newest(const struct archive_timeline *self);
/* The time of the newest object that is not later than until_ms; 0 if there is none. */
uint64_t archive_timeline_active_ms(const struct archive_timeline *self, uint64_t until_ms);
/* The path ends before `goal` if the changes do. */
struct archive_path archive_timeline_path(const struct archive_timeline *self, int64_t after,
                                          int64_t goal);
/* The newest revision that had arrived by that time; 0 if there is none. Reads one object.
 * *ret_next_is_late: the next revision may have been made by then too. */
MUST err archive_timeline_revision_at(const struct archive_timeline *self, struct archive *archive,
                                      uint64_t time_ms, int64_t *ret_revision,
                                      bool *ret_next_is_late);
