/* Who may use the v2 API. A caller is named by HTTP Basic or by its client certificate.
 *
 *     v2 auth   v3 auth   who is let in
 *     off       off       anybody
 *     on        any       users of the v2 API, by their roles; the role guest without credentials
 *     off       on        users of the v3 API that hold the role root
 *
 * In the last case etcd lets anybody in. Here nodes are keys of the v3 store, so a stranger could
 * fill the store and have its history compacted. Only a cluster that has brought v2 nodes and v3
 * authentication from etcd keeps etcd's rule (state/v2_legacy.h).
 *
 * Thread: the front's, inside a guard. Owns: nothing; all lies in the request's arena. */
#pragma once

#include "front/service.h"

enum v2_right { V2_MAY_READ, V2_MAY_WRITE, V2_MAY_ADMINISTER };

struct v2_need {
    enum v2_right right;
    struct bytes path; /* clean, except that it may end with a slash */
    bool recursive;
};

/* What a request needs, and who has been found to send it. */
struct v2_pass;

typedef void v2_permitted_fn(struct request *request, const struct v2_pass *pass, void *ctx);

/* Calls `permitted`, now or after a password check, or fails the request. A refusal is
 * ERR_PERMISSION_DENIED. */
void v2_guard(struct request *request, struct v2_need need, v2_permitted_fn *permitted, void *ctx);
/* Checks the request again, by the newest users and roles. */
bool v2_pass_holds(const struct v2_pass *self);
