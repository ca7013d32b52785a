#include "auth/permission_tree.h"

#include "base/check.h"

#include <stdlib.h>

struct permission_node {
    struct auth_range range;
    struct bytes end_max; /* in its subtree */
    struct permission_node *child[2];
    bool is_red;
};

/* An empty bound is above all keys. */
static int bound_compare(struct bytes a, struct bytes b)
{
    return a.len && b.len ? bytes_compare(a, b) : !a.len - !b.len;
}

static bool is_red(const struct permission_node *node)
{
    return node && node->is_red;
}

/* Puts the child on that side in the node's place. */
static struct permission_node *lift(struct permission_node *node, bool side)
{
    struct permission_node *child = node->child[side];
    node->child[side] = child->child[!side];
    child->child[!side] = node;
    return child;
}

/* Bottom-up, as in Cormen et al., Introduction to Algorithms, section 13.3. */
static struct permission_node *insert(struct permission_node *node, struct permission_node *added)
{
    if (!node)
        return added;
    bool side = (bound_compare(added->range.begin, node->range.begin)
                     ?: bound_compare(added->range.end, node->range.end)) >= 0;
    struct permission_node *child = node->child[side] = insert(node->child[side], added);
    if (!child->is_red || (!is_red(child->child[0]) && !is_red(child->child[1])))
        return node;
    node->is_red = true;
    if (is_red(node->child[!side])) {
        child->is_red = node->child[!side]->is_red = false;
        return node;
    }
    if (is_red(child->child[!side]))
        node->child[side] = lift(child, !side);
    node->child[side]->is_red = false;
    return lift(node, side);
}

static struct bytes set_end_max(struct permission_node *node)
{
    node->end_max = node->range.end;
    for (int side = 0; side < 2; side++)
        if (node->child[side] && bound_compare(set_end_max(node->child[side]), node->end_max) > 0)
            node->end_max = node->child[side]->end_max;
    return node->end_max;
}

void permission_tree_init(struct permission_tree *self, const struct auth_view *view,
                          const struct auth_user *user, enum auth_access access)
{
    size_t count = 0;
    for (uint32_t i = 0; i < user->role_count; i++)
        count += view->slots[user->role_slots[i]]->grant_count[access];
    struct permission_node *next = calloc(count + 1, sizeof(*next));
    CHECK(next);
    *self = (struct permission_tree){.nodes = next};
    for (uint32_t i = 0; i < user->role_count; i++) {
        const struct auth_role *role = view->slots[user->role_slots[i]];
        for (size_t j = 0; j < role->grant_count[access]; j++) {
            *next = (struct permission_node){.range = role->grants[access][j], .is_red = true};
            self->root = insert(self->root, next++);
            self->root->is_red = false;
        }
    }
    if (self->root)
        (void)set_end_max(self->root);
}

void permission_tree_done(struct permission_tree *self)
{
    free(self->nodes);
}

static bool finds(const struct permission_node *node, struct auth_range range)
{
    if (!node || bound_compare(node->end_max, range.begin) <= 0)
        return false;
    if (bound_compare(range.begin, node->range.begin) < 0)
        return finds(node->child[0], range);
    if (bound_compare(range.begin, node->range.end) < 0)
        return true;
    return bound_compare(node->range.begin, range.end) < 0 &&
           (finds(node->child[0], range) || finds(node->child[1], range));
}

bool permission_tree_permits_inverted(const struct permission_tree *self, struct auth_range range)
{
    return finds(self->root, range);
}
