/* A B+tree of byte strings whose roots can be read while the next one is built. The key index,
 * the small buckets and the leases (lease/lease_table.c) are made of it; only they include this.
 *
 * A node is one block of memory:
 *
 *     struct tree_node
 *     u64  heads[slots]   the first 8 bytes after the prefix, big-endian, padded with zeros
 *     u64  words[slots]   leaf: what the owner stores for the key; inner: the child
 *     u64  lives[slots]   inner nodes only: live keys below the child
 *     u32  ends[slots]    bits 0..27: where this key's bytes in the heap end; they begin where
 *                         those of the slot before end. bits 28..31: how many bytes (0..8) of
 *                         the head are the key's
 *     u8   heap[]         the prefix that all keys of the node share, then of each key what
 *                         follows its head
 *
 *     key = prefix, then the head's bytes, then the bytes in the heap
 *
 * A word's lowest bit says that the key is dead; words with it do not count as live.
 *
 * A *marker* deletes a whole subtree without touching it. It is an inner node with one child and no
 * live keys, placed between the subtree and its parent. Its heap holds a struct mvcc_death. The
 * keys that the child counts as live died in key order, with consecutive seqs from that death on.
 * An edit first pushes the markers on its path down: to the children, and at a leaf into the words.
 * Only the key index has markers, and a root is never one.
 *
 * 1. Keys ascend strictly within a node and from leaf to leaf.
 * 2. Inner slot i > 0 holds a separator: above every key left of it, at or below every key of its
 *    child. Slot 0 holds no key (below everything), and no part in the prefix.
 * 3. lives[i] is the sum of what lies below words[i], except in a marker, where it is 0.
 * 4. A node whose batch is the tree's is private: only the writer sees it and edits it in place.
 *    Every other node changes in nothing but words that swing (tree_swing).
 * 5. A node is split above TREE_WIDTH slots, or above TREE_NODE_BYTES_MAX where it has two keys.
 *
 * The depth is bounded: a node has at least two children when it is made by a split, and a key
 * takes memory, so TREE_DEPTH_MAX is out of reach (CHECK).
 *
 * Thread: editing, the owner's one thread; reading a root, any thread under a guard. */
#pragma once

#include "base/buf.h"
#include "index/index.h"

#define TREE_WIDTH          64
#define TREE_NODE_BYTES_MAX 32768
#define TREE_DEAD           UINT64_C(1)

struct tree_node {
    uint64_t batch;
    uint32_t block_bytes;
    uint32_t heap_cap;
    uint32_t heap_bytes; /* used: the prefix and the rests */
    uint32_t prefix_bytes;
    uint32_t dead; /* leaf: slots whose word is dead */
    uint16_t count;
    uint16_t slots;
    uint16_t level; /* 0: leaf */
    bool is_marker;
    uint64_t data[];
};

struct tree {
    struct tree_node *root;
    uint64_t batch;    /* of private nodes */
    struct slab *slab; /* where nodes come from; NULL: malloc */
    /* A published node or word that is no longer part of the root being built. */
    void (*drop_node)(void *ctx, struct tree_node *node);
    /* Returns the dead word that replaces a live one. Needed only with tree_mark_dead. */
    uint64_t (*kill_word)(void *ctx, uint64_t word, struct mvcc_death death);
    void *ctx;
    struct tree_entry *entries; /* space to take nodes apart */
    struct buf scratch;
    struct tree_loader *loader;
};

/* A key of a node that was taken apart. */
struct tree_entry {
    struct bytes key;
    uint64_t word;
    uint64_t live;
};

void tree_init(struct tree *self, void (*drop_node)(void *ctx, struct tree_node *node), void *ctx);
/* Frees the nodes of the newest root. Nodes that were given to drop_node belong to the owner. */
void tree_done(struct tree *self);
/* Frees a node that was given to drop_node. */
void tree_node_free(struct tree *self, struct tree_node *node);
/* From now on nothing of the root is private. */
void tree_seal(struct tree *self);

/* The word of a key; false if it is not there. */
bool tree_find(const struct tree_node *root, struct bytes key, uint64_t *ret_word);
/* The word's place, for tree_swing; NULL if the key is not there. *ret_marked: the place is below a
 * marker, so the key is dead whatever the word says. */
uint64_t *tree_place(const struct tree_node *root, struct bytes key, bool *ret_marked);
/* Brings into the cache what looking up these keys reads, and what their words point to. count is
 * at most MVCC_PREFETCH_KEYS. */
void tree_prefetch(const struct tree_node *root, const struct bytes *keys, unsigned count);
/* Replaces a word in place, for readers of all roots that hold this leaf. The old and the new word
 * must both be dead or both be live. */
static inline void tree_swing(uint64_t *place, uint64_t word)
{
    __atomic_store_n(place, word, __ATOMIC_RELEASE);
}
/* Sets a key's word on a path of private nodes; the key may be new. */
void tree_set(struct tree *self, struct bytes key, uint64_t word);
/* The same for a new key, and returns NULL. If the key is there, its word stays, and the result is
 * its place, with no marker above it. */
uint64_t *tree_add(struct tree *self, struct bytes key, uint64_t word);
/* False if the key was not there. */
bool tree_remove(struct tree *self, struct bytes key);
/* Removes key and the keys after it in the same leaf, max at most. Returns how many; 0 if key was
 * not there. */
unsigned tree_remove_from(struct tree *self, struct bytes key, uint64_t max);
/* Kills `count` live keys, from the one with this rank on, in O(log n). */
void tree_mark_dead(struct tree *self, uint64_t rank, uint64_t count, struct mvcc_death first);
/* Pushes down the markers above a key, so that its word tells the truth. */
void tree_unmark(struct tree *self, struct bytes key);

/* Builds from ascending keys (CHECK), the tree empty before the first. */
void tree_load(struct tree *self, struct bytes key, uint64_t word);
void tree_load_done(struct tree *self);

/* The word that a cursor stands at. */
uint64_t tree_cursor_word(const struct mvcc_cursor *cursor);
/* Calls visit for each word of a root. */
void tree_visit(const struct tree_node *root, void (*visit)(void *ctx, uint64_t word), void *ctx);

/* ── Inside a node (index_tree.c, index_tree_edit.c, index_load.c) ──────────────────────────── */

#define TREE_END_BITS 28
#define TREE_END_MASK ((UINT32_C(1) << TREE_END_BITS) - 1)

static inline uint64_t *tree_heads(const struct tree_node *node)
{
    return (uint64_t *)node->data;
}
static inline uint64_t *tree_words(const struct tree_node *node)
{
    return (uint64_t *)node->data + node->slots;
}
static inline uint64_t *tree_lives(const struct tree_node *node)
{
    return (uint64_t *)node->data + 2 * (size_t)node->slots;
}
static inline uint32_t *tree_ends(const struct tree_node *node)
{
    return (uint32_t *)((uint64_t *)node->data + (node->level ? 3 : 2) * (size_t)node->slots);
}
static inline uint8_t *tree_heap(const struct tree_node *node)
{
    return (uint8_t *)(tree_ends(node) + node->slots);
}
static inline uint64_t tree_word(const struct tree_node *node, unsigned slot)
{
    return __atomic_load_n(tree_words(node) + slot, __ATOMIC_ACQUIRE);
}
static inline struct tree_node *tree_child(const struct tree_node *node, unsigned slot)
{
    return (struct tree_node *)(uintptr_t)tree_words(node)[slot];
}
static inline uint32_t tree_rest_begin(const struct tree_node *node, unsigned slot)
{
    return slot ? tree_ends(node)[slot - 1] & TREE_END_MASK : node->prefix_bytes;
}
static inline uint32_t tree_rest_end(const struct tree_node *node, unsigned slot)
{
    return tree_ends(node)[slot] & TREE_END_MASK;
}
static inline unsigned tree_head_bytes(const struct tree_node *node, unsigned slot)
{
    return tree_ends(node)[slot] >> TREE_END_BITS;
}
static inline size_t tree_key_bytes(const struct tree_node *node, unsigned slot)
{
    return node->prefix_bytes + tree_head_bytes(node, slot) + tree_rest_end(node, slot) -
           tree_rest_begin(node, slot);
}
/* Live keys at or below a slot. */
static inline uint64_t tree_slot_live(const struct tree_node *node, unsigned slot)
{
    return node->level ? tree_lives(node)[slot] : !(tree_word(node, slot) & TREE_DEAD);
}
static inline struct mvcc_death tree_marker_death(const struct tree_node *marker)
{
    struct mvcc_death death;
    memcpy(&death, tree_heap(marker), sizeof(death));
    return death;
}
/* Live keys at and below a node. */
uint64_t tree_node_live(const struct tree_node *node);
void tree_key_write(const struct tree_node *node, unsigned slot, uint8_t *out);
/* As bytes_compare(key of the slot, key). */
int tree_key_compare(const struct tree_node *node, unsigned slot, struct bytes key);
/* A key's first bytes after the prefix as a head. */
static inline uint64_t tree_head_of(struct bytes suffix)
{
    uint64_t head = 0;
    if (suffix.len >= 8)
        return bytes_get_be64(suffix.data);
    for (size_t i = 0; i < suffix.len; i++)
        head |= (uint64_t)suffix.data[i] << (56 - 8 * i);
    return head;
}
/* First slot >= from whose key is >= key. */
unsigned tree_lower(const struct tree_node *node, unsigned from, struct bytes key, bool *ret_equal);
/* The child that a key belongs to. */
unsigned tree_child_slot(const struct tree_node *node, struct bytes key);
/* A private node of these entries (the first key of an inner one is not looked at). */
struct tree_node *tree_build(struct tree *self, unsigned level, const struct tree_entry *entries,
                             unsigned count);
/* An empty private node with space for so many slots and heap bytes. */
struct tree_node *tree_node_new(struct tree *self, unsigned level, unsigned slots,
                                size_t heap_bytes);
/* The shortest key that is above left and at or below right; lent out of right. */
struct bytes tree_separator(struct bytes left, struct bytes right);
