#include "offline/restore.h"

#include "base/check.h"
#include "base/log.h"
#include "base/seed.h"
#include "offline/export.h"
#include "offline/files.h"
#include "offline/snapshot_file.h"
#include "server/founding.h"
#include "state/ids.h"
#include "storage/log.h"
#include "storage/store_build.h"
#include "wal/raft_codec.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#define CONF_STATE_BYTES_MAX 4096
#define TERM                 1

struct restoring {
    const struct restore_options *options;
    struct arena *arena;
    const char **ret_reason;
    struct config config; /* what the checks of a new cluster look at */
    struct founding founding;
    const char *data, *unfinished; /* DATA, DATA/member.restoring */
    const char *wal;               /* where the log is made */
    const char *wal_mark;          /* DATA/member.restoring/wal-dir, which names it */
    bool made_data;                /* DATA was not there before */
    struct snapshot_file file;
    struct buf conf_state; /* raftpb.ConfState */
    struct wal_snapshot log_snapshot;
    struct storage_log_bootstrap log_bootstrap;
    struct storage_log_config log;
};

static err refuse(struct restoring *self, err e, const char *what)
{
    *self->ret_reason = arena_printf(self->arena, "%s: %s", what, err_text(e));
    return e;
}

/* ── Checks ─────────────────────────────────────────────────────────────────────────────────── */

static err check_members(struct restoring *self)
{
    const struct restore_options *options = self->options;
    self->config.name = options->name;
    self->config.initial_cluster = config_list_text(self->arena, options->initial_cluster);
    self->config.initial_cluster_token = options->initial_cluster_token;
    err e = url_list_parse(self->arena, bytes_str(options->advertise_peer_urls),
                           &self->config.advertise_peer_urls, self->ret_reason);
    if (err_ok(e))
        e = founding_of(&self->config, self->arena, &self->founding, self->ret_reason);
    return e;
}

/* A path as other working directories would write it. */
static const char *whole_path(struct restoring *self, const char *path)
{
    char here[PATH_MAX];
    return path[0] == '/' || !getcwd(here, sizeof(here))
               ? path
               : arena_printf(self->arena, "%s/%s", here, path);
}

/* By name: whether the path lies in the folder. */
static bool is_within(struct restoring *self, const char *path, const char *folder)
{
    struct bytes inner = bytes_str(whole_path(self, path)),
                 outer = bytes_str(whole_path(self, folder));
    while (outer.len && outer.data[outer.len - 1] == '/')
        outer.len--;
    return bytes_has_prefix(inner, outer) && inner.data[outer.len] == '/';
}

/* Whether the log's directory holds what an unfinished restore has left. The mark alone does not
 * show that, because the directory may have been given to a member since. */
static bool wal_is_left_over(struct restoring *self)
{
    char text[PATH_MAX];
    size_t len;
    int file;
    if (io_open(&io_fs_real, IO_CWD, self->wal_mark, IO_READ, 0, &file).code)
        return false;
    err e = io_read(&io_fs_real, file, text, sizeof(text), 0, &len);
    io_close(&io_fs_real, file);
    return err_ok(e) &&
           bytes_equal(bytes_of(text, len), bytes_str(whole_path(self, self->options->wal_dir))) &&
           storage_log_is_unused(&self->log, &self->log_bootstrap);
}

/* A directory that is not there, or is empty except for `passed` and lost+found. */
static err check_empty(struct restoring *self, const char *path, const char *what,
                       const char *passed)
{
    int dir;
    struct io_names names AUTO(io_names_done) = {0};
    err e = io_open(offline_fs(), IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    if (err_ok(e)) {
        e = io_list(offline_fs(), dir, &names);
        io_close(offline_fs(), dir);
    }
    bool empty = true;
    for (size_t i = 0; i < names.count; i++)
        empty &= strcmp(names.names[i].text, passed) == 0 ||
                 strcmp(names.names[i].text, OFFLINE_LOST_AND_FOUND) == 0;
    if (err_ok(e) && empty)
        return OK;
    *self->ret_reason =
        arena_printf(self->arena, "%s \"%s\" not empty or could not be read", what, path);
    return e.code ? e : ERR_EXISTS;
}

static err check_snapshot(struct restoring *self)
{
    TRY(snapshot_file_open(&self->file, self->options->snapshot, self->arena, self->ret_reason));
    if (self->options->skip_hash_check)
        return OK;
    return snapshot_file_verify(&self->file, self->arena, self->ret_reason);
}

/* ── Directories ────────────────────────────────────────────────────────────────────────────── */

static err make_dirs(struct restoring *self, const char *path, bool *ret_made)
{
    err e = offline_make_dirs(path, self->arena, ret_made);
    return e.code ? refuse(self, e, arena_printf(self->arena, "mkdir %s", path)) : OK;
}

/* A directory that exists already, such as a mount point, must change hands too. */
static err give_existing(struct restoring *self, const char *path, struct owner owner)
{
    if (!*path || lchown(path, owner.uid, owner.gid) == 0 || errno == ENOENT)
        return OK;
    err e = err_from_errno(errno);
    return refuse(self, e, arena_printf(self->arena, "chown %s", path));
}

static err set_owner(struct restoring *self)
{
    const struct restore_options *options = self->options;
    struct owner owner;
    if (options->owner && *options->owner) {
        if (geteuid() != 0 || owner_parse(options->owner, &owner).code) {
            *self->ret_reason = geteuid() != 0
                                    ? "only root can use --owner"
                                    : "--owner must be a user of /etc/passwd, UID or UID:GID";
            return ERR_USAGE;
        }
    } else if (!owner_choose(whole_path(self, self->data), options->for_service, &owner)) {
        return OK;
    }
    offline_fs_set_owner(owner);
    TRY(give_existing(self, self->data, owner));
    return give_existing(self, options->wal_dir, owner);
}

/* Begins anew where an earlier restore was ended half-way. Its mark goes last: with it the next one
 * knows whose log that is. */
static err prepare_unfinished(struct restoring *self)
{
    bool made;
    TRY(make_dirs(self, self->data, &self->made_data));
    err e = *self->options->wal_dir && wal_is_left_over(self)
                ? offline_empty_dir(IO_CWD, self->wal, 1)
                : OK;
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot empty %s", self->wal));
    e = offline_remove_tree(IO_CWD, self->unfinished, 3);
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot remove %s", self->unfinished));
    return make_dirs(self, arena_printf(self->arena, "%s/store", self->unfinished), &made);
}

/* The mark is durable before the log is made. */
static err mark_wal(struct restoring *self)
{
    int file;
    TRY(io_open(offline_fs(), IO_CWD, self->wal_mark, IO_WRITE | IO_CREATE, 0600, &file));
    err e =
        io_write_bytes(&io_fs_real, file, bytes_str(whole_path(self, self->options->wal_dir)), 0);
    if (err_ok(e))
        e = io_sync(&io_fs_real, file);
    io_close(&io_fs_real, file);
    TRY(e);
    TRY(offline_sync_dir(self->unfinished));
    return offline_sync_dir(self->data);
}

static err prepare_wal(struct restoring *self)
{
    if (!*self->options->wal_dir)
        return OK;
    err e = mark_wal(self);
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot write %s", self->wal_mark));
    /* Its parent; the directory itself comes whole. */
    bool made;
    char *parent = arena_copy_str(self->arena, bytes_str(self->wal));
    char *slash = strrchr(parent, '/');
    if (!slash || slash == parent)
        return OK;
    *slash = 0;
    return make_dirs(self, parent, &made);
}

/* ── A member's copy ────────────────────────────────────────────────────────────────────────── */

/* Of a member's directory: its store, written where all is ours, and gone once it is mapped. */
static err copy_member(struct restoring *self)
{
    const char *db = arena_printf(self->arena, "%s/db", self->unfinished);
    TRY(export_db(self->options->member, db, self->arena, self->ret_reason));
    err e = snapshot_file_open(&self->file, db, self->arena, self->ret_reason);
    (void)io_unlink(&io_fs_real, IO_CWD, db).code;
    return e;
}

/* ── Store and log ──────────────────────────────────────────────────────────────────────────── */

static err put_members(struct restoring *self, struct mvcc_store *store)
{
    const struct membership *members = self->founding.members;
    for (size_t i = 0; i < members->count; i++) {
        char id[ID_TEXT_MAX];
        AUTO(buf_done) struct buf json = {0};
        TRY(member_put_json(&members->members[i], &json));
        TRY(mvcc_store_import_bucket(store, MVCC_BUCKET_MEMBERS,
                                     bytes_str(id_text(members->members[i].id, id)),
                                     buf_bytes(&json)));
    }
    return OK;
}

/* As etcd does it: one change without a key far ahead, and all before it compacted. */
static err bump_revision(struct restoring *self, struct mvcc_store *store)
{
    uint8_t revision[17] = {0};
    uint64_t latest = (uint64_t)mvcc_store_revision(store);
    if (self->options->bump_revision > (uint64_t)INT64_MAX - latest) {
        *self->ret_reason = "--bump-revision is too large";
        return ERR_LIMIT;
    }
    const struct mvcc_import change = {.main = (int64_t)(latest + self->options->bump_revision)};
    bytes_put_be64(revision, (uint64_t)change.main);
    revision[8] = '_';
    TRY(mvcc_store_import(store, &change));
    return mvcc_store_import_bucket(store, MVCC_BUCKET_META, BYTES_LIT("scheduledCompactRev"),
                                    bytes_of(revision, sizeof(revision)));
}

static err fill_store(struct restoring *self, struct storage_build *build)
{
    struct bolt_fault fault = {0};
    err e = storage_build_load(build, &self->file.bolt, true, &fault);
    if (err_is(e, ERR_DISK_FULL) || err_is(e, ERR_READ_ONLY) || err_is(e, ERR_IO))
        return refuse(self, e, arena_printf(self->arena, "cannot write %s", self->unfinished));
    if (e.code) {
        *self->ret_reason = arena_printf(self->arena, "%s holds what is no store of etcd: %s",
                                         self->options->member ? self->options->member->data_dir
                                                               : self->options->snapshot,
                                         fault.what ? fault.what : err_text(e));
        return e;
    }
    struct mvcc_store *store = storage_build_store(build);
    e = put_members(self, store);
    if (err_ok(e) && self->options->bump_revision)
        e = bump_revision(self, store);
    if (err_ok(e))
        e = storage_build_end(build, TERM, buf_bytes(&self->conf_state));
    return e.code && !*self->ret_reason ? refuse(self, e, "cannot write the store") : e;
}

static err make_store(struct restoring *self)
{
    struct storage_build *build;
    const struct storage_build_config config = {
        .fs = offline_fs(),
        .parent = arena_printf(self->arena, "%s/store", self->unfinished),
        .index = self->founding.members->count,
        .owner = {.cluster_id = self->founding.cluster_id, .member_id = self->founding.member_id},
        .seed = seed_new(),
        .fatal = offline_disk_failed};
    err e = storage_build_begin(&config, &build);
    if (e.code)
        return refuse(self, e, "cannot write the store");
    e = fill_store(self, build);
    storage_build_free(build);
    return e;
}

static err make_conf_state(struct restoring *self)
{
    const struct membership *members = self->founding.members;
    struct raft_conf_state conf = {0};
    for (size_t i = 0; i < members->count; i++)
        if (!raft_id_set_add(&conf.voters, members->members[i].id))
            return ERR_LIMIT;
    buf_init(&self->conf_state, CONF_STATE_BYTES_MAX);
    return raft_codec_conf_state_encode(&conf, &self->conf_state);
}

/* A log that begins behind the store's index: the members' entries alone would not lead to what the
 * store holds, and a member that joins later is to be given a snapshot, not them. */
static err plan_log(struct restoring *self)
{
    TRY(make_conf_state(self));
    const struct founding *founding = &self->founding;
    size_t count = founding->members->count;
    self->log_snapshot = (struct wal_snapshot){
        .index = count, .term = TERM, .conf_state = buf_bytes(&self->conf_state)};
    self->log_bootstrap = (struct storage_log_bootstrap){
        .metadata = founding_metadata(founding->member_id, founding->cluster_id, self->arena),
        .state = {.term = TERM, .vote = founding->members->members[0].id, .commit = count},
        .snapshot = &self->log_snapshot};
    self->log = (struct storage_log_config){
        .fs = offline_fs(), .dir = self->wal, .fatal = offline_disk_failed};
    return OK;
}

static err make_log(struct restoring *self)
{
    err e = storage_log_create(&self->log, &self->log_bootstrap);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot write %s", self->wal)) : OK;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

/* All is synced: its name makes it a member's directory. */
static err give_name(struct restoring *self)
{
    const char *member = arena_printf(self->arena, "%s/member", self->data);
    err e = offline_sync_dir(self->unfinished);
    if (err_ok(e))
        e = io_rename(offline_fs(), IO_CWD, self->unfinished, IO_CWD, member);
    if (err_ok(e) && *self->options->wal_dir) /* harmless if the end comes before this */
        e = io_unlink(&io_fs_real, IO_CWD, arena_printf(self->arena, "%s/wal-dir", member));
    if (err_ok(e))
        e = offline_sync_dir(self->data);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot name %s", member)) : OK;
}

static err make_all(struct restoring *self)
{
    TRY(prepare_unfinished(self));
    if (self->options->member)
        TRY(copy_member(self));
    TRY(prepare_wal(self));
    TRY(make_store(self));
    TRY(make_log(self));
    return give_name(self);
}

/* As if nothing had been asked. */
static void discard(struct restoring *self)
{
    if (*self->options->wal_dir && wal_is_left_over(self))
        (void)offline_empty_dir(IO_CWD, self->wal, 1).code;
    (void)offline_remove_tree(IO_CWD, self->unfinished, 3).code;
    if (self->made_data)
        (void)io_rmdir(&io_fs_real, IO_CWD, self->data).code;
}

static err restore(struct restoring *self)
{
    const struct restore_options *options = self->options;
    TRY(check_members(self));
    self->data = *options->data_dir ? options->data_dir
                                    : arena_printf(self->arena, "%s.etcd", options->name);
    self->unfinished = arena_printf(self->arena, "%s/member.restoring", self->data);
    self->wal = *options->wal_dir ? options->wal_dir
                                  : arena_printf(self->arena, "%s/wal", self->unfinished);
    self->wal_mark = arena_printf(self->arena, "%s/wal-dir", self->unfinished);
    TRY(plan_log(self));
    TRY(check_empty(self, self->data, "data-dir", "member.restoring"));
    if (*options->wal_dir && is_within(self, self->unfinished, options->wal_dir)) {
        *self->ret_reason = "--wal-dir is the data directory, or holds it";
        return ERR_USAGE;
    }
    if (*options->wal_dir && !wal_is_left_over(self))
        TRY(check_empty(self, options->wal_dir, "wal-dir", ""));
    if (!options->member)
        TRY(check_snapshot(self));
    TRY(set_owner(self));
    LOGI("restoring snapshot", LOG_STR("path", options->snapshot), LOG_STR("data-dir", self->data));
    err e = make_all(self);
    if (e.code)
        discard(self);
    if (e.code || !options->for_etcd)
        return e;
    const struct export_options etcd = {
        .data_dir = self->data, .wal_dir = options->wal_dir, .remove_store = true};
    return export_run(&etcd, self->arena, self->ret_reason);
}

/* Scripts start the member as soon as they read one of these lines, so all of them come last. */
static void log_restored(const struct restoring *self)
{
    const struct membership *members = self->founding.members;
    for (size_t i = 0; i < members->count; i++)
        LOGI("added member", LOG_HEX("cluster-id", self->founding.cluster_id),
             LOG_HEX("added-peer-id", members->members[i].id));
    if (self->options->bump_revision) {
        LOGI("bumping latest revision", LOG_UINT("bump-amount", self->options->bump_revision));
        LOGI("marking revision compacted");
    }
    LOGI("restored snapshot", LOG_STR("path", self->options->snapshot),
         LOG_STR("data-dir", self->data));
}

err restore_run(const struct restore_options *options, struct arena *arena, const char **ret_reason)
{
    struct restoring self = {.options = options, .arena = arena, .ret_reason = ret_reason};
    *ret_reason = NULL;
    err e = restore(&self);
    if (err_ok(e))
        log_restored(&self);
    if (e.code && !*ret_reason)
        *ret_reason = err_text(e);
    snapshot_file_close(&self.file);
    membership_free(self.founding.members);
    buf_done(&self.conf_state);
    return e;
}
