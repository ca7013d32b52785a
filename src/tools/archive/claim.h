/* Which of several archivers takes the next base. They race for the empty object
 *
 *     claims/TIMELINE-PREDECESSOR-NUMBER
 *
 * PREDECESSOR is the ID of the newest base, or 0. The winner writes the next number every few
 * seconds while its base makes progress. If no new number appears for a while, the others race for
 * it. So no clocks are compared. A claim only saves work: two bases at once do no harm.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/archive.h"

#define ARCHIVE_CLAIM_PATIENCE_MS UINT64_C(15000)

/* Begins as all zero. */
struct archive_claim {
    char prefix[ARCHIVE_NAME_BYTES];
    uint64_t number;   /* the highest that was seen or written */
    uint64_t since_ms; /* monotonic */
    bool is_own;
};

/* False while another archiver holds the claim. A failure of the archive must not prevent a base,
 * so it gives true. */
bool archive_claim_take(struct archive_claim *self, struct archive *archive, uint32_t timeline,
                        uint64_t predecessor, uint64_t patience_ms);
/* For each step of progress. Does nothing unless the claim is ours. */
void archive_claim_renew(struct archive_claim *self, struct archive *archive);
/* Deletes the claims of all archivers. */
err archive_claims_delete(struct archive *archive);
