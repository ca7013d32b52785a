/* etcd: the server. */
#include "base/array.h"
#include "base/crash.h"
#include "base/etcd_version.h"
#include "base/huge_pages.h"
#include "base/log.h"
#include "base/release.h"
#include "base/secret.h"
#include "cli/version.h"
#include "config/config.h"
#include "config/service_checks.h"
#include "etcd/cmd_container_health.h"
#include "etcd/cmd_doctor.h"
#include "etcd/cmd_force.h"
#include "etcd/proxy_command.h"
#include "io/standard_files.h"
#include "observe/audit_log.h"
#include "server/member.h"
#include "server/process_exit.h"
#include "server/supervisor.h"
#include "tls/providers.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

extern char **environ;

#define USAGE_BYTES_MAX (1 << 16)

static void print_usage(FILE *to)
{
    struct buf text;
    buf_init(&text, USAGE_BYTES_MAX);
    config_usage(&text);
    (void)fwrite(text.data, 1, text.len, to);
    buf_done(&text);
}

static void log_args(struct config *config, int argc, char **argv)
{
    const char **shown = ARENA_ARRAY(&config->arena, const char *, argc + 1);
    for (unsigned i = 0; i < (unsigned)argc; i++)
        shown[i] = config_shown_argument(config, argv, i);
    LOGI("Running: ", LOG_STRS("args", shown));
}

static void log_first_lines(struct config *config, int argc, char **argv)
{
    LOGI("Coracle: a member of an etcd cluster, written anew in C",
         LOG_STR("coracle-version", coracle_version), LOG_STR("etcd-version", ETCD_VERSION));
    log_args(config, argc, argv);
    for (unsigned i = 0; i < config->notice_count; i++) {
        const struct config_notice *notice = &config->notices[i];
        bool is_about_fsync = strstr(notice->msg, "--unsafe-no-fsync");
        const char *problem = PROBLEM_ID(is_about_fsync ? "no-fsync" : "notice");
        if (notice->key)
            LOGW(notice->msg, LOG_STR(notice->key, notice->value), LOG_PROBLEM(problem));
        else
            LOGW(notice->msg, LOG_PROBLEM(problem));
    }
    LOGI("starting an etcd server", LOG_STR("etcd-version", ETCD_VERSION),
         LOG_STR("name", config->name), LOG_STR("data-dir", config->data_dir),
         LOG_STR("initial-cluster", config->initial_cluster),
         LOG_STR("initial-cluster-state", config->initial_cluster_state),
         LOG_STR("initial-cluster-token", config->initial_cluster_token),
         LOG_UINT("heartbeat-interval-ms", config->heartbeat_interval_ms),
         LOG_UINT("election-timeout-ms", config->election_timeout_ms),
         LOG_UINT("max-request-bytes", config->max_request_bytes),
         LOG_UINT("max-concurrent-streams", config->max_concurrent_streams),
         LOG_UINT("snapshot-count", config->snapshot_count),
         LOG_UINT("snapshot-catchup-entries", config->snapshot_catchup_entries),
         LOG_INT("quota-backend-bytes", config_quota_bytes(config)),
         LOG_BOOL("force-new-cluster", config->force_new_cluster),
         LOG_STR("v2-deprecation", "write-only"));
    if (config->bootstrap_defrag_mb)
        LOGI("Skipping defragmentation",
             LOG_STR("reason", "the store cleans itself while it runs"));
}

/* What a configuration that cannot be used ends with: its line and its exit code. */
static int refuse(struct config *config, enum config_outcome outcome, const char *reason)
{
    reason = secret_hide(&config->arena, reason);
    supervisor_exiting(PROBLEM_ID("start"), reason, NULL);
    if (outcome == CONFIG_USAGE) {
        (void)fprintf(stderr, "%s\n", reason);
        print_usage(stderr);
        return 2;
    }
    if (outcome == CONFIG_PLAIN) {
        (void)fprintf(stderr, "%s\n", reason);
        return 1;
    }
    static const int fds[] = {STDERR_FILENO};
    log_init(&(struct log_config){.level = LOG_INFO, .fds = fds, .fd_count = 1});
    LOGW("failed to verify flags", LOG_STR("error", reason), LOG_PROBLEM("start"));
    log_done();
    return 1;
}

/* Returns as member_run. */
static int run_member(struct config *config)
{
    err e = audit_log_start(config->audit_log);
    if (e.code) {
        LOGF("cannot open the audit log", LOG_STR("path", config->audit_log), LOG_ERR(e),
             LOG_PROBLEM("audit-log"));
        supervisor_exiting(PROBLEM_ID("audit-log"),
                           arena_printf(&config->arena, "cannot open --audit-log=%s: %s",
                                        config->audit_log, err_text(e)),
                           NULL);
        return -1;
    }
    int result = member_run(config);
    audit_log_stop();
    return result;
}

static const struct proxy_command *proxy_command_find(const char *name)
{
    static const struct proxy_command *const commands[] = {&gateway_command, &grpc_proxy_command};
    for (size_t i = 0; i < COUNT(commands); i++)
        if (strcmp(commands[i]->name, name) == 0)
            return commands[i];
    return NULL;
}

int main(int argc, char **argv)
{
    io_standard_files_ensure();
    crash_prepare();
    release_set(coracle_version);
    if (argc > 1 && strcmp(argv[1], "doctor") == 0)
        return doctor_command_main(argc - 2, argv + 2);
    if (argc > 1 && strcmp(argv[1], "force") == 0)
        return force_command_main(argc - 2, argv + 2);
    if (argc == 2 && strcmp(argv[1], "container-health") == 0)
        return container_health_command_main();
    const struct proxy_command *proxy = argc > 1 ? proxy_command_find(argv[1]) : NULL;
    if (proxy)
        return proxy_command_main(
            proxy, (struct strings){(const char *const *)argv + 2, (unsigned)argc - 2});
    process_remember(argv);
    huge_pages_restrict();
    struct config config;
    const char *reason = "";
    enum config_outcome outcome = config_load(&config, argc - 1, argv + 1, environ, &reason);
    if (outcome == CONFIG_REFUSED)
        reason = service_locate_reason(&config, reason);
    else if (outcome == CONFIG_GO &&
             (tls_providers_check(&reason).code || service_check_start(&config, &reason).code))
        outcome = CONFIG_REFUSED;
    int code = 0;
    if (outcome == CONFIG_HELP) {
        print_usage(stdout);
    } else if (outcome == CONFIG_VERSION) {
        printf("etcd Version: %s\nCoracle Version: %s\n", ETCD_VERSION, coracle_version);
    } else if (outcome != CONFIG_GO) {
        code = refuse(&config, outcome, reason);
    } else if (log_outputs_start(&config.log, &config.arena, &reason).code) {
        code = refuse(&config, CONFIG_REFUSED, reason);
    } else {
        log_first_lines(&config, argc, argv);
        int result = run_member(&config);
        log_outputs_stop();
        huge_pages_allow();
        if (result == MEMBER_RESTARTS)
            process_restart();
        code = result < 0 ? 1 : 0;
        if (result > 0) {
            /* As etcd: a clean stop, then the signal takes its course, so that the shell sees it.
             */
            config_done(&config);
            ending_by_signal(result);
            return 0;
        }
    }
    config_done(&config);
    return code;
}
