/* Reads a path: objects of changes that together hold every revision from one to another. The
 * objects of two followers overlap, so each revision is passed on only once. Wherever two objects
 * meet or overlap, their digests must agree. So no path leads from one history into another.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/archive.h"
#include "archive/changes.h"

/* Collects a path. Offer it names in their order, beginning with those whose `last` is `reached`.
 */
struct archive_path {
    int64_t after, reached, goal;
    struct archive_names names;
};

struct archive_path archive_path_begin(int64_t after, int64_t goal);
/* For archive_walk: ARCHIVE_ENOUGH once no later name can be of use. */
err archive_path_offer(void *path, const struct archive_name *name);
/* Fails: ERR_NOT_FOUND if the path ends before its goal. */
err archive_path_check(const struct archive_path *self, struct archive *archive);
void archive_path_done(struct archive_path *self);

/* Passes on the revisions after path.after up to path.goal, and all leases. *ret_auth is the
 * highest `auth` of the objects, leaving out notes that were written after until_ms.
 * Fails: as archive_get; ERR_NOT_FOUND if the path ends early; ERR_MISMATCH for other histories. */
err archive_replay(struct archive *archive, const struct archive_path *path, uint64_t until_ms,
                   const struct archive_hooks *hooks, uint64_t *ret_auth);
/* Reads one object of changes by itself. */
err archive_replay_one(struct archive *archive, const struct archive_name *name,
                       const struct archive_hooks *hooks);
