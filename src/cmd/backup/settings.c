#include "backup/settings.h"

#include "backup/settings_file.h"
#include "base/check.h"
#include "io/text_file.h"
#include "tool/command.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define INSTALLED_FILE SETTINGS_DIR "/etcd/backup.conf"
#define STATE_DIR      "/var/lib/etcd-backup"

/* Variables that stand for a flag, in every command that has the flag. */
static const struct {
    const char *name, *flag;
} flag_variables[] = {
    {"BACKUP_ARCHIVE_KEEP", "keep"},
    {"BACKUP_ARCHIVE_METRICS_ADDR", "metrics-addr"},
    {"BACKUP_ARCHIVE_BASE_INTERVAL", "base-interval"},
    {"BACKUP_ARCHIVE_CHECK_INTERVAL", "check-interval"},
    {"BACKUP_ARCHIVE_DRILL_INTERVAL", "drill-interval"},
    {"BACKUP_DRILL_METRICS", "metrics-file"},
    {"BACKUP_TEMP_DIR", "temp-dir"},
};

static bool is_known(const char *name)
{
    static const char *const names[] = {
        "BACKUP_DIR",           "BACKUP_KEEP",       "BACKUP_TIMEOUT",   "BACKUP_MAX_AGE",
        "BACKUP_METRICS",       "BACKUP_COPY_TO",    "BACKUP_ARCHIVE",   "BACKUP_S3_ADDRESSING",
        "BACKUP_S3_ENCRYPTION", "BACKUP_S3_KMS_KEY", "HTTPS_PROXY",      "NO_PROXY",
        "BACKUP_KEY_FILE",      "BACKUP_MEMBER_DIR", "BACKUP_STATE_DIR",
    };
    for (unsigned i = 0; i < COUNT(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    for (unsigned i = 0; i < COUNT(flag_variables); i++)
        if (strcmp(name, flag_variables[i].name) == 0)
            return true;
    return bytes_has_prefix(bytes_str(name), BYTES_LIT("ETCDCTL_")) ||
           bytes_has_prefix(bytes_str(name), BYTES_LIT("AWS_"));
}

/* A session's token belongs to one secret key, so it must come from the same place. */
static void pair_token_with_key(void)
{
    if (getenv("AWS_SECRET_ACCESS_KEY"))
        CHECK(setenv("AWS_SESSION_TOKEN", "", false) == 0); /* hides the file's */
    else
        CHECK(unsetenv("AWS_SESSION_TOKEN") == 0);
}

/* Likewise a password belongs to one user. NAME:PASSWORD has its own, and beside a password from a
 * later file it would count as a name. */
static void pair_password_with_user(void)
{
    if (strchr(getenv("ETCDCTL_USER") ?: "", ':'))
        CHECK(setenv("ETCDCTL_PASSWORD", "", false) == 0);
}

static int load_file(const char *path, struct arena *arena)
{
    pair_token_with_key();
    struct bytes text;
    if (io_text_read(path, arena, &text).code)
        return job_say(BACKUP_EXIT_WRONG_SETTING, "cannot read %s", path);
    const struct setting *last;
    const char *reason;
    if (!err_ok(settings_file_parse(text, arena, &last, &reason)))
        return job_say(BACKUP_EXIT_WRONG_SETTING, "%s%s", path, reason);
    for (const struct setting *setting = last; setting; setting = setting->earlier) {
        if (!is_known(setting->name)) /* the name may be a password that ends with "=" */
            job_say(0, "%s:%u: this is not a setting of etcd-backup", path, setting->line);
        CHECK(setenv(setting->name, setting->value, false) == 0);
    }
    return 0;
}

/* NAME.conf may have NAME.secrets beside it, which only its owner can read. Other users go without
 * it, so that they can still run --check. The first value of a variable stays. */
static int load_files(const char *path, struct arena *arena)
{
    const char *suffix = strrchr(path, '.');
    if (suffix && strcmp(suffix, ".conf") == 0) {
        const char *secrets = arena_printf(arena, "%.*s.secrets", (int)(suffix - path), path);
        bool is_ours = access(secrets, R_OK) == 0 || (errno != ENOENT && errno != EACCES);
        int code = is_ours ? load_file(secrets, arena) : 0;
        if (code)
            return code;
    }
    pair_password_with_user();
    int code = load_file(path, arena);
    if (!job_setting("ETCDCTL_PASSWORD", NULL)) /* an empty variable causes a warning */
        CHECK(unsetenv("ETCDCTL_PASSWORD") == 0);
    return code;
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
    const char *given = job_setting("ETCDCTL_ENDPOINTS", NULL), *list = "";
    if (!given)
        return;
    for (char *rest = arena_copy_str(arena, bytes_str(given)); rest;) {
        const char *endpoint = strsep(&rest, ", \t\n");
        list = arena_printf(arena, "%s%s%s", list, *list && *endpoint ? "," : "", endpoint);
    }
    CHECK(setenv("ETCDCTL_ENDPOINTS", list, true) == 0);
}

/* ── The command line ───────────────────────────────────────────────────────────────────────── */

/* What command_main will find in the words. */
struct call {
    const struct command *command;
    unsigned command_at;
    struct flag_set global, own;
    bool lacks_archive;
};

static bool has_default_archive(const struct command *command)
{
    return strcmp(command->name, "follow") == 0 || strcmp(command->name, "base") == 0 ||
           strcmp(command->name, "drill") == 0;
}

/* Returns false if no command will run, because the words are wrong or ask for help. */
static bool call_parse(struct call *self, const struct command *root, struct strings words,
                       struct arena *arena)
{
    struct flag_set sets[2] = {0};
    struct strings rest;
    unsigned dash;
    bool help = false;
    const char *why;
    flag_set_init(&sets[0], root->flags, arena_alloc(arena, sizeof(struct ctl_options)), arena);
    unsigned at = flags_first_argument(sets, 1, words);
    const struct command *command = at < words.count ? command_find(root, words.items[at]) : NULL;
    if (!command)
        return false;
    if (command->flags)
        flag_set_init(&sets[1], command->flags, arena_alloc(arena, command->options_bytes), arena);
    if (flags_parse(sets, COUNT(sets), words, arena, &rest, &dash, &help, &why).code || help)
        return false;
    *self = (struct call){.command = command,
                          .command_at = at,
                          .global = sets[0],
                          .own = sets[1],
                          .lacks_archive = has_default_archive(command) && rest.count == 1};
    return true;
}

/* etcdctl's code refuses a flag whose variable is set too. */
static void unset_overridden(const struct flag_set *global, struct arena *arena)
{
    for (const struct flag *flag = global->flags; flag->name; flag++) {
        if (!flag_given(global, flag->name))
            continue;
        char *name = arena_printf(arena, "ETCDCTL_%s", flag->name);
        for (char *at = name; *at; at++)
            *at = (char)(*at == '-' ? '_' : toupper((unsigned char)*at));
        CHECK(unsetenv(name) == 0);
    }
}

static bool lacks_flag(const struct flag_set *set, const char *name)
{
    for (unsigned i = 0; i < set->count; i++)
        if (strcmp(set->flags[i].name, name) == 0)
            return !flag_given(set, name);
    return false;
}

static int call_complete(const struct call *self, struct strings *args, struct arena *arena)
{
    const char **words = ARENA_ARRAY(arena, const char *, args->count + COUNT(flag_variables) + 1);
    const char *archive = job_setting("BACKUP_ARCHIVE", NULL);
    unsigned count = self->command_at + 1;
    if (self->lacks_archive && !archive)
        return job_say(BACKUP_EXIT_WRONG_SETTING, "name an archive, or set BACKUP_ARCHIVE");
    memcpy(words, args->items, count * sizeof *words);
    for (unsigned i = 0; i < COUNT(flag_variables); i++) {
        const char *flag = flag_variables[i].flag,
                   *value = job_setting(flag_variables[i].name, NULL);
        if (value && lacks_flag(&self->own, flag))
            words[count++] = arena_printf(arena, "--%s=%s", flag, value);
    }
    for (unsigned i = self->command_at + 1; i < args->count; i++)
        words[count++] = args->items[i];
    if (self->lacks_archive)
        words[count++] = archive;
    *args = (struct strings){words, count};
    return 0;
}

static const char *loaded_file = "";

const char *settings_file(void)
{
    return loaded_file;
}

int settings_apply(const struct command *root, struct strings *args, struct arena *arena)
{
    const char **words = ARENA_ARRAY(arena, const char *, args->count + 1), *path = NULL;
    unsigned count = 0;
    for (unsigned i = 0; i < args->count; i++) {
        const char *word = args->items[i];
        if (strcmp(args->items[0], "__complete") == 0)
            return 0;
        if (strcmp(word, "--config") == 0 && i + 1 == args->count)
            return job_say(BACKUP_EXIT_WRONG_SETTING, "--config needs a file");
        if (strcmp(word, "--config") == 0)
            path = args->items[++i];
        else if (bytes_has_prefix(bytes_str(word), BYTES_LIT("--config=")))
            path = word + strlen("--config=");
        else
            words[count++] = word;
    }
    if (is_wrong_call(root, words, count))
        return job_say(BACKUP_EXIT_WRONG_SETTING, BACKUP_USAGE);
    if (count == 0 || strcmp(words[0], "--check") == 0) {
        memmove(words + 1, words, count++ * sizeof *words);
        words[0] = "nightly";
    }
    *args = (struct strings){words, count};
    struct call call;
    if (!call_parse(&call, root, *args, arena))
        return 0;
    bool needs_settings = call.lacks_archive || strcmp(call.command->name, "nightly") == 0 ||
                          strcmp(call.command->name, "points") == 0;
    if (!path && needs_settings && access(INSTALLED_FILE, F_OK) == 0)
        path = INSTALLED_FILE;
    pair_token_with_key();
    int code = path ? load_files(path, arena) : 0;
    if (code)
        return code;
    loaded_file = path ?: "";
    if (path && strcmp(path, INSTALLED_FILE) == 0) /* another file's job must not share its state */
        CHECK(setenv("BACKUP_STATE_DIR", STATE_DIR, false) == 0);
    unset_overridden(&call.global, arena);
    separate_endpoints(arena);
    return call_complete(&call, args, arena);
}
