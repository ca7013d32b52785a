/* How much of the log a db of etcd 3.3 or 3.4 holds beyond its consistent index.
 *
 * Those versions store the index only with a change of keys or a snapshot, and their late patch
 * releases also with a change of users. The db may hold any number of later entries. To apply those
 * again is not harmless: a grant raises the revision of users again, so that this member refuses
 * writes that the others accept; and a write that was refused may now succeed. To skip them all is
 * wrong too, because the db of a killed etcd lacks its last entries. So the db's contents decide:
 *
 *  1. It holds the changes of users up to the last one whose effect it shows, if it lacks no
 *     earlier one (stored_users.h). Those are skipped.
 *  2. It holds all entries up to one that has disabled authentication, switched an alarm or
 *     granted a lease, if the log proves that it was otherwise before. Those are skipped.
 *  3. Other entries are applied again, which changes nothing if the db holds them. One that does
 *     change keys disproves all that was concluded from it onward. So a guess never drops a write.
 *  4. A killed etcd may have applied entries beyond its recorded commit index, so 1 and 2 look
 *     there too.
 *  5. The store also begins after the changes of members that --force-new-cluster has appended.
 *     etcd 3.3 removes the last voter before it adds the new one, which our raft would refuse.
 *
 * Thread: the starting one.  Owns: nothing. */
#pragma once

#include "bolt/reader.h"
#include "state/state.h"
#include "wal/log.h"

struct index_lag {
    uint64_t held;       /* all entries up to here are in the db */
    uint64_t users_held; /* and all changes of users up to here */
    uint64_t index;      /* of the store to build; no lower than the two above */
    uint64_t disproved;  /* rule 3: the db lacks this entry; 0: none is known */
};

/* Sets all fields except `disproved`. `stored` is the db's consistent index. The file need not have
 * been checked. Fails: as wal_log_entries. */
err index_lag_find(struct index_lag *self, const struct bolt_file *db, uint64_t stored,
                   struct wal_log *log, uint64_t commit);
/* Applies what the db may lack of an entry after `held`, to the state that was loaded from it.
 * Fails: ERR_AGAIN by rule 3: drop the state, and find again; as log_replay_entry. */
err index_lag_replay(struct index_lag *self, struct wal_log *log, uint64_t index,
                     struct state *state);
