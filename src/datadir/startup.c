#include "datadir/startup.h"

#include "datadir/discover.h"
#include "datadir/force_mark.h"
#include "datadir/force_new.h"
#include "datadir/founding.h"
#include "datadir/import.h"
#include "datadir/join.h"
#include "datadir/lineage.h"
#include "datadir/log_metadata.h"
#include "datadir/log_replay.h"
#include "datadir/namesake.h"
#include "datadir/placeholder.h"
#include "datadir/remedy.h"
#include "datadir/replacement.h"
#include "wal/start.h"

/* ── Directories ────────────────────────────────────────────────────────────────────────────── */

/* Syncs the parent directory, or a power cut could lose `path` with everything synced inside it. An
 * existing path needs this too: an earlier run may have died between mkdir and the sync. */
static err name_sync(struct boot *self, const struct io_fs *fs, const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *parent = !slash ? "."
                         : slash == path
                             ? "/"
                             : arena_printf(&self->arena, "%.*s", (int)(slash - path), path);
    int dir;
    err e = io_open(fs, IO_CWD, parent, IO_READ | IO_DIRECTORY, 0, &dir);
    if (err_is(e, ERR_ACCESS))
        return OK; /* the operator need not let us read the parent */
    TRY(e);
    e = io_sync_dir(fs, dir);
    io_close(fs, dir);
    return e;
}

static err make_dir(struct boot *self, const struct io_fs *fs, const char *path)
{
    err e = io_mkdir(fs, IO_CWD, path, 0700);
    if (err_ok(e) && self->made_count < BOOT_DIRS_MAX)
        self->made_dirs[self->made_count++] = path;
    else if (e.code && !err_is(e, ERR_EXISTS))
        return e;
    return name_sync(self, fs, path);
}

static bool dir_exists(const struct io_fs *fs, const char *path)
{
    int dir;
    if (io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return false;
    io_close(fs, dir);
    return true;
}

/* Creates missing parent directories. Errors are ignored here, because creating the directory
 * itself then fails and reports them. */
static void make_parents(struct boot *self, const struct io_fs *fs, const char *path)
{
    if (!path[0] || dir_exists(fs, path))
        return;
    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        const char *parent = arena_copy_str(&self->arena, bytes_of(path, (size_t)(slash - path)));
        if (!dir_exists(fs, parent))
            (void)make_dir(self, fs, parent).code;
    }
}

static err make_dirs(struct boot *self, const struct startup_config *config,
                     const char **ret_reason)
{
    const char *data = config->config->data_dir;
    const char *member = arena_printf(&self->arena, "%s/member", data);
    const char *paths[] = {data, member, self->store_parent};
    const char *unfinished = arena_printf(&self->arena, "%s/member.restoring", data);
    if (dir_exists(config->boot.fs, unfinished) && !dir_exists(config->boot.fs, member)) {
        *ret_reason = arena_printf(&self->arena,
                                   "a restore into %s did not finish (%s is there): restore again, "
                                   "or remove it for a new, empty member",
                                   data, unfinished);
        return ERR_CORRUPT;
    }
    make_parents(self, config->boot.fs, data);
    make_parents(self, config->boot.fs, config->config->wal_dir);
    for (size_t i = 0; i < 3; i++) {
        err e = make_dir(self, config->boot.fs, paths[i]);
        int dir;
        if (err_ok(e))
            e = io_open(config->boot.fs, IO_CWD, paths[i], IO_READ | IO_DIRECTORY, 0, &dir);
        if (e.code)
            return boot_refuse(self, ret_reason, e, "cannot access data directory:", paths[i]);
        io_close(config->boot.fs, dir);
    }
    return OK;
}

/* ── A new member ───────────────────────────────────────────────────────────────────────────── */

static err join_begin(struct boot *self, const struct startup_config *config,
                      const struct cluster_list *list, struct join *ret_join)
{
    if (!config->join_wire)
        TRY(io_loop_new(&self->asking));
    *ret_join = (struct join){.wire = config->join_wire,
                              .loop = self->asking,
                              .workers = config->boot.workers,
                              .dialer = config->dialer,
                              .arena = &self->arena,
                              .config = config->config,
                              .list = list};
    return OK;
}

/* Joins a running cluster. */
static err join_members(struct boot *self, const struct startup_config *config,
                        const char **ret_reason)
{
    struct cluster_list list;
    const struct url_list *seeds = config->config->join.count ? &config->config->join : NULL;
    if (!seeds) {
        TRY(cluster_list_parse(&self->arena, config->config->initial_cluster, &list, ret_reason));
        TRY(cluster_list_check(&self->arena, &list, config->config, false, ret_reason));
    }
    *ret_reason = "--initial-cluster-state=existing: no cluster can be asked here";
    if (!config->may_ask)
        return ERR_UNSUPPORTED;
    struct join join;
    TRY(join_begin(self, config, seeds ? NULL : &list, &join));
    join.seeds = seeds;
    return join_existing(&join, &self->initial, &self->member_id, &self->cluster_id,
                         &self->log_origin, ret_reason);
}

static err initial_members(struct boot *self, const struct startup_config *boot,
                           const char **ret_reason)
{
    struct founding founding;
    TRY(founding_of(boot->config, &self->arena, &founding, ret_reason));
    self->initial = founding.members;
    self->member_id = founding.member_id;
    self->cluster_id = founding.cluster_id;
    self->log_origin = origin_empty();
    if (!boot->may_ask || founding.list.count == 1)
        return OK;
    *ret_reason = "out of descriptors";
    struct join join;
    TRY(join_begin(self, boot, &founding.list, &join));
    return join_check_new(&join, self->member_id, ret_reason);
}

/* As in etcd, a new cluster's log starts with one committed configuration change for each member. A
 * member that joins starts with an empty log. */
static err create_log(struct boot *self, const struct startup_config *config, bool joins,
                      const char **ret_reason)
{
    size_t count = joins ? 0 : self->initial->count;
    struct raft_entry *entries = NULL;
    err e = joins ? OK : founding_entries(self->initial, &self->arena, &entries);
    if (e.code) {
        *ret_reason = "--initial-cluster: a member's URLs are too long; list fewer of them";
        return e;
    }
    const struct log_metadata metadata = {.member_id = self->member_id,
                                          .cluster_id = self->cluster_id,
                                          .log_id = log_id_new(config->boot.seed),
                                          .origin = self->log_origin};
    struct wal_log_config log = boot_log_config(self, &config->boot);
    struct wal_log_bootstrap bootstrap = {.metadata = log_metadata_encode(&metadata, &self->arena),
                                          .entries = entries,
                                          .entry_count = count,
                                          .state = {.term = joins ? 0 : 1, .commit = count}};
    e = wal_log_create(&log, &bootstrap);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot write to WAL directory:", log.dir);
    self->is_new = true;
    return OK;
}

static bool has_foreign_store(struct boot *self, const struct startup_config *config)
{
    int file;
    const char *path = arena_printf(&self->arena, "%s/member/snap/db", config->config->data_dir);
    if (io_open(config->boot.fs, IO_CWD, path, IO_READ, 0, &file).code)
        return false;
    io_close(config->boot.fs, file);
    return !placeholder_is_at(config->boot.fs, path);
}

static err refuse_without_log(struct boot *self, const struct startup_config *config,
                              const char **ret_reason)
{
    const char *data = config->config->data_dir;
    const char *inside = arena_printf(&self->arena, "%s/member/wal", data);
    bool is_inside = false;
    (void)wal_log_exists(config->boot.fs, inside, &is_inside).code;
    self->meets_damage &= !is_inside;
    const char *remedy =
        is_inside ? arena_printf(&self->arena,
                                 "a log lies in %s, as after a restore without --wal-dir: move its "
                                 "files to %s, or start without --wal-dir",
                                 inside, self->log_dir)
                  : "set --wal-dir to the folder that this member last ran or was restored with, "
                    "and check that its disk is mounted; if the log is lost, " REMEDY_REPLACE;
    *ret_reason =
        arena_printf(&self->arena, "%s (the store is in %s/member, and %s holds no .wal file); %s",
                     wal_refusal_text(WAL_REFUSAL_STORE_WITHOUT_LOG), data, self->log_dir, remedy);
    return ERR_CORRUPT;
}

/* The cluster has added this member in place of its former self. */
static void adopt_successor(struct boot *self, struct replacement *replacement)
{
    self->initial = TAKE(replacement->members);
    self->member_id = replacement->mark.new_id;
    self->cluster_id = replacement->mark.cluster_id;
    self->log_origin = replacement->origin;
}

static err find_log(struct boot *self, const struct startup_config *config, const char **ret_reason)
{
    const struct config *settings = config->config;
    struct replacement *replacement = config->replacement;
    bool exists, is_successor = replacement && replacement->stage == STAGE_ADDED;
    if (is_successor)
        adopt_successor(self, replacement);
    err e = wal_log_exists(config->boot.fs, self->log_dir, &exists);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot access the WAL directory", self->log_dir);
    if (exists) {
        discover_skip(settings);
        return OK; /* --initial-cluster has had its day */
    }
    if (self->has_store || has_foreign_store(self, config))
        return refuse_without_log(self, config, ret_reason);
    if (is_successor)
        return create_log(self, config, true, ret_reason);
    if (replacement)
        TRY(replacement_found_empty(replacement, settings));
    bool joins = settings->join.count || strcmp(settings->initial_cluster_state, "existing") == 0 ||
                 (replacement && replacement->must_join);
    struct startup_config found = *config;
    if (!settings->join.count)
        TRY(discover_cluster(settings, &self->arena, &found.config, ret_reason));
    TRY(joins ? join_members(self, &found, ret_reason) : initial_members(self, &found, ret_reason));
    return create_log(self, config, joins, ret_reason);
}

/* ── A member that has run before ───────────────────────────────────────────────────────────── */

static err check_learners(struct boot *self, const struct config *config, const char **ret_reason)
{
    const struct membership *members = state_members(self->store.state);
    if (members->count - membership_voter_count(members) <= (size_t)config->max_learners)
        return OK;
    *ret_reason =
        arena_printf(&self->arena,
                     "membership: too many learner members in cluster (the store in %s lists %zu); "
                     "raise --max-learners",
                     self->store_parent, members->count - membership_voter_count(members));
    return ERR_MISMATCH;
}

static err check_namesakes(struct boot *self, const struct startup_config *config,
                           const char **ret_reason)
{
    if (!self->has_store || config->is_tool)
        return OK;
    const struct membership *members = state_members(self->store.state);
    return namesake_check(config->config, self->member_id, members->members, members->count,
                          &self->arena, ret_reason);
}

/* Without a store, the member would rebuild one from the log, whoever has written that. */
static err check_namesakes_in_log(struct boot *self, const struct startup_config *config,
                                  const char **ret_reason)
{
    if (self->has_store || self->is_new || config->is_tool)
        return OK;
    struct membership *members;
    err e = log_replay_members(self->log, &members);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot read the members in", self->log_dir);
    e = namesake_check(config->config, self->member_id, members->members, members->count,
                       &self->arena, ret_reason);
    membership_free(members);
    return e;
}

/* Imports the data that etcd has left in the directory. */
static err take_over(struct boot *self, const struct startup_config *config,
                     const char **ret_reason)
{
    struct storage_build_config build = boot_build_config(self, &config->boot);
    const struct import import = {
        .build = &build,
        .config = config->config,
        .snap_dir = arena_printf(&self->arena, "%s/member/snap", config->config->data_dir),
        .log = self->log,
        .recovery = &self->log_recovery,
        .will_serve = !config->is_tool,
        .has_store = self->has_store,
        .store_index = self->store_index,
        .frame_index = self->store.recovery.frame.index,
        .arena = &self->arena};
    uint64_t index;
    TRY(import_stage(&import, &index, &self->imported_from, ret_reason));
    if (!index) {
        self->imported_from = NULL;
        return OK;
    }
    err e = import_name(&import, index);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot name the store that was taken over in",
                           self->store_parent);
    return boot_open_store(self, &config->boot, index, ret_reason);
}

static err ensure_placeholder(struct boot *self, const struct startup_config *config,
                              const char **ret_reason)
{
    const char *member = arena_printf(&self->arena, "%s/member", config->config->data_dir);
    err e = placeholder_ensure(config->boot.fs, member);
    return e.code ? boot_refuse(self, ret_reason, e,
                                "--snap-db-placeholder: cannot write snap/db in", member)
                  : OK;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static err open_all(struct boot *self, const struct startup_config *config, const char **ret_reason)
{
    const struct boot_config *boot = &config->boot;
    bool forced = config->config->force_new_cluster;
    TRY(make_dirs(self, config, ret_reason));
    if (config->replacement)
        TRY(replacement_resume(config->replacement, self, boot, config->config, ret_reason));
    TRY(boot_find_store(self, boot, ret_reason));
    /* A directory of etcd that cannot be taken over is left to its owner. */
    self->meets_damage = self->has_store || !has_foreign_store(self, config);
    TRY(find_log(self, config, ret_reason));
    TRY(boot_load(self, boot, ret_reason));
    TRY(lineage_check_contents(self, boot, ret_reason));
    TRY(check_namesakes(self, config, ret_reason));
    TRY(take_over(self, config, ret_reason));
    TRY(check_namesakes_in_log(self, config, ret_reason));
    TRY(boot_choose_store(self, boot, ret_reason));
    TRY(check_learners(self, config->config, ret_reason));
    if (forced && !self->is_new)
        TRY(force_mark_check(self, boot, ret_reason));
    TRY(boot_prepare(self, boot, ret_reason));
    if (config->config->snap_db_placeholder)
        TRY(ensure_placeholder(self, config, ret_reason));
    if (forced && !self->is_new)
        TRY(boot_force_new_cluster(self, boot->log_completions, ret_reason));
    if (!config->is_tool)
        TRY(force_mark_set(self, boot, forced, ret_reason));
    TRY(boot_fill_start(self, ret_reason));
    self->meets_damage = false;
    return config->replacement ? replacement_opened(config->replacement, self, boot, ret_reason)
                               : OK;
}

err startup_open(struct boot *self, const struct startup_config *config, const char **ret_reason)
{
    boot_init(self, &config->boot);
    err e = open_all(self, config, ret_reason);
    if (err_is(e, ERR_CORRUPT) && self->meets_damage && config->replacement &&
        replacement_found_damage(config->replacement, self, config->config, *ret_reason))
        e = ERR_AGAIN;
    /* After a failed start, remove the directories that it created, if they are empty. */
    for (unsigned i = self->made_count; e.code && i > 0; i--)
        (void)io_rmdir(config->boot.fs, IO_CWD, self->made_dirs[i - 1]).code;
    return e;
}
