#include "auth/shared_table.h"

#include "base/check.h"
#include "index/index_retire.h"
#include "index/index_tree.h"

#include <stdlib.h>

/* Set in a retired pointer that is a node of the tree and not a record. */
#define IS_NODE UINT64_C(1)

struct shared_table {
    struct tree tree;
    struct retire_box retired;
};

static void free_item(void *ctx, uint64_t item)
{
    struct shared_table *self = ctx;
    void *block = (void *)(uintptr_t)(item & ~IS_NODE);
    if (item & IS_NODE)
        tree_node_free(&self->tree, block);
    else
        free(block);
}

static void drop_node(void *ctx, struct tree_node *node)
{
    struct shared_table *self = ctx;
    retire_add(&self->retired, (uintptr_t)node | IS_NODE);
}

struct shared_table *shared_table_new(struct epoch *epoch)
{
    struct shared_table *self = calloc(1, sizeof(*self));
    CHECK(self);
    tree_init(&self->tree, drop_node, self);
    retire_init(&self->retired, epoch, free_item, free, self);
    return self;
}

void shared_table_free(struct shared_table *self)
{
    tree_visit(self->tree.root, free_item, self);
    tree_done(&self->tree);
    retire_close(&self->retired);
}

void shared_table_drop_block(struct shared_table *self, void *block)
{
    if (block)
        retire_add(&self->retired, (uintptr_t)block);
}

void shared_table_set(struct shared_table *self, struct bytes key, void *record)
{
    shared_table_drop_block(self, shared_table_find(self->tree.root, key));
    if (record)
        tree_set(&self->tree, key, (uintptr_t)record);
    else
        (void)tree_remove(&self->tree, key);
}

const struct tree_node *shared_table_root(const struct shared_table *self)
{
    return self->tree.root;
}

void shared_table_publish(struct shared_table *self)
{
    tree_seal(&self->tree);
    retire_seal(&self->retired);
}

void shared_table_retire(struct shared_table *self)
{
    retire_flush(&self->retired);
}

void *shared_table_find(const struct tree_node *root, struct bytes key)
{
    uint64_t word;
    return tree_find(root, key, &word) ? (void *)(uintptr_t)word : NULL;
}
