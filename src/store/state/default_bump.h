/* The bump that a restore adds to the revision unless it is told otherwise, and how the archive
 * sees through it. It takes a falling revision as a sign of lost data, and the bump would hide
 * that.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define DEFAULT_BUMP INT64_C(1000000000)
/* Several restores may lie between two timelines. A jump to the clock's revision is far larger. */
#define DEFAULT_BUMPS_MAX 10

/* Revisions that one cluster had without a restore in between. */
struct revision_span {
    int64_t first, last;
};

/* Whether `later` ends below `earlier`, or would if restores had not added their default bumps.
 * That needs `later` to begin whole bumps above a revision of `earlier`. */
bool revision_has_fallen(struct revision_span earlier, struct revision_span later);
/* A bump that takes a snapshot's revision at least one default bump beyond the replaced one. It is
 * rounded, so that hosts agree on it although their data differs a little. */
uint64_t default_bump_passing(int64_t snapshot_revision, int64_t replaced_revision);
