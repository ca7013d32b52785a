/* The past that an archive has promised, across its timelines, and how much of it is gone. Metrics,
 * drills and `verify` all ask here.
 *
 * A listing cannot tell lost bases from a young timeline or a raised retention. So archivers record
 * each timeline's oldest base as a *promise*, an empty object:
 *
 *     timelines/0001/promises/RETENTION-TIME        both in ms
 *
 * It counts while the root record has that retention. Pruning then leaves a base from before the
 * retention, so no archiver's pruning counts as a loss.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/root.h"

/* The moments that one timeline must restore. */
struct archive_period {
    uint32_t timeline;
    uint64_t keep_ms;           /* as recorded; 0: not known */
    uint64_t from_ms, until_ms; /* within the retention, and before the next timeline */
    uint64_t oldest_ms;         /* of its bases; UINT64_MAX: it has none */
    uint64_t promised_ms;
    uint64_t lost_ms; /* so much after from_ms has no base */
    bool needs_record;
};

/* Begins as all zero. */
struct archive_past {
    struct archive_period *periods; /* the newest first */
    size_t count, cap;
    uint32_t root_version;
};

void archive_past_done(struct archive_past *self);
/* Takes the timelines that led to `newest`. The promises of the previous load still count, because
 * a bucket's rule that expires bases expires their promises too. */
err archive_past_load(struct archive_past *self, struct archive *archive,
                      const struct archive_root *root, uint32_t newest);
/* Fails: ERR_NOT_FOUND if a part of the period is lost. */
err archive_period_check(const struct archive_period *self, struct archive *archive);

/* Writes the promises that the archive lacks. */
err archive_past_record(const struct archive_past *self, struct archive *archive);
/* Deletes the timeline's promises for other retentions. Comes before pruning, or a return to an
 * earlier retention would revive a promise that pruning has broken. */
err archive_past_withdraw(struct archive *archive, const struct archive_root_row *row);
