/* What the tools share: directories, owners, and what happens when a disk fails. */
#pragma once

#include "base/arena.h"
#include "io/file.h"
#include "offline/owner.h"

/* The system's files, but for one thing: what root makes in a folder of somebody else gets that
 * folder's owner. Without it a service could not open the files that root's tools leave in its data
 * directory. */
const struct io_fs *offline_fs(void);
/* From now on, everything that root makes through offline_fs gets this owner instead. */
void offline_fs_set_owner(struct owner owner);
/* Applies offline_fs's rule to what root has left below a directory, so many levels deep. It
 * follows no link there, and does nothing unless the caller is root and the directory is somebody
 * else's. */
err offline_give_contents(int parent, const char *name, unsigned depth);

/* The bytes written through offline_fs so far. Thread: any. */
uint64_t offline_fs_written_bytes(void);

/* As the stages' configs want it: says what failed on stderr and ends the program. */
__attribute__((noreturn)) void offline_disk_failed(void *ctx, const char *what, const char *file,
                                                   err e);
/* A directory with all its parents. *ret_made: the directory itself was not there before. */
err offline_make_dirs(const char *path, struct arena *arena, bool *ret_made);
/* Lies at the root of every ext4 volume. */
#define OFFLINE_LOST_AND_FOUND "lost+found"
/* A directory and all that is in it, so many levels deep; absent is fine. */
err offline_remove_tree(int parent, const char *name, unsigned depth);
/* The same, but the directory and its lost+found stay: it may be a mount point. */
err offline_empty_dir(int parent, const char *name, unsigned depth);
err offline_sync_dir(const char *path);
/* Makes the name of a file durable, also in a folder that this user may write but not read. */
err offline_sync_name(const char *file, struct arena *arena);
/* Copies a directory to a new one, so many levels deep. Nothing is synced. */
err offline_copy_tree(const char *from, const char *to, unsigned depth, struct arena *arena);
/* The bytes that such a copy takes. What cannot be read counts as empty. */
uint64_t offline_tree_bytes(const char *path, unsigned depth, struct arena *arena);
/* Copies a file to a new one, and syncs its bytes. */
err offline_copy_durably(const char *from, const char *to);
