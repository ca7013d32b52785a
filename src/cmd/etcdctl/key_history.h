/* The changes of a range of keys that a snapshot file or a watch tells, sorted by key and then by
 * age. Of a watch's values it holds only those before deletions, and only up to a limit.
 *
 * Functions that return int return an exit code, and have said their error.
 * Thread: that of the ctl's loop.  Owns: the watch, or the file's mapping with the values. */
#pragma once

#include "etcdctl/key_action.h"
#include "etcdctl/key_watch.h"
#include "offline/snapshot_file.h"

struct key_history {
    struct key_watch watch; /* names the range, also for a file */
    int64_t until_revision; /* later changes are left out */
    struct snapshot_file file;
    struct snapshot_span span; /* of the file */
    struct key_change *changes;
    size_t count, cap, sorted_count, value_bytes;
    bool lacks_previous; /* an event came without the value before it */
};

/* It must not move afterwards. The watch needs no `visit`. */
void key_history_init(struct key_history *self, struct key_watch watch, int64_t until_revision);
/* Harmless on a zeroed struct. */
void key_history_done(struct key_history *self);
/* Checks the whole file, and takes its changes. */
int key_history_load(struct key_history *self, const char *path);
/* Takes the cluster's changes up to a revision, and forgets those of the keys before `from`. */
int key_history_reach(struct key_history *self, int64_t revision, struct bytes from);
/* The place of the first change of this key or a later one. */
size_t key_history_seek(const struct key_history *self, struct bytes key);
/* The changes of the key that begin at *at, which moves behind them. There may be none. */
struct key_changes key_history_take(const struct key_history *self, size_t *at, struct bytes key);
