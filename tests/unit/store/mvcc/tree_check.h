/* Checks the invariants of a whole tree. */
#pragma once

#include "base/check.h"
#include "index/index_tree.h"

#include <stdlib.h>

/* Keys of the node ascend and lie in [low, high). */
static inline bool tree_node_is_sound(const struct tree_node *node, const struct buf *low,
                                      const struct buf *high)
{
    if (node->count == 0 || node->count > node->slots || node->heap_bytes > node->heap_cap)
        return false;
    unsigned first = node->level ? 1 : 0;
    uint32_t dead = 0;
    for (unsigned i = first; i < node->count; i++) {
        uint8_t *key = malloc(tree_key_bytes(node, i) + 1);
        CHECK(key);
        tree_key_write(node, i, key);
        struct bytes bytes = {key, tree_key_bytes(node, i)};
        bool ok = tree_key_compare(node, i, bytes) == 0;
        ok = ok && (i == first || tree_key_compare(node, i - 1, bytes) < 0);
        ok = ok && (!low || bytes_compare(buf_bytes(low), bytes) <= 0);
        ok = ok && (!high || bytes_compare(bytes, buf_bytes(high)) < 0);
        free(key);
        if (!ok)
            return false;
        dead += node->level ? 0 : (uint32_t)(tree_word(node, i) & TREE_DEAD);
    }
    return node->level || dead == node->dead;
}

static inline void tree_sound_key(const struct tree_node *node, unsigned slot, struct buf *key)
{
    buf_init(key, 0);
    err e = buf_reserve(key, tree_key_bytes(node, slot) + 1);
    CHECK(err_ok(e));
    tree_key_write(node, slot, key->data);
    key->len = tree_key_bytes(node, slot);
}

static inline bool tree_sound_below(const struct tree_node *node, const struct buf *low,
                                    const struct buf *high)
{
    if (!tree_node_is_sound(node, low, high))
        return false;
    for (unsigned i = 0; node->level > 0 && i < node->count; i++) {
        struct buf from = {0};
        struct buf to = {0};
        if (i > 0)
            tree_sound_key(node, i, &from);
        if (i + 1u < node->count)
            tree_sound_key(node, i + 1, &to);
        const struct tree_node *child = tree_child(node, i);
        uint64_t live = node->is_marker ? 0 : tree_node_live(child);
        bool ok = child->level + !child->is_marker == node->level && live == tree_lives(node)[i] &&
                  tree_sound_below(child, i > 0 ? &from : low, i + 1u < node->count ? &to : high);
        buf_done(&from);
        buf_done(&to);
        if (!ok)
            return false;
    }
    return true;
}

static inline bool tree_is_sound(const struct tree_node *root)
{
    return !root || tree_sound_below(root, NULL, NULL);
}
