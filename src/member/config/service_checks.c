#include "config/service_checks.h"

#include "config/config_internal.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* ── The settings file ──────────────────────────────────────────────────────────────────────── */

/* Empty if there is none, or if only root may read it. */
static struct bytes settings_read(struct arena *arena, const char **ret_path)
{
    struct bytes text;
    *ret_path = getenv("CORACLE_SERVICE_SETTINGS");
    return *ret_path && err_ok(io_text_read_raw(*ret_path, arena, &text)) ? text : BYTES_LIT("");
}

/* NULL: there is none. */
static const char *find_dropped_line(struct arena *arena)
{
    const char *path;
    struct bytes text = settings_read(arena, &path);
    return environment_file_fault(path, text, arena);
}

const char *service_locate_reason(struct config *config, const char *reason)
{
    struct arena *arena = &config->arena;
    const char *path;
    const struct environment_line *line =
        environment_file_parse(settings_read(arena, &path), ENVIRONMENT_SYSTEMD, arena);
    unsigned number = 0;
    for (; line; line = line->next) {
        bool is_setting = !line->is_dropped && strncmp(line->name, "ETCD_", strlen("ETCD_")) == 0;
        const char *named = is_setting ? strstr(reason, line->name) : NULL;
        if (named && strspn(named, NAME_CHARACTERS) == strlen(line->name))
            number = line->number;
    }
    if (number)
        return arena_printf(arena, "%s, line %u: %s", path, number, reason);
    const char *dropped = find_dropped_line(arena);
    return dropped ? arena_printf(arena, "%s; %s", reason, dropped) : reason;
}

/* ── Data in the usual places ───────────────────────────────────────────────────────────────── */

static bool holds(struct arena *arena, const char *dir, const char *name)
{
    return access(arena_printf(arena, "%s/%s", dir, name), F_OK) == 0;
}

static bool holds_member(struct arena *arena, const char *dir)
{
    return holds(arena, dir, "member/wal") || holds(arena, dir, "member/snap/db") ||
           holds(arena, dir, "member/store");
}

static bool is_usual_name(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return strcmp(name, "default") == 0 || strcmp(name, "data") == 0 ||
           (suffix && strcmp(suffix, ".etcd") == 0);
}

/* A directory that etcd has written always counts. One that only we have written does not count if
 * the operator has chosen a place outside the service's home. NULL: there is none. */
static const char *find_other_data(struct config *config)
{
    struct arena *arena = &config->arena;
    const char *home = getenv("CORACLE_SERVICE_HOME"), *other = NULL;
    DIR *listing = home ? opendir(home) : NULL;
    if (!listing)
        return NULL;
    bool is_at_home = config->data_dir[0] != '/' ||
                      bytes_has_prefix(bytes_str(arena_printf(arena, "%s/", config->data_dir)),
                                       bytes_str(arena_printf(arena, "%s/", home)));
    for (const struct dirent *entry; !other && (entry = readdir(listing));) {
        bool is_home = strcmp(entry->d_name, "member") == 0;
        if (!is_home && !is_usual_name(entry->d_name))
            continue;
        const char *dir = is_home ? home : arena_printf(arena, "%s/%s", home, entry->d_name);
        if (is_at_home ? holds_member(arena, dir) : holds(arena, dir, "member/snap"))
            other = dir;
    }
    (void)closedir(listing);
    return other;
}

err service_check_start(struct config *config, const char **ret_reason)
{
    const char *dropped = find_dropped_line(&config->arena);
    if (holds_member(&config->arena, config->data_dir)) {
        if (dropped)
            config_notice(config, "a setting has no effect", "error", dropped);
        return OK;
    }
    const char *other = find_other_data(config);
    if (!dropped && !other)
        return OK;
    *ret_reason =
        dropped ? dropped
                : arena_printf(
                      &config->arena,
                      "the data directory %s is empty, but %s holds a member's data; set "
                      "ETCD_DATA_DIR=%s to go on with it, or move %s/member away to start empty",
                      config->data_dir, other, other, other);
    return ERR_USAGE;
}
