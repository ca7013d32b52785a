/* Checks a file against its checksums as the device has it, one slice at a time.
 *
 * A file is a row of items that the caller can check one by one. No descriptor and no bytes are
 * kept between two slices, so a slow scrub costs no memory and notices a file that was deleted.
 * Thread: any; a call blocks as long as the disk does. */
#pragma once

#include "io/file.h"

#define IO_SCRUB_TO_END     UINT64_MAX
#define IO_SCRUB_NAME_BYTES 64
/* A lost block and a path to the disk that is down give the same error. Only time tells them apart,
 * so the caller pauses between the tries. */
#define IO_SCRUB_READ_TRIES 30

struct io_scrub_file {
    const struct io_fs *fs;
    int dir;
    const char *name;
    uint64_t end; /* of the last item, or IO_SCRUB_TO_END */
    /* Checks the item at `offset`, with which `rest` begins, and gives its length. Fails: ERR_TORN
     * if `rest` ends inside the item; any other error means damage. After a failure it may be
     * called again for the same item. */
    err (*check)(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len);
    void *ctx;
    unsigned *failed_reads; /* in a row; the owner keeps it between slices, and zeroes it for a new
                               file */
};

/* Checks about one piece (io/bulk.h) from *offset on, or one item if that is larger, and moves
 * *offset behind the good items. Bad bytes are read twice before they count.
 * Fails: ERR_CORRUPT if the file is missing, is bad or cut off at *offset, or was unreadable there
 * IO_SCRUB_READ_TRIES times; ERR_AGAIN after any other error of the system. */
err io_scrub_slice(const struct io_scrub_file *file, uint64_t *offset, bool *ret_done);

/* The slices that so many bytes of one file take, at least 1. */
uint64_t io_scrub_slices(const struct io_fs *fs, uint64_t bytes);

/* What the owner of the files tells of one slice. */
struct io_scrub_report {
    uint64_t checked_bytes;
    uint64_t slices_left;           /* in this round, an estimate; 0: the round is over */
    bool must_wait;                 /* ERR_AGAIN */
    char file[IO_SCRUB_NAME_BYTES]; /* a damaged one; empty: none */
    uint64_t offset;                /* of the damage */
    bool is_mended;                 /* the owner has made up for that file from memory */
};
