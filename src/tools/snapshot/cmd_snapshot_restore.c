#include "snapshot/snapshot.h"

#include "offline/export.h"
#include "snapshot/restoring.h"

#define O struct snapshot_restore_options
const struct flag snapshot_restore_flags[] = {
    STRING_FLAG(O, data_dir, "data-dir", "", "data directory to create; empty means NAME.etcd"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory for the write-ahead log, if outside the data directory"),
    STRING_FLAG(O, initial_cluster, "initial-cluster", "default=" RESTORE_DEFAULT_PEER_URL,
                "members of the new cluster: NAME=URL,..."),
    STRING_FLAG(O, initial_cluster_token, "initial-cluster-token", "etcd-cluster",
                "token that distinguishes this cluster from others with the same members"),
    STRING_FLAG(O, advertise_peer_urls, "initial-advertise-peer-urls", RESTORE_DEFAULT_PEER_URL,
                "this member's peer URLs, separated by commas"),
    STRING_FLAG(O, name, "name", "default", "this member's name"),
    STRING_FLAG(O, owner, "owner", "", "owner of the restored files: NAME, UID or UID:GID"),
    BOOL_FLAG(O, skip_hash_check, "skip-hash-check",
              "do not check the SHA-256; needed for a db file copied from a data directory"),
    INT_FLAG(O, initial_memory_map_size, "initial-memory-map-size", "10737418240", "has no effect"),
    RESTORING_BUMP_FLAGS(O),
    BOOL_FLAG(O, for_etcd, "for-etcd", "create a data directory for etcd instead of Coracle"),
    STRING_FLAG(O, target, "target-version", "",
                "version X.Y of the etcd that will start; implies --for-etcd"),
    {0},
};
#undef O

int command_run_snapshot_restore(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct snapshot_restore_options *options = opaque;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "snapshot restore requires exactly one argument");
    struct cluster_version target;
    const char *why;
    if (export_target_parse(options->target, &ctl->arena, &target, &why).code)
        return ctl_fail(CTL_BAD_ARGS, "%s", why);
    struct restore_options restore = {
        .snapshot = args.items[0],
        .name = options->name,
        .data_dir = options->data_dir,
        .wal_dir = options->wal_dir,
        .initial_cluster = options->initial_cluster,
        .initial_cluster_token = options->initial_cluster_token,
        .advertise_peer_urls = options->advertise_peer_urls,
        .owner = options->owner,
        .skip_hash_check = options->skip_hash_check,
        .for_etcd = options->for_etcd || target.major,
        .target = target,
    };
    int code = restoring_set_bump(&ctl->own_flags, options->bump_revision, options->mark_compacted,
                                  &restore);
    return code ?: restoring_run(&restore, true, &ctl->arena);
}
