/* restore: puts a member back from a backup with what is known of it on its host, so that the same
 * line serves on every host of a cluster.
 *
 * A setting comes from its flag, else from its ETCD_ variable, else from the service's settings
 * file. If the service would use another directory for its data or its log, or the cluster has no
 * member of this name, nothing is restored. */
#include "config/config.h"
#include "etcdctl/restoring.h"
#include "etcdctl/snapshot.h"
#include "etcdctl/snapshot_folder.h"
#include "io/path.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SETTINGS_FILE      "/etc/etcd/etcd.conf"
#define SERVICE_HOME       "/var/lib/etcd" /* its WorkingDirectory */
#define SETTINGS_BYTES_MAX ((size_t)1 << 20)
#define NAME_CHARS         "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

#define O struct restore_command_options
const struct flag restore_flags[] = {
    STRING_FLAG(O, backup_dir, "backup-dir", "", "snapshot to restore, or a folder of snapshots"),
    STRING_FLAG(O, data_dir, "data-dir", "", "data directory to create"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory for the write-ahead log, if outside the data directory"),
    STRING_FLAG(O, name, "name", "", "this member's name"),
    STRING_FLAG(O, initial_cluster, "initial-cluster", "", "members of the cluster: NAME=URL,..."),
    STRING_FLAG(O, token, "initial-cluster-token", "",
                "token that distinguishes this cluster from others with the same members"),
    STRING_FLAG(O, advertise_peer_urls, "initial-advertise-peer-urls", "",
                "this member's peer URLs, separated by commas"),
    STRING_FLAG(O, settings, "config", SETTINGS_FILE, "settings file of the service"),
    BOOL_FLAG(O, skip_hash_check, "skip-hash-check",
              "do not check the SHA-256; needed for a db file copied from a data directory"),
    {0},
};
#undef O

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

/* The file's bytes, NUL-terminated; "" where there is none. NULL: it cannot be read. */
static char *read_settings(const char *path, struct arena *arena)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return errno == ENOENT ? arena_copy_str(arena, BYTES_NONE) : NULL;
    char *text = arena_alloc(arena, SETTINGS_BYTES_MAX + 1);
    size_t n = fread(text, 1, SETTINGS_BYTES_MAX, file);
    bool whole = !ferror(file) && feof(file);
    (void)fclose(file);
    text[n] = '\0';
    return whole ? text : NULL;
}

/* A value as systemd reads it: quotes taken off, blanks at its ends too. */
static const char *value_of(const char *from, size_t len, struct arena *arena)
{
    while (len && (from[len - 1] == ' ' || from[len - 1] == '\t' || from[len - 1] == '\r'))
        len--;
    char *value = arena_alloc(arena, len + 1);
    size_t n = 0;
    char quote = '\0';
    for (size_t i = 0; i < len; i++) {
        if (quote ? from[i] == quote : (from[i] == '"' || from[i] == '\''))
            quote = quote ? '\0' : from[i];
        else if (quote || n || (from[i] != ' ' && from[i] != '\t'))
            value[n++] = from[i];
    }
    value[n] = '\0';
    return value;
}

/* Where a line has a setting's name, but not as systemd reads it; NULL: it has none. */
static const char *stray_name(const char *line, size_t len)
{
    const char *equals = len ? memchr(line, '=', len) : NULL;
    const char *name = equals ? memmem(line, (size_t)(equals - line), "ETCD_", 5) : NULL;
    if (!name || *line == '#' || *line == ';')
        return NULL;
    bool begins = name == line || !(isalnum((unsigned char)name[-1]) || name[-1] == '_');
    return begins && (name != line || name + strspn(name, NAME_CHARS) != equals) ? name : NULL;
}

/* What systemd would pass over, or the server refuse, must not lead to another directory or cluster
 * here. NULL: nothing. */
static const char *find_fault(const char *path, const char *settings, struct arena *arena)
{
    unsigned number = 1;
    if ((unsigned char)settings[0] >= 0xfe)
        return arena_printf(arena, "%s is saved as UTF-16; save it as UTF-8", path);
    for (const char *line = settings; *line; number++) {
        size_t len = strcspn(line, "\n"), blanks = strspn(line, " \t");
        const char *begin = line + (blanks < len ? blanks : len), *end = line + len;
        const char *name = stray_name(begin, (size_t)(end - begin)), *why = NULL;
        if (name) {
            why = "something else is written around the name";
        } else if (strncmp(begin, "ETCD_", 5) == 0 && begin[strspn(begin, NAME_CHARS)] == '=') {
            name = begin;
            const char *from = begin + strspn(begin, NAME_CHARS) + 1;
            const char *value = value_of(from, (size_t)(end - from), arena);
            why = config_find_remark(value)
                      ? "nothing may follow a value; put the remark on a line of its own"
                      : config_text_fault(bytes_str(value));
        }
        if (why)
            return arena_printf(arena, "%s:%u: %.*s: %s", path, number,
                                (int)strspn(name, NAME_CHARS), name, why);
        line = end + (*end != '\0');
    }
    return NULL;
}

static const char *find_setting(const char *settings, const char *name, struct arena *arena)
{
    size_t name_len = strlen(name);
    const char *found = "";
    for (const char *line = settings; *line;) {
        size_t len = strcspn(line, "\n");
        const char *at = line + strspn(line, " \t");
        if (strncmp(at, name, name_len) == 0 && at[name_len] == '=')
            found = value_of(at + name_len + 1, len - (size_t)(at - line) - name_len - 1, arena);
        line += len + (line[len] != '\0');
    }
    return found; /* the last one counts */
}

static const char *setting(const char *flag, const char *name, const char *settings,
                           struct arena *arena)
{
    if (flag[0])
        return flag;
    const char *variable = getenv(name);
    return variable && variable[0] ? variable : find_setting(settings, name, arena);
}

/* ── Directories ────────────────────────────────────────────────────────────────────────────── */

/* With a slash at its end, so that a folder is a prefix of all that it holds. */
static const char *comparable(const char *path, struct arena *arena)
{
    return arena_printf(arena, "%s/", io_path_plain(path, arena));
}

/* The packaged service reads a relative path in its own working directory, not in ours. */
static const char *service_dir(const char *name, const char *settings_path, const char *settings,
                               struct arena *arena)
{
    const char *variable = setting("", name, "", arena);
    if (variable[0])
        return variable;
    const char *dir = find_setting(settings, name, arena);
    bool is_relative = dir[0] && dir[0] != '/' && strcmp(settings_path, SETTINGS_FILE) == 0;
    return is_relative ? arena_printf(arena, SERVICE_HOME "/%s", dir) : dir;
}

/* A flag may name the service's directory or a folder that holds it: guides pair
 * ETCD_DATA_DIR=/var/lib/etcd/data.etcd with --data-dir /var/lib/etcd. */
static int choose_dir(const char *flag, const char *given, const char *name, const char *used,
                      struct arena *arena, const char **ret_dir)
{
    const char *outer = comparable(given, arena), *inner = comparable(used, arena);
    if (given[0] && (!used[0] || strcmp(outer, inner) == 0)) {
        *ret_dir = given;
        return CTL_OK;
    }
    if (given[0] && !bytes_has_prefix(bytes_str(inner), bytes_str(outer)))
        return ctl_fail(CTL_ERROR,
                        "%s is %s, but the service uses %s (%s); name that one, or change the "
                        "setting first",
                        flag, given, used, name);
    if (given[0])
        (void)fprintf(stderr, "Using %s within %s, because the service does (%s)\n", used, given,
                      name);
    *ret_dir = used;
    return CTL_OK;
}

static int resolve_dirs(const struct restore_command_options *options, const char *settings,
                        struct arena *arena, struct restore_options *restore)
{
    const char *data = service_dir("ETCD_DATA_DIR", options->settings, settings, arena);
    const char *wal = service_dir("ETCD_WAL_DIR", options->settings, settings, arena);
    int code = choose_dir("--data-dir", options->data_dir, "ETCD_DATA_DIR", data, arena,
                          &restore->data_dir);
    if (code == CTL_OK)
        code = choose_dir("--wal-dir", options->wal_dir, "ETCD_WAL_DIR", wal, arena,
                          &restore->wal_dir);
    if (code == CTL_OK && !restore->data_dir[0])
        code = ctl_fail(CTL_BAD_ARGS, "restore requires --data-dir");
    return code;
}

/* ── The command ────────────────────────────────────────────────────────────────────────────── */

static int find_backup(const char *path, struct arena *arena, struct restore_options *restore)
{
    struct stat info;
    if (!path[0])
        return ctl_fail(CTL_BAD_ARGS, "restore requires --backup-dir");
    if (stat(path, &info) != 0)
        return ctl_fail(CTL_ERROR, "cannot open backup %s: %s", path, strerror(errno));
    if (S_ISDIR(info.st_mode))
        return snapshot_folder_choose(path, restore->skip_hash_check, arena, &restore->snapshot);
    restore->snapshot = path;
    return CTL_OK;
}

static int resolve(const struct restore_command_options *options, struct arena *arena,
                   struct restore_options *restore)
{
    const char *settings = read_settings(options->settings, arena);
    if (!settings)
        return ctl_fail(CTL_ERROR, "cannot read %s", options->settings);
    const char *fault = find_fault(options->settings, settings, arena);
    if (fault)
        return ctl_fail(CTL_ERROR, "%s", fault);
    restore->name = setting(options->name, "ETCD_NAME", settings, arena);
    restore->initial_cluster =
        setting(options->initial_cluster, "ETCD_INITIAL_CLUSTER", settings, arena);
    restore->initial_cluster_token =
        setting(options->token, "ETCD_INITIAL_CLUSTER_TOKEN", settings, arena);
    restore->advertise_peer_urls =
        setting(options->advertise_peer_urls, "ETCD_INITIAL_ADVERTISE_PEER_URLS", settings, arena);
    restore->skip_hash_check = options->skip_hash_check;
    int code = resolve_dirs(options, settings, arena, restore);
    if (code)
        return code;
    if (!restore->initial_cluster[0])
        return ctl_fail(CTL_ERROR,
                        "the cluster's members are not known: give --initial-cluster, or "
                        "ETCD_INITIAL_CLUSTER in the environment or in %s",
                        options->settings);
    if (!restore->name[0])
        restore->name = "default";
    if (!restore->initial_cluster_token[0])
        restore->initial_cluster_token = "etcd-cluster";
    if (!restore->advertise_peer_urls[0])
        restore->advertise_peer_urls = "http://localhost:2380";
    return CTL_OK;
}

int command_run_restore(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct restore_command_options *options = opaque;
    struct restore_options restore = {
        .snapshot = "", .data_dir = "", .wal_dir = "", .for_service = true};
    if (args.count)
        return ctl_fail(CTL_BAD_ARGS, "restore takes no arguments");
    int code = resolve(options, &ctl->arena, &restore);
    if (code == CTL_OK)
        code = find_backup(options->backup_dir, &ctl->arena, &restore);
    if (code == CTL_OK)
        code = restoring_run(&restore, false, &ctl->arena);
    if (code == CTL_OK)
        (void)printf("Restored %s from %s into %s\n", restore.name, restore.snapshot,
                     restore.data_dir);
    return code;
}
