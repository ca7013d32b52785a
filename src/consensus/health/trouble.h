/* What can be wrong with a member, and what follows from it. The table is in trouble.c.
 * server/problems.h tells people of them.
 *
 * A set of troubles is an unsigned with these bits. A trouble that nobody has reported is absent.
 * etcd reports none, and exits on a full disk, so its members are healthy while they answer.
 * Thread: any. */
#pragma once

#include "base/bytes.h"

enum trouble {
    /* What other members observe. */
    TROUBLE_UNREACHABLE = 1 << 0,
    TROUBLE_SILENT = 1 << 1,     /* it does not answer the leader */
    TROUBLE_UNREPORTED = 1 << 2, /* it has answered no probe since it connected */
    TROUBLE_MAY_LEAVE = 1 << 3,  /* it may be about to stop for a repair */
    TROUBLE_LAGS = 1 << 4,       /* by more than TROUBLE_LAG_ENTRIES */
    /* Only for the list of problems. No member acts on these. */
    TROUBLE_SPLIT_BRAIN = 1 << 5, /* it has another history or origin than the observer */
    TROUBLE_NO_LEADER = 1 << 6,
    /* What a member knows itself, and reports to its peers. */
    TROUBLE_DISK_FULL = 1 << 7,
    TROUBLE_LOG_STALLED = 1 << 8,
    TROUBLE_STORE_STALLED = 1 << 9,
    TROUBLE_DAMAGED = 1 << 10,
    TROUBLE_CORRUPT = 1 << 11, /* the alarm names it */
    TROUBLE_BEHIND = 1 << 12,  /* it has no leader, or catches up */
    /* What only the member itself knows. */
    TROUBLE_LOG_SLOW = 1 << 13,      /* it answers, but stays slow (log_pace.h) */
    TROUBLE_STORE_HUNG = 1 << 14,    /* writes wait for its stalled store */
    TROUBLE_UNREADABLE = 1 << 15,    /* it could not read its store for a snapshot */
    TROUBLE_AWAITS_REPAIR = 1 << 16, /* it is damaged, and --auto-repair is on */
    TROUBLE_HALTED = 1 << 17,        /* it applies nothing until it has a new store */
    TROUBLE_LACKS_USERS = 1 << 18,
    TROUBLE_STOPPING = 1 << 19,
    TROUBLE_OVERLOADED = 1 << 20,     /* it refuses writes that would wait too long */
    TROUBLE_ROLLED_BACK = 1 << 21,    /* replica/rollback.h; it reports this to its peers */
    TROUBLE_OTHER_CALLER = 1 << 22,   /* replica_sees_split_brain */
    TROUBLE_FENCED = 1 << 23,         /* replica_is_fenced */
    TROUBLE_WRITES_DROPPED = 1 << 24, /* rule 5 of replica/auth_peers.h; it reports this too */
};
#define TROUBLE_COUNT 25
/* A member that lacks more is behind, as in packaging/monitoring/alerts.yml. */
#define TROUBLE_LAG_ENTRIES 1000

enum consequence {
    /* Each of the first three implies the next. */
    CANNOT_VOTE = 1 << 0,  /* it helps neither to elect a leader nor to confirm a read */
    CANNOT_STORE = 1 << 1, /* it does not help to commit clients' writes */
    NOT_HEALTHY = 1 << 2,  /* people should not count on it: the failure tolerance leaves it out */
    /* It does not ask to lead, and is not chosen to. It may still win an ordinary election. */
    SHOULD_NOT_LEAD = 1 << 3,
    HANDS_OVER = 1 << 4, /* as the leader, if the others can go on without it */
    MUST_NOT_CAMPAIGN = 1 << 5,
};

bool troubles_imply(unsigned troubles, enum consequence consequence);
/* The gravest of them in words that follow a member's name, such as "has a full disk". */
const char *troubles_text(unsigned troubles);

/* The one word in which a member reports its troubles. The previous release reads these words. */
const char *troubles_condition(unsigned troubles);
/* No word means no trouble, and an unknown one TROUBLE_BEHIND. The word for a stall does not say
 * which file it concerns, so it counts as the log's. */
unsigned troubles_of_condition(struct bytes word);
