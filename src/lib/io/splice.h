/* Moves bytes from one socket to another inside the kernel, which spares two copies.
 *
 * Thread: one at a time.  Owns: a pipe, which is empty between calls. SIGPIPE must be ignored. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

struct io_splicer {
    int fds[2];
};

/* Fails: the system's errors. */
MUST err io_splicer_init(struct io_splicer *self);
void io_splicer_done(struct io_splicer *self);
/* Moves up to 256 KiB that `from` has now, and appends to `rest` what `to` does not take. Both are
 * plain and do not block. Returns false if nothing came; the next read or write then tells why. */
bool io_splicer_move(struct io_splicer *self, int from, int to, struct buf *rest);
