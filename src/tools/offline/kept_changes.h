/* The changes of a snapshot that a restore for etcd keeps: those that mvcc/dump.h would list for
 * the restored store, found without building that store.
 *
 * Thread: any one.  Owns: a bit for each compacted change. The file is borrowed. */
#pragma once

#include "base/buf.h"
#include "bolt/reader.h"

struct kept_changes {
    const struct bolt_file *file;
    int64_t compact_revision; /* -1: none */
    int64_t bumped_revision;  /* 0: none */
    struct buf superseded;    /* at the compact revision, by their place in the file */
};

/* The file has passed bolt_file_check, and a load. bumped_revision: as for storage_build_bump, or
 * 0. Holds each compacted key in memory while it runs. The caller calls kept_changes_done also
 * after a failure. Fails: ERR_CORRUPT. */
err kept_changes_find(struct kept_changes *self, const struct bolt_file *file,
                      int64_t bumped_revision);
void kept_changes_done(struct kept_changes *self);

/* Visits them in order, as entries of etcd's bucket "key". Fails: as `visit`; ERR_CORRUPT. */
err kept_changes_visit(const struct kept_changes *self,
                       err (*visit)(void *ctx, struct bytes key, struct bytes value), void *ctx);
