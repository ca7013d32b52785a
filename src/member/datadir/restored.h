/* The store and the log of a member that is restored from a snapshot: the snapshot's keys, leases
 * and users in a new cluster. The caller chooses the directories and puts them in place.
 *
 * Thread: any one.  Owns: nothing; what restored_init makes lies in the arena. */
#pragma once

#include "datadir/founding.h"
#include "datadir/log_metadata.h"
#include "storage/build.h"
#include "wal/log.h"

struct restored {
    const struct founding *founding; /* borrowed */
    struct arena *arena;
    uint64_t bump_revision;
    struct log_metadata metadata; /* its origin is set by restored_make_store */
    int64_t bumped_revision; /* likewise: by this restore, or the file's pending one; 0: none */
    struct wal_snapshot snapshot; /* the log's record of the store */
};

/* Fails: ERR_LIMIT if there are too many members. */
err restored_init(struct restored *self, const struct founding *founding, uint64_t bump_revision,
                  uint64_t seed, struct arena *arena);
/* The file has passed bolt_file_check. Of `config`, index, owner, mark and omits_bumps are set
 * here. Fails: ERR_CORRUPT, perhaps with *fault; ERR_LIMIT if the bump is too large; as the calls
 * of storage/build.h. */
err restored_make_store(struct restored *self, struct storage_build_config config,
                        const struct bolt_file *file, struct bolt_fault *fault);
/* For wal_log_create, after restored_make_store. It points into self. */
struct wal_log_bootstrap restored_log(const struct restored *self);
