/* A few lines of text under the name of etcd's store, DATA/member/snap/db (--snap-db-placeholder).
 * Start scripts that take a directory without that file for empty would otherwise remove a healthy
 * member from its cluster.
 *
 * The text says what the file is. It is not empty, because bbolt makes a valid database of an empty
 * file; and it is shorter than a page, so etcd and every tool that reads its files refuse it.
 *
 * Thread: any.  The functions that write fail with the errors of files. */
#pragma once

#include "io/file.h"

/* Whether the file is a placeholder, of this release or another. */
bool placeholder_is_at(const struct io_fs *fs, const char *path);
/* Writes it under a temporary name into the open folder `snap`. */
err placeholder_prepare(const struct io_fs *fs, int snap);
/* Names the prepared file `db`, in place of whatever has that name. */
err placeholder_name(const struct io_fs *fs, int snap);
/* Makes the folder `snap` in `member_dir` and the placeholder in it, unless there is a `db`. */
err placeholder_ensure(const struct io_fs *fs, const char *member_dir);
