/* A member that rebuilds its store is not ready before it has applied what its log had
 * committed. Serializable reads would see old values, and be checked by permissions that were
 * revoked since. */
#include "datadir/startup.h"

#include "base/check.h"
#include "base/chronicle.h"
#include "datadir/condemned.h"
#include "datadir/discover.h"
#include "datadir/evidence.h"
#include "datadir/force_jump.h"
#include "datadir/force_mark.h"
#include "datadir/force_new.h"
#include "datadir/forced_out.h"
#include "datadir/join.h"
#include "datadir/log_metadata.h"
#include "datadir/lone_store.h"
#include "datadir/placeholder.h"
#include "datadir/repair_record.h"
#include "datadir/replacement.h"
#include "io/dir.h"
#include "io/marker.h"

/* A replacement takes five. More mean that the files change under the start. */
#define ACTIONS_MAX 8

struct start {
    struct boot *boot;
    struct startup_config config;
    const struct io_fs *fs;
    const char *data_dir;
    struct observation seen;
    uint64_t claimed; /* as observation_make takes it */
    bool has_dirs;
    const char *problem; /* of a refusal that problem_of cannot name */
    const char **reason;
};

/* Gives a failed call on files its reason. */
static err check(struct start *self, err e, const char *what, const char *path)
{
    return e.code ? boot_refuse(self->boot, self->reason, e, what, path) : OK;
}

/* This also syncs the name of a marker that a killed run has written. */
static err make_dirs(struct start *self)
{
    const struct boot *boot = self->boot;
    const char *paths[] = {self->data_dir, boot->member_dir, boot->store_parent};
    if (self->seen.facts.log == PART_ABSENT && self->config.config->wal_dir[0])
        TRY(check(self, io_dir_make(self->fs, boot->log_dir),
                  "cannot write to WAL directory:", boot->log_dir));
    for (size_t i = 0; i < 3 && !self->has_dirs; i++)
        TRY(check(self, io_dir_make(self->fs, paths[i]),
                  "cannot access data directory:", paths[i]));
    repair_record_migrate(self->fs, self->data_dir);
    self->has_dirs = true;
    return OK;
}

static err record_repair(struct start *self, const char *evidence)
{
    return check(self, repair_record_write(self->fs, self->data_dir, self->config.now_s, evidence),
                 "cannot write " REPAIR_RECORD_NAME " in", self->boot->member_dir);
}

/* ── A new log ──────────────────────────────────────────────────────────────────────────────── */

static err create_log(struct start *self, struct log_metadata metadata,
                      struct wal_log_bootstrap contents, const struct membership *members)
{
    struct boot *boot = self->boot;
    const struct wal_log_config log = boot_log_config(boot, &self->config.boot);
    membership_free(boot->initial);
    boot->initial = membership_versioned(members, members->version);
    boot->is_new = true;
    if (self->seen.facts.log != PART_ABSENT) /* a successor was killed before it wrote its mark */
        return OK;
    metadata.log_id = log_id_new(self->config.boot.seed);
    contents.metadata = log_metadata_encode(&metadata, &boot->arena);
    return check(self, wal_log_create(&log, &contents), "cannot write to WAL directory:", log.dir);
}

/* As in etcd, the log starts with one committed configuration change for each member. */
static err bootstrap(struct start *self)
{
    const struct founding *founding = &self->seen.founding;
    size_t count = founding->members->count;
    struct raft_entry *entries;
    *self->reason = "--initial-cluster: a member's URLs are too long; list fewer of them";
    TRY(founding_entries(founding->members, &self->boot->arena, &entries));
    const struct log_metadata metadata = {.member_id = founding->member_id,
                                          .cluster_id = founding->cluster_id,
                                          .origin = origin_empty()};
    const struct wal_log_bootstrap contents = {
        .entries = entries, .entry_count = count, .state = {.term = 1, .commit = count}};
    return create_log(self, metadata, contents, founding->members);
}

static err join(struct start *self)
{
    const struct survey_answer *answer = self->seen.joins;
    const struct log_metadata metadata = {.member_id = self->seen.listed_id,
                                          .cluster_id = answer->result.cluster_id,
                                          .origin = answer->result.origin};
    return create_log(self, metadata, (struct wal_log_bootstrap){0}, answer->members);
}

static err rejoin(struct start *self)
{
    TRY(replacement_add(self->config.replacement, &self->seen, self->reason));
    TRY(record_repair(self,
                      evidence_path(&self->boot->arena, self->data_dir, self->seen.mark.old_id)));
    TRY(join(self));
    return replacement_note(self->config.replacement, REPLACEMENT_JOINED, &self->seen,
                            self->reason);
}

/* ── A log that is there ────────────────────────────────────────────────────────────────────── */

static const char *damaged_store_path(struct boot *boot)
{
    return arena_printf(&boot->arena, "%s" CONDEMNED_EVIDENCE_SUFFIX,
                        boot_store_dir(boot, boot->store_index));
}

/* First the damaged store goes, so that etcd's db is considered. Then an empty one is made. */
static err rebuild(struct start *self)
{
    struct boot *boot = self->boot;
    const char *dir = boot_store_dir(boot, boot->store_index);
    if (!boot->has_store)
        return check(self, io_dir_make(self->fs, dir), "cannot create the store", dir);
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN, "rebuilding the store from the write-ahead log",
              LOG_STR("cause", self->seen.cause.reason), LOG_PROBLEM("damaged"));
    boot->evidence = damaged_store_path(boot);
    boot_close_store(boot, &self->config.boot);
    return check(self, condemned_keep(self->fs, boot->store_parent, boot->store_index),
                 "cannot move", dir);
}

static err run(struct start *self)
{
    struct boot *boot = self->boot;
    const struct config *settings = self->config.config;
    const struct boot_config *files = &self->config.boot;
    if (!boot->is_new)
        discover_skip(settings);
    TRY(boot_prepare(boot, files, self->reason));
    if (settings->snap_db_placeholder)
        TRY(check(self, placeholder_ensure(self->fs, boot->member_dir),
                  "--snap-db-placeholder: cannot write snap/db in", boot->member_dir));
    force_jump_log(boot, self->fs);
    if (settings->force_new_cluster && !boot->is_new) {
        TRY(boot_force_new_cluster(boot, files, self->reason));
        TRY(check(self, marker_remove(self->fs, boot->member_dir, FORCED_OUT_NAME),
                  "cannot remove " FORCED_OUT_NAME " in", boot->member_dir));
    }
    enum start_marker marker = self->seen.facts.marker;
    boot->start.is_rolled_back = marker == MARKER_DOUBTED && !settings->force_new_cluster;
    /* Only now has a forced member left the others for good. */
    if (settings->force_new_cluster && (marker == MARKER_DOUBTED || marker == MARKER_LOST))
        TRY(check(self, replacement_mark_remove(self->fs, self->data_dir),
                  "cannot remove " REPLACEMENT_MARK_NAME " in", boot->member_dir));
    if (boot->start.history.is_fenced && !self->config.is_tool)
        LOGE("this member was found to be an older copy, and still does not lead",
             LOG_HEX("local-member-id", boot->member_id), LOG_STR("way-out", REMEDY_FENCED),
             LOG_PROBLEM("reverted-founder"));
    if (!self->config.is_tool)
        TRY(force_mark_set(boot, files, settings->force_new_cluster, self->reason));
    return boot_fill_start(boot, self->reason);
}

static err run_unless_lone(struct start *self)
{
    err e = lone_store_check(&self->seen, self->reason);
    if (err_is(e, ERR_MISMATCH))
        self->problem = PROBLEM_ID("single-member");
    return e.code ? e : run(self);
}

static err jump(struct start *self)
{
    TRY(boot_prepare(self->boot, &self->config.boot, self->reason));
    return force_jump_run(self->boot, &self->config.boot, self->config.config->force_bump,
                          self->reason);
}

/* The damaged store stays in its place until its successor is installed (condemned.h). */
static err resync(struct start *self)
{
    struct boot *boot = self->boot;
    const struct survey_answer *newest = self->seen.survey.newest;
    const char *dir = boot_store_dir(boot, boot->store_index);
    if (boot->has_store && !condemned_is_marked(self->fs, dir)) {
        TRY(check(self, condemned_mark(self->fs, dir, &boot->store.fault), "cannot write to", dir));
        TRY(record_repair(self, damaged_store_path(boot)));
    }
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN,
              "this member has no usable store; it asks the leader for a new one",
              LOG_STR("cause", self->seen.cause.reason), LOG_PROBLEM("damaged"));
    if (newest)
        boot->initial = membership_versioned(newest->members, newest->members->version);
    boot->origin = boot_known_origin(boot);
    boot->start = (struct replica_start){.lacks_store = true,
                                         .history = boot->start.history,
                                         .hard_state = boot->log_recovery.state,
                                         .applied_index = boot->log_recovery.snapshot.index,
                                         .applied_term = boot->log_recovery.snapshot.term};
    return run(self);
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static err act(struct start *self)
{
    struct observation *seen = &self->seen;
    enum start_action action = seen->decision.action;
    CHECK(start_action_is_legal(action, seen->facts));
    self->claimed = action == START_CLAIM ? seen->fingerprint : 0;
    if (action != START_REFUSE && action != START_WAIT && action != START_DISCOVER &&
        action != START_CLAIM)
        TRY(make_dirs(self));
    switch (action) {
    case START_RUN:
        return run_unless_lone(self);
    case START_RESYNC:
        return resync(self);
    case START_DISCOVER:
        self->config.replacement = NULL; /* a start that waited would register a second time */
        return discover_cluster(self->config.config, &self->boot->arena, &self->config.config,
                                self->reason);
    case START_BOOTSTRAP:
        return bootstrap(self);
    case START_JOIN:
        return join(self);
    case START_TAKE_OVER:
        self->boot->imported_from = seen->import.path;
        boot_close_store(self->boot, &self->config.boot);
        return import_run(&seen->import, self->reason);
    case START_INSTALL:
        return boot_install(self->boot, &self->config.boot, self->reason);
    case START_JUMP:
        return jump(self);
    case START_REBUILD:
        return rebuild(self);
    case START_CLAIM: /* it takes seconds, so the files are checked again before they are moved */
        boot_close_log(self->boot);
        return replacement_claim(self->config.replacement, seen, self->reason);
    case START_QUARANTINE:
        return replacement_quarantine(self->config.replacement, seen, self->reason);
    case START_REJOIN:
        return rejoin(self);
    case START_REFUSE:
    case START_WAIT:
    case START_SURVEY:
        break;
    }
    if (action == START_REFUSE && seen->objection.error.code && seen->facts.peers != PEERS_UNASKED)
        self->boot->remedy = join_advise(&seen->survey, seen->objection.error);
    return observation_explain(seen, self->reason);
}

/* Names a failed start as the doctor does (doctor/preview.c). */
static const char *problem_of(const struct observation *seen, err e)
{
    enum start_peers peers = seen->facts.peers;
    if (seen->decision.action == START_DISCOVER || seen->has_failed_discovery)
        return PROBLEM_ID("discovery");
    if (seen->is_forced_out)
        return PROBLEM_ID("forced-out");
    if (err_is(e, ERR_ACCESS) || err_is(e, ERR_READ_ONLY))
        return PROBLEM_ID("owner");
    if (err_is(e, ERR_DISK_FULL))
        return PROBLEM_ID("disk-full");
    if (seen->decision.action != START_REFUSE || !observation_is_empty(seen) ||
        peers == PEERS_UNASKED)
        return NULL;
    return PROBLEM_ID(peers == PEERS_KNOWN ? "lost-data" : "join");
}

err startup_open(struct boot *self, const struct startup_config *config, const char **ret_reason)
{
    struct start start = {self, *config, config->boot.fs, config->config->data_dir,
                          .reason = ret_reason};
    struct observation *seen = &start.seen;
    boot_init(self, &config->boot);
    TRY(check(&start, storage_store_finish_moves(start.fs, self->store_parent),
              "cannot move a store in", self->store_parent));
    for (unsigned i = 0; i < ACTIONS_MAX; i++) {
        observation_make(seen, self, &start.config, start.claimed);
        self->cause = seen->cause.reason;
        if (config->replacement)
            config->replacement->facts.is_empty = observation_is_empty(seen);
        err e = act(&start);
        enum start_action action = seen->decision.action;
        bool runs = action == START_RUN || action == START_RESYNC;
        if (err_is(e, ERR_AGAIN) && (action == START_REFUSE || action == START_DISCOVER))
            e = ERR_UNREACHABLE; /* a name server has failed, and etcd does not wait for it */
        if (runs && config->replacement)
            replacement_opened(config->replacement, seen);
        self->problem = e.code ? start.problem ?: problem_of(seen, e) : NULL;
        observation_done(seen);
        if (runs || e.code)
            return e;
    }
    return check(&start, ERR_IO, "files keep changing in", start.data_dir);
}

bool startup_log_is_locked(const struct io_fs *fs, const char *log_dir)
{
    struct wal_log *log = NULL;
    struct bytes unused;
    err e = wal_log_lock(&(struct wal_log_config){.fs = fs, .dir = log_dir}, &log, &unused);
    wal_log_free(log);
    return err_is(e, ERR_LOCKED);
}
