/* Which revision of which timeline the flags of `etcd-backup snapshot` ask for. If they could mean
 * two histories, or a moment that is not known, it refuses and says what can be restored instead.
 *
 * Thread: the program's. */
#pragma once

#include "pitr/open_archive.h"

/* The flags --rev and --timeline; 0: not given. */
struct snapshot_request {
    int64_t revision, timeline;
};

struct snapshot_goal {
    const struct archive_timeline *timeline;
    int64_t revision;             /* it can be restored */
    uint64_t until_ms;            /* no base may be newer; UINT64_MAX without --time */
    struct archive_answer answer; /* all zero if the timeline was named */
    bool is_unnamed;              /* no flag has asked for a revision, a time or a timeline */
};

/* `until_ms` must be set, and the rest zero. Returns an exit code. Warnings go to stderr. */
int snapshot_goal_choose(struct snapshot_goal *self, struct open_archive *source,
                         const struct snapshot_request *request);
/* Sets only `timeline` and `answer`: the timeline with that number or, for 0, the one that served
 * `until_ms`. It stays NULL if there is none. The doubt ARCHIVE_RETURNED is left to the caller.
 * Returns an exit code. */
int snapshot_goal_choose_timeline(struct snapshot_goal *self, struct open_archive *source,
                                  int64_t number);
/* Warns if the answer has an `undone`. An undo with the old directories leaves that in the archive,
 * and so does a replaced host that wakes up. */
void snapshot_goal_warn_of_return(const struct archive_answer *answer, struct open_archive *source);
/* For a goal whose revision was the newest at `until_ms`: the span in which that moment lies. NULL
 * if it lies before all. */
const struct archive_span *snapshot_goal_span(const struct snapshot_goal *self);
