/* Whether a timeline's cluster was restored from an earlier timeline. IDs and revisions cannot
 * tell: a restore changes the IDs, and raises a stranger's revision by just as much. The data can.
 * It is proven if
 *
 *  1. a base of each holds the same put at the same revision, and
 *  2. that revision lies a jump below the later timeline's start, so that a cluster which was only
 *     set up by the same script does not count, and
 *  3. it lies after the earlier timeline's start, so that two restores of one snapshot do not count
 *     for each other, unless that timeline is the first and has never jumped, and
 *  4. the two bases differ at no such revision.
 *
 * A true restore may lack the proof, for example if all keys have been overwritten since.
 *
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "archive/archive.h"

#define ARCHIVE_LINEAGE_SLOTS 65521

/* The rule, as pure functions. The caller sets the first three, and leaves the rest zero. */
struct archive_lineage {
    int64_t earlier_start, later_start; /* the revisions with which the timelines began */
    bool earlier_is_first;
    uint64_t equal_count, unequal_count;
    struct lineage_put {
        int64_t revision;
        uint32_t sub, digest;
    } samples[ARCHIVE_LINEAGE_SLOTS]; /* of the later base: the newest put for each slot */
};

/* All puts of the later base come first. Within a base, the order does not matter. */
void archive_lineage_add_later(struct archive_lineage *self, struct lineage_put put);
void archive_lineage_add_earlier(struct archive_lineage *self, struct lineage_put put);
bool archive_lineage_is_proven(const struct archive_lineage *self);

/* Applies the rule to the later timeline's first base and the earlier one's last.
 * Fails: as archive_read; ERR_CANCELED once *stop is set. */
err archive_lineage_check(struct archive *archive, uint32_t earlier, uint32_t later,
                          const atomic_bool *stop, bool *ret_is_proven);
