/* Which cluster a data directory holds, for a script that must decide whether to start it.
 * It reads the log and does not open the store, so a large or damaged store makes no difference.
 * Thread: any one, which may block.  Owns: nothing, and changes no file. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct identity {
    uint64_t cluster_id, member_id;
    uint64_t history_id;            /* state/history.h; 0: not known */
    uint64_t commit_index;          /* the cluster has come at least so far */
    uint64_t last_term, last_index; /* of the log */
    unsigned voters; /* at the end of the log; 0 if it does not list this member among them */
};

/* data_dir may also be a folder `member` that was moved away. wal_dir may be "".
 * Fails: as wal_log_open and wal_log_entries. */
err identity_read(const char *data_dir, const char *wal_dir, struct arena *arena,
                  struct identity *ret_identity);
