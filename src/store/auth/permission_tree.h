/* Whether etcd lets a user name an inverted range, whose end is not above its key.
 *
 * Such a range holds no key. But if one member denies it, that member drops the whole transaction,
 * so we must not propose it. etcd searches a red-black interval tree of the user's permissions for
 * one that holds the key. It does not look below a permission that lies between the range's end and
 * its key. The answer thus depends on the tree's shape, and this file builds the same shape.
 *
 * Thread: any, under the guard of the view.  Owns: its nodes, which point into the view. */
#pragma once

#include "auth/auth_role.h"
#include "auth/auth_view.h"

/* A zeroed one is not built. */
struct permission_tree {
    struct permission_node *nodes, *root;
};

void permission_tree_init(struct permission_tree *self, const struct auth_view *view,
                          const struct auth_user *user, enum auth_access access);
void permission_tree_done(struct permission_tree *self);
bool permission_tree_permits_inverted(const struct permission_tree *self, struct auth_range range);
