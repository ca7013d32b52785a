/* From a data directory of ours to one that etcd itself starts from: what a member's store holds is
 * written as DATA/member/snap/db, beside a .snap file and a record in the log, which etcd can read
 * as it is. The member stays the same one: its ids, members and log go on.
 *
 * Our store stays beside it. Whichever server runs next, its data is the newer: ours takes an
 * etcd's over at a start (datadir/import.h).
 * If the export differs from our store (a lower cluster version, nodes of the v2 API in etcd's
 * form), our store is set aside, so that both servers go on from the export. A repetition then
 * writes nothing.
 *
 * Thread: the program's.  Errors: *ret_reason, in the arena, is for people. */
#pragma once

#include "base/arena.h"
#include "base/err.h"
#include "state/members.h"

struct export_options {
    const char *data_dir;
    const char *wal_dir; /* "": inside the data directory */
    bool remove_store;   /* ours, once all is written */
    bool may_take_over;
    /* The version of etcd that is to start; major 0: not said. A higher cluster version is lowered.
     */
    struct cluster_version target;
    bool whole_cluster; /* all members are stopped and get the same export; else only a lone
                           member's version is lowered */
};

/* Reads --target-version; "" gives major 0. Fails: ERR_USAGE. */
err export_target_parse(const char *text, struct arena *arena, struct cluster_version *ret_target,
                        const char **ret_reason);

/* No server may run on it. Fails: ERR_NOT_FOUND, ERR_LOCKED, ERR_CORRUPT, ERR_DISK_FULL, … */
err export_run(const struct export_options *options, struct arena *arena, bool *ret_is_new,
               const char **ret_reason);

/* The store alone, as a snapshot in a file that is written beside and then named. The member may be
 * running. A directory of etcd is taken over first if `may_take_over` is set. remove_store is not
 * looked at. Fails: as export_run. */
err export_db(const struct export_options *options, const char *file, struct arena *arena,
              const char **ret_reason);
