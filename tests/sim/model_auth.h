/* The model's users, roles and tokens, as plain tables, after each committed entry.
 *
 *  1. A write is refused exactly if the entries before it deny it to its author.
 *  2. A member checks a read by exactly the entries that its view has applied. So no request is
 *     checked by permissions that are not committed, and no two members differ at one index.
 *  3. A member accepts no token whose user has been deleted or given a new password since, and
 *     none from before authentication was last disabled. */
#pragma once

#include "etcdserverpb_internal.pb-c.h"
#include "sim.h"

#define MODEL_USERS  4 /* the first is root */
#define MODEL_ROLES  4 /* likewise */
#define MODEL_SECRET "abcdefghijklmnop"

extern char *const model_user_names[MODEL_USERS];
extern char *const model_role_names[MODEL_ROLES];

/* A role's permission that begins at a key always has the same end, which is this key. */
unsigned model_permission_end(unsigned role, unsigned key);

struct model_users {
    uint64_t index; /* of the entry that led to this state */
    bool enabled;
    uint64_t revision;
    struct {
        bool exists, holds[MODEL_ROLES];
        uint64_t tokens_from; /* older tokens are void */
    } users[MODEL_USERS];
    struct {
        bool exists;
        uint8_t access[SIM_KEYS]; /* of the permission that begins at each key */
    } roles[MODEL_ROLES];
};

struct model_auth *model_auth_new(struct sim *sim);
void model_auth_free(struct model_auth *self);
const struct model_users *model_auth_now(const struct model_auth *self);
/* What the next entry is refused with, if it is a write of keys or the end of a lease. */
err model_auth_check(const struct model_auth *self,
                     const Etcdserverpb__InternalRaftRequest *request);
/* Applies the next entry. ERR_UNKNOWN_METHOD: it is no request of the Auth service. */
err model_auth_apply(struct model_auth *self, uint64_t index,
                     const Etcdserverpb__InternalRaftRequest *request);
/* Checks rules 2 and 3. */
void model_auth_compare(const struct model_auth *self, const struct node *member,
                        const struct replica_view *view);
