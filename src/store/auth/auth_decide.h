/* The one place that decides whether a caller may make a request. The front asks before it runs a
 * method, and every member asks again when it applies a write. All members must come to the same
 * answer at apply, members of etcd included, so these are the rules of etcd 3.7.1.
 *
 * Thread: any, under the guard of the view. Changes nothing. */
#pragma once

#include "auth/auth_view.h"
#include "index/span.h"

#include <protobuf-c/protobuf-c.h>

struct auth_caller {
    struct bytes name;
    /* The revision of users and roles at which the caller was identified; 0 if nobody was. A
     * request for keys fails if it is old, because the identity may have been withdrawn since. */
    uint64_t revision;
    bool is_fenced;      /* off the keys of the v2 API (front/v2_fence.h); never at apply */
    bool is_beside_etcd; /* a member may run etcd; never at apply, and no part of the decision */
    /* A front denies the inverted ranges that etcd denies (permission_tree.h). Apply still permits
     * them, because members of 0.9.0 propose and apply them. It can deny them too once no such
     * member can be a peer, but only in entries that are newer than the last such member. */
    bool is_at_apply;
};

/* A revision that is never old. */
#define AUTH_REVISION_ANY UINT64_MAX
/* The caller of what a member proposes for itself, such as the end of a lease. */
#define AUTH_CALLER_SERVER \
    ((struct auth_caller){.name = BYTES_LIT(AUTH_ROOT), .revision = AUTH_REVISION_ANY})

/* A rule that is named after a request takes that request as its message. */
enum auth_rule {
    AUTH_RULE_NOBODY,       /* the value of a rule that was not set */
    AUTH_RULE_OPEN,         /* anybody; a token is not even looked at */
    AUTH_RULE_ANYBODY,      /* anybody; a token must be valid if there is one */
    AUTH_RULE_IDENTIFIED,   /* any valid token or certificate */
    AUTH_RULE_USER,         /* a token or certificate of a user that exists; not a rule of etcd */
    AUTH_RULE_ROOT,         /* holders of the role root */
    AUTH_RULE_WHOLE_STORE,  /* root, and not fenced: the call leads to the v2 keys too */
    AUTH_RULE_RANGE,        /* read the range */
    AUTH_RULE_PUT,          /* write the key and the keys of its lease; read it for prev_kv */
    AUTH_RULE_DELETE,       /* write the range; read it for prev_kv */
    AUTH_RULE_TXN,          /* every compare and operation, in both branches, at any depth */
    AUTH_RULE_WATCH,        /* read the range of a watch that is created */
    AUTH_RULE_REVOKE,       /* identified; write the keys of the lease */
    AUTH_RULE_REVOKE_KEYS,  /* at apply: write the keys of the lease */
    AUTH_RULE_KEEP_ALIVE,   /* identified; write the keys of the lease */
    AUTH_RULE_TIME_TO_LIVE, /* identified; read the keys of the lease if they are asked for */
    AUTH_RULE_ALARM,        /* identified to list alarms, root to change them */
    AUTH_RULE_USER_GET,     /* root, or the user itself */
    AUTH_RULE_ROLE_GET,     /* root, or a holder of the role */
    AUTH_RULE_LOCK,     /* read NAME/; the caller's own key is checked as the write that it is */
    AUTH_RULE_UNLOCK,   /* write the key */
    AUTH_RULE_CAMPAIGN, /* as a lock */
    AUTH_RULE_PROCLAIM, /* read and write the leader's key */
    AUTH_RULE_RESIGN,   /* read and write the leader's key */
    AUTH_RULE_LEADER,   /* read NAME/ */
};

/* While authentication is disabled, only a fenced caller is ever refused.
 * Fails: ERR_USER_EMPTY (nobody is identified), ERR_AUTH_OLD_REVISION, ERR_PERMISSION_DENIED,
 * ERR_USER_NOT_FOUND (only where root is needed). */
err auth_decide(const struct auth_view *view, const struct auth_caller *caller, enum auth_rule rule,
                const ProtobufCMessage *message);

/* Two parts of that decision, for answers that outlast their request's message: whether the caller
 * may read a range (an open watch), and all keys of a lease (a list of leases). */
err auth_decide_read(const struct auth_view *view, const struct auth_caller *caller,
                     const struct mvcc_span *span);
err auth_decide_read_lease(const struct auth_view *view, const struct auth_caller *caller,
                           int64_t lease_id);

/* For a list that leaves out what the caller may not read: the first span of keys at or after
 * `from` that the caller may read. Another may begin right at its end. Its bytes are lent by the
 * view and by `from`.
 * Fails: ERR_NOT_FOUND if there is none, or as auth_decide. */
err auth_decide_next_readable(const struct auth_view *view, const struct auth_caller *caller,
                              struct bytes from, struct mvcc_span *ret_span);
