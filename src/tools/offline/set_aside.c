#include "offline/set_aside.h"

#include "io/dir.h"
#include "offline/files.h"
#include "wal/log.h"

#include <stdlib.h>
#include <time.h>

#define LOG_COPY "wal.copy"

static const char *below(const char *folder, const char *name, struct arena *arena)
{
    return arena_printf(arena, "%s/%s", folder, name);
}

/* A folder that does not exist has no names. */
static err list(const char *folder, struct io_names *names)
{
    int dir;
    err e = io_open(&io_fs_real, IO_CWD, folder, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &dir);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    e = io_list(&io_fs_real, dir, names);
    io_close(&io_fs_real, dir);
    return e;
}

static err list_segments(const char *wal, struct io_names *names)
{
    size_t count = 0;
    TRY(list(wal, names));
    for (size_t i = 0; i < names->count; i++)
        if (wal_name_parse(names->names[i].text, &(struct wal_name){0}))
            names->names[count++] = names->names[i];
    names->count = count;
    return OK;
}

static err copy_log(const char *wal, const struct io_names *segments, const char *copy,
                    struct arena *arena)
{
    TRY(offline_remove_tree(IO_CWD, copy, 0)); /* of a run that was killed */
    err e = io_dir_make(offline_fs(), copy);
    for (size_t i = 0; i < segments->count && err_ok(e); i++) {
        const char *name = segments->names[i].text;
        e = offline_copy_durably(below(wal, name, arena), below(copy, name, arena));
    }
    if (e.code) /* the disk may be full */
        (void)offline_remove_tree(IO_CWD, copy, 0).code;
    return e.code ? e : offline_sync_dir(copy);
}

/* The number gives the order, because clocks can go back. */
static err move_member(const char *data_dir, const char *member, struct arena *arena)
{
    AUTO(io_names_done) struct io_names names = {0};
    const char *folder = below(data_dir, SET_ASIDE_FOLDER, arena);
    unsigned long last = 0;
    char when[32];
    const time_t now = time(NULL);
    TRY(io_dir_make(offline_fs(), folder));
    TRY(list(folder, &names));
    for (size_t i = 0; i < names.count; i++) {
        unsigned long number = strtoul(names.names[i].text, NULL, 10);
        last = number > last ? number : last;
    }
    (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){0}));
    TRY(io_rename(offline_fs(), IO_CWD, member, IO_CWD,
                  arena_printf(arena, "%s/%04lu-%s", folder, last + 1, when)));
    TRY(offline_sync_dir(folder));
    return offline_sync_dir(data_dir);
}

err set_aside_run(const char *data_dir, const char *wal_apart, struct arena *arena)
{
    AUTO(io_names_done) struct io_names segments = {0};
    const char *member = below(data_dir, "member", arena);
    if (*wal_apart)
        TRY(list_segments(wal_apart, &segments));
    if (segments.count)
        TRY(copy_log(wal_apart, &segments, below(member, LOG_COPY, arena), arena));
    if (err_is(io_dir_find(&io_fs_real, member), ERR_NOT_FOUND))
        return OK;
    TRY(move_member(data_dir, member, arena));
    for (size_t i = 0; i < segments.count; i++)
        TRY(io_unlink(&io_fs_real, IO_CWD, below(wal_apart, segments.names[i].text, arena)));
    return segments.count ? offline_sync_dir(wal_apart) : OK;
}

static bool may_hold(const char *folder, const char *name, struct arena *arena)
{
    return !err_is(io_dir_find(&io_fs_real, below(folder, name, arena)), ERR_NOT_FOUND);
}

err set_aside_list(const char *data_dir, struct arena *arena, struct set_aside_list *ret_list)
{
    AUTO(io_names_done) struct io_names names = {0};
    const char *folder = below(data_dir, SET_ASIDE_FOLDER, arena);
    struct set_aside_list found = {0};
    unsigned long last = 0;
    TRY(list(folder, &names));
    for (size_t i = 0; i < names.count; i++) {
        const char *path = below(folder, names.names[i].text, arena);
        unsigned long number = strtoul(names.names[i].text, NULL, 10);
        if (!number || (!may_hold(path, "store", arena) && !may_hold(path, "snap", arena)))
            continue;
        found.count++;
        if (number < last)
            continue;
        last = number;
        found.newest = path;
        found.newest_wal = may_hold(path, LOG_COPY, arena) ? below(path, LOG_COPY, arena) : "";
        found.lacks_log = !*found.newest_wal && !may_hold(path, "wal", arena);
        found.is_etcds = !may_hold(path, "store", arena);
    }
    *ret_list = found;
    return OK;
}
