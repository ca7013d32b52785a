/* Which of the log's changes of users and roles a db of etcd holds already (index_lag.h).
 *
 * etcd applies entries in order, so the db holds a prefix of them. The prefix ends with a change
 * whose effect the db shows. It ends before
 *
 *  - a change whose author had seen the db's revision of users, because it would have raised that;
 *  - a change that the db lacks, unless etcd has refused it, or a later one in the prefix explains
 *    the lack, as a revocation explains a missing permission.
 *
 * Entries have no author while authentication is off. Then nothing tells whether the db holds a
 * last change that only repeats what was so before. It counts as held, as after any clean stop.
 *
 * Each change costs a walk over the db's users or roles, and over the later changes if the db lacks
 * it. A change of a password costs one bcrypt hash. There are only the changes since the last write
 * of a key, and at most --snapshot-count.
 *
 * Thread: any one, which may block.  Borrows: the db. */
#pragma once

#include "base/arena.h"
#include "bolt/reader.h"
#include "etcdserverpb_internal.pb-c.h"

struct stored_users {
    const struct bolt_file *db;
    uint64_t revision;
    bool enabled;
    bool has_ended; /* the prefix ends before an entry that was noted */
    struct user_change *first, *last;
    struct arena arena;
};

struct users_held {
    uint64_t index;          /* of the last change in the db; 0: none */
    uint64_t disabled_index; /* of the last of those that has disabled authentication; 0: none */
};

void stored_users_init(struct stored_users *self, const struct bolt_file *db);
void stored_users_done(struct stored_users *self);
bool stored_users_is_change(const Etcdserverpb__InternalRaftRequest *request);
/* Takes each request after the db's consistent index, in order. */
void stored_users_note(struct stored_users *self, uint64_t index,
                       const Etcdserverpb__InternalRaftRequest *request, bool is_committed);
struct users_held stored_users_held(struct stored_users *self);
