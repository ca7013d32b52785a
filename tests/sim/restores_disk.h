/* What the tools of a restore leave on the disk of a member that is down. */
#pragma once

#include "base/buf.h"
#include "sim.h"

enum restore_tool {
    RESTORE_OURS,
    RESTORE_EARLIER, /* a release that marks neither store nor log */
    RESTORE_ETCD,    /* snap/db, a .snap file, and a log from entry 1 */
    RESTORE_TOOLS
};

/* The member's state as a file that every tool can restore. False: it has no cluster version yet.
 */
bool restores_save(struct node *member, struct buf *ret_file);
/* Replaces all that the disk holds; with keeps_log all but the log, like a restore that was not
 * notified of --wal-dir. */
void restores_write(struct node *member, enum restore_tool tool, struct bytes file, bool keeps_log);
