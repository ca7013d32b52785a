/* A log file that is replaced by a new one when it has grown to a size.
 *
 *     etcd.log ──full──> etcd-2026-01-02T15-04-05.000.log ──compress──> ….log.gz ──too old──>
 * removed
 *
 * A file holds whole lines only. A worker compresses and removes the backups,
 * so that no line waits for that.
 * Thread: one at a time. Owns: the open file and the worker. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct log_rotation_policy {
    uint64_t file_bytes_max;
    uint64_t age_days_max; /* of backups; 0: no limit */
    uint64_t backups_max;  /* 0: no limit */
    bool local_time;       /* in the backups' names; otherwise UTC */
    bool compress;
};

/* Reads --log-rotation-config-json: maxsize (MiB; 0 is 100), maxage, maxbackups, localtime and
 * compress, in any case. Other keys are ignored. Fails: ERR_SYNTAX, *ret_reason in the arena. */
err log_rotation_policy_parse(const char *json, struct arena *arena,
                              struct log_rotation_policy *ret_policy, const char **ret_reason);

struct log_rotation;

/* The file and its missing folders are made with the first line. Fails: ERR_LIMIT, no thread. */
err log_rotation_new(const char *path, const struct log_rotation_policy *policy,
                     struct log_rotation **ret_rotation);
/* Interrupts a compression; the next start repeats it. NULL is legal. */
void log_rotation_free(struct log_rotation *self);
/* Fails: ERR_DISK_FULL, ERR_ACCESS, ERR_IO; nothing of the line is in the file then. */
err log_rotation_write(struct log_rotation *self, struct bytes line);
