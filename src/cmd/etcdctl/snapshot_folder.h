/* Chooses the snapshot to restore from a folder of backups. Every host that has the same files
 * comes to the same choice, whatever the files' times are.
 *
 * The choice is the snapshot with the highest revision. There is none, and the operator must name a
 * file, if:
 *  - a damaged or partial snapshot may be newer;
 *  - the snapshots do not continue each other (snapshot_lineage.h). After a restore to an older
 *    revision, the highest revision is the one that the operator gave up;
 *  - the dates in the files' names contradict the revisions. A name can only prevent a choice.
 *
 * Hidden files and subfolders are not looked at. Thread: the program's. */
#pragma once

#include "base/arena.h"

/* Says on stderr what it has chosen and passed over, or why it refuses. Returns an exit code. */
int snapshot_folder_choose(const char *folder, bool skip_hash_check, struct arena *arena,
                           const char **ret_path);
