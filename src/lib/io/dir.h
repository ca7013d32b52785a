/* Directories by path. Thread: any.  Owns: nothing.  Errors: those of io/file.h. */
#pragma once

#include "io/file.h"

/* Succeeds if the directory can be opened. */
err io_dir_find(const struct io_fs *fs, const char *path);
/* Creates the directory and its missing parents, for the owner only. Its name is durable on return,
 * also if it existed: an earlier process may have died between mkdir and the sync. */
err io_dir_make(const struct io_fs *fs, const char *path);
/* As io_rename, for a name that may be a directory in a container image. overlayfs cannot rename
 * those, so their entries are moved one by one. If that is interrupted, each file has one of the
 * two paths, and another call moves the rest. */
err io_dir_move(const struct io_fs *fs, int from_dir, const char *from, int to_dir, const char *to);
/* The free space on the directory's disk. */
err io_dir_free_space(const struct io_fs *fs, const char *path, uint64_t *ret_bytes);
