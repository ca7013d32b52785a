/* The folders in which recoveries and repairs have kept a member's earlier data. Nothing deletes
 * them but the operator.
 *
 *     DATA/member.replaced/…       `etcdctl restore --set-aside`
 *     DATA/member.before-force/…   `etcd force`
 *     DATA/member.damaged/…        a member that has replaced itself
 *     DATA/old-…                   the playbooks
 *     DATA-old-…, DATA-lost-…      the manual's runbooks
 *
 * Thread: one that may wait for the disk.  Owns: nothing; the list lies in the arena. */
#pragma once

#include "base/arena.h"

struct kept_folders {
    const char **paths;
    size_t count;
};

/* Leaves out what cannot be listed. */
struct kept_folders kept_folders_find(const char *data_dir, struct arena *arena);
