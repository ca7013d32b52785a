/* A restore as its operator sees it, for `restore` and `snapshot restore`: progress, a refusal with
 * its remedy, and what the other hosts must be given. All of it goes to stderr.
 * Thread: the program's. */
#pragma once

#include "cli/flags.h"
#include "offline/restore.h"

/* Rows for the table of every restore command. */
#define RESTORING_BUMP_FLAGS(s)                                                                \
    INT_FLAG(s, bump_revision, "bump-revision", "1000000000",                                  \
             "add this number to the revision, so that clients never see it go back; 0 keeps " \
             "it; without the flag, the token gets the suffix -bumped"),                       \
        BOOL_FLAG(s, mark_compacted, "mark-compacted",                                         \
                  "mark the snapshot's revisions as compacted; every bump does that")

/* with_log: also writes the log lines of etcd's tool. Returns an exit code. */
int restoring_run(const struct restore_options *options, bool with_log, struct arena *arena);
/* Checks the flags --bump-revision and --mark-compacted, and returns the exit code. */
int restoring_set_bump(const struct flag_set *flags, int64_t bump_revision, bool mark_compacted,
                       struct restore_options *options);
/* The flags that give this bump with every restore tool that can bump. */
const char *restoring_bump_flags(uint64_t bump_revision, struct arena *arena);
