#include "datadir/evidence.h"

#include "base/bug.h"

#include <inttypes.h>

struct move {
    const struct io_fs *fs;
    const char *from;
    bool (*wants)(const struct io_fs *fs, int dir, const char *name);
    const char *below;    /* an existing folder, */
    const char *steps[4]; /* and the way from there to the new place; ends with NULL */
};

const char *evidence_path(struct arena *arena, const char *below, uint64_t member_id)
{
    return arena_printf(arena, "%s/" EVIDENCE_FOLDER "/%" PRIx64, below, member_id);
}

static err open_below(const struct io_fs *fs, int dir, const char *name, int *ret_dir)
{
    err e = io_mkdir(fs, dir, name, 0700);
    if (!err_is(e, ERR_EXISTS))
        TRY(e);
    TRY(io_sync_dir(fs, dir));
    return io_open(fs, dir, name, IO_READ | IO_DIRECTORY, 0, ret_dir);
}

static err open_target(const struct move *self, int *ret_dir)
{
    int dir;
    TRY(io_open(self->fs, IO_CWD, self->below, IO_READ | IO_DIRECTORY, 0, &dir));
    for (const char *const *step = self->steps; *step; step++) {
        int parent = dir;
        err e = open_below(self->fs, parent, *step, &dir);
        io_close(self->fs, parent);
        TRY(e);
    }
    *ret_dir = dir;
    return OK;
}

/* Each start makes `store` anew. An empty one is no evidence, and must not replace any. */
static bool is_empty_folder(const struct io_fs *fs, int dir, const char *name)
{
    AUTO(io_names_done) struct io_names names = {0};
    int folder;
    if (io_open(fs, dir, name, IO_READ | IO_DIRECTORY, 0, &folder).code)
        return false;
    err e = io_list(fs, folder, &names);
    io_close(fs, folder);
    return err_ok(e) && names.count == 0;
}

static err move_names(const struct move *self, int from, int *to)
{
    const struct io_fs *fs = self->fs;
    AUTO(io_names_done) struct io_names names = {0};
    TRY(io_list(fs, from, &names));
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i].text;
        if (!self->wants(fs, from, name))
            continue;
        if (*to < 0)
            TRY(open_target(self, to));
        TRY(BUG(replace_deletes) ? io_unlink(fs, from, name)
                                 : io_rename(fs, from, name, *to, name));
    }
    if (*to >= 0)
        TRY(io_sync_dir(fs, *to));
    return io_sync_dir(fs, from); /* also for the renames of a run that was killed */
}

static err move(const struct move *self)
{
    int from, to = -1;
    err e = io_open(self->fs, IO_CWD, self->from, IO_READ | IO_DIRECTORY, 0, &from);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    e = move_names(self, from, &to);
    if (to >= 0)
        io_close(self->fs, to);
    io_close(self->fs, from);
    return e;
}

static bool is_segment(const struct io_fs *fs, int dir, const char *name)
{
    struct wal_name unused;
    return wal_name_parse(name, &unused);
}

/* A db of etcd in `snap` would be taken over by the successor. */
static bool is_store(const struct io_fs *fs, int dir, const char *name)
{
    return (strcmp(name, "store") == 0 || strcmp(name, "snap") == 0) &&
           !is_empty_folder(fs, dir, name);
}

static err check_unused(struct boot *boot, const struct boot_config *config)
{
    const struct wal_log_config log_config = boot_log_config(boot, config);
    struct wal_log *log = NULL;
    struct bytes metadata;
    err e = wal_log_lock(&log_config, &log, &metadata);
    wal_log_free(log);
    return err_is(e, ERR_LOCKED) ? e : OK;
}

err evidence_keep(struct boot *boot, const struct boot_config *config, uint64_t member_id)
{
    const struct store_settings *settings = &config->settings;
    char id[ID_TEXT_MAX];
    id_text(member_id, id);
    TRY(check_unused(boot, config));
    TRY(move(&(struct move){.fs = config->fs,
                            .from = arena_printf(&boot->arena, "%s/member", settings->data_dir),
                            .wants = is_store,
                            .below = settings->data_dir,
                            .steps = {EVIDENCE_FOLDER, id}}));
    return move(&(struct move){.fs = config->fs,
                               .from = boot->log_dir,
                               .wants = is_segment,
                               .below = settings->wal_dir[0] ? boot->log_dir : settings->data_dir,
                               .steps = {EVIDENCE_FOLDER, id, "wal"}});
}
