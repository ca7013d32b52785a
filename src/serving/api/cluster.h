/* Changes of membership, for the Cluster service and for /v2/members.
 * Thread: the front's. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "front/service.h"

/* A member to be added: its URLs parsed and sorted, its id made of them. Lives in the arena.
 * Fails: ERR_MEMBER_BAD_URLS. */
err cluster_new_member(struct arena *arena, char *const *urls, size_t count, bool learner,
                       struct member **ret_member);
/* Asks the core for the change; member's texts are the request's, until its reply. */
void cluster_member_change(struct request *request, enum member_change_kind kind,
                           const struct member *member, request_reply_fn *on_reply);
