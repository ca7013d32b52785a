/* The system's files, except that the device, and not the cache, has one bit flipped. Slices are
 * small, so that items reach across them. */
#pragma once

#include "io/file.h"

#include <stdio.h>

static struct {
    char name[IO_NAME_BYTES_MAX + 1]; /* of the file with the bit; empty: none */
    uint64_t offset;
    unsigned flips;             /* so many reads show it */
    bool is_victim;             /* the file that was opened last */
    err open_error, read_error; /* for that file */
} rot;

static err rotting_open(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                        int *ret_file)
{
    rot.is_victim = strcmp(name, rot.name) == 0;
    if (rot.is_victim && rot.open_error.code)
        return rot.open_error;
    return io_fs_real.open(ctx, dir, name, flags, mode, ret_file);
}

static err rotting_peek(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    if (rot.is_victim)
        TRY(rot.read_error);
    TRY(io_fs_real.read(ctx, file, to, len, offset, ret_len));
    if (rot.is_victim && rot.flips && rot.offset >= offset && rot.offset - offset < *ret_len) {
        ((uint8_t *)to)[rot.offset - offset] ^= (uint8_t)(1 << rot.offset % 8);
        rot.flips--;
    }
    return OK;
}

static inline void rotting_device(struct io_fs *fs)
{
    fs->open = rotting_open;
    fs->peek_device = rotting_peek;
    fs->piece_bytes = 2048;
}

static inline void rot_at(const char *name, uint64_t offset)
{
    (void)snprintf(rot.name, sizeof(rot.name), "%s", name);
    rot.offset = offset;
    rot.flips = UINT32_MAX;
    rot.open_error = rot.read_error = OK;
}
