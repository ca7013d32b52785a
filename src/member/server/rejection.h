/* Whether the peers reject this member. The image's health check then goes on waiting, and so stops
 * a rolling update to bad settings (server/container_health.h).
 *
 * Peers that are down do not count. Nor do peers that this member rejects, once it knows the
 * voters: the update may be their cure. The status line names those causes too
 * (server/isolation.h). Thread: the core's loop.  Owns: nothing. */
#pragma once

#include "server/member_tls.h"
#include "server/peer_bridge.h"

/* bridge is NULL while no store is open. */
bool rejection_has_happened(const struct config *config, const struct member_tls *tls,
                            const struct peer_bridge *bridge, uint64_t since_ms);
