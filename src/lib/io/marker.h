/* Marker files: a few lines that must survive a crash either whole or not at all. A marker is
 * written as NAME.tmp, synced, and renamed. `dir` is the path of its directory.
 *
 * Thread: any.  Owns: nothing.  Errors: those of io/file.h. */
#pragma once

#include "io/file.h"

/* Reads the first `capacity` bytes. Fails: ERR_NOT_FOUND if the file or `dir` is missing. */
err marker_read(const struct io_fs *fs, const char *dir, const char *name, void *to,
                size_t capacity, size_t *ret_len);
/* Succeeds if the file exists. Fails: as marker_read. */
err marker_find(const struct io_fs *fs, const char *dir, const char *name);
/* Creates or replaces the file in one step. It is durable on return. */
err marker_write(const struct io_fs *fs, const char *dir, const char *name, struct bytes text);
/* The removal is durable on return. A missing file is no error. */
err marker_remove(const struct io_fs *fs, const char *dir, const char *name);

/* The two halves of marker_write, in an open directory. Only the first needs disk space. */
err marker_prepare(const struct io_fs *fs, int dir, const char *name, struct bytes text);
err marker_commit(const struct io_fs *fs, int dir, const char *name);
