/* restore: puts a member back from a backup with what is known of it on its host, so that the same
 * line serves on every host of a cluster.
 *
 * A setting comes from its flag, else from its ETCD_ variable, else from the service's settings.
 * If the service would use another directory for its data or its log, or the cluster has no member
 * of this name, nothing is restored. */
#include "base/check.h"
#include "config/cluster_list.h"
#include "config/service_settings.h"
#include "etcdctl/restore.h"
#include "etcdctl/snapshot_folder.h"
#include "io/path.h"
#include "offline/set_aside.h"
#include "offline/snapshot_file.h"
#include "snapshot/restoring.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define O struct restore_command_options
const struct flag restore_flags[] = {
    STRING_FLAG(O, backup_dir, "backup-dir", "",
                "a snapshot, a folder of snapshots, or a backup of the v2 tool"),
    STRING_FLAG(O, data_dir, "data-dir", "", "data directory to create"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory for the write-ahead log, if outside the data directory"),
    STRING_FLAG(O, name, "name", "", "this member's name"),
    STRING_FLAG(O, initial_cluster, "initial-cluster", "", "members of the cluster: NAME=URL,..."),
    STRING_FLAG(O, token, "initial-cluster-token", "",
                "token that distinguishes this cluster from others with the same members"),
    STRING_FLAG(O, advertise_peer_urls, "initial-advertise-peer-urls", "",
                "this member's peer URLs, separated by commas"),
    STRING_FLAG(O, settings, "config", "",
                "file of ETCD_ variables; empty means the settings of etcd.service"),
    BOOL_FLAG(O, skip_hash_check, "skip-hash-check",
              "do not check the SHA-256; needed for a db file copied from a data directory"),
    BOOL_FLAG(O, set_aside, "set-aside",
              "replace a stopped member, and keep its data in " SET_ASIDE_FOLDER " for an undo"),
    {0},
};
#undef O

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

static const char *setting(const char *flag, const char *name, const char *of_service)
{
    if (flag[0])
        return flag;
    const char *variable = getenv(name);
    return variable && variable[0] ? variable : of_service;
}

/* What systemd would drop, or the server refuse, must not lead to another directory or cluster. */
static int read_service(const char *path, struct arena *arena, struct service_member *ret_member,
                        const char **ret_source)
{
    struct service_settings service;
    const char *reason;
    const struct service_choice choice = {.settings = path[0] ? path : NULL};
    err e = service_settings_read(&service, choice, arena, &reason);
    if (err_ok(e) || err_is(e, ERR_NOT_FOUND))
        e = service_settings_member(&service, arena, ret_member, &reason);
    if (service.fault || e.code) {
        (void)ctl_fail(CTL_ERROR, "%s", service.fault ? service.fault : reason);
        return CTL_ERROR;
    }
    if (service.doubt)
        (void)fprintf(stderr, "Warning: %s\n", service.doubt);
    *ret_source = service.source;
    return CTL_OK;
}

/* ── Directories ────────────────────────────────────────────────────────────────────────────── */

/* With a slash at its end, so that a folder is a prefix of all that it holds. */
static const char *comparable(const char *path, struct arena *arena)
{
    return arena_printf(arena, "%s/", io_path_plain(path, arena));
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

static int resolve_dirs(const struct restore_command_options *options,
                        const struct service_member *service, struct arena *arena,
                        struct restore_options *restore)
{
    const char *data = setting("", "ETCD_DATA_DIR", service->data_dir);
    const char *wal = setting("", "ETCD_WAL_DIR", service->wal_dir);
    int code = choose_dir("--data-dir", options->data_dir, "ETCD_DATA_DIR", data, arena,
                          &restore->data_dir);
    if (code == CTL_OK)
        code = choose_dir("--wal-dir", options->wal_dir, "ETCD_WAL_DIR", wal, arena,
                          &restore->wal_dir);
    if (code == CTL_OK && !restore->data_dir[0])
        code = ctl_fail(CTL_BAD_ARGS, "restore requires --data-dir");
    return code;
}

/* ── The saved cluster's members ────────────────────────────────────────────────────────────── */

/* As --initial-cluster names them. A restore would make voters of learners, so they are left out.
 * A member that has never started has no name, and gets its ID as one. */
static const char *voters_text(const struct membership *members, struct arena *arena)
{
    struct buf AUTO(buf_done) text = {0};
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        const char *name =
            member->name[0] ? member->name : arena_printf(arena, "%" PRIx64, member->id);
        for (size_t j = 0; !member->learner && j < member->peer_urls.count; j++)
            CHECK(err_ok(buf_printf(&text, "%s%s=%s", text.len ? "," : "", name,
                                    member->peer_urls.items[j])));
    }
    return arena_copy_str(arena, buf_bytes(&text));
}

/* "" if the snapshot names none. If it cannot be read, the restore itself says why. */
static const char *saved_voters(const char *path, struct arena *arena)
{
    struct snapshot_file AUTO(snapshot_file_close) file = {0};
    struct membership *members;
    const char *unused;
    if (snapshot_file_glance(&file, path, arena, &unused).code ||
        snapshot_file_members(&file, &members).code)
        return "";
    const char *text = voters_text(members, arena);
    membership_free(members);
    return text;
}

static bool has_member_at(const struct cluster_list *list, const struct url_list *urls)
{
    for (size_t i = 0; i < list->count; i++)
        for (size_t j = 0; j < urls->count; j++)
            if (url_list_has(&list->members[i].peer_urls, &urls->items[j]))
                return true;
    return false;
}

/* By their peer URLs, because a member may change its name. */
static bool are_same_members(const char *given, const char *saved, struct arena *arena)
{
    struct cluster_list ours, theirs;
    const char *unused;
    if (cluster_list_parse(arena, config_list_text(arena, given), &ours, &unused).code ||
        cluster_list_parse(arena, saved, &theirs, &unused).code)
        return false;
    for (size_t i = 0; i < theirs.count; i++)
        if (!has_member_at(&ours, &theirs.members[i].peer_urls))
            return false;
    return ours.count == theirs.count;
}

/* Quoted for a shell. A snapshot's text must not command the terminal either. */
static void print_word(const char *value)
{
    bool is_plain = true;
    for (const char *at = value; *at; at++)
        is_plain &= isalnum((unsigned char)*at) || strchr("%+,-./:=@_", *at);
    (void)fprintf(stderr, " %s", is_plain ? value : "'");
    if (is_plain)
        return;
    for (const char *at = value; *at; at++)
        if (*at == '\'')
            (void)fputs("'\\''", stderr);
        else
            (void)fputc(iscntrl((unsigned char)*at) ? '?' : *at, stderr);
    (void)fputc('\'', stderr);
}

static void print_flag(const char *flag, const char *value)
{
    if (!value[0])
        return;
    (void)fprintf(stderr, " --%s", flag);
    print_word(value);
}

static void print_command(const struct restore_command_options *options,
                          const struct restore_options *restore, const char *members)
{
    (void)fputs("  etcdctl restore", stderr);
    print_flag("backup-dir", restore->snapshot);
    print_flag("config", options->settings);
    print_flag("data-dir", options->data_dir);
    print_flag("wal-dir", options->wal_dir);
    print_flag("name", options->name);
    print_flag("initial-advertise-peer-urls", options->advertise_peer_urls);
    print_flag("initial-cluster", members);
    print_flag("initial-cluster-token", restore->initial_cluster_token);
    (void)fputs(restore->sets_aside ? " --set-aside" : "", stderr);
    (void)fputs(restore->skip_hash_check ? " --skip-hash-check\n" : "\n", stderr);
}

/* The settings name the members of a host's first start. In a cluster that has grown, each host has
 * another list, and restores by those lists would make several clusters. */
static int check_implied_members(const struct restore_command_options *options,
                                 const struct restore_options *restore, const char *source,
                                 struct arena *arena)
{
    const char *implied = restore->initial_cluster, *saved = saved_voters(restore->snapshot, arena);
    if (strstr(implied, "\\\r"))
        return ctl_fail(CTL_ERROR,
                        "ETCD_INITIAL_CLUSTER: systemd continues no line that ends with a carriage "
                        "return; save %s with plain line ends",
                        source);
    if (implied[0] && (!saved[0] || are_same_members(implied, saved, arena)))
        return CTL_OK;
    int code = implied[0]
                   ? ctl_fail(CTL_ERROR,
                              "this host's settings name other members than the saved "
                              "cluster had; nothing was restored")
                   : ctl_fail(CTL_ERROR,
                              "the cluster's members are not known: give --initial-cluster, or "
                              "ETCD_INITIAL_CLUSTER in the environment or in %s",
                              source);
    if (saved[0]) {
        (void)fputs(
            "To restore the saved cluster, give each of its voters this file, list and token:\n",
            stderr);
        print_command(options, restore, saved);
    }
    if (implied[0]) {
        (void)fputs("To make a new cluster of the members in the settings instead:\n", stderr);
        print_command(options, restore, config_list_text(arena, implied));
    }
    return code;
}

/* ── The way back ───────────────────────────────────────────────────────────────────────────── */

/* The commands must also work in another shell, so they name what variables have given. */
static void print_undo_commands(struct restore_command_options options, struct restore_options undo,
                                const struct set_aside_list *old, struct arena *arena)
{
    options.name = undo.name;
    options.advertise_peer_urls = undo.advertise_peer_urls;
    options.data_dir = io_path_absolute(undo.data_dir, arena);
    options.wal_dir = undo.wal_dir[0] ? io_path_absolute(undo.wal_dir, arena) : "";
    options.settings = options.settings[0] ? io_path_absolute(options.settings, arena) : "";
    undo.snapshot = arena_printf(arena, "%s/undo.db", old->newest);
    undo.sets_aside = true;
    undo.skip_hash_check = false;
    (void)fputs("  etcdutl snapshot salvage", stderr);
    print_word(undo.snapshot);
    print_flag("data-dir", old->newest);
    print_flag("wal-dir", old->newest_wal);
    (void)fputs(
        " --replay-wal\n"
        "It must print the same cluster and history for each member. Copy the file with the "
        "highest term, and then entry, over those of the others. Stop all members, and run:\n",
        stderr);
    print_command(&options, &undo, config_list_text(arena, undo.initial_cluster));
}

static void print_undo(const struct restore_command_options *options,
                       const struct restore_options *restore, bool has_set_aside,
                       struct arena *arena)
{
    const char *data = io_path_absolute(restore->data_dir, arena);
    struct set_aside_list old = {0};
    if (has_set_aside) /* else the newest folder is that of an earlier restore */
        (void)set_aside_list(data, arena, &old).code;
    if (old.count > 1)
        (void)fprintf(stderr,
                      "%s/" SET_ASIDE_FOLDER
                      " holds the data from before %zu restores. To undo "
                      "more than the last, use an earlier folder.\n",
                      data, old.count);
    if (old.lacks_log)
        (void)fprintf(stderr,
                      "Warning: the old data had no write-ahead log. If the member uses --wal-dir, "
                      "move that directory to %s/wal now, and restore again with the flag.\n",
                      old.newest);
    if (old.is_etcds) {
        (void)fprintf(stderr,
                      "etcd's data is kept in %s. To undo the restore, stop all members, and "
                      "put that folder in the place of %s/member%s.\n",
                      old.newest, data,
                      old.newest_wal[0] ? ", and its copy of the log in the place of --wal-dir"
                                        : "");
        return;
    }
    (void)fputs(old.newest ? "To undo the restore, save the data that was last set aside:\n"
                           : "To undo the restore, save the data that you have moved to OLD:\n",
                stderr);
    if (!old.newest)
        old = (struct set_aside_list){.newest = "OLD",
                                      .newest_wal = restore->wal_dir[0] ? "OLD_WAL" : ""};
    print_undo_commands(*options, *restore, &old, arena);
}

/* ── The command ────────────────────────────────────────────────────────────────────────────── */

static int find_backup(const char *path, struct arena *arena, struct restore_options *restore)
{
    struct stat info;
    if (!path[0])
        return ctl_fail(CTL_BAD_ARGS, "restore requires --backup-dir");
    if (stat(path, &info) != 0)
        return ctl_fail(CTL_ERROR, "cannot open backup %s: %s", path, strerror(errno));
    if (S_ISDIR(info.st_mode) && !restore_is_v2_backup(path, arena))
        return snapshot_folder_choose(path, restore->skip_hash_check, arena, &restore->snapshot);
    restore->snapshot = path;
    return CTL_OK;
}

static int resolve(const struct restore_command_options *options, struct arena *arena,
                   struct restore_options *restore)
{
    struct service_member service;
    const char *source;
    int code = read_service(options->settings, arena, &service, &source);
    if (code)
        return code;
    restore->name = setting(options->name, "ETCD_NAME", service.name);
    restore->initial_cluster =
        setting(options->initial_cluster, "ETCD_INITIAL_CLUSTER", service.initial_cluster);
    restore->initial_cluster_token =
        setting(options->token, "ETCD_INITIAL_CLUSTER_TOKEN", service.token);
    restore->advertise_peer_urls = setting(options->advertise_peer_urls,
                                           "ETCD_INITIAL_ADVERTISE_PEER_URLS", service.peer_urls);
    restore->skip_hash_check = options->skip_hash_check;
    restore->sets_aside = options->set_aside;
    if (!restore->name[0])
        restore->name = "default";
    if (!restore->initial_cluster_token[0])
        restore->initial_cluster_token = "etcd-cluster";
    if (!restore->advertise_peer_urls[0])
        restore->advertise_peer_urls = "http://localhost:2380";
    code = resolve_dirs(options, &service, arena, restore);
    if (code == CTL_OK)
        code = find_backup(options->backup_dir, arena, restore);
    if (code == CTL_OK && !options->initial_cluster[0])
        code = check_implied_members(options, restore, source, arena);
    return code;
}

int command_run_restore(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct restore_command_options *options = opaque;
    struct restore_options restore = {
        .snapshot = "", .data_dir = "", .wal_dir = "", .for_service = true};
    if (args.count)
        return ctl_fail(CTL_BAD_ARGS, "restore takes no arguments");
    int code = resolve(options, &ctl->arena, &restore);
    bool sets_aside = restore.sets_aside && restore_finds_member(restore.data_dir, &ctl->arena);
    if (code == CTL_OK)
        code = restoring_run(&restore, false, &ctl->arena);
    if (code)
        return code;
    (void)printf("Restored %s from %s into %s\n", restore.name, restore.snapshot, restore.data_dir);
    (void)fflush(stdout);
    print_undo(options, &restore, sets_aside, &ctl->arena);
    return CTL_OK;
}
