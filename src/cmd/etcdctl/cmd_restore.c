/* restore: puts a member back from a backup with what is known of it on its host, so that the same
 * line serves on every host of a cluster.
 *
 * A setting comes from its flag, else from its ETCD_ variable, else from the service's settings.
 * If the service would use another directory for its data or its log, or the cluster has no member
 * of this name, nothing is restored. */
#include "base/check.h"
#include "cli/text.h"
#include "config/cluster_list.h"
#include "config/service_settings.h"
#include "etcdctl/restore.h"
#include "etcdctl/snapshot_folder.h"
#include "io/path.h"
#include "offline/misfit.h"
#include "offline/set_aside.h"
#include "offline/snapshot_file.h"
#include "snapshot/restoring.h"
#include "state/default_bump.h"
#include "state/ids.h"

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
    RESTORING_BUMP_FLAGS(O),
    BOOL_FLAG(O, set_aside, "set-aside",
              "replace a stopped member, and keep its data in " SET_ASIDE_FOLDER " for an undo"),
    BOOL_FLAG(O, disable_auth, "disable-auth",
              "go on if the snapshot has authentication off, and the replaced data has it on"),
    BOOL_FLAG(O, only_checks, "check",
              "only say whether it would restore; the member may still run"),
    {0},
};
const struct flag set_aside_flags[] = {
    STRING_FLAG(O, data_dir, "data-dir", "", "the member's data directory"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory of the write-ahead log, if outside the data directory"),
    STRING_FLAG(O, settings, "config", "",
                "file of ETCD_ variables; empty means the settings of etcd.service"),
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

/* NULL if the snapshot cannot be read. The restore itself then says why. */
static struct membership *saved_members(const char *path, struct arena *arena)
{
    struct snapshot_file AUTO(snapshot_file_close) file = {0};
    struct membership *members;
    const char *unused;
    if (snapshot_file_glance(&file, path, arena, &unused).code ||
        snapshot_file_members(&file, &members).code)
        return NULL;
    return members;
}

/* "" if the snapshot names none. */
static const char *saved_voters(const char *path, struct arena *arena)
{
    struct membership *members = saved_members(path, arena);
    if (!members)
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

static void print_flag(const char *flag, const char *value, struct arena *arena)
{
    if (value[0])
        (void)fprintf(stderr, " --%s %s", flag, text_shell_word(value, arena));
}

static void print_command(const struct restore_command_options *options,
                          const struct restore_options *restore, const char *members,
                          struct arena *arena)
{
    (void)fputs("  etcdctl restore", stderr);
    print_flag("backup-dir", restore->snapshot, arena);
    print_flag("config", options->settings, arena);
    print_flag("data-dir", options->data_dir, arena);
    print_flag("wal-dir", options->wal_dir, arena);
    print_flag("name", options->name, arena);
    print_flag("initial-advertise-peer-urls", options->advertise_peer_urls, arena);
    print_flag("initial-cluster", members, arena);
    print_flag("initial-cluster-token", restore->initial_cluster_token, arena);
    if (!restore->has_default_bump)
        (void)fprintf(stderr, " %s", restoring_bump_flags(restore->bump_revision, arena));
    (void)fputs(restore->sets_aside ? " --set-aside" : "", stderr);
    (void)fputs(restore->may_disable_auth ? " --disable-auth" : "", stderr);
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
        print_command(options, restore, saved, arena);
    }
    if (implied[0]) {
        (void)fputs("To make a new cluster of the members in the settings instead:\n", stderr);
        print_command(options, restore, config_list_text(arena, implied), arena);
    }
    return code;
}

/* ── Forgotten hosts ────────────────────────────────────────────────────────────────────────── */

/* Each host prints its own commands, so a new token depends only on what all hosts were given. */
static const char *new_token(const char *name, const char *token, uint64_t salt,
                             struct arena *arena)
{
    const struct bytes seed = bytes_str(arena_printf(arena, "%s %" PRIx64 " ", name, salt));
    return arena_printf(arena, "%s-%016" PRIx64, name,
                        member_id_initial(&seed, 1, bytes_str(token)));
}

/* The commands must also work in another shell, so they name what variables have given. */
static void print_replacing_command(struct restore_command_options options,
                                    struct restore_options restore, struct arena *arena)
{
    options.name = restore.name;
    options.advertise_peer_urls = restore.advertise_peer_urls;
    options.data_dir = io_path_absolute(restore.data_dir, arena);
    options.wal_dir = restore.wal_dir[0] ? io_path_absolute(restore.wal_dir, arena) : "";
    options.settings = options.settings[0] ? io_path_absolute(options.settings, arena) : "";
    restore.sets_aside = true;
    print_command(&options, &restore, config_list_text(arena, restore.initial_cluster), arena);
}

static bool shares_a_member(const struct membership *restored, const char *snapshot,
                            struct arena *arena)
{
    struct membership *saved = saved_members(snapshot, arena);
    bool shares = false;
    for (size_t i = 0; saved && i < restored->count; i++)
        shares |= membership_find(saved, restored->members[i].id) != NULL;
    membership_free(saved);
    return shares;
}

/* To a restored member, an old host may look like one that was restored before it
 * (state/origin.h). A lone member is its own majority, so no other host can be elected. */
static void warn_of_token(const struct restore_command_options *options,
                          struct restore_options restore, const char *hosts_token,
                          struct arena *arena)
{
    const char *token = restore_token(&restore, arena);
    struct membership *members;
    if (membership_parse_initial(bytes_str(config_list_text(arena, restore.initial_cluster)),
                                 bytes_str(token), &members)
            .code)
        return;
    bool is_alone = members->count == 1;
    bool was_used =
        strcmp(token, hosts_token) == 0 || shares_a_member(members, restore.snapshot, arena);
    membership_free(members);
    /* The restore begins above the replaced data, so that data had another origin. */
    if (is_alone || (!was_used && restore.has_default_bump && restore.ret_replaced->revision))
        return;
    (void)fputs(was_used ? "Warning: this restore keeps the cluster's token, so a host"
                         : "If these hosts have used this token before, a host",
                stderr);
    (void)fputs(
        " that still has its old data may revert the restore. To lock such hosts out, restore "
        "with a new token, which must be the same on all hosts:\n",
        stderr);
    restore.initial_cluster_token = new_token("restored", token, restore.ret_origin->digest, arena);
    restore.snapshot = io_path_absolute(restore.snapshot, arena);
    print_replacing_command(*options, restore, arena);
}

/* An explicit bump keeps the token, so this command has a new one. */
static void print_passing_command(const struct restore_command_options *options,
                                  struct restore_options restore, struct arena *arena)
{
    restore.has_default_bump = false;
    restore.bump_revision = restore.ret_replaced->sufficient_bump;
    restore.initial_cluster_token =
        new_token("restored", restore.initial_cluster_token, restore.bump_revision, arena);
    restore.snapshot = io_path_absolute(restore.snapshot, arena);
    (void)fputs(
        "If the other members still serve, do not restore: start this one again, or replace it.\n"
        "To restore the cluster, stop all members, and run this, with the same token and bump on "
        "all hosts, also on those that are restored already:\n",
        stderr);
    print_replacing_command(*options, restore, arena);
}

/* ── The way back ───────────────────────────────────────────────────────────────────────────── */

static void print_saving(const struct set_aside_list *old, const char *data, const char *file,
                         struct arena *arena)
{
    if (old->is_etcds) {
        (void)fprintf(stderr,
                      "etcd's data is kept in %s. To undo the restore, stop all members, and put "
                      "that folder in the place of %s/member%s%s%s. Start them while no client can "
                      "connect, and copy the file of `etcdctl snapshot save` to each host.\n",
                      old->newest, data, old->newest_wal[0] ? ", and " : "", old->newest_wal,
                      old->newest_wal[0] ? " in the place of --wal-dir" : "");
        return;
    }
    (void)fputs(old->count ? "To undo the restore, save the data that was last set aside:\n"
                           : "To undo the restore, save the data that you have moved to OLD:\n",
                stderr);
    (void)fprintf(stderr, "  etcdutl snapshot salvage %s", text_shell_word(file, arena));
    print_flag("data-dir", old->newest, arena);
    print_flag("wal-dir", old->newest_wal, arena);
    (void)fputs(
        " --replay-wal\n"
        "`etcdutl newest` names the member with the newest of these folders. Copy its file over "
        "those of the others.\n",
        stderr);
}

static void print_undo(const struct restore_command_options *options, struct restore_options undo,
                       bool has_set_aside, struct arena *arena)
{
    const char *data = io_path_absolute(undo.data_dir, arena);
    struct set_aside_list old = {0};
    /* Without has_set_aside, the newest folder is that of an earlier restore. */
    if (has_set_aside && set_aside_list(data, arena, &old).code)
        (void)fprintf(stderr, "OLD is the last folder in %s/" SET_ASIDE_FOLDER ".\n", data);
    if (old.count > 1)
        (void)fprintf(stderr,
                      "%s/" SET_ASIDE_FOLDER
                      " holds the data from before %zu restores. To undo "
                      "more than the last, use an earlier folder.\n",
                      data, old.count);
    if (old.is_unused)
        (void)fputs(
            "The data that was set aside has not been used since an earlier restore. To undo "
            "both, use the commands that the earlier one has printed.\n",
            stderr);
    if (old.lacks_log)
        (void)fprintf(stderr,
                      "Warning: the old data had no write-ahead log. If the member uses --wal-dir, "
                      "move that directory to %s/wal now, and restore again with the flag.\n",
                      old.newest);
    if (!old.newest)
        old = (struct set_aside_list){.newest = "OLD",
                                      .newest_wal = undo.wal_dir[0] ? "OLD_WAL" : ""};
    undo.snapshot = old.is_etcds ? "undo.db" : arena_printf(arena, "%s/undo.db", old.newest);
    undo.skip_hash_check = undo.may_disable_auth = false;
    undo.initial_cluster_token = new_token("undone", restore_token(&undo, arena), 0, arena);
    undo.has_default_bump = false;
    /* Rounded, so that hosts agree even if each has restored a backup of its own. */
    undo.bump_revision = (uint64_t)(undo.ret_origin->revision / DEFAULT_BUMP + 2) * DEFAULT_BUMP;
    print_saving(&old, data, undo.snapshot, arena);
    (void)fputs("Stop all members, and run this, with the same token and bump on all hosts:\n",
                stderr);
    print_replacing_command(*options, undo, arena);
}

/* ── The command ────────────────────────────────────────────────────────────────────────────── */

static int find_backup(const char *path, struct arena *arena, struct restore_options *restore)
{
    struct stat info;
    if (!path[0])
        return ctl_fail(CTL_BAD_ARGS, "restore requires --backup-dir");
    if (stat(path, &info) != 0)
        return ctl_fail(CTL_ERROR, "cannot open backup %s: %s%s", path, strerror(errno),
                        errno == EACCES ? "; " MISFIT_USER : "");
    if (S_ISDIR(info.st_mode) && !restore_is_v2_backup(path, arena))
        return snapshot_folder_choose(path, restore->skip_hash_check, arena, &restore->snapshot);
    restore->snapshot = path;
    return CTL_OK;
}

static int resolve(struct ctl *ctl, const struct restore_command_options *options,
                   struct restore_options *restore, const char **ret_hosts_token)
{
    struct arena *arena = &ctl->arena;
    struct service_member service;
    const char *source;
    int code = read_service(options->settings, arena, &service, &source);
    if (code)
        return code;
    restore->name = setting(options->name, "ETCD_NAME", service.name);
    restore->initial_cluster =
        setting(options->initial_cluster, "ETCD_INITIAL_CLUSTER", service.initial_cluster);
    const char *token = setting("", "ETCD_INITIAL_CLUSTER_TOKEN", service.token);
    *ret_hosts_token = token[0] ? token : "etcd-cluster";
    restore->initial_cluster_token = options->token[0] ? options->token : *ret_hosts_token;
    restore->advertise_peer_urls = setting(options->advertise_peer_urls,
                                           "ETCD_INITIAL_ADVERTISE_PEER_URLS", service.peer_urls);
    restore->skip_hash_check = options->skip_hash_check;
    restore->sets_aside = options->set_aside;
    restore->may_disable_auth = options->disable_auth;
    restore->only_checks = options->only_checks;
    if (!restore->name[0])
        restore->name = "default";
    if (!restore->advertise_peer_urls[0])
        restore->advertise_peer_urls = RESTORE_DEFAULT_PEER_URL;
    code = resolve_dirs(options, &service, arena, restore);
    if (code == CTL_OK)
        code = restoring_set_bump(&ctl->own_flags, options->bump_revision, options->mark_compacted,
                                  restore);
    if (code == CTL_OK)
        code = find_backup(options->backup_dir, arena, restore);
    if (code == CTL_OK && !options->initial_cluster[0])
        code = check_implied_members(options, restore, source, arena);
    return code;
}

int command_run_restore(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct restore_command_options *options = opaque;
    struct origin origin;
    struct restore_replaced replaced = {0};
    struct restore_options restore = {.snapshot = "",
                                      .data_dir = "",
                                      .wal_dir = "",
                                      .for_service = true,
                                      .ret_origin = &origin,
                                      .ret_replaced = &replaced};
    const char *hosts_token = "";
    int code = resolve(ctl, options, &restore, &hosts_token);
    const char *where =
        code && restore.data_dir[0] ? set_aside_whereabouts(restore.data_dir, &ctl->arena) : NULL;
    if (where)
        (void)fprintf(stderr, "%s\n", where);
    bool sets_aside = restore.sets_aside && restore_finds_member(restore.data_dir, &ctl->arena);
    if (code == CTL_OK)
        code = restoring_run(&restore, false, &ctl->arena);
    if (replaced.sufficient_bump && restore.has_default_bump)
        print_passing_command(options, restore, &ctl->arena);
    if (code)
        return code;
    if (restore.only_checks) {
        (void)printf("%s can be restored from %s.\n", text_shell_word(restore.name, &ctl->arena),
                     restore.snapshot);
        return CTL_OK;
    }
    (void)printf("Restored %s from %s into %s\n", text_shell_word(restore.name, &ctl->arena),
                 restore.snapshot, restore.data_dir);
    (void)fflush(stdout);
    print_undo(options, restore, sets_aside, &ctl->arena);
    warn_of_token(options, restore, hosts_token, &ctl->arena);
    if (replaced.sufficient_bump)
        (void)fprintf(stderr,
                      "Warning: the replaced data had reached revision %" PRId64
                      ", so revisions will be given out twice. To avoid that, restore all hosts "
                      "again with --bump-revision %" PRIu64 ".\n",
                      replaced.revision, replaced.sufficient_bump);
    else if (replaced.is_unreadable)
        (void)fputs(
            "Warning: the replaced data cannot be read, so the bump was not checked against its "
            "revision. If the cluster was restored or forced after this snapshot, revisions may be "
            "given out twice. Follow the advice of a host with intact data, or restore all hosts "
            "again with a new token and a larger --bump-revision.\n",
            stderr);
    return CTL_OK;
}

int command_run_set_aside(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct restore_command_options *options = opaque;
    struct restore_options dirs = {.data_dir = "", .wal_dir = "", .for_service = true};
    struct service_member service;
    const char *unused, *folder, *reason;
    int code = read_service(options->settings, &ctl->arena, &service, &unused);
    if (code == CTL_OK)
        code = resolve_dirs(options, &service, &ctl->arena, &dirs);
    if (code)
        return code;
    if (restore_set_aside(&dirs, &ctl->arena, &folder, &reason).code)
        return ctl_fail(CTL_ERROR, "%s", reason);
    if (folder)
        (void)printf("The member's data is now in %s.\n", folder);
    else
        (void)printf("%s holds no member.\n", dirs.data_dir);
    return CTL_OK;
}
