/* Replaces a file by a finished draft, and never loses both.
 *
 * An SMB server refuses to rename over a file that somebody has open. Linux then removes that file,
 * and still fails. So on such a share the caller lets go of the old file first. Elsewhere it may
 * keep the file open, for its lock or to free its space gradually, unless the rename is refused.
 *
 * Thread: any.  Owns: nothing.  Errors: those of io_rename. */
#pragma once

#include "io/file.h"

struct io_replacement {
    const struct io_fs *fs;
    int dir;
    const char *draft, *name;
    /* If the caller has the old file open: its descriptor, and a function that closes and unmaps
     * all of it. That is called once at most. Otherwise let_go is NULL. */
    int old;
    void (*let_go)(void *ctx);
    void *ctx;
    bool is_draft_kept; /* set after a failure: no old file is left, so the draft was not removed */
};

/* The directory is not synced. */
err io_replace(struct io_replacement *self);
