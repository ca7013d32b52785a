/* Choices, with their reasons:
 *  - A damaged log drops all its segments, by an ordinary snapshot record and release. The
 *    replay cannot check what lies behind the first damage. A crash at any step leaves either
 *    the damaged log or an ordinary one.
 *  - A damaged checkpoint or .dead file is made anew from memory. A start passes over such a
 *    checkpoint too. A single member would otherwise fail /readyz for a file that it does not
 *    need.
 *  - The request for a new store is a header of the probe's answer, X-Coracle-Files. etcd
 *    ignores it, and its absence shows which leaders would not answer. Nothing enters the log.
 *  - A start does not trust the mark of a condemned store, but scrubs at once. It may have made
 *    a damaged row file anew. If the round finds nothing, the mark goes.
 *  - Only the newest damaged store is kept. A dying disk would otherwise fill itself with a
 *    store an hour. */
#include "server/repair.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/chronicle.h"
#include "base/clock.h"
#include "base/map_guard.h"
#include "base/metrics.h"
#include "datadir/condemned.h"
#include "datadir/repair_record.h"
#include "io/dir.h"
#include "mvcc/view.h"
#include "peer/fitness.h"
#include "state/alarms.h"
#include "storage/disk_need.h"

#include <limits.h>
#include <stdio.h>

#define LOOK_MS 5000

static struct metric damaged = {.name = "coracle_files_damaged",
                                .help = "1 while this member knows of damage in its store or log.",
                                .kind = METRIC_GAUGE};
static struct metric stores = {.name = "coracle_store_repairs_total",
                               .help = "Damaged stores that were replaced by the leader's.",
                               .kind = METRIC_COUNTER};
static struct metric mended = {.name = "coracle_files_mended_total",
                               .help = "Damaged files that the member rebuilt by itself.",
                               .kind = METRIC_COUNTER};

void repair_register_metrics(void)
{
    metric_register(&damaged);
    metric_register(&stores);
    metric_register(&mended);
}

void repair_init(struct repair *self, const struct repair_config *config, struct replica *replica,
                 const struct revlog *store, struct wal_log *log)
{
    *self = (struct repair){.config = *config, .replica = replica, .store = store, .log = log};
    self->is_marked = config->is_allowed && condemned_is_marked(config->fs, config->store_dir);
    self->page_faults = map_guard_faults();
    metric_set(&damaged, replica_is_halted(replica)); /* it has started without a store */
    /* A member that can get no new store is better off with the start's warning. */
    if (config->has_lost_dead_bits && config->is_allowed && replica_can_be_renewed(replica))
        revlog_note_damage(store, &(struct revlog_fault){.file = "*.dead"});
}

static uint64_t wall_s(const struct repair *self)
{
    const struct repair_config *config = &self->config;
    return config->wall_s ? config->wall_s(config->ctx) : clock_wall_ns() / NS_PER_S;
}

uint64_t repair_disk_need(const struct replica_view *view)
{
    const struct mvcc_view *mvcc = view->mvcc;
    uint64_t changes = mvcc_root_count(mvcc->root, &(struct mvcc_span){.kind = MVCC_SPAN_FROM}) +
                       (mvcc->seq - mvcc->compact_seq);
    return storage_disk_need((uint64_t)view->size_in_use_bytes, changes,
                             !fitness_summary().all_stream);
}

bool repair_lacks_space(const struct io_fs *fs, const char *path, uint64_t bytes)
{
    uint64_t space_bytes = UINT64_MAX;
    (void)io_dir_free_space(fs, path, &space_bytes);
    return space_bytes < bytes;
}

/* The mark comes first. After a crash between the two, the record alone would delay the repair. */
static err begin(struct repair *self, const struct revlog_fault *fault)
{
    const struct repair_config *config = &self->config;
    char evidence[PATH_MAX];
    (void)snprintf(evidence, sizeof(evidence), "%s" CONDEMNED_EVIDENCE_SUFFIX, config->store_dir);
    TRY(condemned_mark(config->fs, config->store_dir, fault));
    self->is_marked = true;
    return repair_record_write(config->fs, config->data_dir, wall_s(self), evidence);
}

/* Why this member asks for no store; NULL if it may. */
static const char *obstacle_of(const struct repair *self)
{
    const struct repair_config *config = &self->config;
    if (!config->is_allowed)
        return "--auto-repair is off";
    if (self->log_state == LOG_DROPPING && !BUG(damaged_log_keeps_id))
        return "it first drops the damaged part of its write-ahead log";
    if (self->log_state == LOG_LOST)
        return "its write-ahead log is damaged, so it must be replaced under a new ID";
    if (!replica_can_be_renewed(self->replica))
        return "the other members are too few for a quorum";
    if (alarms_has(replica_view_get(self->replica)->alarms, ALARM_CORRUPT, 0))
        return "the alarm CORRUPT is raised";
    if (self->files == FILES_WANT_STORE)
        return NULL;
    if (!self->is_marked && !BUG(repairs_in_a_loop) &&
        repair_record_wait_s(config->fs, config->data_dir, wall_s(self)))
        return "its last repair began less than an hour ago";
    uint64_t need = repair_disk_need(replica_view_get(self->replica));
    if (repair_lacks_space(config->fs, config->store_dir, need))
        return "its disk lacks the space for a second store";
    return NULL;
}

static void report(struct repair *self, enum files_state files)
{
    self->files = files;
    replica_set_files(self->replica, files);
}

/* One cause has ended. */
static void review(struct repair *self)
{
    self->look_ms = 0;
    if (self->store_has_finding || self->log_state != LOG_INTACT)
        return;
    revlog_withdraw_findings(self->store);
    if (revlog_is_damaged(self->store, NULL))
        return;
    metric_set(&damaged, 0);
    self->obstacle = NULL;
    self->log_check = LOG_UNCHECKED;
    report(self, FILES_SOUND);
    CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "this member's files are intact again");
}

static void report_mended(const char *message, const struct revlog_fault *fault)
{
    metric_add(&mended, 1);
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN, message, LOG_STR("file", fault->file),
              LOG_UINT("offset", fault->offset), LOG_PROBLEM("repaired"));
}

static void drop_log(struct repair *self)
{
    uint64_t index = wal_log_drop_step(self->log);
    replica_release_early(self->replica, index);
    if (index)
        return;
    report_mended("dropped the damaged part of the write-ahead log; check the disk",
                  &self->log_fault);
    self->log_state = LOG_INTACT;
    review(self);
}

/* The round that is under way may have passed these pages already, so only the next one counts. */
void repair_note_read_error(struct repair *self)
{
    if (self->config.is_allowed && !self->config.has_lost_dead_bits)
        self->has_lost_pages = self->store_has_finding = self->round_has_finding = true;
}

static void note_lost_pages(struct repair *self)
{
    uint64_t faults = map_guard_faults();
    if (faults == self->page_faults || !revlog_is_damaged(self->store, NULL))
        return;
    self->page_faults = faults;
    repair_note_read_error(self);
}

bool repair_tick(struct repair *self, uint64_t now_ms)
{
    struct revlog_fault fault;
    if (self->log_state == LOG_DROPPING)
        drop_log(self);
    note_lost_pages(self);
    if (now_ms < self->look_ms || !revlog_is_damaged(self->store, &fault))
        return false;
    bool awaits_check = self->log_check != LOG_CHECKED && !replica_is_halted(self->replica);
    if (awaits_check && self->log_check == LOG_IN_CHECK)
        return false;
    metric_set(&damaged, 1);
    const char *obstacle = obstacle_of(self);
    if (!obstacle && awaits_check) {
        self->log_check = LOG_IN_CHECK;
        report(self, FILES_DAMAGED);
        return true;
    }
    self->look_ms = now_ms + LOOK_MS;
    if (!obstacle && self->files != FILES_WANT_STORE && begin(self, &fault).code)
        obstacle = "it cannot write to its data directory";
    if (!obstacle && self->files != FILES_WANT_STORE)
        CHRONICLE(CHRONICLE_REPAIR, LOG_WARN,
                  "this member's store is damaged; it asks the leader for a new one",
                  LOG_STR("file", fault.file), LOG_UINT("offset", fault.offset),
                  LOG_PROBLEM("damaged"));
    else if (obstacle && obstacle != self->obstacle)
        CHRONICLE(CHRONICLE_REPAIR, LOG_ERROR,
                  "this member's files are damaged, and it asks for no new store",
                  LOG_STR("reason", obstacle), LOG_STR("file", fault.file),
                  LOG_UINT("offset", fault.offset), LOG_PROBLEM("damaged"));
    self->obstacle = obstacle;
    report(self, obstacle ? FILES_DAMAGED : FILES_WANT_STORE);
    return false;
}

void repair_note_log_checked(struct repair *self)
{
    if (self->log_check == LOG_IN_CHECK)
        self->log_check = LOG_CHECKED;
}

static void note_log_damage(struct repair *self, const struct revlog_fault *fault)
{
    struct wal_name segment;
    if (self->log_state != LOG_INTACT)
        return;
    self->log_fault = *fault;
    self->look_ms = 0;
    revlog_note_finding(self->store, fault);
    CHECK(wal_name_parse(fault->file, &segment));
    if (!self->config.is_allowed)
        self->log_state = LOG_REPORTED;
    else
        self->log_state = err_ok(wal_log_drop_begin(self->log, segment)) ? LOG_DROPPING : LOG_LOST;
    if (self->log_state != LOG_LOST)
        return;
    if (self->is_marked) /* only a new ID can help now */
        repair_record_withdraw(self->config.fs, self->config.data_dir);
    if (self->config.log_damaged)
        self->config.log_damaged(self->config.ctx);
}

/* A follower gets a snapshot in place of a damaged entry, but this member's disk is failing. */
void repair_note_log_reads(struct repair *self)
{
    struct wal_fault read = wal_log_read_fault(self->log);
    if (!read.what || self->log_state != LOG_INTACT)
        return;
    struct revlog_fault fault = {.offset = read.offset};
    static_assert(sizeof(fault.file) >= WAL_NAME_BYTES, "the name fits");
    wal_name_format(read.segment, fault.file);
    note_log_damage(self, &fault);
}

static void note_log_slice(struct repair *self, const struct revlog_fault *fault, bool is_last)
{
    if (fault->file[0]) {
        note_log_damage(self, fault);
    } else if (is_last && self->log_state == LOG_REPORTED && !wal_log_read_fault(self->log).what) {
        self->log_state = LOG_INTACT;
        review(self);
    }
}

void repair_note_slice(struct repair *self, const struct io_scrub_report *report, bool is_of_log)
{
    struct revlog_fault fault = {.offset = report->offset};
    static_assert(sizeof(fault.file) == sizeof(report->file), "the name fits");
    memcpy(fault.file, report->file, sizeof(fault.file));
    if (is_of_log) {
        note_log_slice(self, &fault, !report->slices_left);
        return;
    }
    if (report->is_mended) {
        report_mended("mended a damaged file of the store from memory; check the disk", &fault);
    } else if (fault.file[0]) {
        self->store_has_finding = self->round_has_finding = true;
        revlog_note_finding(self->store, &fault);
    }
    if (report->slices_left)
        return;
    if (self->store_has_finding && !self->round_has_finding) {
        self->store_has_finding = false;
        review(self);
    }
    self->round_has_finding = false;
}

void repair_note_round(struct repair *self)
{
    if (self->has_lost_pages && !self->store_has_finding && self->log_state == LOG_INTACT) {
        self->has_lost_pages = false;
        if (revlog_is_damaged(self->store, NULL) && self->config.reads_recovered)
            self->config.reads_recovered(self->config.ctx);
    }
    if (!self->is_marked || revlog_is_damaged(self->store, NULL))
        return;
    condemned_unmark(self->config.fs, self->config.store_dir);
    self->is_marked = false;
    CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "the store is sound, and is kept");
}

void repair_report_done(const char *evidence)
{
    metric_add(&stores, 1);
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN, "replaced the damaged store; check the disk",
              LOG_STR("damaged-files", evidence), LOG_PROBLEM("repaired"));
}
