/* Writes the snapshot of a goal, for `snapshot` and `drill`. Thread: the program's. */
#pragma once

#include "archive/image.h"
#include "pitr/snapshot_goal.h"
#include "snapshot/snapshot_output.h"

struct snapshot_maker {
    /* The caller sets these, and leaves the rest zero. */
    struct open_archive source;
    struct snapshot_goal goal;
    int64_t unknown_ttl_s;
    bool refuses_older_base; /* a damaged base is a failure, although an older one would do */
    bool keeps_old_users;    /* those of the base, although they have changed (snapshot_users.h) */
    bool takes_new_users;    /* those of the next base, if they may have changed before the goal */

    struct snapshot_output output;
    struct archive_image image;
    uint64_t written_bytes;
    bool lacks_space; /* why it has failed */
};

/* `report` may be NULL, and sees the image once the file has its name. Returns an exit code. */
int snapshot_maker_run(struct snapshot_maker *self, const char *path,
                       void (*report)(struct snapshot_maker *self));
