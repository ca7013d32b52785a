#include "offline/set_aside.h"

#include "base/array.h"
#include "datadir/log_metadata.h"
#include "io/dir.h"
#include "io/read_only.h"
#include "offline/files.h"
#include "offline/in_use.h"
#include "storage/origin_mark.h"
#include "storage/storage.h"
#include "wal/log.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#define LOG_COPY    "wal.copy"
#define LOG_COPYING "wal.copying" /* its originals are still in place */
#define BY_HAND     "move the old data away yourself, and restore without --set-aside"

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

static bool may_hold(const char *folder, const char *name, struct arena *arena)
{
    return !err_is(io_dir_find(&io_fs_real, below(folder, name, arena)), ERR_NOT_FOUND);
}

static const char *copy_name(unsigned number, struct arena *arena)
{
    return number == 1 ? LOG_COPY : arena_printf(arena, LOG_COPY ".%u", number);
}

static const char *member_of(const struct set_aside *self)
{
    return below(self->data_dir, "member", self->arena);
}

/* ── Checks ─────────────────────────────────────────────────────────────────────────────────── */

/* No member starts while its log is locked. */
struct locks {
    struct wal_log *inside, *apart;
};

static void locks_done(struct locks *self)
{
    wal_log_free(TAKE(self->inside));
    wal_log_free(TAKE(self->apart));
}

static bool is_locked_by_another(const char *dir, struct wal_log **ret_log)
{
    const struct wal_log_config config = {.fs = &io_fs_real, .dir = dir};
    return *dir && err_is(wal_log_lock(&config, ret_log, &(struct bytes){0}), ERR_LOCKED);
}

static err lock_stopped(const struct set_aside *self, struct locks *locks, const char **ret_reason)
{
    enum in_use use = IN_USE_YES;
    if (!is_locked_by_another(below(member_of(self), "wal", self->arena), &locks->inside) &&
        !is_locked_by_another(self->wal_apart, &locks->apart))
        use = in_use_by_writer(member_of(self), self->arena);
    if (use == IN_USE_YES)
        *ret_reason =
            arena_printf(self->arena, "a member runs in %s; stop it first", self->data_dir);
    else if (use == IN_USE_UNKNOWN && !locks->inside && !locks->apart)
        *ret_reason =
            arena_printf(self->arena,
                         "cannot tell whether a member runs in %s, because its "
                         "write-ahead log cannot be opened; run this as the member's user "
                         "and with its --wal-dir, or " BY_HAND,
                         self->data_dir);
    else
        return OK;
    return ERR_LOCKED;
}

/* A moved link may lead nowhere, and the new files would not land on its disk. */
static bool has_link(const struct set_aside *self)
{
    static const char *const parts[] = {"", "/wal", "/store", "/snap"};
    for (size_t i = 0; i < COUNT(parts); i++) {
        struct stat info;
        const char *path = arena_printf(self->arena, "%s%s", member_of(self), parts[i]);
        if (lstat(path, &info) == 0 && S_ISLNK(info.st_mode))
            return true;
    }
    return false;
}

bool set_aside_finds_log(const struct set_aside *self)
{
    AUTO(io_names_done) struct io_names segments = {0};
    return *self->wal_apart && (list_segments(self->wal_apart, &segments).code || segments.count);
}

err set_aside_check(const struct set_aside *self, const char *wal_inside, const char **ret_reason)
{
    AUTO(locks_done) struct locks locks = {0};
    const char *mount = in_use_as_mount(member_of(self), self->arena);
    if (has_link(self) || (wal_inside && strcmp(wal_inside, "wal") != 0))
        *ret_reason = arena_printf(
            self->arena, "%s has a symbolic link or a --wal-dir in it; " BY_HAND, member_of(self));
    else if (mount)
        *ret_reason = arena_printf(self->arena,
                                   "a disk is mounted at %s, and would move with the member; "
                                   "unmount it, or " BY_HAND,
                                   mount);
    else
        return lock_stopped(self, &locks, ret_reason);
    return ERR_USAGE;
}

/* ── Moving ─────────────────────────────────────────────────────────────────────────────────── */

static err copy_log(struct set_aside *self, const char *holder)
{
    struct arena *arena = self->arena;
    const char *copying = below(holder, LOG_COPYING, arena);
    unsigned number = 1;
    TRY(offline_remove_tree(IO_CWD, copying, 0)); /* of a run that was killed */
    TRY(io_dir_make(offline_fs(), copying));
    for (size_t i = 0; i < self->segments.count; i++) {
        const char *name = self->segments.names[i].text;
        TRY(offline_copy_durably(below(self->wal_apart, name, arena), below(copying, name, arena)));
    }
    TRY(offline_sync_dir(copying));
    /* The rename fails rather than replace a folder that holds a log. */
    while (err_ok(io_dir_find(&io_fs_real, below(holder, copy_name(number, arena), arena))))
        number++;
    TRY(io_rename(offline_fs(), IO_CWD, copying, IO_CWD,
                  below(holder, copy_name(number, arena), arena)));
    self->copy_name = copy_name(number, arena);
    return offline_sync_dir(holder);
}

/* The number gives the order, because clocks can go back. */
static err name_folder(const char *parent, struct arena *arena, const char **ret_folder)
{
    AUTO(io_names_done) struct io_names names = {0};
    unsigned long last = 0;
    char when[32];
    const time_t now = time(NULL);
    TRY(io_dir_make(offline_fs(), parent));
    TRY(list(parent, &names));
    for (size_t i = 0; i < names.count; i++) {
        unsigned long number = strtoul(names.names[i].text, NULL, 10);
        last = number > last ? number : last;
    }
    (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){0}));
    *ret_folder = arena_printf(arena, "%s/%04lu-%s", parent, last + 1, when);
    return OK;
}

static err move(struct set_aside *self)
{
    const char *parent = below(self->data_dir, SET_ASIDE_FOLDER, self->arena), *folder;
    err e = io_dir_find(&io_fs_real, member_of(self));
    if (!err_is(e, ERR_NOT_FOUND))
        TRY(e);
    self->has_member = err_ok(e);
    if (*self->wal_apart)
        TRY(list_segments(self->wal_apart, &self->segments));
    if (!self->has_member && !self->segments.count)
        return OK;
    TRY(name_folder(parent, self->arena, &folder));
    self->folder = self->has_member ? NULL : folder;
    if (self->segments.count)
        TRY(copy_log(self, self->folder ?: member_of(self)));
    if (self->has_member)
        TRY(io_rename(offline_fs(), IO_CWD, member_of(self), IO_CWD, folder));
    self->folder = folder;
    TRY(offline_sync_dir(parent));
    TRY(offline_sync_dir(self->data_dir));
    for (; self->unlinked_count < self->segments.count; self->unlinked_count++)
        TRY(io_unlink(
            &io_fs_real, IO_CWD,
            below(self->wal_apart, self->segments.names[self->unlinked_count].text, self->arena)));
    return self->segments.count ? offline_sync_dir(self->wal_apart) : OK;
}

err set_aside_run(struct set_aside *self, const char **ret_reason)
{
    AUTO(locks_done) struct locks locks = {0};
    TRY(lock_stopped(self, &locks, ret_reason));
    err e = move(self);
    if (e.code)
        *ret_reason =
            arena_printf(self->arena, "cannot set %s aside: %s", member_of(self), err_text(e));
    return e;
}

static err put_log_back(const struct set_aside *self)
{
    AUTO(io_names_done) struct io_names made = {0};
    const char *copy = below(self->folder, self->copy_name, self->arena);
    if (self->unlinked_count == self->segments.count)
        TRY(list_segments(self->wal_apart, &made));
    for (size_t i = 0; i < made.count; i++)
        TRY(io_unlink(&io_fs_real, IO_CWD,
                      below(self->wal_apart, made.names[i].text, self->arena)));
    for (size_t i = 0; i < self->unlinked_count; i++) {
        const char *name = self->segments.names[i].text;
        TRY(offline_copy_durably(below(copy, name, self->arena),
                                 below(self->wal_apart, name, self->arena)));
    }
    return offline_sync_dir(self->wal_apart);
}

/* The copy goes last, and under the name of an unfinished one. It may fill the disk. */
static void remove_copy(const struct set_aside *self, const char *holder)
{
    const char *copying = below(holder, LOG_COPYING, self->arena);
    if (self->copy_name)
        (void)io_rename(offline_fs(), IO_CWD, below(holder, self->copy_name, self->arena), IO_CWD,
                        copying)
            .code;
    (void)offline_remove_tree(IO_CWD, copying, 0);
}

err set_aside_revert(struct set_aside *self)
{
    if (self->unlinked_count)
        TRY(put_log_back(self));
    if (self->folder && self->has_member) {
        TRY(io_rename(offline_fs(), IO_CWD, self->folder, IO_CWD, member_of(self)));
        self->folder = NULL;
        TRY(offline_sync_dir(self->data_dir));
    }
    if (self->segments.count)
        remove_copy(self, self->folder ?: member_of(self));
    if (self->folder)
        (void)io_rmdir(&io_fs_real, IO_CWD, TAKE(self->folder));
    return OK;
}

void set_aside_done(struct set_aside *self)
{
    io_names_done(&self->segments);
}

/* ── What was kept ──────────────────────────────────────────────────────────────────────────── */

/* Of the folder's newest store; zeros for what cannot be read, and for etcd's folder. */
static void read_store(const char *folder, struct arena *arena, struct store_mark *mark,
                       struct history *history)
{
    const char *parent = below(folder, "store", arena);
    char name[STORAGE_STORE_NAME_BYTES];
    uint64_t index;
    if (storage_store_find(&io_fs_real, parent, UINT64_MAX, &index).code)
        return;
    const char *dir = below(parent, storage_store_name(index, "", name), arena);
    if (err_ok(store_mark_read(&io_fs_real, dir, mark)))
        (void)store_history_read(&io_fs_real, dir, mark->log_id, history);
}

static bool has_log_id(const char *dir, uint64_t id)
{
    const struct io_fs fs = io_fs_read_only();
    struct wal_log *log = NULL;
    struct bytes head;
    struct log_metadata metadata;
    bool has_it =
        err_ok(wal_log_lock(&(struct wal_log_config){.fs = &fs, .dir = dir}, &log, &head)) &&
        head.len && err_ok(log_metadata_decode(head, &metadata)) && metadata.log_id == id;
    wal_log_free(log);
    return has_it;
}

const char *set_aside_log_copy(const char *folder, struct arena *arena)
{
    struct store_mark mark = {0};
    const char *found = "";
    read_store(folder, arena, &mark, &(struct history){0});
    for (unsigned number = 1;; number++) {
        const char *copy = below(folder, copy_name(number, arena), arena);
        if (io_dir_find(&io_fs_real, copy).code)
            return found;
        if (number == 1 || has_log_id(copy, mark.log_id))
            found = copy;
    }
}

static bool is_as_restored(const char *wal)
{
    const struct io_fs fs = io_fs_read_only();
    struct wal_log *log;
    struct wal_log_recovery found;
    if (wal_log_open(&(struct wal_log_config){.fs = &fs, .dir = wal}, &log, &found,
                     &(struct wal_fault){0})
            .code)
        return false;
    wal_log_free(log);
    return found.restored_index && found.last_index == found.restored_index;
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
    }
    if (found.newest) {
        found.newest_wal = set_aside_log_copy(found.newest, arena);
        found.lacks_log = !*found.newest_wal && !may_hold(found.newest, "wal", arena);
        found.is_unused = is_as_restored(*found.newest_wal ? found.newest_wal
                                                           : below(found.newest, "wal", arena));
        found.is_etcds = !may_hold(found.newest, "store", arena);
    }
    *ret_list = found;
    return OK;
}

const char *set_aside_whereabouts(const char *data_dir, struct arena *arena)
{
    struct set_aside_list old;
    if (may_hold(data_dir, "member", arena) || !may_hold(data_dir, "member.restoring", arena) ||
        set_aside_list(data_dir, arena, &old).code || !old.newest)
        return NULL;
    return arena_printf(arena, SET_ASIDE_WHEREABOUTS, old.newest);
}

static void note_history(const char *folder, struct arena *arena, struct history *history)
{
    struct history old = {0};
    read_store(folder, arena, &(struct store_mark){0}, &old);
    for (unsigned i = 0; i < HISTORY_REPLACED_MAX; i++)
        if (!history->replaced_ids[i] || history->replaced_ids[i] == old.id) {
            history->replaced_ids[i] = old.id;
            return;
        }
}

void set_aside_histories(const char *data_dir, struct arena *arena, struct history *history)
{
    AUTO(io_names_done) struct io_names names = {0};
    const char *parent = below(data_dir, SET_ASIDE_FOLDER, arena);
    note_history(below(data_dir, "member", arena), arena, history);
    (void)list(parent, &names);
    for (size_t i = names.count; i-- > 0;)
        note_history(below(parent, names.names[i].text, arena), arena, history);
}

static bool was_used(const char *folder, const char *wal, struct arena *arena)
{
    return (may_hold(folder, "store", arena) || may_hold(folder, "snap", arena)) &&
           !is_as_restored(*wal ? wal : below(folder, "wal", arena));
}

const char *set_aside_last_used(const struct set_aside *self, const char **ret_wal)
{
    AUTO(io_names_done) struct io_names names = {0};
    struct arena *arena = self->arena;
    const char *parent = below(self->data_dir, SET_ASIDE_FOLDER, arena);
    const char *folder = member_of(self), *wal = self->wal_apart;
    (void)list(parent, &names);
    for (size_t i = names.count; !was_used(folder, wal, arena);) {
        if (i == 0)
            return NULL;
        folder = below(parent, names.names[--i].text, arena);
        wal = set_aside_log_copy(folder, arena);
    }
    *ret_wal = wal;
    return folder;
}
