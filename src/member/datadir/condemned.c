#include "datadir/condemned.h"

#include "io/marker.h"

#include <inttypes.h>
#include <stdio.h>

#define MARK_NAME "condemned"

err condemned_mark(const struct io_fs *fs, const char *store_dir, const struct revlog_fault *fault)
{
    char line[sizeof(fault->file) + 40];
    (void)snprintf(line, sizeof(line), "%s at offset %" PRIu64 "\n", fault->file, fault->offset);
    return marker_write(fs, store_dir, MARK_NAME, bytes_str(line));
}

bool condemned_is_marked(const struct io_fs *fs, const char *store_dir)
{
    return err_ok(marker_find(fs, store_dir, MARK_NAME));
}

void condemned_unmark(const struct io_fs *fs, const char *store_dir)
{
    (void)marker_remove(fs, store_dir, MARK_NAME);
}

err condemned_keep(const struct io_fs *fs, const char *parent, uint64_t index)
{
    TRY(storage_store_remove_all(fs, parent, CONDEMNED_EVIDENCE_SUFFIX));
    return storage_store_rename(fs, parent, index, "", CONDEMNED_EVIDENCE_SUFFIX);
}
