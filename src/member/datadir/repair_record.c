#include "datadir/repair_record.h"

#include "base/err_system.h"
#include "base/number.h"
#include "io/marker.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#define SECONDS_BYTES 24 /* 20 digits at most, and a space */

static const char *member_dir(const char *data_dir, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/member", data_dir);
    return path;
}

static uint64_t wait_s(const struct io_fs *fs, const char *dir, uint64_t now_s)
{
    char text[SECONDS_BYTES + 1] = {0};
    size_t len;
    uint64_t then_s = 0;
    err e = marker_read(fs, dir, REPAIR_RECORD_NAME, text, SECONDS_BYTES, &len);
    if (e.code) /* the caller asks again */
        return err_is_system(e) && err_may_pass(e);
    text[strcspn(text, " ")] = 0;
    if (number_read_unsigned(text, 10, &then_s).code || then_s > now_s + REPAIR_PAUSE_S)
        return 0;
    return then_s + REPAIR_PAUSE_S > now_s ? then_s + REPAIR_PAUSE_S - now_s : 0;
}

uint64_t repair_record_wait_s(const struct io_fs *fs, const char *data_dir, uint64_t now_s)
{
    char path[PATH_MAX];
    return wait_s(fs, member_dir(data_dir, path), now_s) ?: wait_s(fs, data_dir, now_s);
}

void repair_record_withdraw(const struct io_fs *fs, const char *data_dir)
{
    char path[PATH_MAX];
    (void)marker_remove(fs, member_dir(data_dir, path), REPAIR_RECORD_NAME);
}

void repair_record_migrate(const struct io_fs *fs, const char *data_dir)
{
    int dir;
    if (marker_find(fs, data_dir, REPAIR_RECORD_NAME).code ||
        io_open(fs, IO_CWD, data_dir, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return;
    (void)io_rename(fs, dir, REPAIR_RECORD_NAME, dir, "member/" REPAIR_RECORD_NAME);
    io_close(fs, dir);
}

err repair_record_write(const struct io_fs *fs, const char *data_dir, uint64_t now_s,
                        const char *evidence)
{
    char path[PATH_MAX], line[SECONDS_BYTES + PATH_MAX];
    (void)snprintf(line, sizeof(line), "%" PRIu64 " %s\n", now_s, evidence);
    return marker_write(fs, member_dir(data_dir, path), REPAIR_RECORD_NAME, bytes_str(line));
}
