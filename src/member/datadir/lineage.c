#include "datadir/lineage.h"

#include "base/bug.h"
#include "base/log.h"
#include "datadir/import.h"
#include "datadir/staged_store.h"
#include "state/ids.h"
#include "state/snapshot_load.h"
#include "storage/origin_mark.h"
#include "wal/snap_file.h"

#include <inttypes.h>

#define FIRST_TERM 1

/* A store as a restore has left it. */
struct fresh {
    const char *path;
    uint64_t index; /* 0: the store is no such one */
    uint64_t cluster_id;
    struct origin origin;
};

static err refuse(struct boot *self, const char *store, const char *why, const char **ret_reason)
{
    if (BUG(restored_store_meets_old_log))
        return OK;
    *ret_reason = arena_printf(
        &self->arena,
        "the store %s and the write-ahead log in %s do not belong together: %s. After a restore, "
        "move that log and the data directory away and restore again with the member's --wal-dir; "
        "otherwise set --data-dir and --wal-dir to the directories that this member last ran with",
        store, self->log_dir, why);
    return ERR_MISMATCH;
}

/* A mark that is missing, damaged or another log's is made anew. One that cannot be read may be
 * intact, and must not be replaced. */
static err check_read(struct boot *self, err e, const char *dir, const char **ret_reason)
{
    if (err_ok(e) || err_is(e, ERR_NOT_FOUND) || err_is(e, ERR_CORRUPT) || err_is(e, ERR_MISMATCH))
        return OK;
    return boot_refuse(self, ret_reason, e, "cannot read origin or history in", dir);
}

/* ── What the files prove ───────────────────────────────────────────────────────────────────── */

/* Only a log that reaches back to its beginning proves that no snapshot has replaced the data. */
static struct origin origin_by_log(const struct boot *self)
{
    const struct wal_log_recovery *log = &self->log_recovery;
    if (log->first_index != log->restored_index + 1)
        return ORIGIN_UNKNOWN;
    return !log->restored_index && log->last_index ? origin_empty() : self->log_origin;
}

static struct fresh fresh_store(struct boot *self)
{
    const struct mvcc_frame *frame = &self->store.recovery.frame;
    if (frame->term != FIRST_TERM || frame->revision <= 1)
        return (struct fresh){0};
    return (struct fresh){.path = boot_store_dir(self, self->store_index),
                          .index = frame->index,
                          .cluster_id = self->cluster_id,
                          .origin = {.revision = frame->revision}};
}

/* The cluster that etcd's restore has made at this index; 0: none. The db's own term and members
 * may be those of the cluster before (etcd 3.4). */
static uint64_t restored_cluster(struct boot *self, const struct boot_config *config,
                                 uint64_t index)
{
    const char *path = arena_printf(&self->arena, "%s/member/snap/%016x-%016" PRIx64 ".snap",
                                    config->settings.data_dir, FIRST_TERM, index);
    struct bytes bytes;
    struct raft_snapshot snapshot;
    if (io_map_path(config->fs, IO_CWD, path, &bytes).code)
        return 0;
    const struct raft_id_set *voters = &snapshot.conf_state.voters;
    uint64_t id =
        snap_file_decode(bytes, &snapshot).code ? 0 : cluster_id_of(voters->ids, voters->count);
    io_unmap(config->fs, (void *)(uintptr_t)bytes.data, bytes.len);
    return id;
}

static const char *db_path(struct boot *self, const struct boot_config *config)
{
    return arena_printf(&self->arena, "%s/member/snap/db", config->settings.data_dir);
}

/* v2's `etcdctl backup` keeps the .snap file of an earlier restore. */
static bool has_run_as_backup(const struct boot *self, const struct bolt_file *db)
{
    const struct segment_owner owner = {self->cluster_id, self->member_id};
    return import_is_backups_log(owner) && import_db_lists(db, self->member_id);
}

/* A db that cannot be read is left to the takeover, which says why. */
static struct fresh fresh_db(struct boot *self, const struct boot_config *config)
{
    struct fresh db = {.path = db_path(self, config)};
    struct bytes bytes;
    struct bolt_file file;
    struct snapshot_facts facts;
    if (io_map_path(config->fs, IO_CWD, db.path, &bytes).code)
        return db;
    if (err_ok(bolt_file_open(&file, bytes, NULL)) &&
        err_ok(snapshot_facts_read(&file, &facts, NULL))) {
        db.cluster_id = restored_cluster(self, config, facts.index);
        if (db.cluster_id && err_ok(bolt_file_check(&file, NULL)) &&
            err_ok(origin_of_file(&file, 0, &db.origin)))
            db.index = facts.index;
        if (has_run_as_backup(self, &file))
            db.cluster_id = self->cluster_id;
    }
    io_unmap(config->fs, (void *)(uintptr_t)bytes.data, bytes.len);
    /* etcd 3.4 changes leases and alarms without raising the db's index. */
    if (self->log_recovery.last_index > db.index)
        db.origin.digest = 0;
    return db;
}

/* Whether the log's newest snapshot lies there, received by us or by etcd and not yet in use. */
static bool has_received(struct boot *self, const struct boot_config *config)
{
    uint64_t index = self->log_recovery.snapshot.index;
    const char *path = arena_printf(&self->arena, "%s/member/snap/%016" PRIx64 ".snap.db",
                                    config->settings.data_dir, index);
    bool staged;
    int file;
    if (err_ok(storage_store_there(config->fs, self->store_parent, index, ".staged", &staged)) &&
        staged)
        return true;
    if (io_open(config->fs, IO_CWD, path, IO_READ, 0, &file).code)
        return false;
    io_close(config->fs, file);
    return true;
}

/* A restore without --wal-dir leaves its log in the data directory. */
static bool has_unused_log_inside(struct boot *self, const struct boot_config *config)
{
    struct wal_log_config inside = boot_log_config(self, config);
    struct wal_log *log;
    struct wal_log_recovery found;
    struct wal_fault fault;
    inside.dir = arena_printf(&self->arena, "%s/member/wal", config->settings.data_dir);
    if (!config->settings.wal_dir[0] || wal_log_open(&inside, &log, &found, &fault).code)
        return false;
    wal_log_free(log);
    return found.restored_index && found.last_index == found.restored_index;
}

/* ── Checks ─────────────────────────────────────────────────────────────────────────────────── */

static err check_origin(struct boot *self, const char *store, struct origin origin,
                        const char **ret_reason)
{
    char ours[ORIGIN_TEXT_BYTES], theirs[ORIGIN_TEXT_BYTES];
    struct origin by_log = origin_by_log(self);
    if (!origins_differ(origin, by_log))
        return OK;
    return refuse(self, store,
                  arena_printf(&self->arena, "the store began with %s, the log with %s",
                               origin_describe(origin, ours), origin_describe(by_log, theirs)),
                  ret_reason);
}

static err check_fresh(struct boot *self, const struct boot_config *config,
                       const struct fresh *store, const char **ret_reason)
{
    const struct wal_log_recovery *log = &self->log_recovery;
    TRY(check_origin(self, store->path, store->origin, ret_reason));
    if (store->origin.revision <= 1) /* a founded cluster may have such a store too */
        return OK;
    if (store->cluster_id != self->cluster_id)
        return refuse(self, store->path, "the store was restored for another cluster", ret_reason);
    if (log->first_index != store->index + 1 && !has_received(self, config))
        return refuse(self, store->path,
                      "the store is as a restore has left it, and the log does not begin there",
                      ret_reason);
    if (log->last_index > store->index && has_unused_log_inside(self, config))
        return refuse(self, store->path,
                      "the restore has written its own log to member/wal in the data directory",
                      ret_reason);
    return OK;
}

err lineage_check_mark(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    const char *dir = boot_store_dir(self, self->store_index);
    struct store_mark mark;
    char origin[ORIGIN_TEXT_BYTES];
    err e = store_mark_read(config->fs, dir, &mark);
    /* Without this file, the member learns its history from the others. */
    self->start.history = (struct history){0};
    TRY(check_read(self, store_history_read(config->fs, dir, self->log_id, &self->start.history),
                   dir, ret_reason));
    TRY(check_read(self, e, dir, ret_reason));
    if (e.code || mark.log_id == self->log_id)
        return OK;
    return refuse(self, dir,
                  arena_printf(&self->arena, "the store, which began with %s, has another log",
                               origin_describe(mark.origin, origin)),
                  ret_reason);
}

err lineage_check_contents(struct boot *self, const struct boot_config *config,
                           const char **ret_reason)
{
    const char *dir = boot_store_dir(self, self->store_index);
    struct store_mark mark;
    self->origin = origin_by_log(self);
    err e = self->has_store ? store_mark_read(config->fs, dir, &mark) : ERR_NOT_FOUND;
    TRY(check_read(self, e, dir, ret_reason));
    if (err_ok(e))
        return check_origin(self, dir, mark.origin, ret_reason);
    struct fresh store = self->has_store ? fresh_store(self) : fresh_db(self, config);
    /* A later db shows that etcd has run on the directory since. */
    if (!store.index || import_db_index(config->fs, db_path(self, config)) > store.index)
        return OK;
    if (!self->origin.revision && !self->has_store &&
        self->log_recovery.first_index == store.index + 1)
        self->origin = store.origin;
    return check_fresh(self, config, &store, ret_reason);
}

/* ── The mark ───────────────────────────────────────────────────────────────────────────────── */

static struct origin origin_by_files(struct boot *self)
{
    struct origin origin = origin_by_log(self);
    if (origin.revision)
        return origin;
    if (self->store_index == 0 && self->store.recovery.frame.index)
        return origin_empty();
    return fresh_store(self).origin;
}

err lineage_settle(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    const char *dir = boot_store_dir(self, self->store_index);
    struct store_mark mark = {0};
    err e = store_mark_read(config->fs, dir, &mark);
    TRY(check_read(self, e, dir, ret_reason));
    if (err_is(e, ERR_CORRUPT))
        LOGW("the store's origin file is corrupt; rewriting it", LOG_STR("dir", dir),
             LOG_PROBLEM("repaired"));
    /* Without this file, the member learns them anew. */
    TRY(check_read(self,
                   store_peers_ahead_read(config->fs, dir, self->log_id, &self->start.peers_ahead),
                   dir, ret_reason));
    self->origin = mark.origin.revision ? mark.origin : origin_by_files(self);
    self->start.began_empty =
        self->origin.revision && !origins_differ(self->origin, origin_empty());
    if (err_ok(e) && self->origin.revision == mark.origin.revision)
        return OK;
    /* A member on a full disk must still start. The next start tries again. */
    e = store_mark_write(config->fs, dir, (struct store_mark){self->log_id, self->origin});
    if (e.code)
        LOGW("cannot write the store's origin file; the next start tries again",
             LOG_STR("dir", dir), LOG_ERR(e), LOG_STR("way-out", remedy_of(e)),
             LOG_PROBLEM("disk-error"));
    return OK;
}
