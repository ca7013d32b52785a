/* Whether a nightly backup can stand in for the one before it. A day keeps only its last backup,
 * which is safe only if the cluster was not restored in between. This file decides that for
 * snapshots, and their copies follow it. In doubt, the answer is no.
 *
 * A snapshot's format has no place for the history ID, so its file gets extended attributes:
 *
 *     user.coracle.history    the history ID (offline/snapshot_lineage.h)
 *     user.coracle.copy       the full name of its verified copy
 *
 * Both may be missing: etcd has no ID, 0.6.0 wrote no attributes, and some filesystems take none.
 * The contents then decide alone.
 *
 * Thread: a step's (job/child_process.h). */
#pragma once

#include "base/arena.h"
#include "state/snapshot.h"

struct continuity {
    bool has_earlier; /* an earlier snapshot was at hand */
    bool continues;
    const char *doubt; /* why not, for people */

    /* If it continues: what identifies a copy of the earlier snapshot. */
    const char *copy; /* "": not known */
    int64_t revision; /* of the last change, as in a copy's name */
    uint8_t digest[SNAPSHOT_DIGEST_BYTES];
};

/* Reports no failure. */
void continuity_note_copy(const char *path, const char *copy);
/* Reads both snapshots whole. */
struct continuity continuity_check(const char *earlier_path, const char *later_path,
                                   struct arena *arena);
