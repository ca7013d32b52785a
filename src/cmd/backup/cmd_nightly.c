/* Every step that touches the cluster or the backups runs in a child process with a deadline. A
 * frozen member or a dead file server would otherwise block this backup and all later ones. */
#include "backup/nightly.h"

#include "backup/settings.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "base/units.h"
#include "objects/objects.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#define NODE_EXPORTER_DIR "/var/lib/prometheus/node-exporter"
#define SHORT_STEP_S      20
#define GRACE_S           10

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
    const char *text = setting_or(name, fallback), *rest = text + strspn(text, "0123456789");
    const char *unit = *rest ? strchr(units, *rest) : units;
    int64_t count = rest > text ? strtoll(text, NULL, 10) : 0;
    if (count < 1 || count > 999999999 || !unit || strlen(rest) > 1)
        return backup_say(false, "%s must be a duration such as 90s, 30m, 26h or 2d, not '%s'",
                          name, text);
    *ret_seconds = count * unit_seconds[unit - units];
    return true;
}

static bool nightly_init(struct nightly *self, struct ctl *ctl)
{
    struct utsname system;
    CHECK(uname(&system) == 0);
    bool has_exporter = access(NODE_EXPORTER_DIR, W_OK) == 0;
    *self = (struct nightly){
        .ctl = ctl,
        .dir = setting_or("BACKUP_DIR", "/backups"),
        .host = arena_copy_str(&ctl->arena, bytes_str(system.nodename)),
        .copy_to = setting_or("BACKUP_COPY_TO", NULL),
        .metrics = setting_or("BACKUP_METRICS",
                              has_exporter ? NODE_EXPORTER_DIR "/etcd-backup.prom" : NULL),
    };
    self->unfinished =
        arena_printf(&ctl->arena, "%s/.etcd-snapshot-%s.%d.new", self->dir, self->host, getpid());
    if (objects_place_is_url(self->dir))
        return backup_say(false, "BACKUP_DIR must be a folder; for S3, set BACKUP_COPY_TO too");
    const char *keep = setting_or("BACKUP_KEEP", "14");
    if (!err_ok(number_read_unsigned(keep, 10, &self->keep)))
        return backup_say(false, "BACKUP_KEEP must be a number, not '%s'", keep);
    return take_seconds("BACKUP_TIMEOUT", "30m", &self->timeout_s) &&
           take_seconds("BACKUP_MAX_AGE", "26h", &self->max_age_s);
}

/* ── Steps ── */

/* Each returns a number that is negative if it has failed. */

static int64_t step_save(const struct nightly *self)
{
    struct nightly_snapshot saved;
    umask(077);
    if (!nightly_save(self, &saved))
        return -1;
    return !self->copy_to || nightly_copy(self, saved) ? 0 : -1;
}

static int64_t step_check(const struct nightly *self)
{
    bool is_good = nightly_check(self);
    return (!self->copy_to || nightly_check_copy(self)) && is_good ? 0 : -1;
}

static int64_t step_tidy(const struct nightly *self)
{
    unlink(self->unfinished);
    return nightly_saved_at(self);
}

/* Returns the first of the signals that arrives, SIGCHLD only once the child has ended, or 0. */
static int wait_for_child(pid_t child, const sigset_t *signals, int64_t limit_s)
{
    int64_t until_ms = (int64_t)clock_mono_ms() + limit_s * MS_PER_S;
    while (waitpid(child, NULL, WNOHANG) == 0) {
        int64_t left_ms = until_ms - (int64_t)clock_mono_ms();
        if (left_ms <= 0)
            return 0;
        const struct timespec left = {left_ms / MS_PER_S, left_ms % MS_PER_S * NS_PER_MS};
        int number = sigtimedwait(signals, NULL, &left);
        if (number > 0 && number != SIGCHLD)
            return number;
    }
    return SIGCHLD;
}

/* A child that hangs in the kernel survives SIGKILL, and is left behind. */
static void supervise(pid_t child, const sigset_t *signals, int64_t limit_s)
{
    int number = wait_for_child(child, signals, limit_s);
    if (number == SIGCHLD)
        return;
    if (!number)
        backup_say(0, "gave up after %" PRId64 " seconds", limit_s);
    kill(child, SIGTERM);
    if (wait_for_child(child, signals, GRACE_S) != SIGCHLD)
        kill(child, SIGKILL);
}

/* The alarm ends the child if somebody has killed its parent. */
static void run_child(const struct nightly *self, int64_t (*step)(const struct nightly *),
                      int64_t limit_s, int64_t *result)
{
    alarm(limit_s < INT_MAX ? (unsigned)limit_s + 2 * GRACE_S : 0);
    if (freopen("/dev/null", "r", stdin))
        *result = step(self);
    fflush(stdout);
    _exit(0);
}

static int64_t run_step(const struct nightly *self, int64_t (*step)(const struct nightly *),
                        int64_t limit_s)
{
    int64_t *shared =
        mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(shared != MAP_FAILED);
    *shared = -1;
    static const int awaited[] = {SIGCHLD, SIGHUP, SIGINT, SIGTERM};
    sigset_t signals, before;
    sigemptyset(&signals);
    for (unsigned i = 0; i < COUNT(awaited); i++) {
        struct sigaction action;
        if (sigaction(awaited[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) /* nohup */
            sigaddset(&signals, awaited[i]);
    }
    sigprocmask(SIG_BLOCK, &signals, &before);
    pid_t child = fork();
    if (child == 0) {
        sigprocmask(SIG_SETMASK, &before, NULL);
        run_child(self, step, limit_s, shared);
    }
    if (child > 0)
        supervise(child, &signals, limit_s);
    else
        backup_say(0, "cannot start a process: %s", strerror(errno));
    sigprocmask(SIG_SETMASK, &before, NULL);
    int64_t result = *shared;
    munmap(shared, sizeof *shared);
    return result;
}

/* ── Metrics ── */

static void write_gauge(FILE *to, const char *name, int64_t value, const char *help)
{
    fprintf(to, "# HELP %s %s\n# TYPE %s gauge\n%s %" PRId64 "\n", name, help, name, name, value);
}

static bool write_metrics(const struct nightly *self, bool has_failed, int64_t saved_at_s)
{
    struct arena *arena = &self->ctl->arena;
    const char *scratch = arena_printf(arena, "%s.%d", self->metrics, getpid());
    umask(022);
    for (const char *slash = strchr(scratch + 1, '/'); slash; slash = strchr(slash + 1, '/'))
        mkdir(arena_copy_str(arena, bytes_of(scratch, (size_t)(slash - scratch))), 0777);
    FILE *file = fopen(scratch, "we");
    if (file) {
        write_gauge(file, "coracle_backup_last_run_failed", has_failed,
                    "Whether the last backup failed.");
        write_gauge(file, "coracle_backup_last_success_timestamp_seconds", saved_at_s,
                    "When the newest snapshot was saved; 0 if there is none.");
        write_gauge(file, "coracle_backup_max_age_seconds", self->max_age_s,
                    "The setting BACKUP_MAX_AGE.");
        if (fclose(file) == 0 && rename(scratch, self->metrics) == 0)
            return true;
    }
    backup_say(0, "cannot write %s: %s", self->metrics, strerror(errno));
    unlink(scratch);
    return false;
}

int backup_run_nightly(struct ctl *ctl, const void *options, struct strings args)
{
    struct nightly self;
    if (args.count)
        return backup_say(BACKUP_EXIT_WRONG_SETTING, BACKUP_USAGE);
    if (!nightly_init(&self, ctl))
        return BACKUP_EXIT_WRONG_SETTING;
    signal(SIGCHLD, SIG_DFL);
    if (((const struct nightly_options *)options)->check)
        return run_step(&self, step_check, self.timeout_s) < 0 ? BACKUP_EXIT_FAILED : 0;
    bool has_failed = run_step(&self, step_save, self.timeout_s) < 0;
    if (has_failed)
        backup_say(0, "the backup failed; the snapshots in %s are kept", self.dir);
    int64_t saved_at_s = run_step(&self, step_tidy, SHORT_STEP_S);
    if (self.metrics && !write_metrics(&self, has_failed, saved_at_s < 0 ? 0 : saved_at_s))
        has_failed = true;
    return has_failed ? BACKUP_EXIT_FAILED : 0;
}
