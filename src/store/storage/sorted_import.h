/* Imports the changes of keys without a key index. A member that receives a snapshot still holds
 * the index of its old store, and may have no memory for a second one.
 *
 * An index would give two things: each change's `prev`, and the heads in key order for the
 * checkpoint. Two sorts on the disk give the same:
 *
 *     first pass: note… ──> sorted by key ─┬─ link ──> sorted by seq ──> second pass: append…
 *                                          └─────────────────────────> the checkpoint's heads
 *
 * A stream names each `prev` itself. It needs one pass, and the sort by key checks its claims.
 *
 * Thread: any one, which may block.  Owns: two temporary files, of up to 100 bytes and the key for
 * each change. Errors everywhere: those of sorter.h. */
#pragma once

#include "io/file.h"
#include "mvcc/store_import.h"
#include "revlog/checkpoint.h"

struct sorted_import;

/* `rest` is the store's own source, which will have no heads. It and the store are borrowed. */
struct sorted_import *sorted_import_new(const struct io_fs *fs, const char *dir,
                                        struct mvcc_store *store,
                                        const struct checkpoint_source *rest);
/* NULL is legal. */
void sorted_import_free(struct sorted_import *self);

/* As snapshot_load.import. Both passes must give the same changes, and nothing else may be imported
 * from the first note to the last append. Fail: ERR_CORRUPT, as mvcc_store_import. */
err sorted_import_note(void *ctx, const struct mvcc_import *change);
err sorted_import_append(void *ctx, const struct mvcc_import *change);
/* Between the passes. Fails: ERR_CANCELED once *given_up is set (may be NULL). */
err sorted_import_link(struct sorted_import *self, const atomic_bool *given_up);
/* In place of all three, as snapshot_stream.import. A wrong prev makes the outcome ERR_CORRUPT. */
err sorted_import_append_linked(void *ctx, const struct mvcc_import *change, uint64_t prev,
                                bool birth);

/* For storage_store_set_source. A source cannot fail, so the store may be used only if
 * sorted_import_outcome is OK after its last checkpoint. */
const struct checkpoint_source *sorted_import_source(struct sorted_import *self);
err sorted_import_outcome(const struct sorted_import *self);
