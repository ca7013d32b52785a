#include "systemd/service_unit.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/check.h"
#include "io/file.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/utsname.h>

#define UNIT_NAME       "etcd.service"
#define PACKAGES_FOLDER "/lib/systemd/system"
#define SPACES          " \t\r\n"
#define VALUE_BYTES_MAX ((size_t)1 << 20)
/* In the order of precedence. */
#define UNIT_PATH                                                                     \
    "/etc/systemd/system.control:/run/systemd/system.control:/run/systemd/transient:" \
    "/run/systemd/generator.early:/etc/systemd/system:/run/systemd/system:"           \
    "/run/systemd/generator:/usr/local/lib/systemd/system:/lib/systemd/system:"       \
    "/usr/lib/systemd/system:/run/systemd/generator.late"

/* ── Words ──────────────────────────────────────────────────────────────────────────────────── */

err service_words_add(struct service_words *self, char *word)
{
    if (self->count == SERVICE_WORDS_MAX)
        return ERR_LIMIT;
    self->items[self->count++] = word;
    self->items[self->count] = NULL;
    return OK;
}

/* *at is behind a backslash. An unknown escape stays as it is written. */
static char take_escape(const char **at)
{
    static const char letters[] = "abfnrtvs\\\"' ", meanings[] = "\a\b\f\n\r\t\v \\\"' ";
    const char *text = *at, *letter = text[0] ? strchr(letters, text[0]) : NULL;
    if (letter) {
        ++*at;
        return meanings[letter - letters];
    }
    bool is_hex =
        text[0] == 'x' && isxdigit((unsigned char)text[1]) && isxdigit((unsigned char)text[2]);
    if (!is_hex && strspn(text, "01234567") < 3)
        return '\\';
    const char digits[] = {text[0], text[1], text[2], '\0'};
    *at += 3;
    return (char)strtoul(digits + is_hex, NULL, is_hex ? 16 : 8);
}

err service_words_split(struct service_words *self, const char *text, struct arena *arena)
{
    char *to = arena_alloc(arena, strlen(text) + 1);
    while (*(text += strspn(text, SPACES))) {
        TRY(service_words_add(self, to));
        for (char quote = '\0'; *text && (quote || !strchr(SPACES, *text));) {
            char c = *text++;
            if (c == quote)
                quote = '\0';
            else if (!quote && (c == '"' || c == '\''))
                quote = c;
            else if (c == '\\')
                *to++ = take_escape(&text);
            else
                *to++ = c;
        }
        *to++ = '\0';
    }
    return OK;
}

/* ── Specifiers ─────────────────────────────────────────────────────────────────────────────── */

static const char *host_name(const char *until, struct arena *arena)
{
    struct utsname names;
    if (uname(&names) != 0)
        return NULL;
    return arena_copy_str(arena, bytes_of(names.nodename, strcspn(names.nodename, until)));
}

static const char *machine_id(struct arena *arena)
{
    enum { DIGITS = 32 };
    struct bytes text;
    if (io_text_read("/etc/machine-id", arena, &text).code || text.len < DIGITS)
        return NULL;
    return arena_copy_str(arena, bytes_of(text.data, DIGITS));
}

/* NULL if it is not known. */
static const char *specifier_value(char letter, struct arena *arena)
{
    static const char *const fixed[][2] = {
        {"%", "%"},    {"n", UNIT_NAME},           {"NpPjJ", "etcd"}, {"iI", ""},
        {"E", "/etc"}, {"S", "/var/lib"},          {"L", "/var/log"}, {"C", "/var/cache"},
        {"t", "/run"}, {"d", SERVICE_CREDENTIALS},
    };
    for (size_t i = 0; i < COUNT(fixed); i++)
        if (strchr(fixed[i][0], letter))
            return fixed[i][1];
    if (letter == 'H' || letter == 'l')
        return host_name(letter == 'l' ? "." : "", arena);
    return letter == 'm' ? machine_id(arena) : NULL;
}

static err replace_specifiers(struct service_unit *self, char **value, struct arena *arena)
{
    struct buf AUTO(buf_done) out;
    buf_init(&out, VALUE_BYTES_MAX);
    for (const char *at = *value; *at; at++) {
        bool is_specifier = at[0] == '%' && at[1];
        const char *known = is_specifier ? specifier_value(at[1], arena) : NULL;
        if (is_specifier && !known)
            self->unknown_specifier = arena_copy_str(arena, bytes_of(at, 2));
        TRY(buf_append(&out, known ? bytes_str(known) : bytes_of(at, 1)));
        at += known != NULL;
    }
    *value = arena_copy_str(arena, buf_bytes(&out));
    return OK;
}

/* ── One file ───────────────────────────────────────────────────────────────────────────────── */

static char *trim(char *text)
{
    for (size_t len = strlen(text); len && strchr(SPACES, text[len - 1]);)
        text[--len] = '\0';
    return text + strspn(text, SPACES);
}

/* Joins a line in place with those that continue it. Comments among them do not count. */
static char *take_line(char **rest)
{
    char *line = *rest, *end = line;
    for (bool continues = true; continues && *rest;) {
        const char *piece = strsep(rest, "\n");
        if (strspn(piece + strspn(piece, SPACES), "#;"))
            continue;
        size_t len = strcspn(piece, "\r");
        memmove(end, piece, len);
        continues = false;
        for (size_t i = len; i && end[i - 1] == '\\'; i--)
            continues = !continues;
        end += len;
        if (continues)
            end[-1] = ' ';
    }
    *end = '\0';
    return trim(line);
}

static bool changes_reach(const char *key)
{
    static const char *const patterns[] = {
        "AmbientCapabilities",  "Bind*Paths",    "*Credential*", "DynamicUser",
        "NetworkNamespacePath", "RootDirectory", "RootImage",    "TemporaryFileSystem"};
    for (size_t i = 0; i < COUNT(patterns); i++)
        if (fnmatch(patterns[i], key, 0) == 0)
            return true;
    return false;
}

static err assign(struct service_unit *self, const char *key, char *value, struct arena *arena)
{
    const struct {
        const char *key;
        struct service_words *list;
        const char **text;
    } rows[] = {
        {"Environment", .list = &self->environment},
        {"EnvironmentFile", .list = &self->environment_files},
        {"UnsetEnvironment", .list = &self->unset_environment},
        {"ExecStart", .list = &self->exec_start},
        {"WorkingDirectory", .text = &self->working_directory},
        {"User", .text = &self->user},
        {"Group", .text = &self->group},
        {"SupplementaryGroups", .list = &self->more_groups},
        {"ProtectSystem", .text = &self->protect_system},
        {"ProtectHome", .text = &self->protect_home},
        {"PrivateTmp", .text = &self->private_tmp},
        {"ReadWritePaths", .list = &self->writable_paths},
        {"ReadWriteDirectories", .list = &self->writable_paths},
        {"ReadOnlyPaths", .list = &self->read_only_paths},
        {"ReadOnlyDirectories", .list = &self->read_only_paths},
        {"InaccessiblePaths", .list = &self->inaccessible_paths},
        {"InaccessibleDirectories", .list = &self->inaccessible_paths},
        {"StateDirectory", .list = &self->state_folders},
        {"LogsDirectory", .list = &self->log_folders},
        {"CacheDirectory", .list = &self->cache_folders},
        {"RuntimeDirectory", .list = &self->runtime_folders},
        {"ConfigurationDirectory", .list = &self->settings_folders},
    };
    if (value[0] && changes_reach(key))
        self->unknown_key = key;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct service_words *list = rows[i].list;
        if (strcmp(key, rows[i].key) != 0)
            continue;
        CHECK(list || rows[i].text);
        TRY(replace_specifiers(self, &value, arena));
        if (rows[i].text)
            *rows[i].text = value;
        else if (!value[0])
            memset(list, 0, sizeof(*list));
        else if (list == &self->environment_files)
            TRY(service_words_add(list, value));
        else
            TRY(service_words_split(list, value, arena));
    }
    return OK;
}

err service_unit_parse(struct service_unit *self, struct bytes text, struct arena *arena)
{
    bool is_in_service = false;
    for (char *rest = arena_copy_str(arena, text); rest;) {
        char *value = take_line(&rest), *key = strsep(&value, "=");
        if (key[0] == '[')
            is_in_service = strcmp(key, "[Service]") == 0;
        else if (is_in_service && value)
            TRY(assign(self, trim(key), trim(value), arena));
    }
    return OK;
}

/* ── This host's files ──────────────────────────────────────────────────────────────────────── */

static err find_folders(struct service_words *folders, struct arena *arena)
{
    const char *given = getenv("SYSTEMD_UNIT_PATH");
    bool adds_usual = !given || !given[0] || given[strlen(given) - 1] == ':';
    char *rest = arena_printf(arena, "%s%s", given ? given : "", adds_usual ? UNIT_PATH : "");
    while (rest)
        TRY(service_words_add(folders, strsep(&rest, ":")));
    return OK;
}

static int by_file_name(const void *a, const void *b)
{
    return strcmp(strrchr(*(char *const *)a, '/'), strrchr(*(char *const *)b, '/'));
}

/* A drop-in hides those of the same name that are found later. */
static err find_drop_ins(struct service_words *paths, const char *folder, struct arena *arena)
{
    struct io_names AUTO(io_names_done) names = {0};
    int dir;
    err e = io_open(&io_fs_real, IO_CWD, folder, IO_READ | IO_DIRECTORY, 0, &dir);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    e = io_list(&io_fs_real, dir, &names);
    io_close(&io_fs_real, dir);
    for (size_t i = 0; err_ok(e) && i < names.count; i++) {
        char *path = arena_printf(arena, "%s/%s", folder, names.names[i].text);
        if (fnmatch("*.conf", names.names[i].text, FNM_PERIOD) != 0 ||
            bsearch(&path, paths->items, paths->count, sizeof(path), by_file_name))
            continue;
        e = service_words_add(paths, path);
        qsort(paths->items, paths->count, sizeof(path), by_file_name);
    }
    return e;
}

/* An empty file counts as absent. So the settings of a service that is masked for the time of a
 * restore are still found. */
static err apply_file(struct service_unit *self, const char *path, struct arena *arena)
{
    struct bytes text;
    TRY(io_text_read(path, arena, &text));
    return text.len ? service_unit_parse(self, text, arena) : ERR_NOT_FOUND;
}

err service_unit_load(struct service_unit *self, const char *packaged, struct arena *arena,
                      const char **ret_path)
{
    struct service_words folders = {0}, drop_ins = {0};
    *ret_path = UNIT_NAME;
    TRY(find_folders(&folders, arena));
    err e = ERR_NOT_FOUND;
    for (unsigned i = 0; i < folders.count && err_is(e, ERR_NOT_FOUND); i++) {
        if (packaged && strcmp(folders.items[i], PACKAGES_FOLDER) == 0)
            break;
        *ret_path = arena_printf(arena, "%s/" UNIT_NAME, folders.items[i]);
        e = apply_file(self, *ret_path, arena);
    }
    if (packaged && err_is(e, ERR_NOT_FOUND)) {
        *ret_path = packaged;
        e = apply_file(self, packaged, arena);
    }
    TRY(e);
    static const char *const owners[] = {UNIT_NAME, "service", NULL};
    for (const char *const *owner = owners; *owner; owner++)
        for (unsigned i = 0; i < folders.count; i++) {
            *ret_path = arena_printf(arena, "%s/%s.d", folders.items[i], *owner);
            TRY(find_drop_ins(&drop_ins, *ret_path, arena));
        }
    for (unsigned i = 0; i < drop_ins.count; i++) {
        *ret_path = drop_ins.items[i];
        e = apply_file(self, *ret_path, arena);
        if (!err_is(e, ERR_NOT_FOUND))
            TRY(e);
    }
    return OK;
}
