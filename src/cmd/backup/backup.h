/* The commands of etcd-backup. Each returns an exit code, and has said its error. */
#pragma once

#include "tool/command.h"

extern const struct command backup_root;

struct follow_options {
    const char *keep, *base_interval, *interval, *check_interval, *metrics_addr, *state_dir;
    const char *drill_interval, *temp_dir;
};
extern const struct flag follow_flags[];
int backup_run_follow(struct ctl *ctl, const void *options, struct strings args);
int backup_run_base(struct ctl *ctl, const void *options, struct strings args);

int backup_run_list(struct ctl *ctl, const void *options, struct strings args);

struct compare_options {
    int64_t revision, timeline;
};
extern const struct flag compare_flags[];
int backup_run_compare(struct ctl *ctl, const void *options, struct strings args);

struct history_options {
    bool prefix, from_key, deletions;
    int64_t timeline;
    const char *since, *until;
};
extern const struct flag history_flags[];
int backup_run_history(struct ctl *ctl, const void *options, struct strings args);

struct verify_options {
    const char *temp_dir, *max_age;
};
extern const struct flag verify_flags[];
int backup_run_verify(struct ctl *ctl, const void *options, struct strings args);

struct drill_options {
    const char *temp_dir, *wait, *timeout, *metrics;
    int64_t timeline;
};
extern const struct flag drill_flags[];
int backup_run_drill(struct ctl *ctl, const void *options, struct strings args);

struct snapshot_options {
    int64_t revision, timeline;
    const char *time, *lease_ttl;
    bool old_users, new_users;
};
extern const struct flag snapshot_flags[];
int backup_run_snapshot(struct ctl *ctl, const void *options, struct strings args);

struct points_options {
    int64_t revision, timeline;
    const char *time;
};
extern const struct flag points_flags[];
int backup_run_points(struct ctl *ctl, const void *options, struct strings args);

struct nightly_options {
    bool check;
};
extern const struct flag nightly_flags[];
int backup_run_nightly(struct ctl *ctl, const void *options, struct strings args);
int backup_run_copies(struct ctl *ctl, const void *options, struct strings args);
int backup_run_download(struct ctl *ctl, const void *options, struct strings args);

int backup_run_version(struct ctl *ctl, const void *options, struct strings args);
