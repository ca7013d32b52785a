/* Keeps a member out that a forced member has turned away.
 *
 * The file DATA/member/forced-out records that answer. Without it, the old members would elect a
 * leader and serve again whenever they start while the forced member is out of their reach.
 * Thread: any one, which may block. */
#pragma once

#include "base/arena.h"
#include "io/file.h"

#define FORCED_OUT_NAME "forced-out"

/* Fails: errors of files. */
err forced_out_record(const struct io_fs *fs, const char *member_dir);
/* Fails: ERR_USAGE if the file is there; errors of files. *ret_reason is for people. */
err forced_out_check(const struct io_fs *fs, const char *member_dir, struct arena *arena,
                     const char **ret_reason);
/* What the operator can do. */
const char *forced_out_remedy(const char *member_dir, struct arena *arena);
