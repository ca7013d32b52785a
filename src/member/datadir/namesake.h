/* A member's ID comes from its log, whatever its settings say. So a host that is given another
 * host's files would run as that other member, and two processes would vote under one ID. This
 * shows in the member list: another member has this host's peer URL, and this host's name or none
 * yet.
 *
 * Both must match, so files that move to a new host still start under their own name. And the log's
 * member must be listed with neither, because a list may hold this host's predecessor: a member
 * that replaces another one replays that one's time, and etcd 3.4 keeps the members from before a
 * restore.
 *
 * The list is the store's, or the log's if there is no store. A copy from before this host's member
 * was added does not show.
 *
 * Thread: the starting one. */
#pragma once

#include "config/config.h"
#include "state/members.h"

/* Whether one of the member's peer URLs is among these, as text. */
bool namesake_shares_url(const struct member *listed, const struct url_list *urls);
/* member_id: the log's. A forced start passes, because it removes all other members.
 * Fails: ERR_MISMATCH, with *ret_reason in the arena. */
err namesake_check(const struct config *config, uint64_t member_id, const struct member *members,
                   size_t count, struct arena *arena, const char **ret_reason);
