/* Moves bytes from one socket to another inside the kernel, which spares two copies.
 *
 * Thread: one at a time.  Owns: a pipe, which is empty between calls. SIGPIPE must be ignored. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define IO_SPLICE_BYTES (256 << 10)

struct io_splicer {
    int fds[2];
};

/* Fails: the system's errors. */
err io_splicer_init(struct io_splicer *self);
void io_splicer_done(struct io_splicer *self);
/* Moves up to IO_SPLICE_BYTES that `from` has now, and appends to `rest` what `to` does not take.
 * Both are plain and do not block. Returns how many came; if none, the next read or write then
 * tells why. */
size_t io_splicer_move(struct io_splicer *self, int from, int to, struct buf *rest);
