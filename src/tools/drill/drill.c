#include "drill/drill.h"

#include "base/child.h"
#include "base/clock.h"
#include "base/log.h"
#include "drill/compare.h"
#include "drill/past.h"
#include "io/resources.h"
#include "job/child_process.h"
#include "job/space.h"
#include "offline/files.h"
#include "offline/restore.h"
#include "pitr/snapshot_maker.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define SCRATCH_PREFIX "etcd-backup-drill-"
#define SNAPSHOT_NAME  "snapshot.db"
#define MARKER_NAME    "scratch-of-a-drill"
#define SCRATCH_DEPTH  8
#define PEER_URL       "http://127.0.0.1:2380" /* nobody dials it */
#define UNKNOWN_TTL_S  60

#define MARGIN_BYTES     (UINT64_C(16) << 20) /* for other users of a disk without a member */
#define ARCHIVER_BYTES   (UINT64_C(64) << 20) /* of memory */
#define BYTES_PER_READER (UINT64_C(32) << 20) /* of spare memory, of which it takes a quarter */

/* ── The restore ────────────────────────────────────────────────────────────────────────────── */

/* NULL, or what the archiver has not stored yet. */
static const char *find_lack(struct open_archive *source, const struct archive_timeline *timeline,
                             const struct drill_reference *reference, bool *ret_is_damage)
{
    const struct archive_span *span = archive_timeline_span(timeline, reference->probe.revision);
    struct archive_head head;
    *ret_is_damage = span != NULL;
    if (!span)
        return arena_printf(source->arena,
                            "timeline %" PRIu32 " lacks the cluster's revision %" PRId64
                            ": is its archiver running?",
                            timeline->number, reference->probe.revision);
    if (span->kind != ARCHIVE_SPAN_RESTORABLE)
        return open_archive_hole(source, timeline, span);
    if (archive_get_head(&source->archive, &timeline->bases.items[timeline->bases.count - 1], &head)
            .code)
        return arena_copy_str(source->arena, bytes_str(source->archive.failure));
    *ret_is_damage = false;
    return head.position.auth < reference->auth ? "the newest base lacks changes of users or roles"
                                                : NULL;
}

static int check_owner(struct open_archive *source, const struct archive_timeline *timeline,
                       const struct link_probe *probe)
{
    const struct archive_root_row owner = open_archive_owner(source, timeline);
    if (owner.cluster_id && owner.cluster_id != probe->cluster_id)
        return ctl_fail(CTL_ERROR, "a restore takes %s, but this is cluster %" PRIx64 " [%s]",
                        open_archive_timeline(source, timeline), probe->cluster_id,
                        PROBLEM_ID("archive-timeline"));
    if (archive_histories_differ(owner.history_id, probe->history_id))
        return ctl_fail(CTL_ERROR,
                        "a restore takes %s, but this cluster has history %016" PRIx64 " [%s]",
                        open_archive_timeline(source, timeline), probe->history_id,
                        PROBLEM_ID("archive-timeline"));
    return CTL_OK;
}

/* Sets the maker's archive and goal. open_archive_done is due either way. */
static int await_archive(const struct drill *self, const struct drill_reference *reference,
                         struct snapshot_maker *maker)
{
    struct open_archive *source = &maker->source;
    struct snapshot_goal *goal = &maker->goal;
    uint64_t until_ms = clock_mono_ms() + self->wait_ms;
    for (unsigned pause_s = 1;; pause_s++) {
        bool is_last = clock_mono_ms() >= until_ms;
        *goal =
            (struct snapshot_goal){.revision = reference->probe.revision, .until_ms = UINT64_MAX};
        if (open_archive_init(
                source, self->ctl, self->place,
                (struct archive_horizon){goal->revision, UINT64_MAX, .needs_ends = true}) ||
            snapshot_goal_choose_timeline(goal, source, self->timeline))
            return CTL_ERROR;
        if (goal->timeline && check_owner(source, goal->timeline, &reference->probe))
            return CTL_ERROR;
        bool is_damage = false;
        const char *lack = goal->timeline ? find_lack(source, goal->timeline, reference, &is_damage)
                                          : "there is nothing to restore; see etcd-backup list";
        /* The archiver may learn of the damage only from its own drill. */
        if (!lack || is_last || (is_damage && self->is_automatic))
            return lack ? ctl_fail(CTL_ERROR, "%s", lack) : CTL_OK;
        open_archive_done(source);
        (void)sleep(pause_s);
    }
}

static err restore_directory(const struct drill *self, const char *snapshot)
{
    const char *why;
    const struct restore_options options = {
        .snapshot = snapshot,
        .name = "drill",
        .data_dir = arena_printf(&self->ctl->arena, "%s/data", self->scratch),
        .wal_dir = "",
        .initial_cluster = "drill=" PEER_URL,
        .initial_cluster_token = "drill",
        .advertise_peer_urls = PEER_URL,
        .owner = geteuid() == 0 ? "0:0" : NULL, /* also below the home of the user etcd */
    };
    err e = restore_run(&options, &self->ctl->arena, &why);
    if (e.code)
        (void)ctl_fail(CTL_ERROR, "cannot restore the snapshot: %s", why);
    return e;
}

/* At a container's limit the kernel may kill the archiver together with its drill. Never 0. */
static uint64_t spare_memory_bytes(void)
{
    uint64_t half_bytes = io_resources_available_bytes() / 2;
    return half_bytes > ARCHIVER_BYTES / 2 ? half_bytes - ARCHIVER_BYTES / 2 : 1;
}

/* If memory runs out, the kernel must kill the drill, and neither a member nor the archiver. */
static void volunteer_for_oom_kill(void)
{
    FILE *file = fopen("/proc/self/oom_score_adj", "we");
    if (file) {
        (void)fputs("1000", file);
        (void)fclose(file);
    }
}

/* The scratch folder holds a base and the snapshot, and later the snapshot and a data directory. */
static bool start_guard(const struct drill *self, uint64_t data_bytes, struct space_guard *guard)
{
    guard->space = space_of(open_archive_temp_dir(self->temp_dir), data_bytes);
    if (self->is_automatic && !guard->space.reserve_bytes)
        guard->space.reserve_bytes = MARGIN_BYTES;
    guard->memory_bytes_max = self->is_automatic ? spare_memory_bytes() : 0;
    if (!space_admits(&guard->space, 2 * data_bytes))
        return false;
    space_guard_start(guard);
    return true;
}

static unsigned readers_max(const struct space_guard *guard)
{
    return guard->memory_bytes_max ? 1 + (unsigned)(guard->memory_bytes_max / BYTES_PER_READER)
                                   : UINT_MAX;
}

/* Returns the revision, CHILD_LACKS_SPACE or -1. */
static int64_t step_present(const void *drill)
{
    const struct drill *self = drill;
    struct arena *arena = &self->ctl->arena;
    const char *snapshot = arena_printf(arena, "%s/" SNAPSHOT_NAME, self->scratch);
    struct snapshot_maker maker = {
        .unknown_ttl_s = UNKNOWN_TTL_S, .refuses_older_base = true, .keeps_old_users = true};
    struct drill_reference reference = {0};
    AUTO(space_guard_done) struct space_guard guard = {0};
    volunteer_for_oom_kill();
    if (drill_reference_read(&reference, &self->ctl->options))
        return -1;
    if (!start_guard(self, reference.probe.size.used_bytes, &guard))
        return CHILD_LACKS_SPACE;
    bool has_failed = await_archive(self, &reference, &maker);
    maker.source.archive.readers = MIN(maker.source.archive.readers, readers_max(&guard));
    has_failed = has_failed || snapshot_maker_run(&maker, snapshot, NULL) ||
                 drill_reference_compare(&reference, snapshot, arena);
    err restored = has_failed ? OK : restore_directory(self, snapshot);
    has_failed = has_failed || restored.code;
    if (!has_failed) {
        self->notes->timeline = maker.goal.timeline->number;
        self->notes->data_bytes = reference.probe.size.used_bytes;
        self->notes->equal_count = reference.equal_count;
    }
    open_archive_done(&maker.source);
    if (maker.lacks_space || err_is(restored, ERR_DISK_FULL))
        return CHILD_LACKS_SPACE;
    return has_failed ? -1 : reference.probe.revision;
}

/* Returns 1, CHILD_LACKS_SPACE or -1. */
static int64_t step_past(const void *drill)
{
    const struct drill *self = drill;
    const char *snapshot = arena_printf(&self->ctl->arena, "%s/" SNAPSHOT_NAME, self->scratch);
    AUTO(space_guard_done) struct space_guard guard = {0};
    volunteer_for_oom_kill();
    if (!start_guard(self, self->notes->data_bytes, &guard))
        return CHILD_LACKS_SPACE;
    enum follow_drill_outcome outcome = drill_past_run(self, snapshot, readers_max(&guard));
    if (outcome == FOLLOW_DRILL_SKIPPED)
        return CHILD_LACKS_SPACE;
    return outcome == FOLLOW_DRILL_PASSED ? 1 : -1;
}

/* ── The scratch folder ─────────────────────────────────────────────────────────────────────── */

/* It holds every secret of the cluster, so the next drill removes what a killed one has left. A
 * drill locks its folder, and then puts the marker into it. */

static int open_folder(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool remove_scratch(const char *path)
{
    err e = offline_remove_tree(AT_FDCWD, path, SCRATCH_DEPTH);
    if (e.code)
        (void)ctl_fail(CTL_ERROR, "cannot remove %s: %s", path, err_text(e));
    return err_ok(e);
}

static void remove_abandoned(const char *temp_dir)
{
    glob_t found;
    char pattern[PATH_MAX];
    (void)snprintf(pattern, sizeof(pattern), "%s/" SCRATCH_PREFIX "??????", temp_dir);
    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat status;
        int folder = open_folder(found.gl_pathv[i]);
        if (folder < 0)
            continue;
        if (fstat(folder, &status) == 0 && status.st_uid == geteuid() &&
            faccessat(folder, MARKER_NAME, F_OK, 0) == 0 && flock(folder, LOCK_EX | LOCK_NB) == 0)
            (void)remove_scratch(found.gl_pathv[i]);
        (void)close(folder);
    }
    globfree(&found);
}

/* Returns the step's result, CHILD_LACKS_SPACE or -1. */
static int64_t run_in_scratch(struct drill *self, int64_t (*step)(const void *drill))
{
    const char *temp_dir = open_archive_temp_dir(self->temp_dir);
    remove_abandoned(temp_dir);
    (void)snprintf(self->scratch, sizeof(self->scratch), "%s/" SCRATCH_PREFIX "XXXXXX", temp_dir);
    int folder = mkdtemp(self->scratch) ? open_folder(self->scratch) : -1;
    if (folder < 0) {
        (void)ctl_fail(CTL_ERROR, "cannot make a folder in %s: %s", temp_dir, strerror(errno));
        return CHILD_LACKS_SPACE;
    }
    if (flock(folder, LOCK_EX) == 0)
        (void)mkdirat(folder, MARKER_NAME, 0700);
    int64_t result = child_process_run(self, step, (int64_t)(self->timeout_ms / MS_PER_S));
    bool is_removed = remove_scratch(self->scratch);
    (void)close(folder);
    return result > 0 && !is_removed ? -1 : result;
}

/* ── The two parts ──────────────────────────────────────────────────────────────────────────── */

static enum follow_drill_outcome outcome_of(int64_t result)
{
    if (result == CHILD_LACKS_SPACE)
        return FOLLOW_DRILL_SKIPPED;
    return result > 0 ? FOLLOW_DRILL_PASSED : FOLLOW_DRILL_FAILED;
}

static enum follow_drill_outcome run_past(struct drill *self)
{
    uint64_t failed_ms = self->notes->moment_ms;
    enum follow_drill_outcome outcome = outcome_of(run_in_scratch(self, step_past));
    if (outcome != FOLLOW_DRILL_FAILED)
        self->notes->moment_ms = outcome == FOLLOW_DRILL_SKIPPED ? failed_ms : 0;
    return outcome;
}

/* Scripts and playbooks stop at a failed drill, and nothing that they could do mends the past. */
static void warn_of_past(struct drill *self)
{
    enum follow_drill_outcome outcome = run_past(self);
    if (outcome == FOLLOW_DRILL_SKIPPED)
        (void)fputs("Warning: there is no disk space to restore the older moment\n", stderr);
    self->has_past_failed = outcome == FOLLOW_DRILL_FAILED;
    if (self->has_past_failed)
        (void)fprintf(stderr,
                      "Warning: the present restores, but an older moment does not; run "
                      "etcd-backup verify [%s]\n",
                      PROBLEM_ID("archive-past"));
}

enum follow_drill_outcome drill_run(struct drill *self)
{
    if (!self->notes)
        self->notes = child_share(sizeof(*self->notes));
    if (self->scope == DRILL_PAST)
        return run_past(self);
    int64_t revision = run_in_scratch(self, step_present);
    if (revision <= 0)
        return outcome_of(revision);
    if (self->scope == DRILL_BOTH)
        warn_of_past(self);
    (void)printf("The drill has passed. Timeline %" PRIu32 ", revision %" PRId64 ": %" PRIu64
                 " keys equal the cluster's\n",
                 self->notes->timeline, revision, self->notes->equal_count);
    (void)fflush(stdout);
    return FOLLOW_DRILL_PASSED;
}
