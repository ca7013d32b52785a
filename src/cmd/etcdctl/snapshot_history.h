/* The changes of a range of keys that a snapshot file holds, sorted by key and then by age.
 * Thread: one at a time.  Owns: the file's mapping, in which the keys and values stay. */
#pragma once

#include "offline/snapshot_file.h"
#include "tool/ctl.h"

struct snapshot_history {
    struct snapshot_file file;
    struct snapshot_span span;
    struct snapshot_change *changes;
    size_t count, cap;
    struct bytes key, range_end;
    int64_t until_revision;
};

/* Checks the whole file, and takes its changes up to a revision. Returns an exit code, and has said
 * its error. Call snapshot_history_done in any case. */
int snapshot_history_load(struct snapshot_history *self, struct ctl *ctl, const char *path,
                          ProtobufCBinaryData key, ProtobufCBinaryData range_end,
                          int64_t until_revision);
void snapshot_history_done(struct snapshot_history *self);
/* How many changes, from the one at `first` on, are of that key. */
size_t snapshot_history_run(const struct snapshot_history *self, size_t first);
