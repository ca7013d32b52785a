/* The command checks (force_check.h), copies the member, and then runs a start with
 * --force-new-cluster up to the point at which the member would serve. No setting is left behind
 * that could force the member again. */
#include "etcd/cmd_force.h"

#include "base/clock.h"
#include "base/crc.h"
#include "base/log.h"
#include "base/seed.h"
#include "cli/flags.h"
#include "datadir/force_jump.h"
#include "datadir/startup.h"
#include "etcd/force_check.h"
#include "io/dir.h"
#include "io/disk.h"
#include "io/path.h"
#include "offline/files.h"
#include "state/default_bump.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

#define COPY_DEPTH 8

enum { EXIT_DONE, EXIT_REFUSED, EXIT_USAGE };

struct options {
    struct strings without;
    bool only_checks;
    int64_t amount;
    const char *settings;
};

static const struct flag flags[] = {
    FLAG_ROW_(FLAG_STRINGS, struct strings, struct options, without, "without", 0, "",
              "names or IDs of all other voters, separated by commas"),
    BOOL_FLAG(struct options, only_checks, "check",
              "only say whether it would force; the member may still run"),
    INT_FLAG(struct options, amount, "force-new-cluster-bump-amount", "-1",
             "add this to the revision; -1 takes the server's setting"),
    STRING_FLAG(struct options, settings, "settings", "", "file of ETCD_ variables"),
    {0},
};

static void print_usage(void)
{
    struct flag_set set = flag_set_of(flags);
    (void)printf(
        "Makes this host's stopped member a cluster of one, after the loss of a quorum or a site.\n"
        "It keeps a copy of the data, and raises the revision. It changes nothing if the cluster\n"
        "has a leader or other voters than those named, or if a running member has newer data.\n"
        "Without the server's flags or variables it reads those of etcd.service.\n\n"
        "Usage:\n  etcd force --without NAME,... [flags] [-- the server's flags]\n\nFlags:\n");
    flags_print(stdout, &set, 1, "force");
}

static int fail(int code, const char *reason)
{
    (void)fprintf(stderr, "Error: %s\n", reason);
    return code;
}

/* ── The copy ───────────────────────────────────────────────────────────────────────────────── */

static err sync_all(const char *folder)
{
    int dir;
    TRY(io_open(offline_fs(), IO_CWD, folder, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = syncfs(dir) == 0 ? OK : err_from_errno(errno);
    io_close(offline_fs(), dir);
    return e;
}

static err copy_member(struct host *host, const char *log_dir, const char *to)
{
    struct arena *arena = &host->arena;
    TRY(offline_remove_tree(IO_CWD, to, COPY_DEPTH + 1));
    TRY(io_dir_make(offline_fs(), to));
    TRY(offline_copy_tree(arena_printf(arena, "%s/member", host->config.data_dir),
                          arena_printf(arena, "%s/member", to), COPY_DEPTH, arena));
    if (host->config.wal_dir[0])
        TRY(offline_copy_tree(log_dir, arena_printf(arena, "%s/wal", to), 1, arena));
    return sync_all(to);
}

/* An undo may have moved the member or its log out of the copy. */
static bool is_whole_copy(struct host *host, const char *folder)
{
    const char *log =
        arena_printf(&host->arena, "%s/%s", folder, host->config.wal_dir[0] ? "wal" : "member/wal");
    bool has_log = false;
    return err_ok(io_dir_find(offline_fs(), arena_printf(&host->arena, "%s/member", folder))) &&
           err_ok(wal_log_exists(offline_fs(), log, &has_log)) && has_log;
}

static const char *unfinished_beside(struct host *host, const char *folder)
{
    return arena_printf(&host->arena, "%.*s/unfinished", (int)(strrchr(folder, '/') - folder),
                        folder);
}

/* A part of a copy must never be left under the copy's name. */
static err remove_copy(struct host *host, const char *folder)
{
    const char *unfinished = unfinished_beside(host, folder);
    TRY(offline_remove_tree(IO_CWD, unfinished, COPY_DEPTH + 1));
    TRY(io_rename(offline_fs(), IO_CWD, folder, IO_CWD, unfinished));
    return offline_remove_tree(IO_CWD, unfinished, COPY_DEPTH + 1);
}

/* The name follows from the log, so a run that is repeated makes no second copy. The log's lock
 * keeps the member from starting meanwhile. */
static err keep_copy(struct host *host, const struct force_check *check, const char **ret_folder)
{
    struct arena *arena = &host->arena;
    const struct boot *boot = &check->boot;
    const uint64_t facts[] = {boot->log_id, boot->member_id, boot->log_recovery.last_term};
    const char *parent = arena_printf(arena, "%s/" FORCE_COPIES_FOLDER,
                                      io_path_absolute(host->config.data_dir, arena));
    const char *folder = *ret_folder =
        arena_printf(arena, "%s/entry-%" PRIu64 "-%08" PRIx32, parent,
                     boot->log_recovery.last_index, crc32c(0, bytes_of(facts, sizeof(facts))));
    const char *unfinished = unfinished_beside(host, folder);
    if (is_whole_copy(host, folder))
        return offline_sync_dir(parent);
    struct wal_log *log = NULL;
    struct bytes unused;
    TRY(wal_log_lock(&(struct wal_log_config){.fs = offline_fs(), .dir = boot->log_dir}, &log,
                     &unused));
    err e = copy_member(host, boot->log_dir, unfinished);
    wal_log_free(log);
    (void)io_rmdir(offline_fs(), IO_CWD, arena_printf(arena, "%s/member", folder));
    (void)io_rmdir(offline_fs(), IO_CWD, arena_printf(arena, "%s/wal", folder));
    if (err_ok(e)) /* replaces only what an undo has emptied */
        e = io_rename(offline_fs(), IO_CWD, unfinished, IO_CWD, folder);
    if (e.code)
        (void)offline_remove_tree(IO_CWD, unfinished, COPY_DEPTH + 1);
    return e.code ? e : offline_sync_dir(parent);
}

/* NULL if the copy and the second store fit. */
static const char *lack_of_space(struct host *host, const struct force_check *check)
{
    struct arena *arena = &host->arena;
    const struct boot *boot = &check->boot;
    struct io_disk disk;
    uint64_t needed = offline_tree_bytes(boot->member_dir, COPY_DEPTH, arena);
    if (host->config.wal_dir[0])
        needed += offline_tree_bytes(boot->log_dir, 1, arena);
    if (host->config.force_bump)
        needed += offline_tree_bytes(boot->store_parent, COPY_DEPTH, arena);
    if (check->is_forced || io_disk_of_path(host->config.data_dir, &disk).code ||
        disk.free_bytes >= needed)
        return NULL;
    return arena_printf(arena,
                        "forcing needs about %" PRIu64 " MiB of disk space in %s, and %" PRIu64
                        " MiB are free",
                        (needed >> 20) + 1, host->config.data_dir, disk.free_bytes >> 20);
}

/* ── The start ──────────────────────────────────────────────────────────────────────────────── */

static err start_forced(struct host *host, const char **ret_reason)
{
    struct boot *boot = ARENA_NEW(&host->arena, struct boot);
    struct mailbox log_completions, store_completions;
    struct epoch epoch;
    epoch_init(&epoch);
    mailbox_init(&log_completions, NULL, NULL);
    mailbox_init(&store_completions, NULL, NULL);
    const struct startup_config startup = {.config = &host->config,
                                           .boot = {.settings = store_settings_of(&host->config),
                                                    .fs = offline_fs(),
                                                    .epoch = &epoch,
                                                    .log_completions = &log_completions,
                                                    .store_completions = &store_completions,
                                                    .seed = seed_new(),
                                                    .fatal = offline_disk_failed},
                                           .now_s = clock_wall_ns() / NS_PER_S};
    const char *reason = "";
    err e = startup_open(boot, &startup, &reason);
    *ret_reason = arena_printf(&host->arena, "%s", e.code ? reason : "");
    boot_done(boot);
    epoch_done(&epoch);
    storage_store_free(boot->store.storage);
    return e;
}

/* A smaller distance is this member's own lag, which the default covers. */
static void pass_earlier_jumps(struct host *host, const struct force_check *check,
                               struct force_trace highest)
{
    if (host->config.force_bump >= 0 || check->is_forced)
        return;
    force_trace_note(&highest, check->restored.revision, check->restored.place);
    force_trace_folders(&highest, host->config.data_dir, &host->arena);
    if (highest.revision - check->revision < BUMP_JUMP_MIN || highest.revision > ORIGIN_BUMPED_MAX)
        return;
    host->config.force_bump = highest.revision - check->revision + FORCED_BUMP;
    (void)printf("%s has revision %" PRId64 " from an earlier recovery, so the jump passes that.\n",
                 highest.place, highest.revision);
}

static int force(struct host *host, const struct force_check *check)
{
    const char *folder = NULL, *reason = "";
    struct force_jump before = {0}, jump = {0};
    err e = check->is_forced ? OK : keep_copy(host, check, &folder);
    if (e.code)
        return fail(EXIT_REFUSED,
                    arena_printf(&host->arena,
                                 "cannot copy the member to %s, so nothing was changed: %s; %s. A "
                                 "start with --force-new-cluster makes no copy",
                                 folder, err_text(e), remedy_of(e)));
    if (folder)
        (void)printf("A copy of the data is in %s.\n", folder);
    (void)fflush(stdout);
    (void)force_jump_recall(&check->boot, offline_fs(), &before);
    if (!check->is_forced || check->is_unfinished)
        e = start_forced(host, &reason);
    (void)force_jump_recall(&check->boot, offline_fs(), &jump);
    /* The copy must not keep the disk full, and the member still has the same data. */
    if (err_is(e, ERR_DISK_FULL) && folder && host->config.force_bump && jump.to == before.to &&
        err_ok(remove_copy(host, folder)))
        (void)puts("The copy is deleted again.");
    if (e.code)
        return fail(EXIT_REFUSED, reason);
    (void)printf("%s %s a cluster of one. Start it.\n", host->config.name,
                 check->is_forced ? "was already" : "is now");
    if (host->config.force_bump && jump.to)
        (void)printf("The last revision that it shares with the old cluster is %" PRId64
                     ". It goes on at %" PRId64 ".\n",
                     jump.from, jump.to);
    return EXIT_DONE;
}

static const char *fault_of_settings(const struct host *host)
{
    for (size_t i = 0; i < host->facts.start.count; i++) {
        const struct finding *finding = host->facts.start.items[i];
        if (finding->level == FINDING_FAIL && strcmp(finding->rule, "start") == 0)
            return finding->text;
    }
    return host->has_config && host->may_dial ? NULL : "cannot check the other members";
}

static int run(const struct host_options *how, const struct options *options, struct arena *arena)
{
    struct host AUTO(host_done) host;
    struct force_trace in_backups = {0};
    const char *reason;
    if (!options->only_checks && options->amount < 0)
        force_trace_backups(&in_backups, arena);
    if (host_open(&host, how, &reason).code)
        return fail(EXIT_USAGE, reason);
    if (fault_of_settings(&host))
        return fail(EXIT_REFUSED, fault_of_settings(&host));
    if (host.facts.is_log_locked && !options->only_checks)
        return fail(EXIT_REFUSED, "the member runs; try --check, and then stop it");
    host.config.force_new_cluster = true;
    if (options->amount >= 0)
        host.config.force_bump = options->amount;
    struct force_check *check = ARENA_NEW(&host.arena, struct force_check);
    int code = EXIT_DONE;
    if (force_check_run(check, &host, options->without, &reason).code ||
        (options->only_checks && (reason = lack_of_space(&host, check)))) {
        code = fail(EXIT_REFUSED, arena_printf(&host.arena, "nothing was changed: %s", reason));
    } else if (options->only_checks) {
        (void)printf("%s %s.\n", host.config.name,
                     check->is_forced ? "is forced, but does not run" : "can be forced");
    } else {
        pass_earlier_jumps(&host, check, in_backups);
        code = force(&host, check);
    }
    force_check_done(check);
    return code;
}

int force_command_main(int argc, char **argv)
{
    struct arena AUTO(arena_done) arena;
    struct options options;
    struct flag_set set;
    struct strings rest;
    unsigned dash;
    bool help = false;
    const char *why;
    arena_init(&arena, 1024);
    flag_set_init(&set, flags, &options, &arena);
    const struct strings words = {(const char *const *)argv, (unsigned)argc};
    if (flags_parse(&set, 1, words, &arena, &rest, &dash, &help, &why).code)
        return fail(EXIT_USAGE, why);
    if (help) {
        print_usage();
        return EXIT_DONE;
    }
    if (rest.count && dash != 0)
        return fail(EXIT_USAGE, "force takes no arguments; the server's flags follow --");
    (void)signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_FATAL); /* the member logs the jump at its next start */
    const struct host_options how = {.argc = (int)rest.count,
                                     .argv = argv + argc - rest.count,
                                     .environment = environ,
                                     .settings_path =
                                         options.settings[0] ? options.settings : NULL};
    return run(&how, &options, &arena);
}
