/* Deletes what no restore to a moment after the cutoff needs.
 *
 * In each timeline, the newest base from before the cutoff is the keeper. It stays with all that
 * follows it, so a timeline never loses its last base. What comes before it is deleted only after
 * the keeper, and the changes that it needs, have been read back. Two followers may prune at once,
 * because each deletes only below a base that the other would not delete without a newer keeper.
 *
 * Thread: the archive's. Memory does not grow with the number of changes. */
#pragma once

#include "archive/archive.h"

/* The cutoff for a retention; 0 if nothing is old enough. `bases` are all of the cluster, in their
 * order. A clock that has jumped ahead looks like a long pause between two bases. So the
 * newest such pause does not count towards the retention, and each other counts as one interval. */
uint64_t archive_prune_cutoff_ms(const struct archive_names *bases, uint64_t now_ms,
                                 uint64_t keep_ms, uint64_t base_interval_ms);

/* Whether archive_prune would delete anything. *keeper_id is as there. */
err archive_prune_is_due(struct archive *archive, uint32_t timeline, uint64_t cutoff_ms,
                         uint64_t *keeper_id, bool *ret_is_due);
/* Adds to *deleted for each object. *keeper_id begins as 0, and remembers the timeline's last
 * complete run: in a versioned bucket, looking for leftovers reads every delete marker.
 * Fails also: ERR_CANCELED once *stop is set. */
err archive_prune(struct archive *archive, uint32_t timeline, uint64_t cutoff_ms,
                  const atomic_bool *stop, uint64_t *keeper_id, uint64_t *deleted);
