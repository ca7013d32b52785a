/* Reads a small text file that people or the system have written. It may be a link or a pipe. No
 * copy stays outside the arena, so the file may hold a secret. Thread: one that may wait. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#define IO_TEXT_BYTES_MAX ((size_t)1 << 20)

/* Drops UTF-8's byte order mark.
 * Fails: the errors of open, which also leaves errno; ERR_IO; ERR_LIMIT above IO_TEXT_BYTES_MAX. */
err io_text_read(const char *path, struct arena *arena, struct bytes *ret_text);
/* Keeps the mark, as systemd does in a file of variables, and the kernel in a script. */
err io_text_read_raw(const char *path, struct arena *arena, struct bytes *ret_text);
