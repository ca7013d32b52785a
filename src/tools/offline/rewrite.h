/* Changes etcd's own store, DATA/member/snap/db. A kill or a full disk leaves the old contents.
 *
 * Thread: the program's.  Errors: *ret_reason, in the arena, is for people. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#include <stdint.h>

struct kept_changes;

struct rewrite_options {
    const char *data_dir;
    uint64_t lock_timeout_ms;           /* to wait for a server to let go of the file */
    const struct kept_changes *changes; /* not NULL: rewrite_run puts these in place of its own */
};

/* Whose data directory it is. Fails: ERR_NOT_FOUND if it is neither's. */
enum data_dir_kind { DATA_DIR_OURS, DATA_DIR_OF_ETCD };
err data_dir_kind(const char *data_dir, struct arena *arena, enum data_dir_kind *ret_kind,
                  const char **ret_reason);
/* Writes etcd's file anew, without its free pages. The new file gets the old one's name only when
 * all of it is on the disk. *ret_before, *ret_after: bytes of the file.
 * Fails: ERR_LOCKED, ERR_CORRUPT, ERR_DISK_FULL, … */
err rewrite_run(const struct rewrite_options *options, struct arena *arena, uint64_t *ret_before,
                uint64_t *ret_after, const char **ret_reason);
/* Sets the storage version in place (bolt_commit); "" removes it. Fails: as rewrite_run. */
err rewrite_version(const struct rewrite_options *options, const char *version, struct arena *arena,
                    const char **ret_reason);
