/* Whether one snapshot continues another. A snapshot holds no time and no cluster ID, and a restore
 * with the old token gives the old member IDs. So this looks for anything that one cluster, running
 * on without a restore, could not have done between the two.
 *
 * Thread: any. */
#pragma once

#include "offline/snapshot_file.h"

/* Where a snapshot stands in its cluster's life. */
struct snapshot_position {
    int64_t revision;
    int64_t compact_revision; /* -1: none */
    uint64_t index, term;
};

/* Of a file that has passed bolt_file_check. Fails: ERR_CORRUPT, ERR_NOT_FOUND. */
err snapshot_position_read(const struct snapshot_file *file,
                           struct snapshot_position *ret_position);
/* By revision, then by compaction, then by index. Leases, users and members change without a
 * revision, and etcd 3.4 compacts without raising its index. */
int snapshot_position_compare(const struct snapshot_position *a, const struct snapshot_position *b);

/* Why `later` is no later state of `earlier`, for people; NULL if nothing speaks against it. Both
 * files must have passed snapshot_file_open. */
const char *snapshot_lineage_break(const struct snapshot_file *earlier,
                                   const struct snapshot_file *later);

/* Records the history ID in the file's extended attribute user.coracle.history, as 16 hex digits,
 * unless the ID is 0 or the file system takes no attributes. */
void snapshot_lineage_note_history(const char *path, uint64_t history_id);
/* That record; 0 if there is none. */
uint64_t snapshot_lineage_history(const char *path);
/* As snapshot_lineage_break, by those records. Equal IDs prove nothing, because members whose disks
 * were rolled back keep their ID. */
const char *snapshot_lineage_other_history(const char *earlier_path, const char *later_path,
                                           struct arena *arena);
