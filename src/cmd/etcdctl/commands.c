/* The commands of etcdctl, and their help texts. */
#include "ctl_v2/v2.h"
#include "etcdctl/auth.h"
#include "etcdctl/cluster.h"
#include "etcdctl/complete_values.h"
#include "etcdctl/concurrency.h"
#include "etcdctl/dashboard.h"
#include "etcdctl/kv.h"
#include "etcdctl/lease.h"
#include "etcdctl/load.h"
#include "etcdctl/restore.h"
#include "etcdctl/revert.h"
#include "etcdctl/undelete.h"
#include "etcdctl/usage.h"
#include "snapshot/snapshot.h"
#include "tool/common_commands.h"

#include <string.h>

static const struct command member_commands[] = {
    {.name = "add",
     .use = "member add <memberName> [options] [flags]",
     .brief = "Adds a member, and prints the settings to start it with",
     .more =
         "Start the member after you have added it. Wait until it runs before you add another.\n"
         "With --promote the command exits once the member is a voter. Run it again to resume.",
     .flags = member_add_flags,
     .options_bytes = sizeof(struct member_change_options),
     .run = command_run_member_add},
    {.name = "can-stop",
     .use = "member can-stop <memberID> [options] [flags]",
     .brief = "Checks whether the cluster keeps its quorum if a member stops now",
     .more = "Give its name, ID or peer URL. The exit code is 0 if the other healthy voters are a\n"
             "majority, and 1 if they are not.",
     .flags = member_can_stop_flags,
     .options_bytes = sizeof(struct member_change_options),
     .run = command_run_member_can_stop,
     .yields = true},
    {.name = "list",
     .use = "member list [flags]",
     .brief = "Lists the cluster's members",
     .more =
         "The columns are: ID, status, name, peer URLs, client URLs, and whether it is a learner.",
     .flags = member_list_flags,
     .options_bytes = sizeof(struct member_list_options),
     .run = command_run_member_list},
    {.name = "promote",
     .use = "member promote <memberID> [flags]",
     .brief = "Promotes a learner to a voting member",
     .more = "Give its name, ID or peer URL. The command fails until the learner has nearly caught "
             "up\nwith the leader.",
     .run = command_run_member_promote},
    {.name = "remove",
     .use = "member remove <memberID> [flags]",
     .brief = "Removes a member",
     .more = "Give its name, ID or peer URL. The member stops by itself. Its data directory cannot "
             "be\nused again.",
     .run = command_run_member_remove},
    {.name = "replace",
     .use = "member replace <memberID> [options] [flags]",
     .brief = "Replaces a lost member with a new one of the same name",
     .more = "Give its name or ID. The command removes it, adds a learner, waits until you have "
             "started\n"
             "that with an empty data directory, and promotes it. Run the command again to resume.",
     .flags = member_replace_flags,
     .options_bytes = sizeof(struct member_change_options),
     .run = command_run_member_replace,
     .yields = true},
    {.name = "update",
     .use = "member update <memberID> [options] [flags]",
     .brief = "Changes the peer URLs of a member",
     .flags = member_update_flags,
     .options_bytes = sizeof(struct member_change_options),
     .run = command_run_member_update},
};

static const struct command alarm_commands[] = {
    {.name = "disarm",
     .use = "alarm disarm [flags]",
     .brief = "Clears all alarms",
     .more = "An alarm is raised again if its cause remains.",
     .run = command_run_alarm_disarm},
    {.name = "list",
     .use = "alarm list [flags]",
     .brief = "Lists the alarms",
     .run = command_run_alarm_list},
};

static const struct command downgrade_commands[] = {
    {.name = "cancel",
     .use = "downgrade cancel [flags]",
     .brief = "Cancels a downgrade",
     .run = command_run_downgrade_cancel},
    {.name = "enable",
     .use = "downgrade enable <TARGET_VERSION> [flags]",
     .brief = "Begins a downgrade of the cluster",
     .more = "The version is MAJOR.MINOR, one minor version below the cluster's.",
     .run = command_run_downgrade_enable},
    {.name = "validate",
     .use = "downgrade validate <TARGET_VERSION> [flags]",
     .brief = "Checks whether the cluster can be downgraded to a version",
     .run = command_run_downgrade_validate},
};

static const struct command lease_commands[] = {
    {.name = "grant",
     .use = "lease grant <ttl> [flags]",
     .brief = "Creates a lease with a time to live (TTL) in seconds",
     .run = command_run_lease_grant},
    {.name = "keep-alive",
     .use = "lease keep-alive [options] <leaseID> [flags]",
     .brief = "Keeps renewing a lease",
     .more = "The lease is renewed after each third of its TTL. The command exits when the lease "
             "is gone.",
     .flags = lease_keep_flags,
     .options_bytes = sizeof(struct lease_keep_options),
     .run = command_run_lease_keep},
    {.name = "list",
     .use = "lease list [flags]",
     .brief = "Lists the leases",
     .run = command_run_lease_list},
    {.name = "revoke",
     .use = "lease revoke <leaseID> [flags]",
     .brief = "Revokes a lease and deletes its keys",
     .run = command_run_lease_revoke},
    {.name = "timetolive",
     .use = "lease timetolive <leaseID> [options] [flags]",
     .brief = "Prints the remaining time of a lease",
     .flags = lease_time_flags,
     .options_bytes = sizeof(struct lease_time_options),
     .run = command_run_lease_time},
};

static const struct command auth_commands[] = {
    {.name = "check",
     .use = "auth check <user name> get|put|del <key> [endkey] [flags]",
     .brief = "Checks whether a user may access a key, and names the roles that allow it",
     .more = "The exit code is 0 only if access is allowed. The check assumes that authentication "
             "is enabled.\n"
             "A watch needs the same permission as get.",
     .flags = role_permission_flags,
     .options_bytes = sizeof(struct role_permission_options),
     .run = command_run_auth_check},
    {.name = "disable",
     .use = "auth disable [flags]",
     .brief = "Disables authentication, so that any client may do anything",
     .run = command_run_auth_disable},
    {.name = "enable",
     .use = "auth enable [flags]",
     .brief = "Enables authentication",
     .more = "Add the user root first. If that user lacks the role root, the command creates and "
             "grants it.",
     .run = command_run_auth_enable},
    {.name = "status",
     .use = "auth status [flags]",
     .brief = "Prints whether authentication is enabled",
     .run = command_run_auth_status},
};

static const struct command user_commands[] = {
    {.name = "add",
     .use = "user add <user name or user:password> [options] [flags]",
     .brief = "Adds a user",
     .more = "The command prompts for the password if you give none. A password on the command "
             "line is visible\n"
             "in the process list and in the shell's history.",
     .flags = user_add_flags,
     .options_bytes = sizeof(struct user_add_options),
     .run = command_run_user_add},
    {.name = "delete",
     .use = "user delete <user name> [flags]",
     .brief = "Deletes a user",
     .run = command_run_user_delete},
    {.name = "get",
     .use = "user get <user name> [options] [flags]",
     .brief = "Shows the roles of a user",
     .flags = user_get_flags,
     .options_bytes = sizeof(struct user_get_options),
     .run = command_run_user_get},
    {.name = "grant-role",
     .use = "user grant-role <user name> <role name> [flags]",
     .brief = "Grants a role to a user",
     .run = command_run_user_grant_role},
    {.name = "list",
     .use = "user list [flags]",
     .brief = "Lists the users",
     .run = command_run_user_list},
    {.name = "passwd",
     .use = "user passwd <user name> [options] [flags]",
     .brief = "Changes the password of a user",
     .flags = user_passwd_flags,
     .options_bytes = sizeof(struct user_passwd_options),
     .run = command_run_user_passwd},
    {.name = "revoke-role",
     .use = "user revoke-role <user name> <role name> [flags]",
     .brief = "Revokes a role from a user",
     .run = command_run_user_revoke_role},
};

static const struct command role_commands[] = {
    {.name = "add",
     .use = "role add <role name> [flags]",
     .brief = "Adds a role",
     .run = command_run_role_add},
    {.name = "delete",
     .use = "role delete <role name> [flags]",
     .brief = "Deletes a role",
     .run = command_run_role_delete},
    {.name = "get",
     .use = "role get <role name> [flags]",
     .brief = "Shows the permissions of a role",
     .run = command_run_role_get},
    {.name = "grant-permission",
     .use = "role grant-permission [options] <role name> <permission type> <key> [endkey] [flags]",
     .brief = "Lets a role read or write keys",
     .more = "The permission type is read, write or readwrite. It covers one key, or the range "
             "[key, endkey).",
     .flags = role_permission_flags,
     .options_bytes = sizeof(struct role_permission_options),
     .run = command_run_role_grant},
    {.name = "list",
     .use = "role list [flags]",
     .brief = "Lists the roles",
     .run = command_run_role_list},
    {.name = "revoke-permission",
     .use = "role revoke-permission <role name> <key> [endkey] [flags]",
     .brief = "Revokes a permission from a role",
     .flags = role_permission_flags,
     .options_bytes = sizeof(struct role_permission_options),
     .run = command_run_role_revoke},
};

static const struct command check_commands[] = {
    {.name = "datascale",
     .use = "check datascale [options] [flags]",
     .brief = "Measures how much memory a member needs for a number of keys",
     .more = "Writes keys of 1 KiB, reads the first endpoint's metrics before and after, and "
             "deletes the keys.",
     .flags = check_datascale_flags,
     .options_bytes = sizeof(struct check_options),
     .run = command_run_check_datascale},
    {.name = "perf",
     .use = "check perf [options] [flags]",
     .brief = "Checks whether the cluster sustains a write load for 60 seconds",
     .more = "The check passes if the writes keep up, none takes over 500 ms, and their standard "
             "deviation is\n"
             "below 100 ms. The keys are deleted afterwards.",
     .flags = check_perf_flags,
     .options_bytes = sizeof(struct check_options),
     .run = command_run_check_perf},
};

static const struct command endpoint_commands[] = {
    {.name = "hashkv",
     .use = "endpoint hashkv [flags]",
     .brief = "Prints each endpoint's hash of its keys and values",
     .flags = endpoint_hashkv_flags,
     .options_bytes = sizeof(struct endpoint_options),
     .run = command_run_endpoint_hashkv},
    {.name = "health",
     .use = "endpoint health [flags]",
     .brief = "Checks that each endpoint serves linearizable reads and has no alarm",
     .options_bytes = sizeof(struct endpoint_options),
     .run = command_run_endpoint_health},
    {.name = "status",
     .use = "endpoint status [flags]",
     .brief = "Prints each endpoint's version, database size, leader and Raft index",
     .options_bytes = sizeof(struct endpoint_options),
     .run = command_run_endpoint_status},
};

static const struct command snapshot_commands[] = {
    {.name = "save",
     .use = "snapshot save <filename> [flags]",
     .brief = "Saves a snapshot of one member to a file",
     .more = "Of several endpoints, it takes the voter with a leader and the newest data.\n"
             "The file appears only when it is complete, verified and on disk.",
     .hashes = true,
     .run = command_run_snapshot_save},
    {.name = "restore",
     .use = "snapshot restore <filename> [options] [flags]",
     .brief = "Creates a data directory from a snapshot, as etcdutl does",
     .flags = snapshot_restore_flags,
     .options_bytes = sizeof(struct snapshot_restore_options),
     .hashes = true,
     .run = command_run_snapshot_restore,
     .offline = true},
    {.name = "status",
     .use = "snapshot status <filename> [flags]",
     .brief = "Prints a snapshot's hash, revision, number of keys and size, as etcdutl does",
     .run = command_run_snapshot_status,
     .offline = true},
};

static const struct command commands[] = {
    {.name = "get",
     .use = "get [options] <key> [range_end] [flags]",
     .brief = "Reads a key, or the keys of a range",
     .group = GROUP_KV,
     .flags = get_flags,
     .options_bytes = sizeof(struct get_options),
     .run = command_run_get},
    {.name = "put",
     .use = "put [options] <key> <value> (<value> can also be given from stdin) [flags]",
     .brief = "Writes a key",
     .more = "A value that begins with '-' needs \"--\" before it: put <key> -- <value>.\n"
             "Without a value, and without --ignore-value, the value is read from stdin.",
     .group = GROUP_KV,
     .flags = put_flags,
     .options_bytes = sizeof(struct put_options),
     .run = command_run_put},
    {.name = "del",
     .use = "del [options] <key> [range_end] [flags]",
     .brief = "Deletes a key, or the keys of a range [key, range_end)",
     .group = GROUP_KV,
     .flags = del_flags,
     .options_bytes = sizeof(struct del_options),
     .run = command_run_del},
    {.name = "undelete",
     .use = "undelete [options] <key> [range_end] [flags]",
     .brief = "Shows the newest deletion in a range of keys, and brings those keys back",
     .more =
         "It changes nothing without --apply. It never overwrites a key that exists, and leaves "
         "out keys\n"
         "whose lease has expired. After a compaction, name a snapshot with --from.",
     .group = GROUP_KV,
     .flags = undelete_flags,
     .options_bytes = sizeof(struct undelete_options),
     .run = command_run_undelete,
     .yields = true},
    {.name = "revert",
     .use = "revert [options] <key> [range_end] [flags]",
     .brief = "Makes a range of keys equal to an earlier revision or a snapshot",
     .more = "Without --apply it shows the difference, and the command that applies it. It leaves "
             "keys alone\n"
             "that have changed since that preview, or that have a lease. A revert is not atomic.",
     .group = GROUP_KV,
     .flags = revert_flags,
     .options_bytes = sizeof(struct revert_options),
     .run = command_run_revert,
     .yields = true},
    {.name = "txn",
     .use = "txn [options] [flags]",
     .brief = "Runs a transaction: checks conditions, then runs one of two lists of requests",
     .more = "Reads three blocks from stdin: the conditions, the requests to run if all hold, and "
             "the requests\n"
             "to run otherwise. An empty line ends each block:\n\n"
             "  mod(\"key1\") > \"0\"\n\n"
             "  put key1 \"overwritten\"\n\n"
             "  put key1 \"created\"\n"
             "  get --prefix key\n",
     .group = GROUP_KV,
     .flags = txn_flags,
     .options_bytes = sizeof(struct txn_options),
     .run = command_run_txn},
    {.name = "compaction",
     .use = "compaction [options] <revision> [flags]",
     .brief = "Discards the history before a revision",
     .group = GROUP_KV,
     .flags = compaction_flags,
     .options_bytes = sizeof(struct compaction_options),
     .run = command_run_compaction},
    {.name = "alarm",
     .use = "alarm [command]",
     .brief = "Lists and clears alarms",
     .group = GROUP_CLUSTER,
     .children = alarm_commands,
     .child_count = COUNT(alarm_commands)},
    {.name = "defrag",
     .use = "defrag [flags]",
     .brief = "Frees the disk space of compacted data",
     .more = "Defragments each endpoint in turn. Coracle keeps serving meanwhile; a member of etcd "
             "does not. There is no time limit unless --command-timeout is given.",
     .group = GROUP_CLUSTER,
     .flags = defrag_flags,
     .options_bytes = sizeof(struct endpoint_options),
     .run = command_run_defrag},
    {.name = "doctor",
     .use = "doctor [flags]",
     .brief = "Checks the cluster, and says what to do about each fault",
     .more = "Checks settings, ports, clocks, disks and maintenance of all members, and changes "
             "nothing. "
             "Needs the role root. Exits with 1 if a check fails.",
     .group = GROUP_CLUSTER,
     .run = command_run_doctor,
     .yields = true},
    {.name = "endpoint",
     .use = "endpoint [command]",
     .brief = "Shows the health, status or hash of each endpoint",
     .group = GROUP_CLUSTER,
     .flags = endpoint_flags,
     .options_bytes = sizeof(struct endpoint_options),
     .children = endpoint_commands,
     .child_count = COUNT(endpoint_commands)},
    {.name = "dashboard",
     .use = "dashboard [options] [flags]",
     .brief = "Serves the status page to a local browser, with etcdctl's certificates and login",
     .more = "Prints a secret address on 127.0.0.1, and runs until you press Ctrl-C.\n"
             "With authentication on, a certificate opens Overview and Events. For the other tabs, "
             "add --user.",
     .group = GROUP_CLUSTER,
     .flags = dashboard_flags,
     .options_bytes = sizeof(struct dashboard_options),
     .run = command_run_dashboard,
     .yields = true},
    {.name = "top",
     .use = "top [options] [flags]",
     .brief = "Shows which clients, prefixes or methods have caused the last minute's load",
     .more =
         "On a terminal the list refreshes until you press Ctrl-C. CPU is an estimate for "
         "comparing rows.\n"
         "With very many names, a row may lack some of its load: at most as much as MISSED says.",
     .group = GROUP_CLUSTER,
     .flags = top_flags,
     .options_bytes = sizeof(struct top_options),
     .run = command_run_top,
     .yields = true},
    {.name = "du",
     .use = "du [options] [key or prefix] [flags]",
     .brief = "Shows which prefixes take the most space",
     .more = "A row includes the rows below it. A compaction frees what HISTORY shows.",
     .group = GROUP_CLUSTER,
     .flags = du_flags,
     .options_bytes = sizeof(struct du_options),
     .run = command_run_du,
     .yields = true},
    {.name = "move-leader",
     .use = "move-leader <transferee-member-id> [flags]",
     .brief = "Transfers leadership to another member",
     .more = "The leader must be among the endpoints.",
     .group = GROUP_CLUSTER,
     .run = command_run_move_leader},
    {.name = "watch",
     .use = "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...] [flags]",
     .brief = "Prints changes of keys as they happen",
     .more = "A command after \"--\" runs for each event, with ETCD_WATCH_REVISION, "
             "ETCD_WATCH_EVENT_TYPE,\n"
             "ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its environment. The last three are quoted.\n"
             "Without arguments, ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END name the keys.",
     .group = GROUP_KV,
     .flags = watch_flags,
     .options_bytes = sizeof(struct watch_options),
     .run = command_run_watch},
    {.name = "version",
     .use = "version [flags]",
     .brief = "Prints the version of etcdctl",
     .group = GROUP_UTILITY,
     .run = command_run_version,
     .offline = true},
    {.name = "lease",
     .use = "lease [command]",
     .brief = "Manages leases, which delete their keys when they expire",
     .group = GROUP_KV,
     .children = lease_commands,
     .child_count = COUNT(lease_commands)},
    {.name = "member",
     .use = "member [command]",
     .brief = "Lists, adds, changes and removes members",
     .group = GROUP_CLUSTER,
     .children = member_commands,
     .child_count = COUNT(member_commands)},
    {.name = "snapshot",
     .use = "snapshot [command]",
     .brief = "Saves, inspects and restores snapshots",
     .group = GROUP_CLUSTER,
     .children = snapshot_commands,
     .child_count = COUNT(snapshot_commands)},
    {.name = "restore",
     .use = "restore --backup-dir PATH [options] [flags]",
     .brief = "Restores this host's member from a backup",
     .more = "Stop the service and empty the data directory. Then run this on each host with the "
             "same snapshot.\n"
             "If PATH is a folder, the command takes the snapshot with the newest data, and fails "
             "if the choice\n"
             "is not clear. Settings come from the flags, then the ETCD_ variables, then the "
             "service's settings.",
     .group = GROUP_CLUSTER,
     .flags = restore_flags,
     .options_bytes = sizeof(struct restore_command_options),
     .hashes = true,
     .run = command_run_restore,
     .offline = true},
    {.name = "make-mirror",
     .use = "make-mirror [options] <destination> [flags]",
     .brief = "Copies keys to another cluster, and keeps copying their changes",
     .more = "The destination is one endpoint, or several separated by commas. Every 30 seconds "
             "the command\n"
             "prints how many keys it has written.",
     .group = GROUP_UTILITY,
     .flags = mirror_flags,
     .options_bytes = sizeof(struct mirror_options),
     .run = command_run_mirror},
    {.name = "lock",
     .use = "lock <lockname> [exec-command arg1 arg2 ...] [flags]",
     .brief = "Acquires a lock, and holds it or runs a command under it",
     .more =
         "Waits for the lock, prints its key, and holds it until interrupted. If you give a "
         "command, etcdctl\n"
         "runs it under the lock and exits with its exit code. The command gets ETCD_LOCK_KEY and\n"
         "ETCD_LOCK_REV in its environment. Put \"--\" before a command that has options.",
     .group = GROUP_CONCURRENCY,
     .flags = lock_flags,
     .options_bytes = sizeof(struct lock_options),
     .run = command_run_lock},
    {.name = "elect",
     .use = "elect <election-name> [proposal] [flags]",
     .brief = "Takes part in an election, or prints its leader",
     .more = "Waits until the proposal wins, prints its key, and stays leader until interrupted.",
     .group = GROUP_CONCURRENCY,
     .flags = elect_flags,
     .options_bytes = sizeof(struct elect_options),
     .run = command_run_elect},
    {.name = "auth",
     .use = "auth [command]",
     .brief = "Turns authentication on or off",
     .group = GROUP_AUTH,
     .children = auth_commands,
     .child_count = COUNT(auth_commands)},
    {.name = "user",
     .use = "user [command]",
     .brief = "Manages users",
     .group = GROUP_AUTH,
     .children = user_commands,
     .child_count = COUNT(user_commands)},
    {.name = "role",
     .use = "role [command]",
     .brief = "Manages roles and their permissions (RBAC)",
     .group = GROUP_AUTH,
     .children = role_commands,
     .child_count = COUNT(role_commands)},
    {.name = "check",
     .use = "check [command]",
     .brief = "Measures the speed and memory use of a cluster",
     .group = GROUP_UTILITY,
     .children = check_commands,
     .child_count = COUNT(check_commands)},
    COMMAND_COMPLETION,
    {.name = "downgrade",
     .use = "downgrade [command]",
     .brief = "Prepares the cluster for an older version",
     .group = GROUP_CLUSTER,
     .children = downgrade_commands,
     .child_count = COUNT(downgrade_commands)},
    COMMAND_HELP,
    COMMAND_OPTIONS,
    {.name = "cluster-health",
     .use = "cluster-health [flags]",
     .brief = "Checks each member's /health page, as etcdctl of the v2 API does",
     .group = GROUP_CLUSTER,
     .flags = cluster_health_flags,
     .options_bytes = sizeof(struct health_v2_options),
     .run = command_run_cluster_health},
};

/* Guides for etcd 3.3 type these without a variable, because the v2 tool was the default then. */
static void explain_v2_command(const char *name)
{
    for (unsigned i = 0; i < v2_command_count; i++)
        if (strcmp(v2_commands[i].name, name) == 0)
            (void)fprintf(stderr,
                          "\nThat is a command of the v2 API. Type: ETCDCTL_API=2 etcdctl %s ...\n"
                          "The v3 API has keys of its own, and the commands put, get and del.\n",
                          name);
}

const struct command root_command = {
    .name = "etcdctl",
    .use = "[command]",
    .brief = "A command line client for etcd.",
    .flags = ctl_flags,
    .children = commands,
    .child_count = COUNT(commands),
    .explain_unknown = explain_v2_command,
    .complete = complete_values,
};
