/* A table of records by key that the core changes while other threads read its published root.
 * A record is one block from malloc. The table frees it once no reader's guard can see it.
 * Thread: the core's; shared_table_find on a published root: any thread, under a guard. */
#pragma once

#include "base/bytes.h"
#include "base/epoch.h"

struct shared_table;
struct tree_node;

struct shared_table *shared_table_new(struct epoch *epoch);
/* No reader may be left. */
void shared_table_free(struct shared_table *self);

/* Takes the record, and drops the record that the key had. NULL removes the key. */
void shared_table_set(struct shared_table *self, struct bytes key, void *record);
/* Frees another block that readers reach, at the same time as a record that is dropped now. */
void shared_table_drop_block(struct shared_table *self, void *block);

/* The root with all changes so far. Only the core may read it before shared_table_publish. */
const struct tree_node *shared_table_root(const struct shared_table *self);
void shared_table_publish(struct shared_table *self);
/* Call this once new readers can no longer find the root that was published before. */
void shared_table_retire(struct shared_table *self);

/* NULL if the key has no record. */
void *shared_table_find(const struct tree_node *root, struct bytes key);
