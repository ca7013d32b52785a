/* A new member's data directory out of a snapshot: its keys, leases and users in a new cluster of
 * the members that are named.
 *
 *     DATA/member.restoring/{store/N or snap, wal}  ──synced, renamed──>  DATA/member
 *
 * so that whatever ends it half-way, nothing half-made is taken for a member's directory: a server
 * refuses to start beside an unfinished one, and the next restore begins anew. A log directory of
 * its own is filled before that name is given, and is refused by a server as long as it has no
 * store; DATA/member.restoring/wal-dir names it and its log, so that the next restore may empty it.
 *
 * Thread: the program's.  Errors: *ret_reason, in the arena, in etcd's words where it has some. */
#pragma once

#include "base/arena.h"
#include "state/members.h"
#include "state/origin.h"

#define RESTORE_DEFAULT_PEER_URL "http://localhost:2380"

struct export_options;

/* What a restore with sets_aside has found. */
struct restore_replaced {
    int64_t revision;         /* of set_aside_last_used; 0: not known */
    uint64_t sufficient_bump; /* not 0: the bump does not pass it; the default one then fails */
    bool is_unreadable;       /* there is such data, and `revision` may be far too low */
    bool has_auth;            /* authentication is on there */
};

struct restore_options {
    const char *snapshot;                /* a file, or a folder as in restore_is_v2_backup */
    const struct export_options *member; /* not NULL: out of a member's files, no snapshot */
    const char *name;
    const char *data_dir; /* "": NAME.etcd */
    const char *wal_dir;  /* "": inside the data directory */
    const char *initial_cluster;
    const char *initial_cluster_token;
    const char *advertise_peer_urls;
    const char *owner; /* as owner_parse reads it; NULL or "": as owner_choose decides */
    bool for_service;  /* for owner_choose */
    bool
        sets_aside; /* a stopped member in the directories is kept (set_aside.h), and no obstacle */
    bool skip_hash_check;
    bool only_checks;                      /* also the disk space; a member may run */
    bool may_disable_auth;                 /* although the replaced data has it on */
    uint64_t bump_revision;                /* the earlier revisions are marked as compacted */
    bool has_default_bump;                 /* nobody has chosen that number; see restore_token */
    struct restore_replaced *ret_replaced; /* may be NULL */
    bool for_etcd;                         /* etcd's own layout: snap/db instead of our store */
    struct cluster_version target;         /* with for_etcd: as in export_options */
    bool placeholder;                      /* as the member's --snap-db-placeholder */
    struct origin *ret_origin;             /* gets what the member begins with; may be NULL */
};

/* The token from which the IDs follow. The default bump adds a suffix. etcd's tool does not bump by
 * default, and a member that it has restored would otherwise join with other revisions. A lone
 * member with the default peer URL keeps etcd's IDs, because runbooks name them. Any other lone
 * member may be the first host of a grown cluster, whose other hosts know the same IDs. */
const char *restore_token(const struct restore_options *options, struct arena *arena);
/* Whether this is a folder as `ETCDCTL_API=2 etcdctl backup` makes it, ours or etcd's. */
bool restore_is_v2_backup(const char *path, struct arena *arena);
/* Whether the data directory holds a member, or a restore that has not finished. */
bool restore_finds_member(const char *data_dir, struct arena *arena);
err restore_run(const struct restore_options *options, struct arena *arena,
                const char **ret_reason);
/* Only sets the stopped member aside, and removes what an unfinished restore has left. Of the
 * options, the directories and the owner count. *ret_folder is NULL if there was no member. */
err restore_set_aside(const struct restore_options *options, struct arena *arena,
                      const char **ret_folder, const char **ret_reason);
