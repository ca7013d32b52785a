/* What an operator can do about a start that is refused (docs/operating/troubleshooting.md).
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/err.h"
#include "base/etcd_version.h"

/* In the data directory; `etcdctl restore --set-aside` keeps there what it replaces. */
#define SET_ASIDE_FOLDER "member.replaced"

/* Likewise; `etcd force` keeps its copies there. */
#define FORCE_COPIES_FOLDER "member.before-force"

#define REMEDY_TOO_NEW                                              \
    "the data is of a newer version of etcd than " ETCD_API_VERSION \
    "; downgrade the cluster with that etcd first"
/* It alone advises on recoveries (recover/plan.h). */
#define REMEDY_RECOVER "`etcdctl recover` names the next step"
/* For a member that runs, and whose data differ from the majority's. */
#define REMEDY_DIFFERS                                                                          \
    "Save a snapshot of the member that differs before you replace it: it may have the newest " \
    "data. `etcdctl endpoint status --cluster` shows how far each has come."
/* For a member whose own files cannot be used any more. */
#define REMEDY_REPLACE \
    "replace this member (etcdctl member replace NAME; `etcdctl recover` prints all steps)"
/* For a member that was rolled back, and cannot catch up. */
#define REMEDY_ROLLED_BACK "Start all other members. If that does not help, " REMEDY_RECOVER "."

#define REMEDY_UNLISTED                                                                         \
    "the cluster does not list this member, or somebody else has changed it; it stays out. To " \
    "bring it back, move its data and WAL directories away, and run etcdctl member add"
#define REMEDY_SILENT "no other member answers; start them, or set --join to one that runs"

/* For a call on a member's files that has failed so. Never NULL. */
const char *remedy_of(err e);
#define REMEDY_FENCED                                                                              \
    "Replace this member: " REMEDY_RECOVER                                                         \
    ". If the members that contact it belong to "                                                  \
    "its clone, start this member once with `etcd --force-new-cluster` instead: it keeps all its " \
    "data."
