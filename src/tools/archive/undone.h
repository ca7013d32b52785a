/* Finds timelines that were undone without a successor.
 *
 * If a restore is undone with the old data directories, the archiver goes back to the old timeline,
 * which then looks like a second cluster's. It is not, if the old timeline stood still for the
 * whole life of the later one, and an archiver has recorded that one cluster turned into the other.
 * Silence proves nothing: a stranger's archiver may have run while the cluster was idle.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/catalog.h"
#include "archive/root.h"

/* Sets `undone_ms` in a catalog that was loaded for the horizon. It may load all names for that. */
MUST err archive_undone_find(struct archive_catalog *catalog, struct archive *archive,
                             const struct archive_root *root, struct archive_horizon horizon);
