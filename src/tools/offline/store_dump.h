/* Writes an open store as a file of etcd's store. Thread: the program's. */
#pragma once

#include "state/state.h"

struct store_dump {
    struct state *state;  /* as it was last published */
    uint64_t index, term; /* of its last entry */
    bool is_backup;       /* with digest and v2 tree, unlike a data directory's db */
};

/* The file is written as NAME.tmp, synced and renamed. The caller syncs the directory.
 * Fails: ERR_CORRUPT if the store is damaged; errors of files. */
err store_dump_write(const struct store_dump *self, int dir, const char *name, struct arena *arena);
