/* The file `origin` in a store's directory: which log the store belongs to, and what its data began
 * with. It is one line of hex numbers. Earlier releases ignore it, and their stores have none.
 *
 *     LOG-ID REVISION-DIGEST CRC-32C
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "io/file.h"
#include "state/origin.h"

struct store_mark {
    uint64_t log_id; /* 0: a log that has none */
    struct origin origin;
};

/* Fails: ERR_NOT_FOUND; ERR_CORRUPT; ERR_ACCESS; ERR_IO. */
MUST err store_mark_read(const struct io_fs *fs, const char *store_dir,
                         struct store_mark *ret_mark);
/* Replaces it atomically and durably. Fails: ERR_DISK_FULL; ERR_ACCESS; ERR_READ_ONLY; ERR_IO. */
MUST err store_mark_write(const struct io_fs *fs, const char *store_dir, struct store_mark mark);
