/* A forced start that leaves voters behind skips revisions (mvcc_view_find_gap). Those
 * voters may have given out later revisions. If this member gave them out again, a lock's fencing
 * token would fall, a stale compare-and-swap would succeed, and a watch would miss events.
 *
 * No entry can raise the revision, so the member makes itself a snapshot, and installs it as a
 * received one (staged_store.h):
 *
 *     apply the whole log in memory ─> staged store ─> member/last-jump ─> snapshot record
 *
 * The record decides. Before it, log and store are unchanged. After it, the member is alone, so no
 * start jumps again. The origin stays, or the old members would not be told that they are removed.
 *
 * Thread: the starting one.  Needs: disk space for a second store. */
#pragma once

#include "datadir/boot.h"

#define FORCE_JUMP_FLAG "--force-new-cluster-bump-amount"

struct force_jump {
    uint64_t index;   /* of the snapshot record */
    int64_t from, to; /* `from` is the last revision that this member shares with the others */
};

/* The revision after the jump; 0 if it is too large. A negative `amount` asks for FORCED_BUMP. */
int64_t force_jump_target(int64_t revision, int64_t amount);

/* After boot_prepare. Closes log and store, which are to be observed again. Changes nothing if it
 * fails: ERR_DISK_FULL; ERR_CORRUPT; ERR_LIMIT; errors of files. *ret_reason is for people. */
err force_jump_run(struct boot *boot, const struct boot_config *config, int64_t amount,
                   const char **ret_reason);
/* The last jump that was begun in this directory. False if there is none, or it cannot be read. */
bool force_jump_recall(const struct boot *boot, const struct io_fs *fs,
                       struct force_jump *ret_jump);
/* Logs the jump that the log ends with, if any. Another process may have made it. */
void force_jump_log(const struct boot *boot, const struct io_fs *fs);
