/* Plans a v2 write: from a request and a view to a transaction, or to the request's error.
 *
 * The transaction succeeds only if every part of the path still has the mod revision that was seen
 * (0 for none), and nothing has changed below a directory that must be empty. So the event that was
 * planned with it describes what really happened.
 *
 * Thread: the front's, under a guard.  Owns: nothing; all lies in the arena. */
#pragma once

#include "v2/v2_internal.h"

enum v2_step {
    V2_STEP_REFUSE, /* with refusal */
    V2_STEP_LEASE,  /* a lease is needed first */
    V2_STEP_WRITE,  /* txn, and then event has happened */
    V2_STEP_CLEAN,  /* txn removes what an expired directory left; then plan again */
};

struct v2_plan_input {
    const struct v2_params *params;
    enum v2_action action;
    bool in_order; /* POST: the name comes from the index */
    bool cleaned;
    bool full; /* only deletions get through, and no event with them: watchers hear of an expiry */
    int64_t lease; /* 0: none yet */
    int64_t expiration_ns;
};

struct v2_plan {
    enum v2_step step;
    struct v2_refusal refusal;
    struct v2_event event;
    int64_t base;     /* of indices (home.h) */
    struct bytes txn; /* etcdserverpb.TxnRequest */
};

/* The action that a method with these parameters is. */
enum v2_action v2_action_of(struct bytes method, const struct v2_params *params);
/* No write may change the root itself. */
struct v2_refusal v2_refusal_at_root(enum v2_action action);
/* The etcdserverpb.TxnRequest that removes what lies below a stored directory's key, where that is
 * gone. Nobody is notified: to the API it went with the directory. full: as above. */
struct bytes v2_plan_leftovers(struct arena *arena, struct bytes dir, bool full);
/* Fails: ERR_CORRUPT, ERR_SYNTAX (a key below the prefix is no node), ERR_LIMIT (too deep). */
err v2_plan(const struct mvcc_view *view, struct arena *arena, const struct v2_plan_input *input,
            struct v2_plan *ret_plan);
