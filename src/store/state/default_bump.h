/* The bump that a restore adds to the revision unless it is told otherwise, and how the backups
 * see through it. They take a falling revision as a sign of lost data, and the bump would hide
 * that.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include <stdint.h>

#define DEFAULT_BUMP  INT64_C(1000000000)
#define BUMP_JUMP_MIN (DEFAULT_BUMP / 10) /* smaller bumps are the operator's own */
/* Of a forced start. A restore of an earlier snapshot passes four of them. The backups still take
 * it for a jump if it follows the loss of many writes. */
#define FORCED_BUMP (2 * BUMP_JUMP_MIN)
/* Several restores may lie between two timelines. */
#define DEFAULT_BUMPS_MAX 10

/* Revisions that one cluster had without a restore in between. */
struct revision_span {
    int64_t first, last;
};

/* Whether `later` ends below `earlier`, or would if restores had not added their default bumps.
 * That needs `later` to begin whole bumps above a revision of `earlier`. */
bool revision_has_fallen(struct revision_span earlier, struct revision_span later);
/* For one who knows only the last revision from before: whether `later` begins with a jump that may
 * hide a fall. later.first may be too low, but by less than BUMP_JUMP_MIN. */
bool revision_jump_may_hide_fall(int64_t earlier, struct revision_span later);
/* A bump that takes a snapshot's revision at least one default bump beyond the replaced one. It is
 * rounded, so that hosts agree on it although their data differs a little. */
uint64_t default_bump_passing(int64_t snapshot_revision, int64_t replaced_revision);
