/* What a PUT or DELETE below /v2/auth does to the users and roles of a view: a transaction, or a
 * refusal in etcd's words. The transaction fails if an account has changed since the view.
 * Thread: any, under the guard of the view. Owns: nothing; results lie in the arena. */
#pragma once

#include "state/v2_account.h"
#include "v2/v2_internal.h"

struct v2_account_plan {
    unsigned status;           /* of the HTTP answer */
    const char *refusal;       /* NULL: propose `txn` */
    struct bytes txn;          /* etcdserverpb.TxnRequest */
    struct v2_account account; /* as a PUT leaves it; otherwise its name is NULL */
    /* In place of `txn` for V2_HOME_TREE, where an entry changes one node. No value: a deletion. */
    const struct v2_params *tree_change;
    bool has_more; /* after it, plan again */
};

/* The password of `asked` is already hashed, or NULL. */
struct v2_account_plan v2_plan_account_put(const struct replica_view *view, struct arena *arena,
                                           const struct v2_account *asked);
struct v2_account_plan v2_plan_account_delete(const struct replica_view *view, struct arena *arena,
                                              enum v2_account_kind kind, const char *name);
struct v2_account_plan v2_plan_auth_switch(const struct replica_view *view, struct arena *arena,
                                           bool enable);
