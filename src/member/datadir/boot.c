/* Choices, with their reasons:
 *  - A start reads log and store at the same time. The start then takes only as long as the
 *    slower of the two.
 *  - A resyncing member runs halted on an empty scratch store, without client ports. Its log is
 *    all that votes and acknowledgements need, and the store arrives as any snapshot does. The
 *    scratch store has no users, and a name that every start deletes.
 *  - A member without a store trusts a log that opens, although only the store could show that
 *    the newest file is missing. That takes two faults at once. The leader's first heartbeat
 *    shows lost entries. */
#include "datadir/boot.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/log.h"
#include "base/map_guard.h"
#include "datadir/condemned.h"
#include "datadir/import.h"
#include "datadir/lineage.h"
#include "datadir/log_metadata.h"
#include "datadir/replacement_mark.h"
#include "raft/codec.h"

#include <limits.h>
#include <semaphore.h>

#define LOG_METADATA_OFFSET 24     /* in a segment, at most */
#define SCRATCH_SUFFIX      ".new" /* every start removes such a store */

/* ── The log ────────────────────────────────────────────────────────────────────────────────── */

static err log_refused(struct boot *self, const char *dir, err e, const struct wal_fault *fault,
                       const char **ret_reason)
{
    if (!err_is(e, ERR_CORRUPT) && !fault->what)
        return boot_refuse(self, ret_reason, e, "cannot open the write-ahead log in", dir);
    char name[WAL_NAME_BYTES];
    wal_name_format(fault->segment, name);
    *ret_reason =
        arena_printf(&self->arena,
                     "the write-ahead log %s: %s/%s at offset %llu, after entry %llu: %s; "
                     "check the disk, and " REMEDY_REPLACE,
                     err_is(e, ERR_CORRUPT) ? "is corrupt" : "cannot be read", dir, name,
                     (unsigned long long)fault->offset, (unsigned long long)fault->index,
                     fault->what ? fault->what : "");
    return e;
}

/* A worker reads the log while the store opens, because both take about equally long. */
struct log_reading {
    struct io_job job;
    struct boot *boot;
    struct bytes metadata; /* read ahead of the rest of the log */
    struct wal_fault fault;
    err error;
    bool has_ids;
    sem_t ended;
};

static void log_read_work(struct io_job *job)
{
    struct log_reading *reading = LIST_ENTRY(job, struct log_reading, job);
    struct boot *boot = reading->boot;
    reading->error = wal_log_read(boot->log, &boot->log_recovery, &reading->fault);
    CHECK(sem_post(&reading->ended) == 0);
}

/* Sets the IDs, unless the log's head is damaged. */
static void log_read_begin(struct boot *self, const struct boot_config *config,
                           struct log_reading *reading)
{
    struct log_metadata metadata = {0};
    CHECK(sem_init(&reading->ended, 0, 0) == 0);
    if (config->workers)
        io_workers_post(config->workers, &reading->job);
    else
        log_read_work(&reading->job);
    reading->has_ids =
        reading->metadata.len && err_ok(log_metadata_decode(reading->metadata, &metadata));
    self->member_id = metadata.member_id;
    self->cluster_id = metadata.cluster_id;
    self->log_id = metadata.log_id;
    self->log_origin = metadata.origin;
}

static err log_read_end(struct boot *self, struct log_reading *reading, const char **ret_reason)
{
    while (sem_wait(&reading->ended) != 0)
        ;
    sem_destroy(&reading->ended);
    if (reading->error.code)
        return log_refused(self, self->log_dir, reading->error, &reading->fault, ret_reason);
    if (reading->has_ids && bytes_equal(self->log_recovery.metadata, reading->metadata))
        return OK;
    return boot_refuse(self, ret_reason, ERR_CORRUPT,
                       "cannot read the member's id from the write-ahead log in", self->log_dir);
}

void boot_close_log(struct boot *self)
{
    wal_log_free(TAKE(self->log));
    self->log_recovery = (struct wal_log_recovery){0};
}

/* ── The store ──────────────────────────────────────────────────────────────────────────────── */

void boot_close_store(struct boot *self, const struct boot_config *config)
{
    opened_store_close(&self->store);
    (void)epoch_reclaim(config->epoch, UINT_MAX);
    storage_store_free(self->store.storage);
    self->store = (struct opened_store){0};
}

static err open_store(struct boot *self, const struct boot_config *config, const char *suffix,
                      bool read_only, const char **ret_reason)
{
    const struct storage_store_config store = {
        .fs = config->fs,
        .dir = arena_printf(&self->arena, "%s%s", boot_store_dir(self, self->store_index), suffix),
        .read_only = read_only,
        .owner = {.cluster_id = self->cluster_id, .member_id = self->member_id},
        .epoch = config->epoch,
        .completions = config->store_completions,
        .seed = config->seed,
        .segment_bytes = config->store_segment_bytes,
        .checkpoint_bytes = config->checkpoint_bytes,
        .fatal = config->fatal,
        .fatal_ctx = config->fatal_ctx,
        .now_ns = config->now_ns,
        .now_ctx = config->now_ctx};
    boot_close_store(self, config);
    return opened_store_open(&self->store, &store, &config->tail, &config->settings, &self->arena,
                             ret_reason);
}

static err load_store(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    if (!self->has_store)
        return OK;
    TRY(lineage_check_mark(self, config, ret_reason));
    return open_store(self, config, "", true, ret_reason);
}

/* ── Where raft begins ──────────────────────────────────────────────────────────────────────── */

static err facts_fill(struct boot *self, const struct boot_config *config,
                      struct wal_start_facts *ret_facts)
{
    const struct wal_log_recovery *log = &self->log_recovery;
    const struct mvcc_frame *frame = &self->store.recovery.frame;
    const char *parent = self->store_parent;
    *ret_facts = (struct wal_start_facts){.has_log = true,
                                          .has_store = self->store.state != NULL,
                                          .frame_index = frame->index,
                                          .frame_term = frame->term,
                                          .commit = log->state.commit,
                                          .snapshot_index = log->snapshot.index,
                                          .first_index = log->first_index,
                                          .last_index = log->last_index,
                                          .last_term = log->last_term};
    ret_facts->store_imported =
        frame->index > log->last_index &&
        import_is_frame(config->fs, parent, self->store_index, frame->index);
    /* A store that fails to load may still show that the log has lost its end. */
    ret_facts->has_store |= frame->index > log->last_index && !ret_facts->store_imported;
    ret_facts->has_term_at_frame =
        frame->index && wal_log_term(self->log, frame->index, &ret_facts->term_at_frame).code == 0;
    err e =
        storage_store_there(config->fs, parent, log->snapshot.index, ".staged", &ret_facts->staged);
    return err_is(e, ERR_NOT_FOUND) ? OK : e;
}

err boot_fit(struct boot *self, const struct boot_config *config, struct wal_start *ret_fit,
             const char **ret_reason)
{
    const struct wal_log_recovery *log = &self->log_recovery;
    struct wal_start_facts facts;
    err e = facts_fill(self, config, &facts);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot access the store's directory",
                           self->store_parent);
    struct wal_start start = *ret_fit = wal_start_decide(&facts);
    if (start.action == WAL_START_REFUSE) {
        *ret_reason = arena_printf(
            &self->arena,
            "%s (the store in %s ends with entry %llu; the log in %s goes from %llu to %llu); "
            "check that --data-dir and --wal-dir name this member's own, newest directories and "
            "that their disks are mounted; otherwise " REMEDY_REPLACE,
            wal_refusal_text(start.refusal), self->store_parent,
            (unsigned long long)facts.frame_index, self->log_dir,
            (unsigned long long)facts.first_index, (unsigned long long)facts.last_index);
        return ERR_CORRUPT;
    }
    self->start.applied_index = start.applied;
    self->start.applied_term =
        start.action == WAL_START_SKIP_TO_FRAME ? log->last_term : self->store.recovery.frame.term;
    self->start.skip_until = start.skip_apply;
    self->start.hard_state = log->state;
    self->start.hard_state.commit = start.commit;
    return OK;
}

err boot_fill_start(struct boot *self, const char **ret_reason)
{
    const struct wal_log_recovery *log = &self->log_recovery;
    struct replica_start *start = &self->start;
    start->space = mvcc_store_space(self->store.mvcc);
    start->base_index = self->store_index;
    start->last_index = log->last_index;
    start->recorded_index = log->snapshot.index;
    start->snapshot_index = log->first_index - 1;
    if (start->snapshot_index) {
        err e = wal_log_term(self->log, start->snapshot_index, &start->snapshot_term);
        if (e.code)
            return boot_refuse(self, ret_reason, e, "cannot read the first entry in",
                               self->log_dir);
    }
    if (self->store.recovery.frame.conf_state.len) {
        err e = raft_codec_conf_state_decode(self->store.recovery.frame.conf_state, &start->conf);
        if (e.code)
            return boot_refuse(self, ret_reason, e, "cannot read the members in",
                               self->store_parent);
    }
    uint64_t lo =
        log->last_index + 1 > BOOT_ENTRIES_MAX ? log->last_index + 1 - BOOT_ENTRIES_MAX : 1;
    lo = lo < log->first_index ? log->first_index : lo;
    start->entries = self->entries;
    /* Keep only the last batch of entries in memory. Older entries are read on demand. */
    while (lo <= log->last_index) {
        size_t count;
        err e = wal_log_entries(self->log, lo, log->last_index + 1, (uint64_t)16 << 20,
                                BOOT_ENTRIES_MAX, self->entries, &count);
        if (e.code)
            return boot_refuse(self, ret_reason, e, "cannot read the newest entries in",
                               self->log_dir);
        start->entry_count = count;
        if (lo + count > log->last_index)
            break;
        raft_entries_unref(self->entries, count);
        start->entry_count = 0;
        lo += count;
    }
    return OK;
}

/* ── The steps ──────────────────────────────────────────────────────────────────────────────── */

struct storage_build_config boot_build_config(struct boot *self, const struct boot_config *config)
{
    return (struct storage_build_config){
        .fs = config->fs,
        .parent = self->store_parent,
        .owner = {.cluster_id = self->cluster_id, .member_id = self->member_id},
        .mark = {.log_id = self->log_id, .origin = self->origin},
        .seed = config->seed,
        .fatal = config->fatal,
        .fatal_ctx = config->fatal_ctx};
}

static err prepare_log(struct boot *self, const char **ret_reason)
{
    err e = wal_log_prepare(self->log);
    return e.code
               ? boot_refuse(self, ret_reason, e, "cannot write to WAL directory:", self->log_dir)
               : OK;
}

/* The log is synced first: a killed run may not have synced the snapshot
 * record, and the store's new name must not survive a power cut without that record. */
err boot_install(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    uint64_t index = self->log_recovery.snapshot.index;
    TRY(prepare_log(self, ret_reason));
    err e = storage_store_rename(config->fs, self->store_parent, index, ".staged", "");
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot name the received store in",
                           self->store_parent);
    self->installed_index = index;
    return OK;
}

static err keep_evidence(struct boot *self, const struct boot_config *config)
{
    uint64_t index;
    if (self->store_index == 0 || BUG(evidence_removed))
        return OK;
    err e = storage_store_find(config->fs, self->store_parent, self->store_index - 1, &index);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    const char *dir = boot_store_dir(self, index);
    if (!condemned_is_marked(config->fs, dir))
        return OK;
    self->evidence = arena_printf(&self->arena, "%s" CONDEMNED_EVIDENCE_SUFFIX, dir);
    return condemned_keep(config->fs, self->store_parent, index);
}

void boot_load(struct boot *self, const struct boot_config *config, struct boot_finding *ret_log,
               struct boot_finding *ret_store)
{
    const struct wal_log_config log = boot_log_config(self, config);
    struct log_reading reading = {.job = {.work = log_read_work}, .boot = self};
    uint64_t faults = map_guard_faults();
    bool reads = !self->log;
    *ret_log = *ret_store = (struct boot_finding){0};
    err e = reads ? wal_log_lock(&log, &self->log, &reading.metadata) : OK;
    if (e.code) {
        ret_log->error = log_refused(self, log.dir, e, &reading.fault, &ret_log->reason);
        return;
    }
    if (reads)
        log_read_begin(self, config, &reading);
    if (!reads || reading.has_ids)
        ret_store->error = load_store(self, config, &ret_store->reason);
    if (reads)
        ret_log->error = log_read_end(self, &reading, &ret_log->reason);
    if (ret_log->error.code && reading.fault.offset <= LOG_METADATA_OFFSET) {
        *ret_store = (struct boot_finding){0}; /* it was compared with IDs that may be the damage */
        self->log_origin = ORIGIN_UNKNOWN;
    }
    /* A mapped page that the device does not return reads as zeros, and fails its checksum. */
    bool lost_page = map_guard_faults() != faults;
    ret_store->is_lost_block = lost_page && err_is(ret_store->error, ERR_CORRUPT);
    ret_log->is_lost_block =
        err_is(ret_log->error, ERR_CORRUPT) ? lost_page : reading.fault.what != NULL;
}

void boot_init(struct boot *self, const struct boot_config *config)
{
    const struct store_settings *settings = &config->settings;
    memset(self, 0, sizeof(*self));
    arena_init(&self->arena, 65536);
    self->member_dir = arena_printf(&self->arena, "%s/member", settings->data_dir);
    self->log_dir = settings->wal_dir[0]
                        ? settings->wal_dir
                        : arena_printf(&self->arena, "%s/member/wal", settings->data_dir);
    self->store_parent = arena_printf(&self->arena, "%s/member/store", settings->data_dir);
}

err boot_find_store(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    boot_close_store(self, config);
    self->store_index = 0;
    self->store_mark = (struct store_mark){0};
    err e = storage_store_find(config->fs, self->store_parent, UINT64_MAX, &self->store_index);
    self->has_store = err_ok(e);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return boot_refuse(self, ret_reason, e, "cannot access the store's directory",
                           self->store_parent);
    (void)store_mark_read(config->fs, boot_store_dir(self, self->store_index), &self->store_mark)
        .code;
    return OK;
}

err boot_prepare(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    const struct storage_store_recovery *store = &self->store.recovery;
    bool has_store = !self->start.lacks_store;
    if (!self->installed_index)
        TRY(prepare_log(self, ret_reason));
    if (has_store && store->rows_rebuilt)
        TRY(open_store(self, config, "", false, ret_reason));
    err e = has_store ? storage_store_prepare(self->store.storage) : OK;
    if (err_ok(e))
        e = keep_evidence(self, config);
    if (err_ok(e))
        e = storage_store_remove_others(config->fs, self->store_parent, self->store_index);
    if (e.code)
        return boot_refuse(self, ret_reason, e, "cannot write to the store in", self->store_parent);
    if (!has_store)
        return open_store(self, config, SCRATCH_SUFFIX, false, ret_reason);
    opened_store_log_damage(&self->store, boot_store_dir(self, self->store_index));
    if (store->frame.index && store->frame.index < self->log_recovery.snapshot.index)
        LOGW(
            "the store is older than the write-ahead log's snapshot record; replaying the missing "
            "entries from the log",
            LOG_UINT("store-index", store->frame.index),
            LOG_UINT("snapshot-index", self->log_recovery.snapshot.index), LOG_PROBLEM("repaired"));
    return lineage_settle(self, config, ret_reason);
}

static err recall_rollback(struct boot *self, const struct boot_config *config,
                           const char **ret_reason)
{
    struct replacement_mark mark;
    err e = replacement_mark_read(config->fs, config->settings.data_dir, &self->arena, &mark);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return boot_refuse(self, ret_reason, e, "cannot read " REPLACEMENT_MARK_NAME " in",
                           self->member_dir);
    self->start.is_rolled_back = err_ok(e) && mark.step != REPLACEMENT_JOINED;
    return OK;
}

/* The old store is not loaded: it may be the damaged one. */
err boot_reopen(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    struct boot_finding log, store;
    struct wal_start fit;
    boot_init(self, config);
    if (BUG(damaged_store_reopened))
        TRY(boot_find_store(self, config, ret_reason));
    boot_load(self, config, &log, &store);
    *ret_reason = log.reason ?: store.reason;
    TRY(log.error.code ? log.error : store.error);
    TRY(boot_find_store(self, config, ret_reason));
    TRY(lineage_check_mark(self, config, ret_reason));
    if (!self->has_store || self->store_index < self->log_recovery.snapshot.index)
        TRY(boot_install(self, config, ret_reason));
    TRY(boot_find_store(self, config, ret_reason));
    TRY(load_store(self, config, ret_reason));
    TRY(boot_fit(self, config, &fit, ret_reason));
    TRY(boot_prepare(self, config, ret_reason));
    TRY(recall_rollback(self, config, ret_reason));
    return boot_fill_start(self, ret_reason);
}

void boot_handed_on(struct boot *self)
{
    raft_entries_unref(self->entries, self->start.entry_count);
    self->start.entry_count = 0;
}

void boot_done(struct boot *self)
{
    boot_handed_on(self);
    opened_store_close(&self->store);
    wal_log_free(self->log);
    membership_free(self->initial);
    arena_done(&self->arena);
}
