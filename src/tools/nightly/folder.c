/* Only the snapshots that this program has made on this host are checked, renamed and removed. A
 * name without the host, or a link, is somebody else's.
 *
 * The day's name goes to its newest snapshot, and the earlier one gets another. Scripts,
 * --check and the doctor look for the day's name. */
#include "nightly/nightly.h"

#include "base/clock.h"
#include "coraclepb.pb-c.h"
#include "etcdserverpb.pb-c.h"
#include "job/child_process.h"
#include "job/job.h"
#include "offline/files.h"
#include "offline/snapshot_file.h"
#include "offline/snapshot_lineage.h"
#include "snapshot/snapshot.h"
#include "state/default_bump.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define DAY_S            (24 * 60 * 60)
#define UNFINISHED_AGE_S DAY_S
#define ELECTION_WAIT_MS 5000
#define ELECTION_POLL_US 250000
#define DAY              "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]"

struct file {
    const char *path;
    int64_t modified_s;
};

struct files {
    struct file *items; /* the last name first */
    size_t count;
    err listed;             /* after a failure, there may be more */
    const char *unreadable; /* the file that has failed; NULL: the folder */
};

/* The plain files whose names are this host's between two patterns of fnmatch. */
static struct files find_files(const struct nightly *self, const char *before, const char *after)
{
    struct arena *arena = &self->ctl->arena;
    const char *pattern = before;
    for (const char *letter = self->host; *letter; letter++)
        pattern = arena_printf(arena, "%s\\%c", pattern, *letter);
    pattern = arena_printf(arena, "%s%s", pattern, after);
    AUTO(io_names_done) struct io_names names = {0};
    int dir;
    err listed =
        io_open(&io_fs_real, IO_CWD, self->dir, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &dir);
    if (!err_ok(listed))
        return (struct files){.listed = err_is(listed, ERR_NOT_FOUND) ? OK : listed};
    listed = io_list(&io_fs_real, dir, &names);
    io_close(&io_fs_real, dir);
    struct files found = {ARENA_ARRAY(arena, struct file, names.count), .listed = listed};
    for (size_t i = names.count; err_ok(listed) && i-- > 0;) {
        const char *name = names.names[i].text;
        if (fnmatch(pattern, name, FNM_EXTMATCH) != 0)
            continue;
        const char *path = arena_printf(arena, "%s/%s", self->dir, name);
        struct stat status;
        if (lstat(path, &status) == 0) {
            if (S_ISREG(status.st_mode))
                found.items[found.count++] = (struct file){path, status.st_mtime};
        } else if (errno != ENOENT) {
            found.listed = err_from_errno(errno);
            found.unreadable = path;
        }
    }
    return found;
}

static struct files find_snapshots(const struct nightly *self)
{
    return find_files(self, "etcd-snapshot-" DAY "-", ".db");
}

static bool is_complete(const struct nightly *self, struct files files)
{
    if (files.unreadable)
        return job_say(false, "cannot read %s: %s", files.unreadable, err_text(files.listed));
    return err_ok(files.listed) ||
           job_say(false, "cannot list %s: %s", self->dir, err_text(files.listed));
}

/* A snapshot from a night with a wrong clock would count as the newest for years, and hide that
 * backups have ended. */
static const struct file *newest_until_now(struct files snapshots)
{
    for (size_t i = 0; i < snapshots.count; i++)
        if (snapshots.items[i].modified_s <= time(NULL) + NIGHTLY_FUTURE_S)
            return &snapshots.items[i];
    return NULL;
}

/* Walks every page. Returns why the file is damaged, or NULL. */
static const char *read_revision(const struct nightly *self, const char *path, bool with_digest,
                                 int64_t *ret_revision)
{
    struct snapshot_file file;
    struct snapshot_status status;
    const char *reason = "it cannot be read";
    if (!err_ok(snapshot_file_open(&file, path, &self->ctl->arena, &reason)))
        return reason;
    err result = with_digest ? snapshot_file_verify(&file, &self->ctl->arena, &reason) : OK;
    if (err_ok(result))
        result = snapshot_file_status(&file, &status, &reason);
    snapshot_file_close(&file);
    if (!err_ok(result))
        return reason;
    *ret_revision = status.revision;
    return NULL;
}

static bool remove_file(const char *path, const char *reason)
{
    if (unlink(path) != 0 && errno != ENOENT)
        return job_say(false, "cannot remove %s: %s", path, strerror(errno));
    job_say(0, "removed %s: %s", path, reason);
    return true;
}

static const char *path_of_day(const struct nightly *self, time_t moment)
{
    struct tm day;
    tzset();
    localtime_r(&moment, &day);
    return arena_printf(&self->ctl->arena, "%s/etcd-snapshot-%04d%02d%02d-%s.db", self->dir,
                        day.tm_year + 1900, day.tm_mon + 1, day.tm_mday, self->host);
}

/* ── The inventory ── */

static bool remove_snapshot(const void *nightly, const char *path, const char *reason)
{
    return remove_file(path, reason);
}

static bool is_intact(const void *nightly, const char *path)
{
    return !read_revision(nightly, path, true, &(int64_t){0});
}

/* No later than the day in its name, because copying gives a file a new time. */
static int64_t made_at(const struct file *file)
{
    struct tm day_end = {.tm_hour = 23, .tm_min = 59, .tm_sec = 59, .tm_isdst = -1};
    if (!strptime(basename(file->path), "etcd-snapshot-%Y%m%d", &day_end))
        return file->modified_s;
    int64_t named_s = mktime(&day_end);
    return named_s < file->modified_s ? named_s : file->modified_s;
}

/* An old snapshot that was copied here has a new time, but its name tells its age. That name may
 * be of another time zone. */
static int64_t latest_at(const struct nightly *self, const struct file *file)
{
    const char *recent = path_of_day(self, time(NULL) - 2 * DAY_S);
    return strcmp(file->path, recent) >= 0 ? file->modified_s : made_at(file);
}

static int newest_first(const void *left, const void *right)
{
    const struct retention_item *a = left, *b = right;
    if (a->day != b->day)
        return a->day > b->day ? -1 : 1;
    if (a->role != b->role)
        return a->role < b->role ? -1 : 1;
    return (a->made_s < b->made_s) - (a->made_s > b->made_s);
}

/* `new_path` is "" before the snapshot is saved. */
static struct inventory inventory_of(const struct nightly *self, const char *new_path)
{
    const struct files by_role[] = {
        [RETENTION_DAILY] = find_snapshots(self),
        [RETENTION_BEFORE_RESTORE] =
            find_files(self, "etcd-snapshot-" DAY "-", ".before-restore-+([0-9]).db"),
        [RETENTION_SUPERSEDED] = find_files(self, "etcd-snapshot-" DAY "-", ".earlier-+([0-9]).db"),
        [RETENTION_PROTECTED] =
            find_files(self, "etcd-snapshot-" DAY "-", ".revision-+([0-9])*(.again).db"),
    };
    struct inventory inventory = {.arena = &self->ctl->arena,
                                  .noun = "snapshot",
                                  .plural = "snapshots",
                                  .folder = self->dir,
                                  .host = self->host,
                                  .keep = self->keep,
                                  .today = inventory_day_of(path_of_day(self, time(NULL))),
                                  .is_intact = is_intact,
                                  .remove = remove_snapshot,
                                  .ctx = self};
    size_t count = 0;
    for (enum retention_role role = 0; role < COUNT(by_role); role++)
        count += by_role[role].count;
    inventory.items = ARENA_ARRAY(inventory.arena, struct retention_item, count);
    for (enum retention_role role = 0; role < COUNT(by_role); role++) {
        for (size_t i = 0; i < by_role[role].count; i++) {
            const struct file *file = &by_role[role].items[i];
            inventory.items[inventory.count++] =
                (struct retention_item){file->path,
                                        role,
                                        inventory_day_of(file->path),
                                        made_at(file),
                                        latest_at(self, file),
                                        .is_new = strcmp(file->path, new_path) == 0};
        }
    }
    if (count)
        qsort(inventory.items, count, sizeof *inventory.items, newest_first);
    return inventory;
}

void nightly_measure(const struct nightly *self)
{
    const struct inventory inventory = inventory_of(self, "");
    if (err_ok(find_snapshots(self).listed))
        restore_points_measure(&self->findings->snapshots, &inventory);
}

/* ── Disk space ── */

static void make_space(const struct nightly *self, const struct space *space, uint64_t bytes)
{
    const struct inventory inventory = inventory_of(self, "");
    restore_points_remember(&self->findings->snapshots, &inventory);
    if (inventory_make_space(&inventory, space, bytes)) {
        self->findings->has_removed_snapshots = true;
        space_await(space, bytes);
    }
}

struct download {
    const struct nightly *nightly;
    struct space_guard *guard;
    uint64_t bytes;  /* 0 until the member has reported */
    bool has_paused; /* to make space */
};

static void prepare_disk(void *download, uint64_t bytes)
{
    struct download *self = download;
    self->bytes = bytes + SPACE_METADATA_BYTES;
    if (!self->has_paused && space_lack(&self->guard->space, self->bytes)) {
        self->has_paused = true;
        make_space(self->nightly, &self->guard->space, self->bytes);
    }
    if (!space_admits(&self->guard->space, self->bytes))
        child_process_abandon(CHILD_LACKS_SPACE);
    space_guard_start(self->guard);
}

/* ── Fetching ── */

enum standing { STANDING_SILENT, STANDING_LEADERLESS, STANDING_GOOD };

static struct client_request request_of(const struct ctl *ctl, const struct client_method *method,
                                        const ProtobufCMessage *message)
{
    return (struct client_request){.method = method,
                                   .message = message,
                                   .timeout_ms = ctl_timeout_ms(ctl),
                                   .endpoint = CLIENT_ANY_ENDPOINT};
}

/* After a failed snapshot. The list of users needs the same role. */
static const char *login_advice(struct ctl *ctl)
{
    const Etcdserverpb__AuthUserListRequest message = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    struct client_request request = request_of(ctl, &client_auth_user_list, &message.base);
    request.arena = &ctl->arena;
    return link_login_advice(client_call_wait(ctl->client, &request).text);
}

static enum standing ask_standing(struct ctl *ctl, struct strings endpoint,
                                  struct nightly_snapshot *saved)
{
    const Etcdserverpb__StatusRequest message = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct client_request request =
        request_of(ctl, &client_maintenance_status, &message.base);
    const ProtobufCMessage *response;
    const char *error = "";
    ctl->options.endpoints = endpoint;
    if (ctl_connect(ctl, endpoint) || ctl_try(ctl, &request, &response, &error)) {
        if (*error)
            (void)ctl_fail(CTL_ERROR, "%s", error);
        job_say(0, "no status from %s%s", endpoint.items[0], link_login_advice(bytes_str(error)));
        return STANDING_SILENT;
    }
    const Etcdserverpb__StatusResponse *status = (const void *)response;
    saved->revision = status->header ? status->header->revision : 0;
    /* Each revision takes an entry. */
    saved->log_revision = saved->revision - (int64_t)(status->raftindex & INT64_MAX);
    saved->lacks_leader = !status->leader;
    saved->size = link_size_of(status);
    saved->lacks_v2 = link_is_etcd_with_v2(ctl, endpoint.items[0], status);
    return status->leader ? STANDING_GOOD : STANDING_LEADERLESS;
}

/* 0: not known. etcd lacks the call, so a failure is not worth a message. */
static uint64_t ask_history(struct ctl *ctl)
{
    const Coraclepb__HistoryRequest message = CORACLEPB__HISTORY_REQUEST__INIT;
    struct client_request request = request_of(ctl, &client_inspect_history, &message.base);
    request.arena = &ctl->arena;
    const struct client_result result = client_call_wait(ctl->client, &request);
    return result.status == GRPC_OK ? ((const Coraclepb__HistoryResponse *)result.response)->id : 0;
}

static bool save_unfinished(const struct nightly *self, struct nightly_snapshot *saved)
{
    AUTO(space_guard_done) struct space_guard guard = {space_of(self->dir, saved->size.used_bytes)};
    struct download download = {self, &guard};
    saved->history_id = ask_history(self->ctl);
    unlink(self->unfinished); /* an invalid one from another member would count as used space */
    int code = snapshot_save_quietly(self->ctl, self->unfinished, prepare_disk, &download);
    if (code && download.has_paused) { /* the member or a proxy may have ended the silent call */
        space_guard_done(&guard);
        code = snapshot_save_quietly(self->ctl, self->unfinished, prepare_disk, &download);
    }
    const char *reason = code ? "it could not be saved"
                              : read_revision(self, self->unfinished, true, &saved->revision);
    if (reason && access(self->unfinished, F_OK) != 0 &&
        space_explains_failure(&(struct space){self->dir}, download.bytes))
        child_process_abandon(CHILD_LACKS_SPACE);
    if (reason)
        return job_say(false, "no valid snapshot from %s: %s%s",
                       self->ctl->options.endpoints.items[0], reason,
                       download.bytes ? "" : login_advice(self->ctl));
    snapshot_lineage_note_history(self->unfinished, saved->history_id);
    return true;
}

static bool take_connection_settings(struct ctl *ctl)
{
    unsetenv("ETCDCTL_WRITE_OUT");
    if (!flag_given(&ctl->flags, "endpoints") && !job_setting("ETCDCTL_ENDPOINTS", NULL))
        setenv("ETCDCTL_ENDPOINTS", "http://127.0.0.1:2379", true);
    return !ctl_environment(ctl) && !ctl_check(ctl);
}

/* Members without a leader come last, because their data may be stale. An election must not fail
 * the night, so they get some time. */
bool nightly_fetch(const struct nightly *self, struct nightly_snapshot *saved,
                   bool (*take)(const struct nightly *self, struct nightly_snapshot *saved))
{
    struct ctl *ctl = self->ctl;
    if (!take_connection_settings(ctl))
        return false;
    const struct strings all = ctl->options.endpoints;
    struct strings *leaderless = ARENA_ARRAY(&ctl->arena, struct strings, all.count);
    unsigned leaderless_count = 0;
    for (unsigned i = 0; i < all.count; i++) {
        const char **alone = ARENA_ARRAY(&ctl->arena, const char *, 2);
        alone[0] = all.items[i];
        const struct strings endpoint = {alone, 1};
        enum standing standing = ask_standing(ctl, endpoint, saved);
        if (standing == STANDING_GOOD && take(self, saved))
            return true;
        if (standing == STANDING_LEADERLESS) {
            job_say(0, "%s has no leader", alone[0]);
            leaderless[leaderless_count++] = endpoint;
        }
    }
    const uint64_t until_ms = clock_mono_ms() + ELECTION_WAIT_MS;
    for (unsigned i = 0; i < leaderless_count; i++) {
        enum standing standing;
        while ((standing = ask_standing(ctl, leaderless[i], saved)) == STANDING_LEADERLESS &&
               clock_mono_ms() < until_ms)
            (void)usleep(ELECTION_POLL_US);
        if (standing != STANDING_SILENT && take(self, saved))
            return true;
    }
    return false;
}

/* ── Saving ── */

static void remove_unfinished(const struct nightly *self)
{
    struct files found = find_files(self, ".etcd-snapshot-", ".+([0-9]).new");
    for (size_t i = 0; i < found.count; i++)
        if (found.items[i].modified_s <= time(NULL) - UNFINISHED_AGE_S)
            remove_file(found.items[i].path, "it is unfinished");
}

struct search {
    int64_t revision;
    bool is_found;
};

static void note_if_reached(void *search, const struct snapshot_change *change)
{
    struct search *self = search;
    self->is_found |=
        change->revision >= self->revision && change->revision - self->revision < BUMP_JUMP_MIN;
}

/* Whether the snapshot shows that its history has reached the revision before any further jump. */
static bool has_reached(const struct nightly *self, const char *path, int64_t revision)
{
    AUTO(snapshot_file_close) struct snapshot_file file = {0};
    struct search search = {revision};
    const char *unused;
    return path && err_ok(snapshot_file_open(&file, path, &self->ctl->arena, &unused)) &&
           err_ok(snapshot_file_changes(&file, note_if_reached, &search, &unused)) &&
           search.is_found;
}

/* A recovery's jump hides a fall, so it counts as one unless something shows the contrary. */
bool nightly_has_fallen(const struct nightly *self, int64_t earlier_revision,
                        const struct nightly_snapshot *saved, const char *path)
{
    const struct revision_span later = {saved->log_revision, saved->revision};
    return saved->revision < earlier_revision ||
           (revision_jump_may_hide_fall(earlier_revision, later) &&
            !has_reached(self, path, earlier_revision));
}

/* A cluster that has lost its data still gives valid snapshots. If the revision went back, the last
 * snapshot from before is renamed, so that later snapshots neither replace it nor rotate it away.
 */
static bool protect_if_higher(const struct nightly *self, const struct file *earlier,
                              const struct nightly_snapshot *saved)
{
    struct arena *arena = &self->ctl->arena;
    int64_t before = 0;
    if (!earlier || read_revision(self, earlier->path, false, &before) ||
        !nightly_has_fallen(self, before, saved, self->unfinished))
        return true;
    const char *stem =
        arena_printf(arena, "%.*s.revision-%" PRId64, (int)(strlen(earlier->path) - strlen(".db")),
                     earlier->path, before);
    while (access(arena_printf(arena, "%s.db", stem), F_OK) == 0)
        stem = arena_printf(arena, "%s.again", stem);
    if (rename(earlier->path, arena_printf(arena, "%s.db", stem)) != 0)
        return job_say(false, "cannot rename %s: %s", earlier->path, strerror(errno));
    job_say(0,
            "the revision went back from %" PRId64 " to %" PRId64
            "%s; keeping %s.db until you remove it",
            before, saved->revision, before > saved->revision ? "" : NIGHTLY_BUT_FOR_BUMP, stem);
    return true;
}

/* Compares the new snapshot with the one that it displaces: from `path`, or only among the copies,
 * whose days are those of UTC. */
static struct continuity check_continuity(const struct nightly *self, const char *path,
                                          const struct file *newest)
{
    struct stat status;
    if (lstat(path, &status) == 0 && S_ISREG(status.st_mode))
        return continuity_check(path, self->unfinished, &self->ctl->arena);
    if (self->copy_to && newest &&
        (newest->modified_s + self->timeout_s) / DAY_S >= time(NULL) / DAY_S)
        return continuity_check(newest->path, self->unfinished, &self->ctl->arena);
    return (struct continuity){.doubt = "they were not compared"};
}

static bool are_equal(const char *path, const char *other_path, struct arena *arena)
{
    struct snapshot_file file, other;
    const char *reason;
    bool is_same = false;
    if (!err_ok(snapshot_file_glance(&file, path, arena, &reason)))
        return false;
    if (err_ok(snapshot_file_glance(&other, other_path, arena, &reason))) {
        is_same =
            bytes_equal(bytes_of(file.map, file.map_bytes), bytes_of(other.map, other.map_bytes));
        snapshot_file_close(&other);
    }
    snapshot_file_close(&file);
    return is_same;
}

/* Gives an earlier snapshot of today a second name. With a link, the day is never without one. */
static bool set_aside(const struct nightly *self, const char *path,
                      const struct continuity *continuity)
{
    struct arena *arena = &self->ctl->arena;
    struct stat status;
    if (lstat(path, &status) != 0) {
        if (errno == ENOENT)
            return true;
        return job_say(false, "cannot read %s: %s", path, strerror(errno));
    }
    if (!S_ISREG(status.st_mode) || are_equal(path, self->unfinished, arena))
        return true;
    for (unsigned number = 1;; number++) {
        const char *aside =
            arena_printf(arena, "%.*s.%s-%u.db", (int)(strlen(path) - strlen(".db")), path,
                         continuity->continues ? "earlier" : "before-restore", number);
        if (lstat(aside, &status) == 0)
            continue;
        if (link(path, aside) == 0 || (errno != EEXIST && rename(path, aside) == 0)) {
            if (continuity->continues)
                return job_say(true, "keeping today's earlier snapshot as %s until it is a day old",
                               aside);
            return job_say(true,
                           "keeping today's earlier snapshot as %s until its day expires, "
                           "because the new one may not continue it: %s",
                           aside, continuity->doubt);
        }
        if (errno != EEXIST)
            return job_say(false, "cannot rename %s: %s", path, strerror(errno));
    }
}

/* This empty file exists while the newest snapshot is that of a member without a leader. */
static const char *leaderless_mark(const struct nightly *self)
{
    return arena_printf(&self->ctl->arena, "%s/.etcd-snapshot-%s.no-leader", self->dir, self->host);
}

static void mark_leaderless(const struct nightly *self)
{
    int file = open(leaderless_mark(self), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file >= 0)
        close(file);
    else
        job_say(0, "cannot write %s: %s", leaderless_mark(self), strerror(errno));
}

bool nightly_save(const struct nightly *self, struct nightly_snapshot *saved)
{
    remove_unfinished(self);
    if (!nightly_fetch(self, saved, save_unfinished))
        return false;
    struct files earlier = find_snapshots(self);
    const struct file *newest = newest_until_now(earlier);
    const struct file *last_named = earlier.count ? earlier.items : NULL;
    const char *path = path_of_day(self, time(NULL));
    saved->continuity = check_continuity(self, path, newest);
    if (!protect_if_higher(self, newest, saved) ||
        (last_named != newest && !protect_if_higher(self, last_named, saved)))
        return false;
    if (!set_aside(self, path, &saved->continuity))
        return false;
    if (saved->lacks_leader)
        mark_leaderless(self);
    err result = io_rename(&io_fs_real, IO_CWD, self->unfinished, IO_CWD, path);
    if (err_ok(result))
        result = offline_sync_dir(self->dir);
    if (!err_ok(result))
        return job_say(false, "cannot save %s: %s", path, err_text(result));
    printf("Snapshot saved at %s\n", path);
    fflush(stdout);
    saved->path = path;
    if (saved->lacks_leader)
        return job_say(false,
                       "that snapshot may be stale, because no member in ETCDCTL_ENDPOINTS has a "
                       "leader; run etcd doctor, or name all members there");
    unlink(leaderless_mark(self));
    const struct inventory inventory = inventory_of(self, path);
    inventory_remove_marks(&inventory);
    return inventory_rotate(&inventory) && is_complete(self, earlier);
}

/* ── Checking ── */

bool nightly_check(const struct nightly *self)
{
    struct files snapshots = find_snapshots(self);
    if (!is_complete(self, snapshots)) {
        printf("unreadable: %s\n", self->dir);
        return false;
    }
    if (!snapshots.count) {
        printf("no snapshot of %s in %s\n", self->host, self->dir);
        return false;
    }
    const char *path = snapshots.items[0].path, *reason;
    int64_t age_s = time(NULL) - snapshots.items[0].modified_s, revision = 0;
    if (age_s > self->max_age_s) {
        printf("too old: %s was saved %" PRId64 " minutes ago\n", path, age_s / 60);
    } else if (age_s < -NIGHTLY_FUTURE_S) {
        printf("wrong clock: %s is dated in the future\n", path);
    } else if ((reason = read_revision(self, path, true, &revision))) {
        job_say(0, "%s", reason);
        printf("damaged: %s\n", path);
    } else if (access(leaderless_mark(self), F_OK) == 0) {
        printf("stale: %s, revision %" PRId64 ", is from a member that had no leader\n", path,
               revision);
    } else {
        printf("ok: %s, revision %" PRId64 ", saved %" PRId64 " minutes ago\n", path, revision,
               age_s / 60);
        return true;
    }
    return false;
}

int64_t nightly_saved_at(const struct nightly *self)
{
    const struct file *newest = newest_until_now(find_snapshots(self));
    return newest ? newest->modified_s : 0;
}
