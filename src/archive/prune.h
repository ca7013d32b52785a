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

/* Adds to *deleted for each object. Fails also: ERR_CANCELED once *stop is set. */
MUST err archive_prune(struct archive *archive, uint32_t timeline, uint64_t cutoff_ms,
                       const atomic_bool *stop, uint64_t *deleted);
