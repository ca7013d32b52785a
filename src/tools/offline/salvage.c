#include "offline/salvage.h"

#include "base/check.h"
#include "base/child.h"
#include "config/config.h"
#include "datadir/import.h"
#include "datadir/log_metadata.h"
#include "datadir/log_replay.h"
#include "datadir/opened_store.h"
#include "io/dir.h"
#include "io/read_only.h"
#include "offline/files.h"
#include "offline/misfit.h"
#include "offline/set_aside.h"
#include "offline/store_dump.h"
#include "storage/origin_mark.h"
#include "wal/log.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

struct salvage {
    const struct salvage_options *options;
    struct arena *arena;
    const char **ret_reason;
    struct io_fs fs; /* can change nothing */
    const char *member_dir;
    struct segment_owner owner;
    bool is_unflushed;   /* a new member has crashed, and only its log has anything */
    struct wal_log *log; /* its lock keeps the member from starting; may be NULL */
    struct epoch epoch;
    struct mailbox completions;
    struct opened_store store;
    struct salvage_result result;
};

static err refuse(struct salvage *self, err e, const char *what, const char *path)
{
    *self->ret_reason = arena_printf(self->arena, "%s %s: %s%s", what, path, err_text(e),
                                     err_is(e, ERR_ACCESS) ? "; " MISFIT_USER : "");
    return e;
}

static err read_owner(struct salvage *self, int dir, const char *name)
{
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    size_t len;
    int file;
    TRY(io_open(&self->fs, dir, name, IO_READ, 0, &file));
    err e = io_read(&self->fs, file, bytes, sizeof(bytes), 0, &len);
    io_close(&self->fs, file);
    TRY(e);
    return segment_owner_read(bytes_of(bytes, len), &self->owner);
}

/* A start takes the IDs from the log. Every segment has them too. */
static err find_owner(struct salvage *self)
{
    struct io_names AUTO(io_names_done) names = {0};
    struct segment_name unused;
    int dir;
    TRY(io_open(&self->fs, IO_CWD, self->result.store_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_list(&self->fs, dir, &names);
    if (err_ok(e))
        e = ERR_NOT_FOUND;
    for (size_t i = 0; i < names.count && e.code; i++)
        if (segment_name_parse(names.names[i].text, ".seg", &unused))
            e = read_owner(self, dir, names.names[i].text);
    io_close(&self->fs, dir);
    return e;
}

static err refuse_given(struct salvage *self, err e)
{
    const char *given = self->options->data_dir;
    struct stat info;
    const char *misfit = NULL;
    if (!err_is(e, ERR_ACCESS) &&
        io_dir_find(&self->fs, arena_printf(self->arena, "%s/store", self->member_dir)).code)
        misfit = misfit_describe(given, self->arena);
    if (!misfit && stat(given, &info) == 0 && S_ISREG(info.st_mode))
        misfit = "a file; a snapshot needs no salvage, so restore it as it is";
    if (!misfit)
        return refuse(self, e, "cannot read a store of Coracle in", given);
    *self->ret_reason = arena_printf(self->arena, "%s is %s", given, misfit);
    return e;
}

static err find_store(struct salvage *self)
{
    const char *given = self->options->data_dir;
    const char *member = arena_printf(self->arena, "%s/member", given);
    self->member_dir = err_is(io_dir_find(&self->fs, member), ERR_NOT_FOUND) ? given : member;
    const char *parent = arena_printf(self->arena, "%s/store", self->member_dir);
    char name[STORAGE_STORE_NAME_BYTES];
    uint64_t index;
    err e = storage_store_find(&self->fs, parent, UINT64_MAX, &index);
    self->result.store_dir =
        e.code ? given
               : arena_printf(self->arena, "%s/%s", parent, storage_store_name(index, "", name));
    bool began_empty = err_ok(e) && index == 0;
    if (err_ok(e) || err_is(e, ERR_NOT_FOUND))
        e = find_owner(self);
    self->is_unflushed = began_empty && err_is(e, ERR_NOT_FOUND);
    if (!self->is_unflushed)
        return e.code ? refuse_given(self, e) : OK;
    if (self->options->replays_log)
        return OK;
    *self->ret_reason =
        arena_printf(self->arena, "the store in %s is empty; only its log has data", given);
    return e;
}

/* A restore with the same token repeats the member's ID, but not that of its log. An empty store
 * knows nothing but the log's ID. */
static bool is_own_log(struct salvage *self, const struct log_metadata *metadata)
{
    struct store_mark mark;
    bool has_mark = err_ok(store_mark_read(&self->fs, self->result.store_dir, &mark));
    if (self->is_unflushed)
        return has_mark && mark.log_id != 0 && mark.log_id == metadata->log_id;
    return metadata->member_id == self->owner.member_id &&
           (!has_mark || mark.log_id == metadata->log_id);
}

/* The log tells whether the member runs, and how much the store lacks. */
static err look_at_log(struct salvage *self)
{
    const char *dir = self->options->wal_dir;
    const struct wal_log_config config = {
        .fs = &io_fs_real,
        .dir = dir[0] ? dir : arena_printf(self->arena, "%s/wal", self->member_dir),
        .fatal = offline_disk_failed};
    struct wal_log_recovery found;
    struct log_metadata metadata;
    struct wal_fault fault;
    struct bytes head;
    err e = wal_log_lock(&config, &self->log, &head);
    if (err_is(e, ERR_LOCKED) && !self->options->may_run) {
        *self->ret_reason = "the member runs; stop it first, or use etcdctl snapshot save";
        return e;
    }
    if (err_is(e, ERR_ACCESS) && self->options->replays_log)
        return refuse(self, e, "cannot open the write-ahead log in", config.dir);
    if (e.code || wal_log_read(self->log, &found, &fault).code ||
        log_metadata_decode(found.metadata, &metadata).code)
        return OK;
    if (self->is_unflushed)
        self->owner = (struct segment_owner){metadata.cluster_id, metadata.member_id};
    if (is_own_log(self, &metadata))
        self->result.log_index = found.last_index;
    return OK;
}

static err open_store(struct salvage *self)
{
    struct config AUTO(config_done) defaults;
    CHECK(store_settings_load_for_tool(&defaults, 0, NULL, self->ret_reason));
    const struct store_settings settings = store_settings_of(&defaults);
    const struct storage_store_config config = {.fs = &self->fs,
                                                .dir = self->result.store_dir,
                                                .owner = self->owner,
                                                .epoch = &self->epoch,
                                                .completions = &self->completions,
                                                .read_only = true,
                                                .fatal = offline_disk_failed};
    TRY(opened_store_open(&self->store, &config, NULL, &settings, self->arena, self->ret_reason));
    self->result.term = self->store.recovery.frame.term;
    self->result.index = self->store.recovery.frame.index;
    self->result.has_lost_dead_bits = self->store.recovery.marks_refused > 0;
    return OK;
}

static void read_surroundings(struct salvage *self)
{
    struct salvage_result *result = &self->result;
    struct store_mark mark;
    struct history history;
    const char *db = arena_printf(self->arena, "%s/snap/db", self->member_dir);
    result->newer_db = import_db_index(&self->fs, db) > result->index ? db : NULL;
    result->cluster_id = self->owner.cluster_id;
    if (err_ok(store_mark_read(&self->fs, result->store_dir, &mark)) &&
        err_ok(store_history_read(&self->fs, result->store_dir, mark.log_id, &history)))
        result->history_id = history.id;
}

static err replay_log(struct salvage *self)
{
    struct salvage_result *result = &self->result;
    if (result->newer_db) { /* etcd may have applied the entries by other rules */
        *self->ret_reason = arena_printf(self->arena, SALVAGE_NEWER_DB, result->newer_db);
        return ERR_MISMATCH;
    }
    if (!result->log_index || result->log_index < result->index ||
        wal_log_first_index(self->log) > result->index + 1) {
        const char *copy = set_aside_log_copy(self->member_dir, self->arena);
        if (*copy && !*self->options->wal_dir) {
            *self->ret_reason = arena_printf(
                self->arena,
                "a restore has kept this member's write-ahead log apart; add --wal-dir %s", copy);
            return ERR_USAGE;
        }
        *self->ret_reason = arena_printf(self->arena,
                                         "no intact write-ahead log continues the store %s; check "
                                         "--wal-dir, or use another member's directory",
                                         result->store_dir);
        return ERR_MISMATCH;
    }
    while (result->index < result->log_index) {
        err e = log_replay_entry(self->log, ++result->index, LOG_REPLAY_ALL, self->store.state);
        if (e.code)
            return refuse(self, e, "cannot apply the write-ahead log to", result->store_dir);
    }
    (void)wal_log_term(self->log, result->index, &result->term); /* else the store's holds */
    return OK;
}

static err salvage(struct salvage *self)
{
    const char *file = self->options->file;
    if (file && access(file, F_OK) == 0) /* it may be a backup with newer data */
        return refuse(self, ERR_EXISTS, "cannot write", file);
    TRY(find_store(self));
    TRY(look_at_log(self));
    TRY(open_store(self));
    read_surroundings(self);
    if (self->options->replays_log)
        TRY(replay_log(self));
    (void)state_publish(self->store.state);
    state_retire(self->store.state);
    self->result.revision = mvcc_store_revision(self->store.mvcc);
    self->result.has_auth = state_auth(self->store.state).enabled;
    if (!file)
        return OK;
    const struct store_dump dump = {self->store.state, self->result.index, self->result.term,
                                    .is_backup = true};
    err e = store_dump_write(&dump, IO_CWD, file, self->arena);
    if (err_is(e, ERR_CORRUPT))
        return refuse(self, e, "cannot read all of", self->result.store_dir);
    if (err_ok(e))
        e = offline_sync_name(file, self->arena);
    return e.code ? refuse(self, e, "cannot write", file) : OK;
}

err salvage_run(const struct salvage_options *options, struct arena *arena,
                struct salvage_result *ret_result, const char **ret_reason)
{
    struct salvage self = {
        .options = options, .arena = arena, .ret_reason = ret_reason, .fs = io_fs_read_only()};
    epoch_init(&self.epoch);
    mailbox_init(&self.completions, NULL, NULL);
    err e = salvage(&self);
    opened_store_close(&self.store);
    epoch_done(&self.epoch);
    storage_store_free(self.store.storage);
    wal_log_free(self.log);
    if (err_ok(e))
        *ret_result = self.result;
    return e;
}

struct glance {
    const struct salvage_options *options;
    struct arena *arena;
    struct salvage_result *result; /* shared */
};

static int glance_in_child(void *ctx)
{
    const struct glance *self = ctx;
    const char *unused;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* it holds the log's lock */
    return salvage_run(self->options, self->arena, self->result, &unused).code != 0;
}

static struct salvage_glance glance_once(const struct salvage_options *options, struct arena *arena)
{
    struct salvage_result *result = child_share(sizeof(*result));
    const char *unused;
    pid_t child = child_fork(glance_in_child, &(struct glance){options, arena, result});
    if (child > 0)
        (void)child_wait(child, CHILD_NO_TIMEOUT, NULL);
    else
        (void)salvage_run(options, arena, result, &unused);
    const struct salvage_glance found = {.revision = result->revision,
                                         .index = result->index,
                                         .term = result->term,
                                         .cluster_id = result->cluster_id,
                                         .history_id = result->history_id,
                                         .has_auth = result->has_auth,
                                         .has_newer_db = result->newer_db != NULL};
    (void)munmap(result, sizeof(*result));
    return found;
}

struct salvage_glance salvage_glance(const struct salvage_options *options, struct arena *arena)
{
    const struct salvage_glance found = glance_once(
        &(struct salvage_options){options->data_dir, options->wal_dir, NULL, true}, arena);
    return found.revision
               ? found
               : glance_once(&(struct salvage_options){options->data_dir, options->wal_dir,
                                                       .may_run = true},
                             arena);
}
