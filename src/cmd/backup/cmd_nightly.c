/* Every step that touches the cluster or the backups runs in a child process with a deadline. A
 * frozen member or a dead file server would otherwise block this backup and all later ones. */
#include "backup/backup.h"
#include "backup/settings.h"
#include "base/check.h"
#include "base/child.h"
#include "base/number.h"
#include "base/time_text.h"
#include "base/units.h"
#include "job/child_process.h"
#include "job/textfile.h"
#include "nightly/nightly.h"
#include "objects/objects.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#define SHORT_STEP_S 20

const struct flag nightly_flags[] = {
    BOOL_FLAG(struct nightly_options, check, "check",
              "save nothing, and fail if the newest snapshot is missing, too old or damaged"),
    {0},
};

/* ── Settings ── */

static bool take_seconds(const char *name, const char *fallback, int64_t *ret_seconds)
{
    static const char units[] = "smhd";
    static const int64_t unit_seconds[] = {1, 60, 3600, 86400};
    const char *text = job_setting(name, fallback), *rest = text + strspn(text, "0123456789");
    const char *unit = *rest ? strchr(units, *rest) : units;
    int64_t count = rest > text ? strtoll(text, NULL, 10) : 0;
    if (count < 1 || count > 999999999 || !unit || strlen(rest) > 1)
        return job_say(false, "%s must be a duration such as 90s, 30m, 26h or 2d, not '%s'", name,
                       text);
    *ret_seconds = count * unit_seconds[unit - units];
    return true;
}

/* NULL for a user who cannot write there. */
static const char *record_in_state_dir(struct arena *arena)
{
    const char *dir = job_setting("BACKUP_STATE_DIR", NULL);
    if (!dir || (mkdir(dir, 0700) != 0 && access(dir, W_OK) != 0))
        return NULL;
    return arena_printf(arena, "%s/etcd-backup.prom", dir);
}

static bool nightly_init(struct nightly *self, struct ctl *ctl)
{
    struct utsname system;
    CHECK(uname(&system) == 0);
    *self = (struct nightly){
        .ctl = ctl,
        .dir = job_setting("BACKUP_DIR", NIGHTLY_DEFAULT_DIR),
        .host = arena_copy_str(&ctl->arena, bytes_str(system.nodename)),
        .copy_to = job_setting("BACKUP_COPY_TO", NULL),
        .metrics =
            job_setting("BACKUP_METRICS", textfile_default_path("etcd-backup.prom", &ctl->arena)),
    };
    self->record = self->metrics ? self->metrics : record_in_state_dir(&ctl->arena);
    self->unfinished =
        arena_printf(&ctl->arena, "%s/.etcd-snapshot-%s.%d.new", self->dir, self->host, getpid());
    if (objects_place_is_url(self->dir))
        return job_say(false, "BACKUP_DIR must be a folder; for S3, set BACKUP_COPY_TO too");
    const char *keep = job_setting("BACKUP_KEEP", "14");
    if (!err_ok(number_read_unsigned(keep, 10, &self->keep)))
        return job_say(false, "BACKUP_KEEP must be a number, not '%s'", keep);
    return take_seconds("BACKUP_TIMEOUT", "30m", &self->timeout_s) &&
           take_seconds("BACKUP_MAX_AGE", "26h", &self->max_age_s);
}

/* ── Steps ── */

/* Each returns a number that is negative if it has failed. */

static int64_t step_recall(const void *ctx)
{
    const struct nightly *self = ctx;
    restore_points_load(&self->findings->snapshots, self->record);
    restore_points_load(&self->findings->copies, self->record);
    return 0;
}

static int64_t step_save(const void *ctx)
{
    const struct nightly *self = ctx;
    struct nightly_snapshot saved = {0};
    umask(077);
    bool is_good = nightly_save(self, &saved);
    if (!saved.path) /* trouble with older snapshots must not prevent the copy */
        return -1;
    if (saved.lacks_v2)
        job_say(0,
                "the snapshot lacks the v2 keys, because etcd has sent it; name a member of "
                "Coracle first in ETCDCTL_ENDPOINTS");
    return (!self->copy_to || nightly_copy(self, &saved)) && is_good && !saved.lacks_v2 ? 0 : -1;
}

static int64_t step_copy_only(const void *ctx)
{
    return nightly_fetch(ctx, &(struct nightly_snapshot){0}, nightly_copy) ? 0 : -1;
}

static void print_restore_points(const struct restore_points *points, const char *kind)
{
    char text[TIME_TEXT_BYTES];
    if (points->oldest_s > 0 && time_text_format((uint64_t)points->oldest_s * NS_PER_S, text))
        printf("oldest %s: %s\n", kind, text);
    if (points->lost_count)
        printf("lost: the %s of %" PRId64 " of the last %zu days that had one\n", kind,
               points->lost_count, points->day_count);
}

static int64_t step_check(const void *ctx)
{
    const struct nightly *self = ctx;
    bool is_good = nightly_check(self);
    is_good = (!self->copy_to || nightly_check_copy(self)) && is_good;
    nightly_measure(self);
    print_restore_points(&self->findings->snapshots, "snapshot");
    print_restore_points(&self->findings->copies, "copy");
    return is_good ? 0 : -1;
}

static int64_t step_tidy(const void *ctx)
{
    const struct nightly *self = ctx;
    unlink(self->unfinished);
    nightly_measure(self);
    return nightly_saved_at(self);
}

static int64_t step_measure_copies(const void *ctx)
{
    nightly_measure_copies(ctx);
    return 0;
}

/* ── Metrics ── */

static struct textfile_gauge oldest_gauge(const struct restore_points *points, const char *labels)
{
    return (struct textfile_gauge){
        .name = "coracle_backup_oldest_restore_point_timestamp_seconds",
        .value = points->oldest_s,
        .help = "When the oldest snapshot or copy was saved; 0 if there is none.",
        .labels = labels,
        .is_unknown = !points->is_measured};
}

static struct textfile_gauge lost_gauge(const struct restore_points *points, const char *labels,
                                        struct arena *arena)
{
    return (struct textfile_gauge){
        .name = "coracle_backup_lost_restore_points",
        .value = points->lost_count,
        .help = "Days whose snapshot or copy is gone although BACKUP_KEEP would keep it.",
        .labels = labels,
        .comment = points->day_count ? restore_points_comment(points, arena) : NULL,
        .is_unknown = !points->is_measured};
}

static bool write_metrics(const struct nightly *self, bool has_failed, int64_t saved_at_s)
{
    static const char of_snapshots[] = "{kind=\"snapshot\"}", of_copies[] = "{kind=\"copy\"}";
    const struct nightly_findings *found = self->findings;
    struct arena *arena = &self->ctl->arena;
    const struct textfile_gauge gauges[] = {
        {"coracle_backup_last_run_failed", has_failed, "Whether the last backup failed."},
        {"coracle_backup_last_success_timestamp_seconds", saved_at_s,
         "When the newest snapshot was saved; 0 if there is none."},
        {"coracle_backup_max_age_seconds", self->max_age_s, "The setting BACKUP_MAX_AGE."},
        oldest_gauge(&found->snapshots, of_snapshots),
        oldest_gauge(&found->copies, of_copies),
        lost_gauge(&found->snapshots, of_snapshots, arena),
        lost_gauge(&found->copies, of_copies, arena),
    };
    return textfile_write(self->record, gauges, COUNT(gauges), arena);
}

/* ── The command ── */

static bool back_up(const struct nightly *self)
{
    int64_t result = child_process_run(self, step_save, self->timeout_s);
    bool has_failed = result < 0;
    if (has_failed)
        job_say(0, "the backup failed; the %ssnapshots in %s are kept",
                self->findings->has_removed_snapshots ? "remaining " : "", self->dir);
    int64_t saved_at_s = child_process_run(self, step_tidy, SHORT_STEP_S);
    if (self->record && self->copy_to)
        (void)child_process_run(self, step_measure_copies, SHORT_STEP_S);
    if (self->record && !write_metrics(self, has_failed, saved_at_s < 0 ? 0 : saved_at_s) &&
        self->metrics)
        has_failed = true;
    if (result == CHILD_LACKS_SPACE && self->copy_to)
        (void)child_process_run(self, step_copy_only, self->timeout_s);
    return !has_failed;
}

static void begin_findings(struct nightly *self)
{
    struct arena *arena = &self->ctl->arena;
    self->findings = child_share(sizeof *self->findings);
    restore_points_init(&self->findings->snapshots, "snapshot",
                        arena_printf(arena, "%s/%s", self->dir, self->host), arena);
    restore_points_init(
        &self->findings->copies, "copy",
        arena_printf(arena, "%s/%s", self->copy_to ? self->copy_to : "", self->host), arena);
    if (self->record)
        (void)child_process_run(self, step_recall, SHORT_STEP_S);
}

int backup_run_nightly(struct ctl *ctl, const void *options, struct strings args)
{
    struct nightly self;
    if (args.count)
        return job_say(BACKUP_EXIT_WRONG_SETTING, BACKUP_USAGE);
    if (!nightly_init(&self, ctl))
        return BACKUP_EXIT_WRONG_SETTING;
    begin_findings(&self);
    bool is_good = ((const struct nightly_options *)options)->check
                       ? child_process_run(&self, step_check, self.timeout_s) >= 0
                       : back_up(&self);
    munmap(self.findings, sizeof *self.findings);
    return is_good ? 0 : BACKUP_EXIT_FAILED;
}
