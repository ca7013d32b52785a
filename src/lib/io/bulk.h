/* Writes and deletes large files without delaying a write-ahead log on the same disk.
 *
 * The log's fdatasync waits for everything that the disk was given before, by any process. Two
 * things delay it. These figures are from a virtual disk of 1 to 2 GB/s with ext4 and online
 * discard, beside 2,000 synced writes of 512 bytes a second:
 *
 *     written at full speed, 8 MiB in flight           p99 0.4 ms ─> 60 ms and beyond
 *     the same in pieces of 256 KiB, two in flight     p99 1.4 ms
 *     128 MiB of space given back by one unlink         p99 0.3 ms ─> 18 to 60 ms
 *     the same in pieces of 1 MiB, a sync behind each  p99 0.9 ms
 *
 * When a file is unlinked, replaced or truncated, the filesystem frees and discards all of its
 * blocks after one journal commit, and nothing else reaches the disk meanwhile. Elsewhere a
 * piece costs only its sync, and a slow disk has few of those to spare. So pieces grow for as long
 * as their size hardly changes their time.
 *
 * These functions make the work small, not slow. A caller with much to do must rest in between.
 * Thread: any; a call blocks as long as the disk does. */
#pragma once

#include "io/file.h"

#define IO_BULK_PIECE_BYTES ((uint64_t)256 << 10)
#define IO_BULK_SPACE_BYTES ((uint64_t)1 << 20)

/* A file that is written from its begin to its end. `file` is the owner's. */
struct io_bulk {
    int file;
    bool forget;           /* the cache is not to keep what is on the disk */
    unsigned extra_pieces; /* so many more may be on their way, for a larger share of a busy disk */
    uint64_t started;      /* up to here write-back was asked for, */
    uint64_t waited;       /* and up to here waited for */
};

static inline uint64_t io_bulk_piece_bytes(const struct io_fs *fs)
{
    return fs->piece_bytes ? fs->piece_bytes : IO_BULK_PIECE_BYTES;
}

/* Writes `what` at offset. Write-back of a piece starts once it is full and the previous piece has
 * reached the disk. This makes nothing durable.
 * Fails: as io_write; ERR_IO also where a piece that was written before is lost. */
err io_bulk_write(const struct io_fs *fs, struct io_bulk *self, struct bytes what, uint64_t offset);

/* What the freeing of files has learned about a disk. It begins as zeros. */
struct io_bulk_freeing {
    unsigned doublings;  /* of IO_BULK_SPACE_BYTES, for the next piece */
    uint64_t fastest_ns; /* since the pieces last had their least size */
};

/* Frees one piece of an unlinked file. The unlink must be durable, or a crash could leave the name
 * without its bytes. Returns false if closing the file will do the rest, if the file has another
 * name, or if the disk refuses; no wanted data depend on it. */
bool io_bulk_give_back_some(const struct io_fs *fs, struct io_bulk_freeing *self, int file);
/* All of it, and closes the file. */
void io_bulk_give_back(const struct io_fs *fs, int file);

/* Has the filesystem mark a file's first bytes as zeros, durably. It may free or discard their
 * blocks for that, so this goes in the same pieces.
 * Fails: as io_sync; ERR_UNSUPPORTED: the caller must write the zeros. */
err io_bulk_mark_zeros(const struct io_fs *fs, int file, uint64_t bytes);
