/* Whether `etcd force` may go on. It only reads and asks, so the member may still run.
 *
 * The operator names the voters that are given up, and they must be all others. So a command that
 * is repeated after the cluster has grown does nothing, also while the new members are down. Nor
 * does it if a member has a leader, if a majority runs, or if a running member has newer data.
 *
 * Thread: the main one.  Owns: the member's files, opened to read, until force_check_done. */
#pragma once

#include "cli/flags.h"
#include "datadir/observation.h"
#include "doctor/host.h"
#include "etcd/force_traces.h"

/* It must not move. */
struct force_check {
    struct boot boot;            /* its store is closed again */
    bool is_forced;              /* already, and stopped, so the runbook may go on to start it */
    bool is_unfinished;          /* and that run was killed before it had cleared a marker */
    int64_t revision;            /* of its store, which may lag behind the log */
    struct force_trace restored; /* the revision with which an answering member's data began */

    struct host *host;
    struct io_fs fs;
    struct epoch epoch;
    struct startup_config startup;
    struct observation seen;
    struct membership *members; /* at the end of the log */
};

/* The host's settings have --force-new-cluster. Call force_check_done whatever the result.
 * Fails: any; *ret_reason is for people. */
err force_check_run(struct force_check *self, struct host *host, struct strings without,
                    const char **ret_reason);
void force_check_done(struct force_check *self);
