/* The file that a save makes. It has no name while it is written, so whatever ends the program
 * leaves nothing behind, and two saves to one name each write a file of their own. Filesystems that
 * know no such files (NFS, for one) get a name that nobody else has; SIGINT, SIGTERM and SIGHUP
 * remove it.
 *
 * Thread: the program's; one at a time.  Owns: the file, until it is published or given up. */
#pragma once

#include "base/arena.h"
#include "io/bulk.h"

struct snapshot_output {
    struct arena *arena;
    const char *path;    /* what it will be called */
    const char *scratch; /* where it lies until then, or has its name for a moment */
    const char *folder;
    bool has_name;       /* scratch */
    struct io_bulk file; /* a member may be on the same disk */
    uint32_t read_crc;   /* CRC-32C of what snapshot_output_check has read back */
};

/* Fails: as io_open; ERR_USAGE where something other than a plain file has the name. */
err snapshot_output_open(struct snapshot_output *self, const char *path, struct arena *arena);
/* Makes it durable and reads it back from the device, against the SHA-256 at its end: a disk that
 * lost a part of it is found out before anybody relies on the file.
 * *ret_revision: of its last change. Fails: ERR_MISMATCH, ERR_CORRUPT, ERR_DISK_FULL, ERR_IO. */
err snapshot_output_check(struct snapshot_output *self, uint64_t bytes, struct arena *arena,
                          int64_t *ret_revision);
/* Gives it its name, durably. What had the name before gives its space back in pieces, unless
 * somebody is still reading it. If the rename fails and leaves no such file, the new one stays as
 * `scratch`, and stderr says so. */
err snapshot_output_publish(struct snapshot_output *self);
/* Closes it; what was not published is gone. */
void snapshot_output_done(struct snapshot_output *self);
