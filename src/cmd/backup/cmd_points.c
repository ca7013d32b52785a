/* What each place that the settings name can restore, for `etcdctl recover` and `etcd force`
 * (recover/programs.h). They stop waiting after a while. So each place is first printed as unread,
 * and the nearest is read first. */
#include "backup/backup.h"
#include "backup/moment.h"
#include "backup/settings.h"
#include "base/units.h"
#include "io/dir.h"
#include "io/path.h"
#include "job/job.h"
#include "nightly/nightly.h"
#include "offline/snapshot_file.h"
#include "offline/snapshot_lineage.h"
#include "pitr/snapshot_goal.h"
#include "recover/programs.h"

#include <sys/param.h>
#include <sys/stat.h>

/* The ends of so many of the newest timelines are printed. */
#define TIMELINES_MAX 3

#define O struct points_options
const struct flag points_flags[] = {
    INT_FLAG(O, revision, "rev", "0", "the wanted revision; 0 means the newest"),
    STRING_FLAG(O, time, "time", MOMENT_LATEST, "the wanted point in time"),
    INT_FLAG(O, timeline, "timeline", "0", "the wanted timeline of the archive"),
    {0},
};
#undef O

struct points {
    struct ctl *ctl;
    const struct points_options *options;
    uint64_t until_ms; /* UINT64_MAX: no time is wanted */
    Recoverpb__Facts *facts;
};

static Recoverpb__Source *source_new(const struct points *self, Recoverpb__Source__Kind kind,
                                     const char *place)
{
    struct arena *arena = &self->ctl->arena;
    Recoverpb__Source *source = RECOVER_NEW(arena, Source, source);
    source->kind = kind;
    source->place =
        report_text(arena, objects_place_is_url(place) ? place : io_path_absolute(place, arena));
    source->config =
        report_text(arena, kind == RECOVERPB__SOURCE__KIND__FILE ? "" : settings_file());
    return source;
}

static void add(const struct points *self, Recoverpb__Source *source)
{
    self->facts->highest_revision = MAX(self->facts->highest_revision, source->revision);
    REPORT_ADD(&self->ctl->arena, self->facts, sources, source);
}

/* ── Nightly snapshots ──────────────────────────────────────────────────────────────────────── */

static bool is_wanted(const struct points *self, const Recoverpb__Source *source)
{
    const struct points_options *options = self->options;
    return !options->timeline && source->time_ms <= self->until_ms &&
           (!options->revision || source->revision == options->revision);
}

/* After a restore without a bump, the highest revision is one that the operator has given up. */
static int add_snapshots(const struct points *self, const Recoverpb__Facts *found,
                         const char *place)
{
    Recoverpb__Source *highest = NULL, *latest = NULL;
    for (size_t i = 0; i < found->n_sources; i++) {
        Recoverpb__Source *source = found->sources[i];
        if (!highest || source->revision > highest->revision)
            highest = source;
        if (is_wanted(self, source) && (!latest || source->time_ms > latest->time_ms))
            latest = source;
    }
    if (highest && (!latest || highest->revision > latest->revision))
        add(self, highest);
    if (!latest)
        return CTL_OK;
    add(self, latest);
    latest->is_wanted = true;
    if (self->options->revision || self->until_ms != UINT64_MAX ||
        latest->revision == highest->revision)
        return CTL_OK;
    return ctl_fail(CTL_ERROR, "the latest snapshot in %s has a lower revision than an earlier one",
                    place);
}

/* Of any host, because several may share the folder. */
static int read_folder(const struct points *self, const char *folder)
{
    AUTO(io_names_done) struct io_names names = {0};
    struct arena *arena = &self->ctl->arena;
    Recoverpb__Facts *found = RECOVER_NEW(arena, Facts, facts);
    int dir;
    err e = io_open(&io_fs_real, IO_CWD, folder, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &dir);
    if (err_ok(e)) {
        e = io_list(&io_fs_real, dir, &names);
        io_close(&io_fs_real, dir);
    }
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return ctl_fail(CTL_ERROR, "cannot list %s: %s", folder, err_text(e));
    for (size_t i = 0; i < names.count; i++) {
        AUTO(snapshot_file_close) struct snapshot_file file = {0};
        const char *name = names.names[i].text, *unused;
        Recoverpb__Source *source = source_new(self, RECOVERPB__SOURCE__KIND__FILE,
                                               arena_printf(arena, "%s/%s", folder, name));
        struct stat info;
        if (!bytes_has_prefix(bytes_str(name), BYTES_LIT("etcd-snapshot-")) ||
            stat(source->place, &info) != 0 ||
            snapshot_file_glance(&file, source->place, arena, &unused).code ||
            snapshot_file_revision(&file, &source->revision).code)
            continue;
        source->revision = MAX(source->revision, 1);
        source->time_ms =
            (uint64_t)(info.st_mtim.tv_sec * MS_PER_S + info.st_mtim.tv_nsec / NS_PER_MS);
        source->history_id = snapshot_lineage_history(source->place);
        REPORT_ADD(arena, found, sources, source);
    }
    return add_snapshots(self, found, folder);
}

static int read_copies(const struct points *self, const char *place)
{
    AUTO(objects_freep) struct objects *objects = objects_new(place, &(struct objects_settings){0});
    struct arena *arena = &self->ctl->arena;
    Recoverpb__Facts *found = RECOVER_NEW(arena, Facts, facts);
    const struct nightly_copy *copies;
    size_t count;
    if (nightly_list_copies(objects, arena, &copies, &count).code)
        return ctl_fail(CTL_ERROR, "%s", objects_failure(objects));
    for (size_t i = 0; i < count; i++) {
        Recoverpb__Source *source =
            source_new(self, RECOVERPB__SOURCE__KIND__COPY, copies[i].full_name);
        source->revision = MAX(copies[i].revision, 1);
        source->time_ms = (uint64_t)(copies[i].made_s * MS_PER_S);
        REPORT_ADD(arena, found, sources, source);
    }
    return add_snapshots(self, found, place);
}

/* ── The archive ────────────────────────────────────────────────────────────────────────────── */

static Recoverpb__Source *point_of(const struct points *self, struct open_archive *archive,
                                   const char *place, const struct archive_timeline *timeline,
                                   int64_t revision)
{
    Recoverpb__Source *source = source_new(self, RECOVERPB__SOURCE__KIND__ARCHIVE, place);
    const struct archive_root_row owner = open_archive_owner(archive, timeline);
    const struct archive_span *span = archive_timeline_span(timeline, revision);
    source->timeline = timeline->number;
    source->cluster_id = owner.cluster_id;
    source->history_id = owner.history_id;
    source->revision = revision;
    source->time_ms = span && revision == span->last ? span->last_ms : 0;
    return source;
}

static int read_ends(const struct points *self, const char *place)
{
    struct open_archive archive;
    int code = open_archive_init(&archive, self->ctl, place,
                                 (struct archive_horizon){INT64_MAX, UINT64_MAX});
    const struct archive_catalog *catalog = &archive.catalog;
    for (size_t i = catalog->count - MIN(catalog->count, TIMELINES_MAX);
         !code && i < catalog->count; i++) {
        const struct archive_span *span = archive_timeline_newest(&catalog->timelines[i]);
        if (span)
            add(self, point_of(self, &archive, place, &catalog->timelines[i], span->last));
    }
    if (!code)
        self->facts->highest_revision =
            MAX(self->facts->highest_revision, archive_catalog_highest(catalog));
    open_archive_done(&archive);
    return code;
}

static void add_goal(const struct points *self, Recoverpb__Source *goal)
{
    goal->is_wanted = true;
    if (self->until_ms != UINT64_MAX)
        goal->time_ms = goal->until_ms = self->until_ms;
    for (size_t i = 0; i < self->facts->n_sources; i++) {
        Recoverpb__Source **end = &self->facts->sources[i];
        if ((*end)->timeline == goal->timeline && (*end)->revision == goal->revision) {
            *end = goal;
            return;
        }
    }
    add(self, goal);
}

static int read_archive(const struct points *self, const char *place)
{
    const struct points_options *options = self->options;
    struct snapshot_goal goal = {.until_ms = self->until_ms};
    struct open_archive archive;
    if (read_ends(self, place))
        return CTL_ERROR;
    programs_print(self->facts, &self->ctl->arena);
    int code =
        open_archive_init(&archive, self->ctl, place,
                          (struct archive_horizon){options->revision ?: INT64_MAX, self->until_ms});
    if (!code)
        code = snapshot_goal_choose(
            &goal, &archive, &(struct snapshot_request){options->revision, options->timeline});
    if (!code)
        add_goal(self, point_of(self, &archive, place, goal.timeline, goal.revision));
    open_archive_done(&archive);
    return code;
}

/* ── The command ────────────────────────────────────────────────────────────────────────────── */

static void drop(Recoverpb__Facts *facts, const Recoverpb__Source *source)
{
    size_t kept = 0;
    for (size_t i = 0; i < facts->n_sources; i++)
        if (facts->sources[i] != source)
            facts->sources[kept++] = facts->sources[i];
    facts->n_sources = kept;
}

int backup_run_points(struct ctl *ctl, const void *options, struct strings args)
{
    struct points self = {ctl, options, UINT64_MAX, RECOVER_NEW(&ctl->arena, Facts, facts)};
    struct {
        Recoverpb__Source__Kind kind;
        const char *name;
        int (*read)(const struct points *self, const char *place);
        Recoverpb__Source *unread;
    } places[] = {
        {RECOVERPB__SOURCE__KIND__FILE, job_setting("BACKUP_DIR", NIGHTLY_DEFAULT_DIR),
         read_folder},
        {RECOVERPB__SOURCE__KIND__ARCHIVE, job_setting("BACKUP_ARCHIVE", NULL), read_archive},
        {RECOVERPB__SOURCE__KIND__COPY, job_setting("BACKUP_COPY_TO", NULL), read_copies}};
    if (strcmp(self.options->time, MOMENT_LATEST) != 0 &&
        moment_of_flag("--time", self.options->time, &self.until_ms))
        return CTL_BAD_ARGS;
    for (unsigned i = 0; i < COUNT(places); i++)
        if (places[i].name)
            add(&self, places[i].unread = source_new(&self, places[i].kind, places[i].name));
    programs_print(self.facts, &ctl->arena);
    int code = CTL_OK;
    for (unsigned i = 0; i < COUNT(places); i++) {
        if (places[i].name && places[i].read(&self, places[i].name))
            code = CTL_ERROR;
        else
            drop(self.facts, places[i].unread);
        programs_print(self.facts, &ctl->arena);
    }
    return code;
}
