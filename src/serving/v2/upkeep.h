/* What the v2 API does without being asked, so that its nodes are as those of etcd 2:
 *
 *  1. Its history is bounded. Once half of the quota is in use, and a quarter of the newest changes
 *     or more are the API's own, all but the last thousand or two of them are compacted. Without it
 *     a key that is refreshed would fill the quota, after which nothing can be written.
 *  2. Times to live hold over a new leader. A leader gives each lease its whole time again; nodes
 *     from before it led go when their own time is up.
 *  3. What an expired directory leaves is removed. Its nodes have no lease of their own.
 *  4. Nodes of etcd's v2 store are moved in (move.h). Meanwhile 2 and 3 rest, because nodes arrive
 *     before their directory.
 *  5. Until then the leader ends their times to live, as etcd's does: also with the API off,
 *     because other members may serve it.
 *  6. Leases that have no node are revoked, or they would pile up. Each revoke waits a little for
 *     the next grant, to share its sync. One that is lost leaves the lease to expire.
 *
 * 2 and 3 are a slow walk over all nodes, on the leader alone.
 *
 * Thread: the front's.  Owns: its timers. */
#pragma once

#include "front/service.h"

/* The API has changed something; refused: it could not, for want of space. Under a guard. */
void v2_upkeep_written(struct front *front, bool refused);
/* No node has this lease, and no write that may still be applied names it. Under a guard. */
void v2_upkeep_drop_lease(struct front *front, int64_t id, int64_t expiration_ns);
/* Proposes the revokes that wait. Under a guard. */
void v2_upkeep_revoke_dropped(struct front *front);
/* Proposes an entry in the server's own name, whose result nobody waits for. */
void v2_upkeep_propose(struct front *front, unsigned field, struct bytes body);
