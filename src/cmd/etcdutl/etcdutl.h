/* etcdutl: what is done to files and data directories without a server. Its command tree and the
 * commands that etcdctl has not. */
#pragma once

#include "tool/command.h"

extern const struct command etcdutl_root;

struct cert_options {
    struct strings clients;
    int64_t days;
};
extern const struct flag cert_create_flags[], cert_renew_flags[], cert_show_flags[];
int etcdutl_run_cert_create(struct ctl *ctl, const void *options, struct strings args);
int etcdutl_run_cert_renew(struct ctl *ctl, const void *options, struct strings args);
int etcdutl_run_cert_revoke(struct ctl *ctl, const void *options, struct strings args);
int etcdutl_run_cert_show(struct ctl *ctl, const void *options, struct strings args);
/* The NAMEs of the files NAME.crt in a directory, sorted. Fails: as io_open and io_list. */
err etcdutl_cert_names(const char *dir, struct arena *arena, struct strings *ret_names);

struct hashkv_options {
    int64_t revision;
};
extern const struct flag hashkv_flags[];
int etcdutl_run_hashkv(struct ctl *ctl, const void *options, struct strings args);

struct data_dir_options {
    const char *data_dir, *wal_dir, *target;
    bool remove_store, whole_cluster, replay_wal;
};
extern const struct flag export_flags[];
int etcdutl_run_export(struct ctl *ctl, const void *options, struct strings args);
extern const struct flag identity_flags[];
int etcdutl_run_identity(struct ctl *ctl, const void *options, struct strings args);
int etcdutl_run_newest(struct ctl *ctl, const void *options, struct strings args);
extern const struct flag salvage_flags[];
int etcdutl_run_salvage(struct ctl *ctl, const void *options, struct strings args);

/* A server still holds the data directory (etcd's own tool panics then). */
#define ETCDUTL_LOCKED 2

extern const struct flag defrag_flags[];
int etcdutl_run_defrag(struct ctl *ctl, const void *options, struct strings args);

struct migrate_options {
    const char *data_dir, *target;
    bool force;
};
extern const struct flag migrate_flags[];
int etcdutl_run_migrate(struct ctl *ctl, const void *options, struct strings args);

int etcdutl_run_version(struct ctl *ctl, const void *options, struct strings args);
