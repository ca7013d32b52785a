/* A base that was fetched from the archive. It lies in a file without a name, and is mapped.
 *
 * Thread: the archive's.  Owns: the file and the mapping. */
#pragma once

#include "archive/archive.h"
#include "bolt/reader.h"

#define ARCHIVE_DAMAGED_BASE "holds a damaged snapshot"

struct archive_base {
    struct archive_name name;
    struct archive_head head;
    struct bytes mapped;
    int file; /* -1: none */
    struct bolt_file store;
};

void archive_base_init(struct archive_base *self);
/* Leaves it as archive_base_init does. */
void archive_base_done(struct archive_base *self);

/* Fetches the base into `folder`, and checks its digest and all its pages.
 * Fails: as archive_get; ERR_DISK_FULL and the like, for the folder. */
err archive_base_fetch(struct archive_base *self, struct archive *archive,
                       const struct archive_name *name, const char *folder);
/* The same for a snapshot in memory, without its digest. Fails: ERR_CORRUPT. */
err archive_base_take(struct archive_base *self, struct bytes store);
