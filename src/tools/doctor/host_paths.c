#include "doctor/host_paths.h"

#include "observe/audit_log.h"
#include "systemd/service_sandbox.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEXT(...) arena_printf(&host->arena, __VA_ARGS__)

enum use { READS = 1, WRITES = 2 };

/* Returns false if the host's own file does not matter: the unit forbids it, or gives another. */
static bool check_unit(struct host *host, const char *what, const char *path, unsigned use)
{
    if (!host->unit || !path || !path[0])
        return true;
    struct service_reach reach = service_sandbox_reach(host->unit, path, &host->arena);
    /* A private /tmp begins empty, so it has no file to read, and no folder to write into. */
    bool needs_contents = (use & READS) || fnmatch("*tmp/*/*", path, 0) == 0;
    if (reach.access == SERVICE_HIDDEN || (reach.access == SERVICE_PRIVATE && needs_contents))
        host_say(host, FINDING_FAIL, "sandbox",
                 TEXT("%s= of etcd.service hides %s, %s", reach.key, what, path),
                 "Move it, or change that line with `systemctl edit etcd`.");
    else if (reach.access == SERVICE_READ_ONLY && (use & WRITES))
        host_say(host, FINDING_FAIL, "sandbox",
                 TEXT("%s= of etcd.service forbids writing %s, %s", reach.key, what, path),
                 "Add its folder to ReadWritePaths= with `systemctl edit etcd`.");
    return reach.access == SERVICE_WRITABLE;
}

/* The errno with which creating the file, or appending to it, would fail; or 0. */
static int write_error(struct host *host, const char *path)
{
    struct stat facts;
    if (stat(path, &facts) == 0)
        return S_ISDIR(facts.st_mode) ? EISDIR : access(path, W_OK) == 0 ? 0 : errno;
    return errno == ENOENT && access(dirname(TEXT("%s", path)), W_OK | X_OK) == 0 ? 0 : errno;
}

static void check_new_file(struct host *host, const char *what, const char *path)
{
    /* These name the member's own descriptors, and here the doctor's. */
    if (fnmatch("/dev/std*", path, 0) == 0 || fnmatch("/*/fd/[0-9]", path, 0) == 0)
        return;
    int error = check_unit(host, what, path, WRITES) ? write_error(host, path) : 0;
    if (error)
        host_refuse(host, TEXT("cannot write %s, %s: %s", what, path, strerror(error)));
}

static void check_outputs(struct host *host, const struct config *config)
{
    const struct url_list *const lists[] = {&config->listen_peer_urls, &config->listen_client_urls,
                                            &config->listen_client_http_urls,
                                            &config->listen_metrics_urls, NULL};
    for (size_t i = 0; i < config->log.count; i++)
        if (log_outputs_need_file(&config->log, config->log.names[i]))
            check_new_file(host, "the log", config->log.names[i]);
    if (config->audit_log[0] && strcmp(config->audit_log, AUDIT_LOG_TO_LOG) != 0)
        check_new_file(host, "the audit log", config->audit_log);
    for (const struct url_list *const *list = lists; *list; list++) {
        for (size_t i = 0; i < (*list)->count; i++) {
            const struct url *url = &(*list)->items[i];
            if (url->scheme == URL_UNIX || url->scheme == URL_UNIXS)
                check_new_file(host, "a socket", url->host);
        }
    }
}

/* The steps of the start have read these, but outside the sandbox. */
static void check_inputs(struct host *host, const struct config *config)
{
    (void)check_unit(host, "the configuration file", config->file_path, READS);
    for (enum tls_side side = 0; side < TLS_SIDES; side++) {
        struct tls_context *context = tls_monitor_context(host->tls.sides[side]);
        bool is_automatic = side == TLS_SIDE_PEER
                                ? config->peer_auto_tls && !config->peer_cert_file[0]
                                : config->auto_tls && !config->cert_file[0];
        for (enum tls_group group = 0; context && !is_automatic && group < TLS_GROUPS; group++) {
            struct tls_group_status status;
            tls_context_poll(context, group, &status);
            (void)check_unit(host, "a TLS file", status.file, READS);
            (void)check_unit(host, "a TLS file", status.key_file, READS);
        }
    }
    for (char *rest = TEXT("%s", config->auth_token); rest && host->auth.jwt;) {
        const char *option = strsep(&rest, ",");
        if (fnmatch("p*-key=*", option, 0) == 0)
            (void)check_unit(host, "a key for tokens", strchr(option, '=') + 1, READS);
    }
}

void host_paths_check(struct host *host)
{
    const struct config *config = &host->config;
    bool has_data_dir = check_unit(host, "the data directory", config->data_dir, READS | WRITES);
    if (!check_unit(host, "the write-ahead log", config->wal_dir, READS | WRITES) || !has_data_dir)
        host->facts.blocked_path = NULL;
    check_outputs(host, config);
    check_inputs(host, config);
}
