#include "etcdutl/etcdutl.h"

#include "snapshot/snapshot.h"
#include "tool/common_commands.h"

#define O struct ctl_options
static const struct flag etcdutl_flags[] = {
    DURATION_FLAG(O, command_timeout_ns, "timeout", "10s",
                  "how long to wait if a server has locked the data directory"),
    {"write-out", 'w', FLAG_STRING, "simple", offsetof(O, write_out),
     "output format: fields, json, simple, table"},
    {0},
};
#undef O

static const struct command snapshot_commands[] = {
    {.name = "restore",
     .use = "snapshot restore <filename> --data-dir {output dir} [options] [flags]",
     .brief = "Creates a data directory from a snapshot",
     .more = "With --for-etcd, the directory is for etcd instead of Coracle.",
     .flags = snapshot_restore_flags,
     .options_bytes = sizeof(struct snapshot_restore_options),
     .hashes = true,
     .takes_arguments = true,
     .run = command_run_snapshot_restore,
     .offline = true},
    {.name = "salvage",
     .use = "snapshot salvage <filename> --data-dir {data dir} [flags]",
     .brief =
         "Writes a snapshot from a stopped member's files, even if its write-ahead log is lost",
     .more = "It changes none of the member's files, and says what the snapshot may lack.\n"
             "With -w json it prints the snapshot's revision and index.",
     .flags = salvage_flags,
     .options_bytes = sizeof(struct data_dir_options),
     .hashes = true,
     .takes_arguments = true,
     .run = etcdutl_run_salvage,
     .offline = true},
    {.name = "status",
     .use = "snapshot status <filename> [flags]",
     .brief = "Prints a snapshot's hash, revision, number of keys and size",
     .takes_arguments = true,
     .run = command_run_snapshot_status,
     .offline = true},
};

static const struct command cert_commands[] = {
    {.name = "create",
     .use = "cert create <dir> [member=host,host... ...] [flags]",
     .brief = "Creates certificate authorities (CAs), and certificates for members and clients",
     .more =
         "Existing files are never overwritten. A member gets NAME.crt for its client port and\n"
         "NAME-peer.crt for its peer port. The CAs are ca.crt and peer-ca.crt.",
     .flags = cert_create_flags,
     .options_bytes = sizeof(struct cert_options),
     .hashes = true,
     .takes_arguments = true,
     .run = etcdutl_run_cert_create,
     .offline = true},
    {.name = "renew",
     .use = "cert renew <dir> [name...] [flags]",
     .brief = "Renews certificates, and keeps their keys",
     .more = "Without names, it renews the CAs and all certificates that are not revoked. A "
             "member's name also stands for NAME-peer and NAME-backup.",
     .flags = cert_renew_flags,
     .options_bytes = sizeof(struct cert_options),
     .hashes = true,
     .takes_arguments = true,
     .run = etcdutl_run_cert_renew,
     .offline = true},
    {.name = "revoke",
     .use = "cert revoke <dir> <name>... [flags]",
     .brief = "Adds certificates to their CA's revocation list, ca.crl or peer-ca.crl",
     .more = "It revokes every certificate that has had the name, even if its file is gone.\n"
             "A member's name also stands for NAME-peer and NAME-backup.",
     .hashes = true,
     .takes_arguments = true,
     .run = etcdutl_run_cert_revoke,
     .offline = true},
    {.name = "show",
     .use = "cert show <file or dir>... [flags]",
     .brief = "Prints subject, issuer, hosts and expiry of each certificate",
     .more = "For a directory, it shows all *.crt files. It fails if a certificate expires within "
             "--days.",
     .flags = cert_show_flags,
     .options_bytes = sizeof(struct cert_options),
     .takes_arguments = true,
     .run = etcdutl_run_cert_show,
     .offline = true},
};

static const struct command commands[] = {
    {.name = "cert",
     .use = "cert [command]",
     .brief = "Creates, renews, revokes and shows TLS certificates",
     .group = GROUP_UTILITY,
     .children = cert_commands,
     .child_count = COUNT(cert_commands)},
    COMMAND_COMPLETION,
    {.name = "defrag",
     .use = "defrag --data-dir {data dir} [flags]",
     .brief = "Frees unused disk space in a data directory of etcd",
     .more = "A data directory of Coracle does not need this.",
     .group = GROUP_UTILITY,
     .flags = defrag_flags,
     .options_bytes = sizeof(struct data_dir_options),
     .run = etcdutl_run_defrag,
     .offline = true},
    {.name = "export",
     .use = "export --data-dir {data dir} [flags]",
     .brief = "Converts a data directory of Coracle, so that etcd can start on it",
     .more = "Stop the server first. The member keeps its ID and its log. If Coracle starts on the "
             "directory\n"
             "again later, it takes over what etcd has written.",
     .group = GROUP_UTILITY,
     .flags = export_flags,
     .options_bytes = sizeof(struct data_dir_options),
     .hashes = true,
     .run = etcdutl_run_export,
     .offline = true},
    {.name = "hashkv",
     .use = "hashkv <filename> [flags]",
     .brief = "Prints the hash of a snapshot's keys and values, as members compare it",
     .group = GROUP_UTILITY,
     .flags = hashkv_flags,
     .options_bytes = sizeof(struct hashkv_options),
     .takes_arguments = true,
     .run = etcdutl_run_hashkv,
     .offline = true},
    COMMAND_HELP,
    {.name = "identity",
     .use = "identity --data-dir {data dir} [flags]",
     .brief = "Prints which cluster and member a data directory holds",
     .more = "It prints the cluster ID, the history ID (0 if unknown), the commit index, the "
             "member ID,\n"
             "the number of voters (0 if the log does not list this member as one), and the term "
             "and index\n"
             "of the log's last entry.",
     .group = GROUP_UTILITY,
     .flags = identity_flags,
     .options_bytes = sizeof(struct data_dir_options),
     .run = etcdutl_run_identity,
     .offline = true},
    {.name = "migrate",
     .use = "migrate --data-dir {data dir} --target-version {X.Y} [flags]",
     .brief = "Sets the storage version of a data directory of etcd",
     .more = "A data directory of Coracle follows the cluster's version by itself.",
     .group = GROUP_UTILITY,
     .flags = migrate_flags,
     .options_bytes = sizeof(struct migrate_options),
     .run = etcdutl_run_migrate,
     .offline = true},
    {.name = "newest",
     .use = "newest [flags]",
     .brief = "Names the member with the newest data",
     .more = "It reads a line for each stopped member: a name, and then the output of `etcdutl "
             "identity`.\n"
             "It fails if the members are of different clusters or histories, or if a log cannot "
             "be read.",
     .group = GROUP_UTILITY,
     .run = etcdutl_run_newest,
     .offline = true},
    COMMAND_OPTIONS,
    {.name = "snapshot",
     .use = "snapshot [command]",
     .brief = "Inspects and restores snapshots",
     .group = GROUP_UTILITY,
     .children = snapshot_commands,
     .child_count = COUNT(snapshot_commands)},
    {.name = "version",
     .use = "version [flags]",
     .brief = "Prints the version of etcdutl",
     .group = GROUP_UTILITY,
     .run = etcdutl_run_version,
     .offline = true},
};

const struct command etcdutl_root = {
    .name = "etcdutl",
    .use = "[command]",
    .brief = "Works on snapshots, data directories and certificates, without a running server.",
    .flags = etcdutl_flags,
    .children = commands,
    .child_count = COUNT(commands),
};
