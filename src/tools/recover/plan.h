/* The next step of a recovery, as a pure function of the facts.
 *
 *  1. Data is given up only if the operator has said that its host is gone, has chosen another
 *     history, or wants an earlier moment. Even then it is only set aside.
 *  2. The cheapest recovery that loses nothing more comes first: start a member, replace a member,
 *     force the newest survivor, restore.
 *  3. No decision is made while a host that could change it is silent.
 *  4. A plan follows from the present state alone, so a step that was interrupted needs no record.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "recover/sides.h"

enum plan_kind {
    PLAN_HEALTHY,
    PLAN_UNWELL,        /* `subject` has a trouble that no recovery cures */
    PLAN_BEHIND_BACKUP, /* `source` has more than the cluster */
    PLAN_WAIT,          /* for `subject` to answer or to find the leader; or for an election */
    PLAN_NOBODY,        /* no host is known that could be visited */
    PLAN_VISIT,         /* run the command on `subject`; `hosts` are silent */
    PLAN_SPLIT,         /* the operator must choose among the standing sides */
    PLAN_START,         /* `hosts`, beginning with `subject` */
    PLAN_FORCE,         /* `subject`, without `hosts` */
    PLAN_LOST_WRITES,   /* from `source` */
    PLAN_REJOIN,        /* `subject`, which is this host; `hosts` are gone, and still members */
    PLAN_PROMOTE,       /* `subject` */
    PLAN_GROW,          /* by a new host; `hosts` are gone, and still members */
    PLAN_RESTORE,       /* `source` on `hosts` */
    PLAN_REVERT,        /* to `source`, or else within the cluster's history */
    PLAN_CANNOT_TELL,
};

enum plan_lack {
    LACK_NOTHING,
    LACK_FILES,   /* of `subject` */
    LACK_LOG_END, /* `subject` runs etcd */
    LACK_KEPT,    /* no host with data has the name that --keep gives */
    LACK_BACKUP,  /* none has the wanted moment */
    LACK_PLACE,   /* `source` cannot be read, or has several candidates */
    LACK_LEADER,  /* for a revert */
    LACK_FOLDERS, /* those that the restore has set aside differ */
};

struct plan {
    enum plan_kind kind;
    enum plan_lack lack;
    int subject; /* -1: none */
    host_set hosts;
    host_set strays; /* they hold another history than the kept one, and must be stopped first */
    host_set stops;  /* members of the kept history that must be stopped first */
    const Recoverpb__Source *source;
    const struct side *side;  /* the history that is kept; NULL if no host has data */
    int64_t shared_revision;  /* at which that side was last forced; 0: not known */
    unsigned wanted_voters;   /* 0: not known */
    int64_t highest_revision; /* that any host or backup shows */
};

/* The plan points into the sides and the facts. */
struct plan plan_make(const Recoverpb__Facts *facts, const struct sides *sides);
