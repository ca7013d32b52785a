/* The main thread only checks the settings, serves the metrics and waits for a signal. Failures of
 * the cluster or the target do not end the program: it tries again, and the archive's age tells. */
#include "archive/root.h"
#include "archiver/follow.h"
#include "archiver/follow_metrics.h"
#include "backup/backup.h"
#include "backup/days.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/err_system.h"
#include "base/metrics.h"
#include "base/url.h"
#include "conns/compressed.h"
#include "conns/http_server.h"
#include "drill/process.h"
#include "job/space.h"
#include "rpc/http_target.h"
#include "tool/tool_log.h"

#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define LAST_SIGHT_MS        2000 /* without that note, no change is lost */
#define DRAIN_MS             10000
#define ABANDON_MS           2000
#define CALLS_UNTIL_STOP     3 /* that the watcher may make before it sees the stop */
#define BASE_FAILURES_MAX    4
#define JOIN_PAUSE_NS        (5 * NS_PER_MS)
#define DRILL_WAIT_MS        60000
#define DRILL_TIMEOUT_MS     (ARCHIVE_DAY_MS / 4)
#define MONTHS_MAX           240
#define INTERVAL_MS_MIN      10
#define MMAP_THRESHOLD_BYTES (256 << 10)

#define O struct follow_options
const struct flag follow_flags[] = {
    STRING_FLAG(O, keep, "keep", "",
                "retention for point-in-time recovery; 0 keeps every change. By default as the "
                "archive has recorded, at first 7d"),
    STRING_FLAG(O, base_interval, "base-interval", "1d", "time between two base snapshots"),
    STRING_FLAG(O, interval, "interval", "1s", "time between two uploads of changes (the RPO)"),
    STRING_FLAG(O, check_interval, "check-interval", "30s",
                "time between two checks that the archive restores the present"),
    STRING_FLAG(O, drill_interval, "drill-interval", "6h",
                "time between two restores into a scratch folder; 0 turns them off"),
    STRING_FLAG(
        O, temp_dir, "temp-dir", "",
        "folder with disk space for two base snapshots; by default $TMPDIR, or else /var/tmp"),
    STRING_FLAG(O, metrics_addr, "metrics-addr", "", "IP:PORT at which to serve /metrics"),
    STRING_FLAG(
        O, state_dir, "state-dir", "",
        "local folder that remembers the archive's ID, so that a start notices a lost mount"),
    {0},
};
#undef O

/* "6m" is six minutes, but other backup tools read it as six months. */
static bool may_mean_months(const char *keep)
{
    char *unit;
    double count = strtod(keep, &unit);
    return strcmp(unit, "m") == 0 && count > 0 && count <= MONTHS_MAX;
}

static int settings_take(const struct follow_options *options, struct follow_settings *settings)
{
    if ((*options->keep && days_or_duration("--keep", options->keep, 0, &settings->keep_ms)) ||
        days_or_duration("--check-interval", options->check_interval, INTERVAL_MS_MIN,
                         &settings->check_interval_ms) ||
        days_or_duration("--drill-interval", options->drill_interval, 0,
                         &settings->drill_interval_ms) ||
        days_or_duration("--base-interval", options->base_interval, INTERVAL_MS_MIN,
                         &settings->base_interval_ms) ||
        days_or_duration("--interval", options->interval, INTERVAL_MS_MIN, &settings->interval_ms))
        return CTL_BAD_ARGS;
    settings->is_keep_doubtful = may_mean_months(options->keep);
    if (*options->keep && settings->keep_ms == 0)
        settings->keep_ms = ARCHIVE_KEEP_ALL;
    AUTO(archive_done) struct archive archive;
    archive_init(&archive, settings->place, &(struct objects_settings){0});
    if (err_is(archive_open(&archive), ERR_USAGE))
        return ctl_fail(CTL_BAD_ARGS, "%s", archive.failure);
    return CTL_OK;
}

static int start_drills(struct ctl *ctl, const char *temp_dir, struct follow_settings *settings,
                        struct drill_process *process)
{
    struct drill drill = {.ctl = ctl,
                          .place = settings->place,
                          .temp_dir = temp_dir,
                          .wait_ms = DRILL_WAIT_MS + 2 * settings->interval_ms,
                          .timeout_ms = DRILL_TIMEOUT_MS,
                          .is_automatic = true};
    ctl_user_take(ctl, "Password: ");
    settings->drill = drill_process_ask;
    settings->drill_ctx = process;
    return drill_process_start(process, &drill);
}

static void metrics_serve(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    AUTO(buf_done) struct buf text = {0};
    if (!bytes_equal(http_target_path(http_exchange_target(exchange)), BYTES_LIT("/metrics")))
        http_response(exchange, 404, "text/plain", BYTES_LIT("only /metrics is served here\n"));
    else if (err_ok(metrics_text(&text)))
        compressed_response(exchange, 200, "text/plain; version=0.0.4", buf_bytes(&text));
    else
        http_exchange_abort(exchange);
}

static int metrics_listen(struct ctl *ctl, const char *text, struct http_server **ret_server)
{
    struct url url;
    struct http_server_config config = {.loop = ctl->loop, .request = metrics_serve};
    const char *why;
    if (url_parse(&ctl->arena, bytes_str(arena_printf(&ctl->arena, "http://%s", text)), &url, &why)
            .code)
        return ctl_fail(CTL_BAD_ARGS, "--metrics-addr must be IP:PORT, not \"%s\"", text);
    const char *host = strcmp(url.host, "localhost") == 0 ? "127.0.0.1" : url.host;
    if (!*host)
        host = io_address_has_ipv6() ? "::" : "0.0.0.0";
    if (io_address_parse(host, url.port, &config.address).code)
        return ctl_fail(CTL_BAD_ARGS, "--metrics-addr must be IP:PORT, not \"%s\"", text);
    err e = http_server_new(&config, ret_server);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot listen at %s: %s", text,
                        err_is(e, ERR_EXISTS) ? "the address is in use" : err_text(e));
    return CTL_OK;
}

static bool is_signaled;

static void on_signal(void *ctx, int number)
{
    is_signaled = true;
}

static bool is_over(struct follow *follow)
{
    if (is_signaled || !follow->settings.is_for_one_base)
        return is_signaled;
    int64_t failures = metric_read(&follow_metrics.cluster_errors).value +
                       metric_read(&follow_metrics.target_errors).value;
    return atomic_load(&follow->has_taken_base) || failures >= BASE_FAILURES_MAX;
}

/* A call into a dead file server cannot be interrupted, so a thread may never end. */
static bool joins(pthread_t thread, uint64_t until_ms)
{
    while (pthread_tryjoin_np(thread, NULL) != 0) {
        if (clock_mono_ms() >= until_ms)
            return false;
        (void)nanosleep(&(struct timespec){.tv_nsec = JOIN_PAUSE_NS}, NULL);
    }
    return true;
}

static pthread_t start_thread(void *(*run)(void *), struct follow *follow)
{
    pthread_t thread;
    err_exit_if(pthread_create(&thread, NULL, run, follow), "start a thread");
    return thread;
}

/* Fails if changes that had arrived could not be stored, or the one base was not taken. */
static int run_threads(struct ctl *ctl, const struct follow_settings *settings)
{
    struct follow follow;
    follow_init(&follow, settings);
    pthread_t writer = start_thread(follow_writer_main, &follow);
    pthread_t watcher = start_thread(follow_watcher_main, &follow);
    pthread_t keeper = start_thread(follow_keeper_main, &follow);
    pthread_t pruner = start_thread(follow_pruner_main, &follow);
    pthread_t merger = start_thread(follow_merger_main, &follow);
    pthread_t driller = start_thread(follow_driller_main, &follow);
    while (!is_over(&follow))
        io_loop_run_once(ctl->loop, FOLLOW_WAIT_MS);
    bool lacks_base = settings->is_for_one_base &&
                      !(atomic_load(&follow.has_taken_base) && follow_is_based(&follow));

    follow_end(&follow, &follow.stopping);
    uint64_t until_ms = clock_mono_ms() + CALLS_UNTIL_STOP * ctl_timeout_ms(ctl);
    bool has_watcher_ended = joins(watcher, until_ms + ABANDON_MS);
    int code = follow_drains(&follow, DRAIN_MS) && has_watcher_ended ? CTL_OK : CTL_ERROR;
    if (!code && !settings->is_for_one_base) {
        follow_enqueue_last_sight(&follow);
        (void)follow_drains(&follow, LAST_SIGHT_MS);
    }
    follow_end(&follow, &follow.abandoning);
    if (code)
        LOGE("stopped with changes that are not in the archive", LOG_PROBLEM("archive-behind"));
    else
        LOGI("stopped", LOG_INT("revision", follow_stored(&follow).position.revision));
    code = lacks_base ? CTL_ERROR : code;
    until_ms += DRAIN_MS + LAST_SIGHT_MS + ABANDON_MS;
    if (!has_watcher_ended || !joins(writer, until_ms) || !joins(keeper, until_ms) ||
        !joins(pruner, until_ms) || !joins(merger, until_ms) || !joins(driller, until_ms)) {
        LOGW("shutdown timed out waiting for the storage or the cluster; exiting",
             LOG_PROBLEM("archive-behind"));
        log_done();
        _exit(code);
    }
    follow_done(&follow);
    return code;
}

static int run(struct ctl *ctl, const struct follow_options *options,
               struct follow_settings settings)
{
    settings.connection = &ctl->options;
    settings.space_refusal = space_refusal_of_object;
    settings.state_dir = options->state_dir;
    struct http_server *server = NULL;
    AUTO(drill_process_done) struct drill_process drills = {0};
    int code = settings_take(options, &settings);
    if (!code && settings.drill_interval_ms)
        code = start_drills(ctl, options->temp_dir, &settings, &drills);
    if (!code) /* asks for a password, checks endpoints and certificates, and makes the loop */
        code = ctl_connect(ctl, ctl->options.endpoints);
    if (code)
        return code;
    if (io_loop_signal_add(ctl->loop, SIGINT, on_signal, NULL).code ||
        io_loop_signal_add(ctl->loop, SIGTERM, on_signal, NULL).code)
        return ctl_fail(CTL_ERROR, "signals cannot be caught");
    if (*options->metrics_addr && (code = metrics_listen(ctl, options->metrics_addr, &server)))
        return code;
    /* Otherwise malloc raises this threshold, and each thread keeps its largest buffers. */
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
    follow_metrics_begin(settings.interval_ms);
    tool_log_begin(LOG_JSON);
    if (settings.is_keep_doubtful)
        LOGW(
            "the retention could mean minutes or months, so nothing is deleted unless the "
            "archive already has it in minutes: write it as 180d for six months, or as 6m0s for "
            "six minutes",
            LOG_STR("keep", options->keep), LOG_PROBLEM("archive-retention"));
    code = run_threads(ctl, &settings);
    log_done();
    http_server_free(server);
    return code;
}

int backup_run_follow(struct ctl *ctl, const void *options, struct strings args)
{
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "follow expects one argument <archive>");
    return run(ctl, options, (struct follow_settings){.place = args.items[0]});
}

/* A base needs the changes around it, and proof that the cluster continues the timeline. An
 * archiver gets both, and an archive may have several. So this runs one until it has taken a base.
 */
int backup_run_base(struct ctl *ctl, const void *options, struct strings args)
{
    struct follow_options defaults;
    struct flag_set flags;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "base expects one argument <archive>");
    flag_set_init(&flags, follow_flags, &defaults, &ctl->arena);
    defaults.drill_interval = "0";
    int code = run(ctl, &defaults,
                   (struct follow_settings){.place = args.items[0], .is_for_one_base = true});
    if (code)
        return ctl_fail(code, "cannot take a base that restores the present");
    (void)printf("Base saved in %s\n", args.items[0]);
    return CTL_OK;
}
