/* Merges the small objects of changes of each past hour, and later deletes them (the *sweep*).
 *
 *  1. A merged object is an ordinary object of changes without parts, so one put writes it, and
 *     every release reads it. Archivers that merge the same objects choose the same name.
 *  2. Only pruning deletes a merged object.
 *  3. The sweep deletes an object only after it has read that object and the merged ones, and has
 *     found each of its revisions in them with the same digest.
 *  4. Those merged objects are some hours old by then, so a restore or a copy of the archive that
 *     has not listed them has had time to finish.
 *  5. A merged object has the encryption key of its originals, and gives each revision the earliest
 *     time of all its copies.
 *  6. Where the archivers disagree about times, the original that disagrees most with a merged
 *     object stays as a *witness*. So a restore still warns (archive/moment.h).
 *
 * So archivers need no lock, and a kill leaves nothing to clean up.
 *
 * Thread: the archive's. Memory does not grow with the archive. */
#pragma once

#include "archive/archive.h"

/* An hour is merged so long after its end. Its changes take their space twice until the sweep. */
#define ARCHIVE_MERGE_AGE_MS (18 * ARCHIVE_HOUR_MS)

struct archive_merger {
    /* The caller sets these, and leaves the rest zero. */
    struct archive *archive;
    uint32_t timeline;
    const atomic_bool *stop;
    err (*put)(void *ctx, const struct archive_name *name, struct bytes object);
    /* Hears of each object that stays as it is because of the archive's `failure`. */
    void (*on_unreadable)(void *ctx);
    void *ctx;

    int64_t merged_revision, swept_revision; /* the next run lists from here */
    uint64_t written_count, deleted_count;   /* by the last run */
    bool cannot_delete;                      /* then merging would only add objects, so it pauses */
};

/* Does what is due; call it hourly. Fails also: ERR_CANCELED once *stop is set. */
err archive_merger_run(struct archive_merger *self);
