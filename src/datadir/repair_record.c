#include "datadir/repair_record.h"

#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>

#define UNFINISHED    REPAIR_RECORD_NAME ".tmp"
#define SECONDS_BYTES 24 /* 20 digits at most, and a space */

static err read_seconds(const struct io_fs *fs, const char *data_dir, uint64_t *ret_s)
{
    char text[SECONDS_BYTES];
    size_t len = 0;
    int dir, file;
    TRY(io_open(fs, IO_CWD, data_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_open(fs, dir, REPAIR_RECORD_NAME, IO_READ, 0, &file);
    io_close(fs, dir);
    TRY(e);
    e = io_read(fs, file, text, sizeof(text), 0, &len);
    io_close(fs, file);
    TRY(e);
    char *end = memchr(text, ' ', len);
    if (!end)
        return ERR_CORRUPT;
    *end = 0;
    return number_read_unsigned(text, 10, ret_s);
}

uint64_t repair_record_wait_s(const struct io_fs *fs, const char *data_dir, uint64_t now_s)
{
    uint64_t then_s = 0;
    if (read_seconds(fs, data_dir, &then_s).code || then_s > now_s + REPAIR_PAUSE_S)
        return 0;
    return then_s + REPAIR_PAUSE_S > now_s ? then_s + REPAIR_PAUSE_S - now_s : 0;
}

void repair_record_withdraw(const struct io_fs *fs, const char *data_dir)
{
    int dir;
    if (io_open(fs, IO_CWD, data_dir, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return;
    (void)io_unlink(fs, dir, REPAIR_RECORD_NAME).code;
    io_close(fs, dir);
}

static err write_in(const struct io_fs *fs, int dir, uint64_t now_s, const char *evidence)
{
    char seconds[SECONDS_BYTES], newline = '\n';
    (void)snprintf(seconds, sizeof(seconds), "%" PRIu64 " ", now_s);
    struct iovec line[] = {
        {seconds, strlen(seconds)}, {(void *)(uintptr_t)evidence, strlen(evidence)}, {&newline, 1}};
    int file;
    TRY(io_open(fs, dir, UNFINISHED, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = io_write(fs, file, line, sizeof(line) / sizeof(line[0]), 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    TRY(e);
    TRY(io_rename(fs, dir, UNFINISHED, dir, REPAIR_RECORD_NAME));
    return io_sync_dir(fs, dir);
}

err repair_record_write(const struct io_fs *fs, const char *data_dir, uint64_t now_s,
                        const char *evidence)
{
    int dir;
    TRY(io_open(fs, IO_CWD, data_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = write_in(fs, dir, now_s, evidence);
    io_close(fs, dir);
    return e;
}
