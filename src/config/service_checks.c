#include "config/service_checks.h"

#include "config/config_internal.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SETTINGS_BYTES_MAX ((size_t)1 << 20)
#define NAME_CHARACTERS    "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define BLANKS             " \t\r"

/* ── The settings file ──────────────────────────────────────────────────────────────────────── */

struct settings_file {
    struct arena *arena;
    const char *path;
    char *rest; /* NULL: no more lines */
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
    FILE *file = self.path ? fopen(self.path, "re") : NULL;
    if (!file)
        return self;
    AUTO(buf_done) struct buf text = {0};
    if (err_ok(buf_reserve(&text, SETTINGS_BYTES_MAX)))
        text.len = fread(text.data, 1, SETTINGS_BYTES_MAX, file);
    (void)fclose(file);
    self.rest = arena_copy_str(arena, buf_bytes(&text));
    self.is_utf16 = strlen(self.rest) < text.len;
    return self;
}

static bool next_setting(struct settings_file *self)
{
    bool continues = false;
    for (char *line; (line = strsep(&self->rest, "\n"));) {
        bool is_continuation = continues;
        continues = line[0] && line[strlen(line) - 1] == '\\';
        self->line++;
        const char *name = strstr(line, "ETCD_");
        if (is_continuation || !name || name > line + strcspn(line, "#;=$"))
            continue;
        const char *end = name + strspn(name, NAME_CHARACTERS);
        const char *first = line + strspn(line, BLANKS);
        if (first < name && first + strspn(first, NAME_CHARACTERS) == end)
            continue; /* another program's variable, such as MY_ETCD_HOST */
        self->name = arena_copy_str(self->arena, bytes_of(name, (size_t)(end - name)));
        self->is_dropped = first != name || end[strspn(end, BLANKS)] != '=';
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
