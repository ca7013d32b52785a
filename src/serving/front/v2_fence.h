/* Keeps v3 callers away from the keys and users of the v2 API while v2 authentication is on. In
 * etcd they lie in another store. Here they are v3 keys (auth/v2_keys.h).
 *
 *  1. Only a root passes, because backups must hold everything. With v3 authentication that is a
 *     holder of the v3 role root. Without it, it is the v2 user root, by token or certificate.
 *  2. Every other caller is *fenced*, and auth_decide refuses it whatever touches those keys.
 *  3. They sort before all printable keys. So a fenced caller's "all keys" is narrowed to begin
 *     behind them. If that would skip a v3 key, the request stays refused.
 *
 * Only the front checks this. Members of etcd apply the same entries.
 *
 * Thread: the front's, inside a guard. */
#pragma once

#include "base/arena.h"
#include "front/access.h"

/* Whether v2 authentication is on, as of one view. Begins as all zero. */
struct v2_fence {
    uint64_t applied_index, seq;
    bool is_up;
};

/* Rules 1 and 2, for a request whose caller has been identified. */
bool v2_fence_applies(const struct request *request, const struct replica_view *view);
/* Rule 3, before the handler runs. Changes the message, and request->raw of a write. Returns false
 * if there was nothing to narrow. */
bool v2_fence_narrow(struct request *request, const struct replica_view *view,
                     ProtobufCMessage *message);
/* Whether the request was narrowed, and would skip a v3 key of this newer view. */
bool v2_fence_skips_keys(const struct request *request, const struct replica_view *view);

/* The password hash of the v2 root, in the arena. Empty if that user cannot log in now. */
struct bytes v2_fence_root_hash(const struct replica_view *view, struct arena *arena);
/* The token for that login, in the arena. It is derived from the salted hash, so it needs no entry
 * in the log and is valid on every member until the password changes. */
char *v2_fence_root_token(struct bytes hash, struct arena *arena);
