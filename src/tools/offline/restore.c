#include "offline/restore.h"

#include "auth/v2_keys.h"
#include "base/check.h"
#include "base/log.h"
#include "base/seed.h"
#include "datadir/evidence.h"
#include "datadir/placeholder.h"
#include "datadir/remedy.h"
#include "datadir/repair_record.h"
#include "datadir/restored.h"
#include "datadir/startup.h"
#include "io/dir.h"
#include "io/disk.h"
#include "io/path.h"
#include "offline/export.h"
#include "offline/files.h"
#include "offline/kept_changes.h"
#include "offline/rewrite.h"
#include "offline/salvage.h"
#include "offline/set_aside.h"
#include "offline/snapshot_file.h"
#include "state/default_bump.h"
#include "state/ids.h"
#include "state/snapshot_load.h"
#include "storage/disk_need.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/param.h>
#include <unistd.h>

#define ID_DIGITS    16
#define MEMBER_DEPTH 3 /* member/store/INDEX */

struct restoring {
    const struct restore_options *options;
    struct arena *arena;
    const char **ret_reason;
    struct config config; /* what the checks of a new cluster look at */
    struct founding founding;
    const char *data, *unfinished; /* DATA, DATA/member.restoring */
    const char *wal;               /* where the log is made */
    const char *wal_apart;         /* --wal-dir; "" if the log lies within DATA/member */
    const char *wal_mark;          /* DATA/member.restoring/wal-dir, which names it */
    bool sets_aside;
    struct set_aside aside;
    bool has_name;  /* DATA/member is the restored one */
    bool made_data; /* DATA was not there before */
    struct snapshot_file file;
    struct restored restored;
    struct wal_log_config log;
};

static err refuse(struct restoring *self, err e, const char *what)
{
    *self->ret_reason = arena_printf(self->arena, "%s: %s", what, err_text(e));
    return e;
}

/* ── Checks ─────────────────────────────────────────────────────────────────────────────────── */

const char *restore_token(const struct restore_options *options, struct arena *arena)
{
    struct cluster_list list;
    const char *unused, *cluster = config_list_text(arena, options->initial_cluster);
    bool is_default_member =
        err_ok(cluster_list_parse(arena, cluster, &list, &unused)) && list.count == 1 &&
        strcmp(url_list_join(arena, &list.members[0].peer_urls), RESTORE_DEFAULT_PEER_URL) == 0;
    return arena_printf(arena, "%s%s", options->initial_cluster_token,
                        options->has_default_bump && !is_default_member ? "-bumped" : "");
}

static err check_members(struct restoring *self)
{
    const struct restore_options *options = self->options;
    self->config.name = options->name;
    self->config.initial_cluster = config_list_text(self->arena, options->initial_cluster);
    self->config.initial_cluster_token = restore_token(options, self->arena);
    err e = url_list_parse(self->arena, bytes_str(options->advertise_peer_urls),
                           &self->config.advertise_peer_urls, self->ret_reason);
    if (err_ok(e))
        e = founding_of(&self->config, self->arena, &self->founding, self->ret_reason);
    return e;
}

/* By name: the rest of a path that lies in the folder, else NULL. */
static const char *path_within(struct restoring *self, const char *path, const char *folder)
{
    const char *inner = io_path_plain(path, self->arena),
               *outer = io_path_plain(folder, self->arena);
    size_t len = strlen(outer);
    return strncmp(inner, outer, len) == 0 && inner[len] == '/' ? inner + len + 1 : NULL;
}

/* The mark names the log's directory and, in ID_DIGITS, the log that is made there. */
static struct bytes mark_text(struct restoring *self, uint64_t log_id)
{
    return bytes_str(arena_printf(self->arena, "%016" PRIx64 " %s", log_id,
                                  io_path_absolute(self->wal_apart, self->arena)));
}

/* Whether the directory holds no log yet, or the one with this id as a restore has made it. */
static bool wal_is_unused(struct restoring *self, uint64_t log_id)
{
    struct wal_log *log;
    struct wal_log_recovery found;
    struct wal_fault fault;
    struct log_metadata metadata;
    struct wal_log_bootstrap made = restored_log(&self->restored);
    if (wal_log_open(&self->log, &log, &found, &fault).code)
        return wal_log_is_unused(&self->log, &made);
    made = (struct wal_log_bootstrap){
        .metadata = found.metadata, .state = found.state, .snapshot = &found.snapshot};
    bool is_unused = err_ok(log_metadata_decode(found.metadata, &metadata)) &&
                     metadata.log_id == log_id && wal_log_is_unused(&self->log, &made);
    wal_log_free(log);
    return is_unused;
}

/* Whether the log's directory holds what an unfinished restore has left. The mark alone does not
 * show that, because the directory may have been given to a member since. */
static bool wal_is_left_over(struct restoring *self)
{
    char text[ID_DIGITS + 1 + PATH_MAX];
    size_t len;
    uint64_t log_id;
    int file;
    if (io_open(&io_fs_real, IO_CWD, self->wal_mark, IO_READ, 0, &file).code)
        return false;
    err e = io_read(&io_fs_real, file, text, sizeof(text), 0, &len);
    io_close(&io_fs_real, file);
    return err_ok(e) && len > ID_DIGITS && err_ok(id_parse(bytes_of(text, ID_DIGITS), &log_id)) &&
           bytes_equal(bytes_of(text, len), mark_text(self, log_id)) && wal_is_unused(self, log_id);
}

/* What mkfs and earlier repairs and restores leave beside a member's files. */
static bool is_harmless(const char *name)
{
    return strcmp(name, OFFLINE_LOST_AND_FOUND) == 0 || strcmp(name, REPAIR_RECORD_NAME) == 0 ||
           strcmp(name, EVIDENCE_FOLDER) == 0 || strcmp(name, SET_ASIDE_FOLDER) == 0 ||
           strcmp(name, FORCE_COPIES_FOLDER) == 0;
}

/* A directory that is not there, or is empty except for `passed`, harmless names and the log's
 * directory, which is checked by itself. */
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
    const char *wal = *self->wal_apart ? path_within(self, self->wal_apart, path) : NULL;
    bool empty = true;
    for (size_t i = 0; i < names.count; i++)
        empty &= strcmp(names.names[i].text, passed) == 0 ||
                 (self->sets_aside && strcmp(names.names[i].text, "member") == 0) ||
                 (wal && strcmp(names.names[i].text, wal) == 0) || is_harmless(names.names[i].text);
    if (err_ok(e) && empty)
        return OK;
    *self->ret_reason =
        arena_printf(self->arena, "%s \"%s\" not empty or could not be read", what, path);
    return e.code ? e : ERR_EXISTS;
}

bool restore_finds_member(const char *data_dir, struct arena *arena)
{
    return access(arena_printf(arena, "%s/member", data_dir), F_OK) == 0 ||
           access(arena_printf(arena, "%s/member.restoring", data_dir), F_OK) == 0;
}

static err check_snapshot(struct restoring *self)
{
    TRY(snapshot_file_open(&self->file, self->options->snapshot, self->arena, self->ret_reason));
    struct snapshot_facts facts;
    if (err_ok(snapshot_facts_read(&self->file.bolt, &facts, NULL)) && facts.is_too_new) {
        *self->ret_reason = REMEDY_TOO_NEW;
        return ERR_UNSUPPORTED;
    }
    if (self->options->skip_hash_check)
        return OK;
    return snapshot_file_verify(&self->file, self->arena, self->ret_reason);
}

/* etcd may have run there, also on an exported store. But beside a store, snap/db may be stale. */
static struct restore_replaced read_replaced(const struct restoring *self)
{
    AUTO(snapshot_file_close) struct snapshot_file db = {0};
    struct arena *arena = self->arena;
    struct salvage_options options = {0};
    int64_t etcds = 0;
    const char *unused;
    options.data_dir = set_aside_last_used(&self->aside, &options.wal_dir);
    if (!options.data_dir)
        return (struct restore_replaced){0};
    const struct salvage_glance ours = salvage_glance(&options, arena);
    const char *path = arena_printf(arena, "%s/snap/db", options.data_dir);
    bool has_read_db = err_ok(snapshot_file_glance(&db, path, arena, &unused)) &&
                       err_ok(snapshot_file_revision(&db, &etcds));
    bool has_store = access(arena_printf(arena, "%s/store", options.data_dir), F_OK) == 0;
    bool is_etcds = has_read_db && (!ours.revision || ours.has_newer_db);
    return (struct restore_replaced){.revision = MAX(ours.revision, etcds),
                                     .is_unreadable = has_store ? !ours.revision : !has_read_db,
                                     .has_auth =
                                         is_etcds ? snapshot_has_auth(&db.bolt) : ours.has_auth};
}

static err check_auth(struct restoring *self, struct restore_replaced replaced)
{
    if (!replaced.has_auth || self->options->may_disable_auth ||
        snapshot_has_auth(&self->file.bolt))
        return OK;
    *self->ret_reason =
        "this host's data has authentication on, and the snapshot has it off, so any client could "
        "read and change all keys; nothing was changed. Restore a newer snapshot. Or add "
        "--disable-auth, and run `etcdctl auth enable` before clients can connect";
    return ERR_USAGE;
}

/* Clients may have seen every revision of the data that is replaced. */
static err check_bump(struct restoring *self, struct restore_replaced replaced)
{
    const struct restore_options *options = self->options;
    int64_t saved;
    if (!options->bump_revision || snapshot_file_revision(&self->file, &saved).code)
        return OK;
    if (replaced.revision > saved &&
        (uint64_t)(replaced.revision - saved) >= options->bump_revision)
        replaced.sufficient_bump = default_bump_passing(saved, replaced.revision);
    if (options->ret_replaced)
        *options->ret_replaced = replaced;
    if (!replaced.sufficient_bump || !options->has_default_bump)
        return OK;
    *self->ret_reason = arena_printf(self->arena,
                                     "this host's data has reached revision %" PRId64
                                     ", and the restore would begin at %" PRId64
                                     ", so revisions would be given out twice; nothing was changed",
                                     replaced.revision, saved + DEFAULT_BUMP);
    return ERR_LIMIT;
}

static err check_replaced(struct restoring *self)
{
    if (!self->sets_aside)
        return OK;
    const struct restore_replaced replaced = read_replaced(self);
    TRY(check_auth(self, replaced));
    return check_bump(self, replaced);
}

/* The restore itself finds out by trying, because this estimate errs on the high side. */
static err check_ahead(struct restoring *self)
{
    struct io_disk disk;
    uint64_t needed = storage_disk_need(self->file.bytes, 0, false) + storage_disk_reserve(0);
    TRY(check_replaced(self));
    if (self->sets_aside && *self->wal_apart)
        needed += offline_tree_bytes(self->wal_apart, 1, self->arena);
    if (io_disk_of_path(self->data, &disk).code || disk.free_bytes >= needed)
        return OK;
    *self->ret_reason = arena_printf(self->arena,
                                     "the restore needs about %" PRIu64
                                     " MiB of disk space in %s, and %" PRIu64 " MiB are free",
                                     (needed >> 20) + 1, self->data, disk.free_bytes >> 20);
    return ERR_DISK_FULL;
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
    } else if (!owner_choose(io_path_absolute(self->data, self->arena), options->for_service,
                             &owner)) {
        return OK;
    }
    offline_fs_set_owner(owner);
    TRY(give_existing(self, self->data, owner));
    return give_existing(self, self->wal_apart, owner);
}

/* Begins anew where an earlier restore was ended half-way. Its mark goes last: with it the next one
 * knows whose log that is. */
static err prepare_unfinished(struct restoring *self)
{
    bool made;
    TRY(make_dirs(self, self->data, &self->made_data));
    err e =
        *self->wal_apart && wal_is_left_over(self) ? offline_empty_dir(IO_CWD, self->wal, 1) : OK;
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot empty %s", self->wal));
    e = offline_empty_dir(IO_CWD, self->unfinished, MEMBER_DEPTH + 1);
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot empty %s", self->unfinished));
    return make_dirs(self, self->unfinished, &made);
}

/* The mark is durable before the log is made. */
static err mark_wal(struct restoring *self)
{
    int file;
    TRY(io_open(offline_fs(), IO_CWD, self->wal_mark, IO_WRITE | IO_CREATE, 0600, &file));
    err e = io_write_bytes(&io_fs_real, file, mark_text(self, self->restored.metadata.log_id), 0);
    if (err_ok(e))
        e = io_sync(&io_fs_real, file);
    io_close(&io_fs_real, file);
    TRY(e);
    TRY(offline_sync_dir(self->unfinished));
    return offline_sync_dir(self->data);
}

static err prepare_wal(struct restoring *self)
{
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
static err copy_member(struct restoring *self, const struct export_options *member)
{
    const char *db = arena_printf(self->arena, "%s/db", self->unfinished);
    TRY(export_db(member, db, self->arena, self->ret_reason));
    err e = snapshot_file_open(&self->file, db, self->arena, self->ret_reason);
    (void)io_unlink(&io_fs_real, IO_CWD, db);
    return e;
}

/* A folder that holds anything else may hold newer snapshots. */
bool restore_is_v2_backup(const char *path, struct arena *arena)
{
    const char *unused, *log = arena_printf(arena, "%s/member/wal", path);
    struct restoring looking = {.arena = arena, .ret_reason = &unused, .wal_apart = ""};
    bool has_log = false;
    return err_ok(wal_log_exists(&io_fs_real, log, &has_log)) && has_log &&
           err_ok(check_empty(&looking, path, "backup-dir", "member"));
}

/* Opening a directory changes it, and a backup must stay as it is. */
static err copy_v2_backup(struct restoring *self)
{
    const char *from = arena_printf(self->arena, "%s/member", self->options->snapshot);
    const char *copy = arena_printf(self->arena, "%s/member", self->unfinished);
    err e = offline_copy_tree(from, copy, MEMBER_DEPTH, self->arena);
    if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot copy %s", from));
    const struct export_options member = {
        .data_dir = self->unfinished, .wal_dir = "", .may_take_over = true};
    TRY(copy_member(self, &member));
    return offline_remove_tree(IO_CWD, copy, MEMBER_DEPTH);
}

/* The copy of a running member's folder may be torn, which says nothing about that member. */
static err blame_running(struct restoring *self, err e)
{
    if (e.code && startup_log_is_locked(&io_fs_real, arena_printf(self->arena, "%s/member/wal",
                                                                  self->options->snapshot)))
        *self->ret_reason = arena_printf(
            self->arena, "a member runs in %s; stop it first, or use etcdctl snapshot save",
            self->options->snapshot);
    return e;
}

/* ── Store and log ──────────────────────────────────────────────────────────────────────────── */

static err make_store(struct restoring *self, const char *member, struct bytes key_prefix)
{
    const struct restore_options *options = self->options;
    bool made;
    struct bolt_fault fault = {0};
    struct storage_build_config config = {.fs = offline_fs(),
                                          .parent = arena_printf(self->arena, "%s/store", member),
                                          .seed = seed_new(),
                                          .key_prefix = key_prefix,
                                          .fatal = offline_disk_failed};
    TRY(make_dirs(self, config.parent, &made));
    set_aside_histories(self->data, self->arena, &config.history);
    err e = restored_make_store(&self->restored, config, &self->file.bolt, &fault);
    if (err_is(e, ERR_LIMIT) && options->bump_revision)
        *self->ret_reason =
            "--bump-revision is too large: the revision must stay below 2^63 - 2^40";
    else if (err_is(e, ERR_CORRUPT))
        *self->ret_reason =
            arena_printf(self->arena, "%s holds what is no store of etcd: %s",
                         options->member ? options->member->data_dir : options->snapshot,
                         fault.what ? fault.what : err_text(e));
    else if (e.code)
        return refuse(self, e, arena_printf(self->arena, "cannot write %s", self->unfinished));
    return e;
}

static err make_log(struct restoring *self, const char *dir)
{
    const struct wal_log_bootstrap bootstrap = restored_log(&self->restored);
    struct wal_log_config config = self->log;
    config.dir = dir;
    err e = wal_log_create(&config, &bootstrap);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot write %s", dir)) : OK;
}

/* ── For etcd ───────────────────────────────────────────────────────────────────────────────── */

static err add_keys(struct restoring *self)
{
    AUTO(kept_changes_done) struct kept_changes changes;
    const struct rewrite_options options = {.data_dir = self->unfinished, .changes = &changes};
    uint64_t before, after;
    TRY(kept_changes_find(&changes, &self->file.bolt, self->restored.bumped_revision));
    return rewrite_run(&options, self->arena, &before, &after, self->ret_reason);
}

/* An export decides what etcd gets besides the keys, and reads only those of the v2 API. So a
 * scratch member without the other keys is exported, and all keys then come from the snapshot. */
static err make_snap(struct restoring *self)
{
    const char *scratch = arena_printf(self->arena, "%s/member", self->unfinished);
    const char *snap = arena_printf(self->arena, "%s/snap", self->unfinished);
    const struct export_options export = {.data_dir = self->unfinished,
                                          .wal_dir = "",
                                          .target = self->options->target,
                                          .whole_cluster = true};
    TRY(make_store(self, scratch, V2_KEYS_PREFIX));
    TRY(make_log(self, arena_printf(self->arena, "%s/wal", scratch)));
    TRY(export_run(&export, self->arena, &(bool){0}, self->ret_reason));
    TRY(add_keys(self));
    err e = io_rename(offline_fs(), IO_CWD, arena_printf(self->arena, "%s/snap", scratch), IO_CWD,
                      snap);
    if (err_ok(e))
        e = offline_remove_tree(IO_CWD, scratch, MEMBER_DEPTH);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot write %s", snap)) : OK;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

/* All is synced: its name makes it a member's directory. */
static err give_name(struct restoring *self)
{
    const char *member = arena_printf(self->arena, "%s/member", self->data);
    err e = offline_sync_dir(self->unfinished);
    if (err_ok(e))
        e = io_rename(offline_fs(), IO_CWD, self->unfinished, IO_CWD, member);
    if (err_ok(e)) {
        e = offline_sync_dir(self->data);
        self->has_name =
            err_ok(e) || io_rename(offline_fs(), IO_CWD, member, IO_CWD, self->unfinished).code;
    }
    if (err_ok(e) && *self->wal_apart) /* harmless if it stays */
        (void)io_unlink(&io_fs_real, IO_CWD, arena_printf(self->arena, "%s/wal-dir", member));
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot name %s", member)) : OK;
}

/* The old member goes as late as it can. */
static err make_all(struct restoring *self)
{
    TRY(prepare_unfinished(self));
    if (self->options->member)
        TRY(copy_member(self, self->options->member));
    else if (!self->file.map)
        TRY(blame_running(self, copy_v2_backup(self)));
    TRY(check_replaced(self));
    TRY(self->options->for_etcd ? make_snap(self) : make_store(self, self->unfinished, BYTES_NONE));
    snapshot_file_close(&self->file); /* a member's copy lies in the directory that is renamed */
    err e = self->options->placeholder ? placeholder_ensure(offline_fs(), self->unfinished) : OK;
    if (e.code)
        return refuse(self, e,
                      arena_printf(self->arena, "cannot write %s/snap/db", self->unfinished));
    if (!*self->wal_apart)
        TRY(make_log(self, self->wal));
    if (self->sets_aside)
        TRY(set_aside_run(&self->aside, self->ret_reason));
    if (*self->wal_apart) {
        TRY(prepare_wal(self));
        TRY(make_log(self, self->wal));
    }
    return give_name(self);
}

/* As if nothing had been asked. But a member that stays set aside must not start empty. */
static void discard(struct restoring *self)
{
    if (self->has_name)
        return;
    if (*self->wal_apart && wal_is_left_over(self))
        (void)offline_empty_dir(IO_CWD, self->wal, 1);
    (void)offline_empty_dir(IO_CWD, self->unfinished, MEMBER_DEPTH + 1);
    if (self->sets_aside && set_aside_revert(&self->aside).code)
        return;
    if (!set_aside_whereabouts(self->data, self->arena))
        (void)io_rmdir(&io_fs_real, IO_CWD, self->unfinished);
    if (self->made_data)
        (void)io_rmdir(&io_fs_real, IO_CWD, self->data);
}

static void report_whereabouts(struct restoring *self)
{
    const char *where = self->aside.folder
                            ? arena_printf(self->arena, SET_ASIDE_WHEREABOUTS, self->aside.folder)
                            : set_aside_whereabouts(self->data, self->arena);
    if (where)
        *self->ret_reason = arena_printf(self->arena, "%s\n%s", *self->ret_reason, where);
}

static err check_set_aside(struct restoring *self, const char *inside)
{
    err e = set_aside_check(&self->aside, inside, self->ret_reason);
    return err_is(e, ERR_LOCKED) && self->options->only_checks ? OK : e;
}

static err check_wal_dir(struct restoring *self, const char *inside)
{
    const char *wal_dir = self->options->wal_dir;
    if (*wal_dir && path_within(self, self->unfinished, wal_dir))
        *self->ret_reason = "--wal-dir is the data directory, or holds it";
    else if (*wal_dir && path_within(self, wal_dir,
                                     arena_printf(self->arena, "%s/" SET_ASIDE_FOLDER, self->data)))
        *self->ret_reason = "--wal-dir lies in " SET_ASIDE_FOLDER
                            "; name the directory that the member starts with";
    else if (self->sets_aside)
        return check_set_aside(self, inside);
    else
        return *self->wal_apart && !wal_is_left_over(self)
                   ? check_empty(self, wal_dir, "wal-dir", "")
                   : OK;
    return ERR_USAGE;
}

/* Returns the log's path within DATA/member; NULL if the log lies apart. */
static const char *name_dirs(struct restoring *self)
{
    const struct restore_options *options = self->options;
    self->data = *options->data_dir ? options->data_dir
                                    : arena_printf(self->arena, "%s.etcd", options->name);
    self->unfinished = arena_printf(self->arena, "%s/member.restoring", self->data);
    const char *inside = *options->wal_dir
                             ? path_within(self, options->wal_dir,
                                           arena_printf(self->arena, "%s/member", self->data))
                             : "wal";
    self->wal_apart = inside ? "" : options->wal_dir;
    self->wal =
        inside ? arena_printf(self->arena, "%s/%s", self->unfinished, inside) : options->wal_dir;
    self->aside = (struct set_aside){self->arena, self->data, self->wal_apart};
    self->wal_mark = arena_printf(self->arena, "%s/wal-dir", self->unfinished);
    self->log =
        (struct wal_log_config){.fs = offline_fs(), .dir = self->wal, .fatal = offline_disk_failed};
    return inside;
}

static err restore(struct restoring *self)
{
    const struct restore_options *options = self->options;
    const char *inside = name_dirs(self);
    TRY(check_members(self));
    TRY(restored_init(&self->restored, &self->founding, options->bump_revision, seed_new(),
                      self->arena));
    TRY(check_empty(self, self->data, "data-dir", "member.restoring"));
    TRY(check_wal_dir(self, inside));
    if (!options->member && !restore_is_v2_backup(options->snapshot, self->arena))
        TRY(check_snapshot(self));
    if (options->only_checks)
        return self->file.map ? check_ahead(self) : OK;
    TRY(set_owner(self));
    LOGI("restoring snapshot", LOG_STR("path", options->snapshot), LOG_STR("data-dir", self->data));
    err e = make_all(self);
    if (e.code)
        discard(self);
    return e;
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
    char origin[ORIGIN_TEXT_BYTES];
    LOGI("restored snapshot", LOG_STR("path", self->options->snapshot),
         LOG_STR("data-dir", self->data),
         LOG_STR("origin", origin_describe(self->restored.metadata.origin, origin)));
}

err restore_run(const struct restore_options *options, struct arena *arena, const char **ret_reason)
{
    struct restoring self = {.options = options,
                             .arena = arena,
                             .ret_reason = ret_reason,
                             .sets_aside = options->sets_aside};
    *ret_reason = NULL;
    err e = restore(&self);
    if (err_ok(e) && !options->only_checks)
        log_restored(&self);
    if (err_ok(e) && options->ret_origin)
        *options->ret_origin = self.restored.metadata.origin;
    if (e.code && !*ret_reason)
        *ret_reason = err_text(e);
    if (e.code)
        report_whereabouts(&self);
    set_aside_done(&self.aside);
    snapshot_file_close(&self.file);
    membership_free(self.founding.members);
    return e;
}

static err set_aside_alone(struct restoring *self)
{
    TRY(check_wal_dir(self, name_dirs(self)));
    if (!restore_finds_member(self->data, self->arena) && !set_aside_finds_log(&self->aside))
        return OK; /* a folder that was named by mistake keeps its owner */
    TRY(set_owner(self));
    TRY(set_aside_run(&self->aside, self->ret_reason));
    err e = offline_remove_tree(IO_CWD, self->unfinished, MEMBER_DEPTH + 1);
    return e.code ? refuse(self, e, arena_printf(self->arena, "cannot remove %s", self->unfinished))
                  : OK;
}

err restore_set_aside(const struct restore_options *options, struct arena *arena,
                      const char **ret_folder, const char **ret_reason)
{
    struct restoring self = {
        .options = options, .arena = arena, .ret_reason = ret_reason, .sets_aside = true};
    err e = set_aside_alone(&self);
    if (e.code)
        (void)set_aside_revert(&self.aside);
    else
        *ret_folder = self.aside.folder;
    set_aside_done(&self.aside);
    return e;
}
