#include "storage/origin_mark.h"

#include "base/check.h"
#include "base/crc.h"
#include "state/ids.h"

#include <inttypes.h>
#include <stdio.h>

#define NAME       "origin"
#define UNFINISHED NAME ".tmp"
#define ID_DIGITS  16
#define CRC_BYTES  10 /* a space, 8 digits, a newline */
#define LINE_BYTES (ID_DIGITS + 1 + ORIGIN_TEXT_BYTES + CRC_BYTES)

static struct bytes line_of(struct store_mark mark, char line[LINE_BYTES])
{
    char origin[ORIGIN_TEXT_BYTES];
    int n = snprintf(line, LINE_BYTES, "%016" PRIx64 " %s", mark.log_id,
                     origin_format(mark.origin, origin));
    CHECK(n > 0 && n + CRC_BYTES < LINE_BYTES);
    (void)snprintf(line + n, CRC_BYTES + 1, " %08" PRIx32 "\n", crc32c(0, bytes_str(line)));
    return bytes_str(line);
}

static err line_parse(struct bytes text, struct store_mark *ret_mark)
{
    char line[LINE_BYTES];
    struct store_mark mark;
    if (text.len <= ID_DIGITS + 1 + CRC_BYTES ||
        id_parse(bytes_of(text.data, ID_DIGITS), &mark.log_id).code)
        return ERR_CORRUPT;
    mark.origin =
        origin_parse(bytes_skip(bytes_of(text.data, text.len - CRC_BYTES), ID_DIGITS + 1));
    if (!bytes_equal(text, line_of(mark, line)))
        return ERR_CORRUPT;
    *ret_mark = mark;
    return OK;
}

err store_mark_read(const struct io_fs *fs, const char *store_dir, struct store_mark *ret_mark)
{
    char line[LINE_BYTES];
    size_t len = 0;
    int dir, file;
    TRY(io_open(fs, IO_CWD, store_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_open(fs, dir, NAME, IO_READ, 0, &file);
    io_close(fs, dir);
    TRY(e);
    e = io_read(fs, file, line, sizeof(line), 0, &len);
    io_close(fs, file);
    TRY(e);
    return line_parse(bytes_of(line, len), ret_mark);
}

static err write_in(const struct io_fs *fs, int dir, struct bytes line)
{
    int file;
    TRY(io_open(fs, dir, UNFINISHED, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = io_write_bytes(fs, file, line, 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    TRY(e); /* the next opening of the store removes the file */
    TRY(io_rename(fs, dir, UNFINISHED, dir, NAME));
    return io_sync_dir(fs, dir);
}

err store_mark_write(const struct io_fs *fs, const char *store_dir, struct store_mark mark)
{
    char line[LINE_BYTES];
    int dir;
    TRY(io_open(fs, IO_CWD, store_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = write_in(fs, dir, line_of(mark, line));
    io_close(fs, dir);
    return e;
}
