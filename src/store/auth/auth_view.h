/* Users, roles and simple tokens at one moment. The core publishes them in the same view as the
 * keys, so a reader checks a request by the permissions that belong to the data it reads.
 *
 *     tokens ── name ──> users ── slots ──> roles: sorted, merged ranges to read and to write
 *
 * Users refer to roles by slot. A change of one role therefore rebuilds that role alone, however
 * many users hold it. Readers unite the roles of a busy user who has many (role_unions.h).
 *
 * Thread: any, under a guard of the epoch. No pointer may be kept past the guard. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

struct auth_role;
struct role_unions;
struct tree_node;

/* The user that must exist while authentication is enabled, and the role that may do anything. */
#define AUTH_ROOT "root"

struct auth_view {
    bool enabled;
    uint64_t revision;                    /* grows with each change of users or roles */
    const struct tree_node *users;        /* name: struct auth_user */
    const struct tree_node *roles;        /* name: struct auth_role */
    const struct auth_role *const *slots; /* the same roles by slot */
    struct role_unions *unions;           /* of these users and roles; may be NULL */
    const struct tree_node *lease_keys;   /* a lease is as protected as the keys attached to it */
    const struct tree_node *tokens;
    uint64_t
        disabled_index; /* the entry that last disabled authentication; older tokens are void */
    uint64_t token_ttl_ms;
    uint64_t disputed_index; /* the last refused entry that an older etcd applies; 0: none */
};

struct auth_user {
    struct bytes password_hash;
    /* The entry that set the password; older tokens are void. 0 if that was before this start. */
    uint64_t password_index;
    uint64_t added_index; /* likewise, the entry that added the user */
    bool no_password;     /* the user can only come with a certificate */
    bool is_root;         /* holds the role root */
    uint32_t role_count;
    uint32_t role_slots[];
};

/* NULL if there is no such user. */
const struct auth_user *auth_user_find(const struct auth_view *view, struct bytes name);

/* Two views with the same stamp give every user the same permissions. It is 0 while authentication
 * is disabled. Disabling raises the revision, so no other value ever comes back. */
static inline uint64_t auth_view_stamp(const struct auth_view *self)
{
    return self->enabled ? self->revision : 0;
}
