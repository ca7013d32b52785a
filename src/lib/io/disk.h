/* The one reader of a filesystem's free space.
 * Thread: any that may wait for the disk.  Owns: nothing.  Errors: those of errno. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct io_disk {
    uint32_t type;        /* the magic number of statfs(2) */
    uint64_t size_bytes;  /* 0: the filesystem does not tell */
    uint64_t free_bytes;  /* for a process without privileges; UINT64_MAX if it does not tell */
    uint64_t inodes;      /* 0: no limit, as on Btrfs */
    uint64_t free_inodes; /* UINT64_MAX if there is no limit */
};

err io_disk_of_file(int file, struct io_disk *ret_disk);
/* A path that does not exist yet counts as its nearest parent. */
err io_disk_of_path(const char *path, struct io_disk *ret_disk);
/* The path itself, or its nearest parent that exists. */
const char *io_disk_existing_path(const char *path, struct arena *arena);
