/* The highest revision that an earlier recovery has left a trace of. If another survivor was forced
 * or restored before, clients have seen its revisions, and `etcd force` must jump beyond them. A
 * recovery that has left no trace within reach cannot be known.
 *
 * Thread: the main one, which must be the only one.  Owns: nothing. */
#pragma once

#include "base/arena.h"

struct force_trace {
    int64_t revision;  /* 0: none was found */
    const char *place; /* for people */
};

/* Keeps the higher one. */
void force_trace_note(struct force_trace *self, int64_t revision, const char *place);
/* Asks `etcd-backup highest`, so call it before giving up root's rights. Warns on stderr of a place
 * that cannot be read. */
void force_trace_backups(struct force_trace *self, struct arena *arena);
/* Opens the store of each folder in datadir/kept_folders.h. */
void force_trace_folders(struct force_trace *self, const char *data_dir, struct arena *arena);
