#include "backup/settings.h"

#include "backup/settings_file.h"
#include "base/check.h"
#include "tool/command.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#define INSTALLED_FILE SETTINGS_DIR "/etcd/backup.conf"
#define FILE_BYTES_MAX (256 << 10)

int backup_say(int result, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fflush(stdout);
    fputs("etcd-backup: ", stderr);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    return result;
}

const char *setting_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value && *value ? value : fallback;
}

static bool is_known(const char *name)
{
    static const char *const names[] = {
        "BACKUP_DIR",
        "BACKUP_KEEP",
        "BACKUP_TIMEOUT",
        "BACKUP_MAX_AGE",
        "BACKUP_METRICS",
        "BACKUP_COPY_TO",
        "BACKUP_ARCHIVE",
        "BACKUP_ARCHIVE_KEEP",
        "BACKUP_ARCHIVE_METRICS_ADDR",
        "BACKUP_S3_ADDRESSING",
        "BACKUP_S3_ENCRYPTION",
        "BACKUP_S3_KMS_KEY",
        "HTTPS_PROXY",
        "NO_PROXY",
    };
    for (unsigned i = 0; i < COUNT(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return bytes_has_prefix(bytes_str(name), BYTES_LIT("ETCDCTL_")) ||
           bytes_has_prefix(bytes_str(name), BYTES_LIT("AWS_"));
}

/* With stdio, because the file may be /dev/null or a pipe. */
static int load_file(const char *path, struct arena *arena)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return backup_say(BACKUP_EXIT_WRONG_SETTING, "cannot read %s", path);
    uint8_t *text = arena_alloc_bytes(arena, FILE_BYTES_MAX);
    size_t len = fread(text, 1, FILE_BYTES_MAX, file);
    bool is_whole = feof(file);
    fclose(file);
    if (!is_whole)
        return backup_say(BACKUP_EXIT_WRONG_SETTING, "cannot read %s", path);
    const struct setting *last;
    const char *reason;
    if (!err_ok(settings_file_parse(bytes_of(text, len), arena, &last, &reason)))
        return backup_say(BACKUP_EXIT_WRONG_SETTING, "%s%s", path, reason);
    for (const struct setting *setting = last; setting; setting = setting->earlier) {
        if (!is_known(setting->name))
            backup_say(0, "%s: %s is not a setting of etcd-backup", path, setting->name);
        CHECK(setenv(setting->name, setting->value, false) == 0);
    }
    return 0;
}

static void add_flag(const char **words, unsigned *count, const char *flag, const char *name)
{
    if (!setting_or(name, NULL))
        return;
    words[(*count)++] = flag;
    words[(*count)++] = getenv(name);
}

/* Without a command, a wrong word must fail as a wrong setting does. Other programs would print
 * their help and succeed, and so a cron job would look well and save nothing. */
static bool is_wrong_call(const struct command *root, const char *const *words, unsigned count)
{
    static const char *const alone[] = {"--check", "-h", "--help", "--version"};
    unsigned known = 0;
    for (unsigned i = 0; i < count; i++) {
        if (command_find(root, words[i]))
            return false;
        for (unsigned j = 0; j < COUNT(alone); j++)
            known += strcmp(words[i], alone[j]) == 0;
    }
    return known < count;
}

/* Spaces separate the endpoints of the services too. */
static void separate_endpoints(struct arena *arena)
{
    const char *given = setting_or("ETCDCTL_ENDPOINTS", NULL), *list = "";
    if (!given)
        return;
    for (char *rest = arena_copy_str(arena, bytes_str(given)); rest;) {
        const char *endpoint = strsep(&rest, ", \t\n");
        list = arena_printf(arena, "%s%s%s", list, *list && *endpoint ? "," : "", endpoint);
    }
    CHECK(setenv("ETCDCTL_ENDPOINTS", list, true) == 0);
}

int settings_apply(const struct command *root, struct strings *args, struct arena *arena)
{
    enum { ADDED_MAX = 6 };
    const char **words = ARENA_ARRAY(arena, const char *, args->count + ADDED_MAX), *path = NULL;
    unsigned count = 0;
    for (unsigned i = 0; i < args->count; i++) {
        const char *word = args->items[i];
        if (strcmp(args->items[0], "__complete") == 0)
            return 0;
        if (strcmp(word, "--config") == 0 && i + 1 == args->count)
            return backup_say(BACKUP_EXIT_WRONG_SETTING, "--config needs a file");
        if (strcmp(word, "--config") == 0)
            path = args->items[++i];
        else if (bytes_has_prefix(bytes_str(word), BYTES_LIT("--config=")))
            path = word + strlen("--config=");
        else
            words[count++] = word;
    }
    if (is_wrong_call(root, words, count))
        return backup_say(BACKUP_EXIT_WRONG_SETTING, BACKUP_USAGE);
    if (count == 0 || strcmp(words[0], "--check") == 0) {
        memmove(words + 1, words, count++ * sizeof *words);
        words[0] = "nightly";
    }
    bool is_bare_follow = count == 1 && strcmp(words[0], "follow") == 0;
    if (!path && (is_bare_follow || strcmp(words[0], "nightly") == 0) &&
        access(INSTALLED_FILE, F_OK) == 0)
        path = INSTALLED_FILE;
    int code = path ? load_file(path, arena) : 0;
    if (code)
        return code;
    separate_endpoints(arena);
    if (is_bare_follow) {
        words[count++] = setting_or("BACKUP_ARCHIVE", NULL);
        if (!words[1])
            return backup_say(BACKUP_EXIT_WRONG_SETTING, "name an archive, or set BACKUP_ARCHIVE");
        add_flag(words, &count, "--keep", "BACKUP_ARCHIVE_KEEP");
        add_flag(words, &count, "--metrics-addr", "BACKUP_ARCHIVE_METRICS_ADDR");
    }
    *args = (struct strings){words, count};
    return 0;
}
