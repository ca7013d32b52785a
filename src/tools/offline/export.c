/* The order: .snap, then db, then the record that makes both count. An etcd that starts after a
 * crash in between finds the older record, for which either db is new enough. If there is no db yet
 * it refuses. */
#include "offline/export.h"

#include "base/check.h"
#include "base/seed.h"
#include "datadir/import.h"
#include "datadir/log_replay.h"
#include "datadir/startup.h"
#include "io/read_only.h"
#include "offline/files.h"
#include "offline/store_dump.h"
#include "raft/codec.h"
#include "state/members_v2.h"
#include "state/request.h"
#include "state/v2_tree.h"
#include "v2/move.h"
#include "wal/snap_file.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <dirent.h>
#include <inttypes.h>

/* A running member may remove or extend a file while it is read. */
#define READ_TRIES 20

struct exporting {
    const struct export_options *options;
    struct arena *arena;
    const char **ret_reason;
    struct config config;
    struct epoch epoch;
    struct io_workers *workers;
    struct mailbox log_completions, store_completions;
    struct boot boot;
    struct io_fs read_only;
    bool is_backup;
    bool is_running; /* the member is, so nothing is written or locked */
    bool booted;
    bool differs; /* from what the log and our store add up to */
    const char *snap_dir, *db_path;
};

static err refuse(struct exporting *self, err e, const char *what)
{
    *self->ret_reason = arena_printf(self->arena, "%s: %s", what, err_text(e));
    return e;
}

/* ── Opening ────────────────────────────────────────────────────────────────────────────────── */

/* The settings that a start looks at, all else as it is by default. */
static err settings(struct exporting *self)
{
    char *args[] = {arena_printf(self->arena, "--data-dir=%s", self->options->data_dir),
                    arena_printf(self->arena, "--wal-dir=%s", self->options->wal_dir)};
    const char *reason = NULL;
    if (store_settings_load_for_tool(&self->config, 2, args, &reason))
        return OK;
    *self->ret_reason = arena_printf(self->arena, "%s", reason ? reason : "bad directory");
    return ERR_USAGE;
}

static err find_store(const struct exporting *self)
{
    uint64_t index;
    return storage_store_find(offline_fs(),
                              arena_printf(self->arena, "%s/member/store", self->options->data_dir),
                              UINT64_MAX, &index);
}

/* A start would begin a new member where there is none. */
static err is_member(struct exporting *self)
{
    err e = find_store(self);
    if (err_ok(e) || self->options->may_take_over)
        return OK;
    struct cluster_version etcds = import_db_version(offline_fs(), self->db_path);
    const char *instead = arena_printf(
        self->arena, ", only etcd's database of cluster version %u.%u, as after an export",
        etcds.major, etcds.minor);
    *self->ret_reason =
        arena_printf(self->arena, "%s holds no member of this server%s", self->options->data_dir,
                     etcds.major && err_is(e, ERR_NOT_FOUND) ? instead : "");
    return e;
}

static bool votes_alone(const struct boot *boot)
{
    const struct raft_id_set *voters = &boot->start.conf.voters;
    return voters->count == 1 && voters->ids[0] == boot->member_id;
}

/* After a crash the store lacks the newest committed entries. They are applied here, in memory,
 * because the etcd that comes next may not understand them all. Every entry of a lone voter is
 * committed. */
static err catch_up(struct exporting *self)
{
    struct boot *boot = &self->boot;
    struct replica_start *start = &boot->start;
    while (start->applied_index <
           (votes_alone(boot) ? start->last_index : start->hard_state.commit)) {
        uint64_t index = ++start->applied_index;
        TRY(log_replay_entry(boot->log, index, LOG_REPLAY_ALL, boot->store.state));
        TRY(wal_log_term(boot->log, index, &start->applied_term));
        start->conf = conf_state_of_members(state_members(boot->store.state));
    }
    return OK;
}

/* May say yes in vain, if a value looks like a key of the v2 API or like the v2 form of a version.
 */
static bool concerns_versions_or_v2(struct bytes entry)
{
    struct wire_field_iter iter = wire_field_iter_of(entry);
    struct wire_field field;
    while (wire_field_iter_next(&iter, &field))
        if (field.number >= ENTRY_FIELD_CLUSTER_VERSION) /* or attributes, or a downgrade */
            return true;
    const struct bytes v2_key = BYTES_LIT("\0v2"), version = BYTES_LIT("/0/version");
    return entry.data && (memmem(entry.data, entry.len, v2_key.data, v2_key.len) ||
                          memmem(entry.data, entry.len, version.data, version.len));
}

static bool may_crash_3_3(const struct raft_entry *entry)
{
    struct wire_field_iter iter = wire_field_iter_of(entry->data);
    struct wire_field first;
    return entry->type != RAFT_ENTRY_NORMAL ||
           (wire_field_iter_next(&iter, &first) && first.number == ENTRY_FIELD_LEASE_CHECKPOINT);
}

/* Entries that are not known to be committed stay in the log for etcd. One of them must not raise
 * the version again, or change a v2 node that other members' exports already show changed. */
static err check_uncommitted(struct exporting *self)
{
    const struct replica_start *start = &self->boot.start;
    for (uint64_t index = start->applied_index + 1; index <= start->last_index; index++) {
        struct raft_entry entry;
        size_t count;
        TRY(wal_log_entries(self->boot.log, index, index + 1, 0, 1, &entry, &count));
        bool is_unfit =
            concerns_versions_or_v2(entry.data) ||
            (cluster_version_is_before_3_4(self->options->target) && may_crash_3_3(&entry));
        raft_entries_unref(&entry, count);
        if (is_unfit) {
            *self->ret_reason =
                "the log ends with changes that an older etcd cannot finish; run the members that "
                "are not yet exported once more and stop them cleanly, or, if they are no "
                "majority, replace this member later";
            return ERR_MISMATCH;
        }
    }
    return OK;
}

static err check_fits_3_3(struct exporting *self)
{
    const struct membership *members = state_members(self->boot.store.state);
    if (membership_voter_count(members) == members->count)
        return OK;
    *self->ret_reason = "etcd 3.3 has no learners; promote or remove them first";
    return ERR_MISMATCH;
}

static err lower_version(struct exporting *self)
{
    struct state *state = self->boot.store.state;
    const struct membership *members = state_members(state);
    struct cluster_version target = self->options->target, now = members->version;
    if (!target.major || cluster_version_compare(now, target) <= 0)
        return OK;
    if (members->count > 1 && !self->options->whole_cluster) {
        *self->ret_reason =
            arena_printf(self->arena,
                         "the cluster has version %u.%u, so etcd %u.%u cannot be one of its %zu "
                         "members; stop all of them and export each with --whole-cluster",
                         now.major, now.minor, target.major, target.minor, members->count);
        return ERR_MISMATCH;
    }
    if (cluster_version_is_before_3_4(target))
        TRY(check_fits_3_3(self));
    TRY(check_uncommitted(self));
    const struct raft_entry entry = {
        .data = request_cluster_version(self->arena, 1, REQUEST_FORM_V3, target)};
    self->differs = true;
    return log_replay_apply(&entry, LOG_REPLAY_ALL, state);
}

static err prepare_state(struct exporting *self)
{
    struct state *state = self->boot.store.state;
    err e = catch_up(self);
    if (e.code)
        return refuse(self, e, "cannot apply the newest entries of the write-ahead log");
    TRY(lower_version(self));
    (void)state_publish(state);
    state_retire(state);
    struct cluster_version version = state_members(state)->version;
    bool copied = false;
    if (version.major && v2_tree_is_served(version))
        TRY(v2_move_back(state_store(state), &copied));
    self->differs |= copied;
    return OK;
}

static err read_running(struct boot *boot, const struct startup_config *config,
                        const char **ret_reason)
{
    AUTO(observation_done) struct observation seen;
    boot_init(boot, &config->boot);
    observation_make(&seen, boot, config, 0);
    if (seen.decision.action != START_RUN)
        return ERR_LOCKED;
    /* The store may have passed the end of the log since that was read. */
    const struct mvcc_frame *frame = &boot->store.recovery.frame;
    boot->start.applied_index = frame->index;
    boot->start.applied_term = frame->term;
    return boot_fill_start(boot, ret_reason);
}

static err open_member(struct exporting *self)
{
    TRY(settings(self));
    TRY(is_member(self));
    epoch_init(&self->epoch);
    mailbox_init(&self->log_completions, NULL, NULL);
    mailbox_init(&self->store_completions, NULL, NULL);
    TRY(io_workers_new(1, &self->workers));
    const struct boot_config boot = {.settings = store_settings_of(&self->config),
                                     .fs = self->is_running ? &self->read_only : offline_fs(),
                                     .epoch = &self->epoch,
                                     .workers = self->workers,
                                     .log_completions = &self->log_completions,
                                     .store_completions = &self->store_completions,
                                     .seed = seed_new(),
                                     .fatal = offline_disk_failed};
    const char *reason = NULL;
    self->booted = true;
    const struct startup_config startup = {
        .config = &self->config, .boot = boot, .is_tool = true, .is_preview = self->is_running};
    err e = self->is_running ? read_running(&self->boot, &startup, &reason)
                             : startup_open(&self->boot, &startup, &reason);
    if (e.code)
        *self->ret_reason = arena_printf(self->arena, "%s", reason ? reason : err_text(e));
    TRY(e);
    return prepare_state(self);
}

static void close_member(struct exporting *self)
{
    io_workers_free(self->workers);
    if (!self->booted)
        return;
    struct storage_store *storage = self->boot.store.storage;
    boot_done(&self->boot);
    epoch_done(&self->epoch);
    storage_store_free(storage);
}

/* ── snap/db ────────────────────────────────────────────────────────────────────────────────── */

static err write_db(struct exporting *self, int dir, const char *name)
{
    const struct store_dump dump = {.state = self->boot.store.state,
                                    .index = self->boot.start.applied_index,
                                    .term = self->boot.start.applied_term,
                                    .is_backup = self->is_backup};
    return store_dump_write(&dump, dir, name, self->arena);
}

/* ── .snap ──────────────────────────────────────────────────────────────────────────────────── */

static err snap_bytes(struct exporting *self, struct buf *out)
{
    AUTO(buf_done) struct buf members = {0};
    struct mvcc_view view;
    mvcc_store_peek(self->boot.store.mvcc, &view);
    TRY(membership_put_v2_store(state_members(self->boot.store.state), &view, &members));
    const struct raft_snapshot snapshot = {.index = self->boot.start.applied_index,
                                           .term = self->boot.start.applied_term,
                                           .conf_state = self->boot.start.conf,
                                           .data = buf_bytes(&members)};
    return snap_file_encode(&snapshot, out);
}

static err write_snap(struct exporting *self, int dir)
{
    AUTO(buf_done) struct buf bytes = {0};
    const char *name = arena_printf(self->arena, "%016" PRIx64 "-%016" PRIx64 ".snap",
                                    self->boot.start.applied_term, self->boot.start.applied_index);
    int file;
    TRY(snap_bytes(self, &bytes));
    TRY(io_open(offline_fs(), dir, "snap.tmp", IO_WRITE | IO_CREATE | IO_TRUNCATE, 0644, &file));
    err e = io_write_bytes(offline_fs(), file, buf_bytes(&bytes), 0);
    if (err_ok(e))
        e = io_sync(offline_fs(), file);
    io_close(offline_fs(), file);
    TRY(e);
    return io_rename(offline_fs(), dir, "snap.tmp", dir, name);
}

/* ── The log's record ───────────────────────────────────────────────────────────────────────── */

static err write_record(struct exporting *self)
{
    const struct replica_start *start = &self->boot.start;
    AUTO(buf_done) struct buf conf = {0};
    if (self->boot.log_recovery.snapshot.index == start->applied_index)
        return OK;
    TRY(raft_codec_conf_state_encode(&start->conf, &conf));
    struct wal_log_batch *batch = wal_log_batch_new(0);
    batch->id = 1;
    batch->term = start->hard_state.term;
    batch->must_sync = batch->has_state = batch->has_snapshot = true;
    batch->state = start->hard_state;
    if (batch->state.commit < start->applied_index)
        batch->state.commit = start->applied_index;
    batch->snapshot = (struct wal_snapshot){
        .index = start->applied_index, .term = start->applied_term, .conf_state = buf_bytes(&conf)};
    wal_log_write_now(self->boot.log, batch, &self->log_completions);
    return OK;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static err write_all(struct exporting *self)
{
    int dir;
    err e = io_mkdir(offline_fs(), IO_CWD, self->snap_dir, 0700);
    if (e.code && !err_is(e, ERR_EXISTS))
        return e;
    TRY(io_open(offline_fs(), IO_CWD, self->snap_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    e = write_snap(self, dir);
    if (err_ok(e))
        e = write_db(self, dir, "db");
    if (err_ok(e))
        e = io_sync_dir(offline_fs(), dir);
    io_close(offline_fs(), dir);
    TRY(e);
    TRY(offline_sync_dir(arena_printf(self->arena, "%s/member", self->options->data_dir)));
    return write_record(self);
}

/* A Windows share refuses to rename a directory with open files, so the store is closed first. The
 * log's lock keeps a member from starting meanwhile. */
static err close_and_set_aside(struct exporting *self)
{
    struct wal_log *log = TAKE(self->boot.log);
    const char *stores = arena_printf(self->arena, "%s/member/store", self->options->data_dir);
    close_member(self);
    err e = storage_store_rename(offline_fs(), stores, self->boot.store_index, "", ".aside");
    wal_log_free(log);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot write %s", stores)) : OK;
}

err export_target_parse(const char *text, struct arena *arena, struct cluster_version *ret_target,
                        const char **ret_reason)
{
    const struct cluster_version oldest = {3, 3};
    struct cluster_version target = {0};
    if (*text && (cluster_version_parse(bytes_str(text), &target).code ||
                  cluster_version_compare(target, oldest) < 0)) {
        *ret_reason = arena_printf(
            arena, "--target-version must be 3.3 or later, written as X.Y; got \"%s\"", text);
        return ERR_USAGE;
    }
    *ret_target = target;
    return OK;
}

static struct exporting *exporting_new(const struct export_options *options, struct arena *arena,
                                       const char **ret_reason)
{
    struct exporting *self = ARENA_NEW(arena, struct exporting);
    self->options = options;
    self->arena = arena;
    self->ret_reason = ret_reason;
    self->snap_dir = arena_printf(arena, "%s/member/snap", options->data_dir);
    self->db_path = arena_printf(arena, "%s/db", self->snap_dir);
    *ret_reason = NULL;
    return self;
}

static err write_backup(struct exporting *self, const char *file)
{
    err e = open_member(self);
    bool is_unread = e.code;
    if (err_ok(e)) {
        e = write_db(self, IO_CWD, file);
        is_unread = err_is(e, ERR_CORRUPT);
        if (e.code)
            (void)refuse(self, e, arena_printf(self->arena, "cannot write %s", file));
    }
    close_member(self);
    config_done(&self->config);
    if (!self->is_running || !is_unread)
        return e;
    /* Only the member itself can tell damage from a file that has changed meanwhile. */
    *self->ret_reason =
        "the running member's files cannot be read as a whole; use etcdctl snapshot save";
    return ERR_LOCKED;
}

err export_db(const struct export_options *options, const char *file, struct arena *arena,
              const char **ret_reason)
{
    err e = ERR_LOCKED;
    for (unsigned tries = 0; tries <= READ_TRIES && err_is(e, ERR_LOCKED); tries++) {
        struct exporting *self = exporting_new(options, arena, ret_reason);
        self->read_only = io_fs_read_only();
        self->is_backup = true;
        self->is_running = tries > 0;
        e = write_backup(self, file);
    }
    if (e.code && !*ret_reason)
        *ret_reason = err_text(e);
    return e;
}

/* Bitnami's image runs etcd as another user even if the container is root's. A member that has run
 * as root has left log files that this user cannot open. */
static err hand_over(struct exporting *self)
{
    const char *member = arena_printf(self->arena, "%s/member", self->options->data_dir);
    err e = offline_give_contents(IO_CWD, member, 2);
    if (err_ok(e) && *self->options->wal_dir)
        e = offline_give_contents(IO_CWD, self->options->wal_dir, 0);
    return e.code ? refuse(self, e, "cannot give root's files to the owner of their folder") : OK;
}

static bool has_only_stores_aside(const struct exporting *self)
{
    DIR *listing = opendir(arena_printf(self->arena, "%s/member/store", self->options->data_dir));
    if (!listing)
        return false;
    size_t aside = 0, others = 0;
    for (const struct dirent *entry; (entry = readdir(listing));) {
        if (strstr(entry->d_name, ".aside"))
            aside++;
        else if (entry->d_name[0] != '.')
            others++;
    }
    (void)closedir(listing);
    return aside && !others;
}

/* An earlier export has given up our store, and its db suits the log and the target. If etcd has
 * run since, only the store that was set aside shows that ours is not simply lost. That is enough
 * for doing nothing, as in a Pod's init container, but not for removing anything. */
static bool is_written_already(const struct exporting *self)
{
    const struct export_options *options = self->options;
    const struct io_fs fs = io_fs_read_only();
    const char *dir = *options->wal_dir
                          ? options->wal_dir
                          : arena_printf(self->arena, "%s/member/wal", options->data_dir);
    struct wal_log *log;
    struct wal_log_recovery found;
    if (!err_is(find_store(self), ERR_NOT_FOUND) ||
        wal_log_open(&(struct wal_log_config){.fs = &fs, .dir = dir}, &log, &found,
                     &(struct wal_fault){0})
            .code)
        return false;
    wal_log_free(log);
    uint64_t index = import_db_index(&fs, self->db_path);
    struct cluster_version version = import_db_version(&fs, self->db_path);
    bool is_untouched = index == found.snapshot.index && index == found.state.commit;
    bool is_etcds =
        index >= found.snapshot.index && !options->remove_store && has_only_stores_aside(self);
    return version.major && (is_untouched || is_etcds) &&
           (!options->target.major || cluster_version_compare(version, options->target) <= 0) &&
           !startup_log_is_locked(offline_fs(), dir);
}

static err write_export(struct exporting *self)
{
    err e = open_member(self);
    if (err_ok(e)) {
        e = write_all(self);
        if (e.code)
            (void)refuse(self, e, arena_printf(self->arena, "cannot write %s", self->snap_dir));
    }
    if (err_ok(e) && self->differs)
        e = close_and_set_aside(self);
    else
        close_member(self);
    config_done(&self->config);
    return e;
}

err export_run(const struct export_options *options, struct arena *arena, bool *ret_is_new,
               const char **ret_reason)
{
    struct exporting *self = exporting_new(options, arena, ret_reason);
    bool is_new = !is_written_already(self);
    err e = is_new ? write_export(self) : OK;
    if (err_ok(e) && options->remove_store) {
        e = offline_remove_tree(IO_CWD, arena_printf(arena, "%s/member/store", options->data_dir),
                                2);
        if (e.code)
            (void)refuse(self, e, "cannot remove this server's store");
    }
    if (err_ok(e))
        e = hand_over(self);
    if (err_ok(e))
        *ret_is_new = is_new;
    if (e.code && !*ret_reason)
        *ret_reason = err_text(e);
    return e;
}
