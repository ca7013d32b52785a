/* Reads what archive/graph.h needs, and settles the graph. archive_graph_done is due also after a
 * failure. The root record may be empty.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/catalog.h"
#include "archive/graph.h"

/* For any question about the horizon, for which the catalog was loaded. Gives each of its timelines
 * the node with the same index. If timelines overlap, it first loads the catalog again, whole. */
err archive_graph_load(struct archive_graph *self, struct archive *archive,
                       const struct archive_root *root, struct archive_horizon horizon,
                       struct archive_catalog *catalog);
/* Only for archive_graph_before, in little memory. Has a node for each timeline up to `newest` that
 * is listed or recorded, and for that one in any case. */
err archive_graph_load_outline(struct archive_graph *self, struct archive *archive,
                               const struct archive_root *root, uint32_t newest);
/* Adds the names of the timeline's last revision, if its newest base needs them or is older. */
err archive_node_load_end(struct archive_node *self, struct archive *archive);

/* Whose timeline it is. A field is 0 if neither its start nor the root record tells. */
struct archive_root_row archive_owner_load(struct archive *archive, const struct archive_root *root,
                                           uint32_t timeline, int64_t *ret_start_revision);
