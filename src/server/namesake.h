/* A member's ID comes from its log, whatever its settings say. So a host that is given another
 * host's files would run as that other member, and two processes would vote under one ID. This
 * shows in the member list: another member has this host's name and peer URL.
 *
 * Both must match, so files that move to a new host still start under their own name.
 * Thread: the starting one. */
#pragma once

#include "server/config.h"
#include "state/members.h"

/* member_id: the log's. Call it for each member of the list. A forced start passes, because it
 * removes all other members. Fails: ERR_MISMATCH, with *ret_reason in the arena. */
MUST err namesake_check(const struct config *config, uint64_t member_id,
                        const struct member *listed, struct arena *arena, const char **ret_reason);
