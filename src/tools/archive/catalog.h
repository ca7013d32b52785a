/* What an archive can restore, as the names of its objects tell it.
 *
 * A revision can be restored if a base is not newer, and objects of changes hold every revision
 * between that base's `after` and it.
 *
 * Thread: the archive's.  Owns: all names, 64 bytes each. */
#pragma once

#include "archive/replay.h"
#include "archive/times.h"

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
    struct archive_names merged;               /* those among the changes */
    size_t first_base; /* unless it is 0, the changes and spans begin at this base */
    bool is_cut;       /* they end some time after the horizon, and the timeline may go on */
    struct archive_span *spans; /* ascending; none if there are no objects */
    size_t span_count, span_cap;
    uint64_t first_ms, last_ms; /* the earliest and the latest time of its objects */
};

struct archive_catalog {
    struct archive_timeline *timelines; /* ascending */
    size_t count;
};

/* The point that a reader will ask for. All zero: it needs the whole archive. */
struct archive_horizon {
    int64_t revision; /* INT64_MAX: the newest */
    uint64_t time_ms; /* UINT64_MAX: the newest */
    bool needs_ends;  /* of all timelines, so none may be cut */
};

/* archive_catalog_done is due also after a failure. Fails also: ERR_NOT_FOUND without timelines. */
err archive_catalog_load(struct archive_catalog *self, struct archive *archive,
                         struct archive_horizon horizon);
void archive_catalog_done(struct archive_catalog *self);
/* Of all timelines. One that is cut may go on a little beyond its newest base. */
int64_t archive_catalog_highest(const struct archive_catalog *self);

/* For a reader that misses an object: whether that base was pruned since it was listed. A bucket
 * may list it for some seconds more, so this may wait. If it was, `bases` holds those that stay. */
bool archive_base_was_pruned(struct archive *archive, const struct archive_name *base,
                             struct archive_names *bases);
/* Lists the changes again, from the base with that index. The spans stay as they are. */
err archive_timeline_relist(struct archive_timeline *self, struct archive *archive, size_t base);
/* No later path takes this object of changes. */
void archive_timeline_forget(struct archive_timeline *self, uint64_t id);

/* NULL if no span holds the revision. */
const struct archive_span *archive_timeline_span(const struct archive_timeline *self,
                                                 int64_t revision);
/* NULL if nothing can be restored. */
const struct archive_span *archive_timeline_newest(const struct archive_timeline *self);
/* The path ends before `goal` if the changes do. */
struct archive_path archive_timeline_path(const struct archive_timeline *self, int64_t after,
                                          int64_t goal);
/* Whether some name is dated before that of an earlier revision. */
bool archive_timeline_has_fall(const struct archive_timeline *self);

/* NULL if there is none with that number. */
const struct archive_timeline *archive_catalog_find(const struct archive_catalog *self,
                                                    int64_t number);
