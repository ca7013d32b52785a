#include "etcd/cmd_doctor.h"

#include "base/check.h"
#include "base/duration.h"
#include "base/log.h"
#include "cli/flags.h"
#include "config/service_settings.h"
#include "doctor/divergence.h"
#include "doctor/host_paths.h"
#include "doctor/predecessor.h"
#include "doctor/stand_in.h"
#include "etcd/force_traces.h"
#include "offline/salvage.h"
#include "recover/own_host.h"
#include "recover/programs.h"

#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

enum { EXIT_SOUND, EXIT_FAILED, EXIT_USAGE };

struct options {
    int64_t wait_ns;
    bool preflight;
    const char *settings, *unit, *replaces, *user, *show, *seen, *write_out;
};

static const struct flag flags[] = {
    BOOL_FLAG(struct options, preflight, "preflight",
              "check only whether this program would start here, and what will differ"),
    DURATION_FLAG(struct options, wait_ns, "wait", "0s",
                  "take the member's ports, and wait so long for the other hosts' doctors"),
    STRING_FLAG(struct options, settings, "settings", "", "file of ETCD_ variables"),
    STRING_FLAG(struct options, unit, "unit", "", "unit file that a package is about to install"),
    STRING_FLAG(struct options, replaces, "replaces", "", "program that has run the member so far"),
    STRING_FLAG(struct options, user, "user", "", "user who will run the member"),
    STRING_FLAG(struct options, show, "show", "",
                "only print the service's program, data-dir or wal-dir; the highest revision "
                "that this host shows; or its facts for a recovery"),
    STRING_FLAG(struct options, seen, "seen", "", "with --show=recovery: as in etcdctl recover"),
    FLAG_ROW_(FLAG_STRING, const char *, struct options, write_out, "write-out", 'w', "simple",
              "output format: simple or json"),
    {0},
};

static void print_usage(FILE *to)
{
    struct flag_set set = flag_set_of(flags);
    (void)fprintf(to,
                  "Checks this host and its links to the other members. Changes nothing.\n"
                  "Without the server's flags or variables it reads those of etcd.service.\n\n"
                  "Usage:\n  etcd doctor [flags] [the server's flags]\n\nFlags:\n");
    flags_print(to, &set, 1, "doctor");
}

/* How many words the doctor's own flag at this word takes; 0 if it is the server's. */
static int own_words(const char *word)
{
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0)
        return 1;
    if (strcmp(word, "-w") == 0)
        return 2;
    if (strcmp(word, "-wjson") == 0 || bytes_has_prefix(bytes_str(word), BYTES_LIT("-w=")))
        return 1;
    size_t len = strcspn(word, "=");
    for (const struct flag *flag = flags; flag->name && strncmp(word, "--", 2) == 0; flag++)
        if (bytes_equal(bytes_of(word + 2, len - 2), bytes_str(flag->name)))
            return word[len] || flag->kind == FLAG_BOOL ? 1 : 2;
    return 0;
}

/* Leaves the server's flags in argv, and returns the doctor's. */
static struct strings take_own_flags(int *argc, char **argv, struct arena *arena)
{
    const char **own = ARENA_ARRAY(arena, const char *, (size_t)*argc + 1);
    unsigned own_count = 0;
    int kept = 0;
    for (int i = 0; i < *argc;) {
        int words = own_words(argv[i]);
        if (words == 0)
            argv[kept++] = argv[i++];
        for (; words > 0 && i < *argc; words--)
            own[own_count++] = argv[i++];
    }
    *argc = kept;
    return (struct strings){own, own_count};
}

static int refuse(const char *reason)
{
    (void)fprintf(stderr, "Error: %s\n", reason);
    return EXIT_USAGE;
}

static void say_waiting(const char *names)
{
    (void)fprintf(stderr, "waiting for %s\n", names);
}

static int print_findings(struct host *host, const struct reports *reports,
                          const struct options *options)
{
    bool as_json = strcmp(options->write_out, "json") == 0;
    struct findings findings = {.arena = &host->arena};
    struct buf AUTO(buf_done) out = {0};
    (options->preflight ? doctor_check_preflight : doctor_check)(reports, &host->facts, &findings);
    CHECK(
        err_ok(as_json ? findings_put_json(&findings, &out) : findings_put_text(&findings, &out)));
    bool is_written = fwrite(out.data, 1, out.len, stdout) == out.len && fflush(stdout) == 0;
    return findings_have_failure(&findings) || !is_written ? EXIT_FAILED : EXIT_SOUND;
}

static int examine(const struct host_options *how, const struct options *options)
{
    struct host AUTO(host_done) host;
    struct stand_in *stand_in = NULL;
    struct reports reports = {0};
    const char *reason;
    if (host_open(&host, how, &reason).code)
        return refuse(reason);
    if (host.has_config && stand_in_new(&host, &stand_in).code)
        return refuse("out of descriptors or threads");
    if (stand_in) {
        host_paths_check(&host);
        stand_in_rehearse(stand_in);
        if (!options->preflight)
            host_find_kept(&host);
        host_check_root_password(&host);
        predecessor_compare(&host);
        if (options->preflight)
            divergence_check(&host);
    }
    if (stand_in && options->preflight)
        stand_in_glance(stand_in, &reports);
    else if (stand_in)
        stand_in_collect(stand_in, duration_ms(options->wait_ns), say_waiting, &reports);
    int code = print_findings(&host, &reports, options);
    if (stand_in)
        stand_in_linger(stand_in);
    stand_in_free(stand_in);
    return code;
}

/* For `etcdctl recover`. */
static int show_recovery(const struct host_options *how, const char *seen, struct arena *arena)
{
    Recoverpb__Facts *known;
    const char *reason;
    if (facts_parse(seen, time(NULL), arena, &known).code)
        return refuse("--seen is damaged");
    struct host AUTO(host_done) host;
    if (host_open(&host, how, &reason).code)
        return refuse(reason);
    programs_print(own_host_look(&host, known), &host.arena);
    return EXIT_SOUND;
}

/* For the playbooks, whose restore must begin above it. */
static int show_revision(const struct host_options *how, struct arena *arena)
{
    struct force_trace highest = {0};
    const char *reason;
    force_trace_backups(&highest, arena);
    struct host AUTO(host_done) host;
    if (host_open(&host, how, &reason).code)
        return refuse(reason);
    if (host.has_config) {
        const struct salvage_options own = {host.config.data_dir, host.config.wal_dir};
        force_trace_note(&highest, salvage_glance(&own, arena).revision, own.data_dir);
        force_trace_folders(&highest, own.data_dir, arena);
    }
    return printf("%" PRId64 "\n", highest.revision) < 0 ? EXIT_FAILED : EXIT_SOUND;
}

/* For the packages' scripts. The line is empty if the value is not set or not known. */
static int show(const char *what, const struct host_options *how, struct arena *arena)
{
    struct service_settings service;
    struct service_member member;
    const char *reason;
    const struct service_choice choice = {how->settings_path, how->unit_path, .any_unit = true};
    err e = service_settings_read(&service, choice, arena, &reason);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return refuse(reason);
    const char *value = service.program ?: "";
    if (strcmp(what, "data-dir") == 0 || strcmp(what, "wal-dir") == 0) {
        if (service_settings_member(&service, arena, &member, &reason).code)
            return refuse(reason);
        value = strcmp(what, "data-dir") == 0 ? member.data_dir : member.wal_dir;
    } else if (strcmp(what, "program") != 0) {
        return refuse("--show takes program, data-dir, wal-dir, revision or recovery");
    }
    return puts(value) < 0 || fflush(stdout) != 0 ? EXIT_FAILED : EXIT_SOUND;
}

/* The doctor loads the member's index. If memory runs out, the kernel must not kill the member. */
static void yield_memory(void)
{
    FILE *score = fopen("/proc/self/oom_score_adj", "we");
    if (!score)
        return;
    (void)fputs("1000", score);
    (void)fclose(score);
}

int doctor_command_main(int argc, char **argv)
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
    struct strings own = take_own_flags(&argc, argv, &arena);
    if (flags_parse(&set, 1, own, &arena, &rest, &dash, &help, &why).code)
        return refuse(why);
    if (help) {
        print_usage(stdout);
        return EXIT_SOUND;
    }
    if (strcmp(options.write_out, "simple") != 0 && strcmp(options.write_out, "json") != 0)
        return refuse("unsupported output format");
    if (options.preflight && options.wait_ns)
        return refuse("--preflight does not wait for other hosts");
    yield_memory();
    (void)signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_FATAL); /* the checks of a start would log what the findings say */
    const struct host_options how = {.argc = argc,
                                     .argv = argv,
                                     .environment = environ,
                                     .settings_path = options.settings[0] ? options.settings : NULL,
                                     .unit_path = options.unit[0] ? options.unit : NULL,
                                     .replaces = options.replaces[0] ? options.replaces : NULL,
                                     .user = options.user[0] ? options.user : NULL};
    if (strcmp(options.show, "recovery") == 0)
        return show_recovery(&how, options.seen, &arena);
    if (strcmp(options.show, "revision") == 0)
        return show_revision(&how, &arena);
    return options.show[0] ? show(options.show, &how, &arena) : examine(&how, &options);
}
