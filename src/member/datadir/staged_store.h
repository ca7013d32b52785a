/* A store staged out of a file of etcd's store (a received snapshot, another etcd's snap/db): built
 * beside the store in use, whole and synced, and opened once to see that a start will take it.
 *
 *     file ─ checked ─> storage/build ─> %016x.staged ─ opened and closed ─>
 *
 * A received state without sockets (a simulator): snapshot_source_new on a view, measure and read
 * it to the end; at the other end staged_store_make with the message's index, then
 * replica_step_snapshot; where it says no, storage_store_remove. core_config.installed ends that
 * life, and boot_reopen begins the next one on the same disk. A crash may come between any two of
 * these, and inside each file call.
 *
 * Thread: any, for as long as it takes; it touches nothing of a running store. */
#pragma once

#include "datadir/opened_store.h"
#include "raft/types.h"
#include "storage/build.h"
#include "wal/log.h"

#define STAGED_SUFFIX ".staged"

struct staged_store {
    struct storage_build_config build; /* parent, index, owner and the like; suffix is set here */
    struct store_settings settings;
    uint64_t term; /* of the entry with that index */
    const struct raft_conf_state *conf;
    /* The data of a raft snapshot; may be empty. It holds the v2 tree. If the file comes from
     * etcd up to 3.5, or if `log` is set, the members are taken from here too. */
    struct bytes v2_store;
    /* If not NULL, conf and v2_store are those of the older index v2_store_index (0: both are
     * empty), and this log has the entries from there to the file's index. */
    struct wal_log *log;
    uint64_t v2_store_index;
    struct index_lag *lag; /* with `log`: the entries that the file may lack (index_lag.h) */
    bool is_v2_backup;     /* with `log`: the index and the members in the file do not count */
    /* If not 0, the file ends with a restore's bump to this revision. Earlier bumps are left out,
     * as in our own restore, or the hash would differ from that of the other members. */
    int64_t bumped_revision;
    /* If not NULL, there is no file: this build has been fed a whole stream. It is taken over. */
    struct storage_build *fed;
};

/* The file may be anything. *ret_reason, in the arena, is for people.
 * Fails: ERR_CORRUPT what is in the file is no store of etcd, or of a later index; ERR_DISK_FULL;
 * ERR_CANCELED; ERR_IO; ERR_AGAIN as index_lag_replay. Nothing is left then. */
err staged_store_make(const struct staged_store *self, struct bytes file, struct arena *arena,
                      const char **ret_reason);

/* One step of that, which the preflight takes in memory: applies what etcd's file lacks of the log,
 * after v2_store_index and up to build.index. After each `batch` entries it publishes the state,
 * and `trim` frees what they have replaced. Fails: as index_lag_replay, and as `trim`. */
err staged_store_replay(const struct staged_store *what, struct state *state, unsigned batch,
                        err (*trim)(void *ctx), void *ctx);
