/* --initial-cluster counts only at the first start. So hosts that were first started with a
 * package's settings, or restored with only --data-dir, each have a cluster of one. If they are
 * then given one list of members, clients take three stores for one.
 *
 * A store is *unlisted* if it has one member, has never had another, and the settings list several
 * hosts but none of that member's peer URLs. Its member does not start if the store has never held
 * a key, or if a listed host answers for any store. Otherwise it starts, because it may be the only
 * survivor of a cluster: kubeadm's manifests keep their list after a restore.
 *
 * While the member asks, its own peer port answers that it has such a store (peer/lobby.h). So of
 * two hosts that start together and can reach each other, at most one serves. Later on,
 * server/lone_monitor.h asks.
 *
 * Thread: the starting one for lone_store_check; any for the rest. */
#pragma once

#include "datadir/observation.h"

/* For a start that would run with the store that it has observed.
 * Fails: ERR_MISMATCH; as wal_log_entries; as opening the peer port. *ret_reason says why. */
err lone_store_check(struct observation *seen, const char **ret_reason);

/* Whether the settings list several hosts, and do not force a cluster of one. */
bool lone_store_may_apply(const struct config *config, struct arena *arena,
                          struct cluster_list *ret_list);
/* The only member, if the store with these members is unlisted; else NULL. */
const struct member *lone_store_unlisted(const struct membership *members, uint64_t own_id,
                                         const struct cluster_list *list);
/* Why that member must not serve, and the remedies. other_url: of the host that has another store;
 * NULL: its own has never held a key. */
const char *lone_store_refusal(const struct config *config, const struct member *own,
                               const char *other_url, struct arena *arena);
