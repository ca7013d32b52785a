/* An external merge sort: any number of items, in a fixed amount of memory.
 *
 *     add… ──> sorted runs in a file ──rewind──> next… (a merge of all runs) ──rewind──> …
 *
 * An item is a key and a value. Items with equal keys keep their order.
 * Thread: any one, which may block.  Owns: its file, which is never synced and is removed by free.
 * Memory: one run while items are added, and 48 bytes for each run. */
#pragma once

#include "io/file.h"

struct sorter;

struct sorter_item {
    struct bytes key, value;
};

/* path is copied. A run is written once its items take run_bytes. */
struct sorter *sorter_new(const struct io_fs *fs, const char *path, size_t run_bytes);
/* NULL is legal. */
void sorter_free(struct sorter *self);
/* Legal before the first rewind. Fails: as io_open and io_bulk_write. */
err sorter_add(struct sorter *self, struct sorter_item item);
/* Goes to the first item. Fails: as sorter_add and sorter_next. */
err sorter_rewind(struct sorter *self);
/* The current item; NULL at the end. Its bytes are valid until the sorter is freed. */
const struct sorter_item *sorter_peek(const struct sorter *self);
/* Fails: ERR_IO if the file does not hold what was written. */
err sorter_next(struct sorter *self);
