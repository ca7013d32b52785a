#include "config/service_checks.h"

#include "config/config_internal.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* ── The settings file ──────────────────────────────────────────────────────────────────────── */

struct settings_file {
    struct arena *arena;
    const char *path;
    const struct environment_line *rest;
    bool is_utf16;
    /* Of the line that next_setting found. */
    unsigned line;
    const char *name;
    bool is_dropped; /* by systemd, because it is not of the form NAME=value */
};

/* A file that only root may read has no lines for us. */
static struct settings_file settings_read(struct arena *arena)
{
    struct settings_file self = {.arena = arena, .path = getenv("CORACLE_SERVICE_SETTINGS")};
    struct bytes text;
    if (!self.path || io_text_read_raw(self.path, arena, &text).code)
        return self;
    self.rest = environment_file_parse(text, ENVIRONMENT_SYSTEMD, arena);
    self.is_utf16 = !environment_file_is_text(text);
    return self;
}

static bool next_setting(struct settings_file *self)
{
    while (self->rest) {
        const struct environment_line *line = self->rest;
        self->rest = line->next;
        self->name = environment_line_setting(line, self->arena);
        if (!self->name)
            continue;
        self->line = line->number;
        self->is_dropped = line->is_dropped || strcmp(self->name, line->name) != 0;
        return true;
    }
    return false;
}

/* NULL: there is none. */
static const char *find_dropped_line(struct arena *arena)
{
    struct settings_file file = settings_read(arena);
    if (file.is_utf16)
        return arena_printf(
            arena, "%s, line 1: systemd cannot read this file; save it as UTF-8, not as UTF-16",
            file.path);
    while (next_setting(&file))
        if (file.is_dropped)
            return arena_printf(arena,
                                "%s, line %u: systemd ignores this line; it must begin with %s= "
                                "and nothing else (no export, byte-order mark or no-break space)",
                                file.path, file.line, file.name);
    return NULL;
}

const char *service_locate_reason(struct config *config, const char *reason)
{
    struct settings_file file = settings_read(&config->arena);
    unsigned line = 0;
    while (next_setting(&file)) {
        const char *named = strstr(reason, file.name);
        if (named && !file.is_dropped && strspn(named, NAME_CHARACTERS) == strlen(file.name))
            line = file.line;
    }
    if (line)
        return arena_printf(&config->arena, "%s, line %u: %s", file.path, line, reason);
    const char *dropped = find_dropped_line(&config->arena);
    return dropped ? arena_printf(&config->arena, "%s; %s", reason, dropped) : reason;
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
