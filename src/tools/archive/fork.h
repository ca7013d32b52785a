/* Whether a copy of a cluster writes into its timeline. Copied disks have the same cluster ID,
 * history ID and past, so only the changes after the copy tell the two clusters apart.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/archive.h"

/* Begins as all zero. */
struct archive_fork {
    bool differs;      /* an object holds the revision with other changes */
    int64_t reached;   /* the timeline goes at least so far */
    uint64_t compared; /* stands for the objects that agreed, so an idle cluster's are read once */
};

/* Compares the revision and digest of `own` with the timeline, if at least `holders_min` objects
 * hold that revision. Fails: as archive_walk and archive_get, except for an unusable object. */
err archive_fork_check(struct archive_fork *self, struct archive *archive, uint32_t timeline,
                       const struct archive_position *own, size_t holders_min);

/* Whether the timeline differs from an encoded object of changes at that revision, or at its last
 * if the object does not tell. False after a failure, because changes must be stored anyway. */
bool archive_fork_contradicts(struct archive *archive, const struct archive_name *name,
                              struct bytes object, int64_t revision, bool is_stored);
