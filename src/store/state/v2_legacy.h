/* What v2 clients keep from etcd, although a new cluster of ours would refuse it: etcd serves them
 * without credentials beside v3 authentication, and etcd 3.3 serves them by default.
 *
 * A move must not lock those clients out, and nothing may open an API that was closed:
 *
 *  1. While etcd may be a member, a tree with clients is open, unless the store has v2 nodes too.
 *  2. `auth enable` closes it for good, if no member is known to be etcd.
 *  3. So does an upgrade from an earlier release with authentication on. That release served no
 * tree.
 *  4. The rise to version 3.6 keeps things as they are, if this release has proposed it. A new
 * member that replays the rise by an earlier release must end up as closed as the others.
 *
 * The entries of 2 and 4 have AUTH_REVISION_ANY in their header. The outcome lies in markers of the
 * tree, so it travels with snapshots.
 *
 * Thread: the core's; any, under a guard, for the call that takes a view. */
#pragma once

#include "state/state.h"

bool v2_legacy_ignores_v3_auth(const struct mvcc_view *view, struct cluster_version version);

/* Call these before the entry in progress has its effect. */
void v2_legacy_note_auth_enable(struct state *state);
void v2_legacy_note_tree_change(struct state *state);
void v2_legacy_note_version(struct state *state, struct cluster_version to);
