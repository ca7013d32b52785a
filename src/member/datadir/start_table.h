/* What a start does, as a pure function of what it has observed (observation.h).
 *
 *  1. Only an intact log runs under its ID, and one that is marked as lost only by force.
 *  2. Nothing is done to files that are foreign or cannot be read.
 *  3. Only an empty directory bootstraps or joins, and never under an ID that is known to have run.
 *  4. A log is moved only after a member with a majority has accepted the claim.
 *
 * --auto-repair permits repairs, and these rules hold without it. Thread: any. */
#pragma once

/* The state of the log, or of the store. */
enum start_part {
    PART_ABSENT,
    PART_INTACT,
    PART_UNREADABLE, /* the system refuses a call, which says nothing about the bytes */
    PART_DAMAGED,    /* bad or missing bytes, or too old for the other part */
    PART_FOREIGN,    /* of another member, a restore or etcd, and so not ours to move */
    PART_COUNT
};

/* The step in replacement_mark.h. */
enum start_marker {
    MARKER_NONE,
    MARKER_DOUBTED,
    MARKER_LOST,
    MARKER_CLEARED,
    MARKER_JOINED,
    MARKER_COUNT
};

/* What the survey says about this member. */
enum start_peers {
    PEERS_UNASKED,
    PEERS_NOBODY,        /* no other member's URL is known */
    PEERS_SILENT,        /* no member answers, or one of the founders does not */
    PEERS_OTHER_HISTORY, /* their data began with something else */
    PEERS_UNLISTED,
    PEERS_NEW,   /* every founder has answered, and this one has never run */
    PEERS_ADDED, /* it was added, and has never run */
    PEERS_KNOWN, /* it has run, or may have */
    PEERS_COUNT
};

enum start_flag {
    FACT_MAY_REPAIR = 1 << 0,       /* --auto-repair=store or all */
    FACT_MAY_REPLACE = 1 << 1,      /* --auto-repair=all */
    FACT_FORCES = 1 << 2,           /* --force-new-cluster */
    FACT_BOOTSTRAPS = 1 << 3,       /* the settings describe a new cluster */
    FACT_DISCOVERS = 1 << 4,        /* they name a discovery service */
    FACT_OBJECTION = 1 << 5,        /* they are invalid, or do not fit the data or the cluster */
    FACT_ERROR_MAY_PASS = 1 << 6,   /* a read has failed, and not for long yet */
    FACT_ETCD_IS_NEWER = 1 << 7,    /* etcd's db is ahead of our store */
    FACT_RECEIVED = 1 << 8,         /* the log has recorded a store that is still staged */
    FACT_LOG_SUFFICES = 1 << 9,     /* it reaches back to entry 1, or to etcd's db */
    FACT_PEERS_SUFFICE = 1 << 10,   /* the others can send a store (replica/renewal.h) */
    FACT_OTHER_CLUSTER = 1 << 11,   /* only members of another cluster answer (survey.h) */
    FACT_REPAIRED_LATELY = 1 << 12, /* repair_record.h */
    FACT_CLAIM_ACCEPTED = 1 << 13,  /* just now, and for these same files */
    FACT_JUMPS = 1 << 14,           /* forcing leaves voters behind (force_jump.h) */
    FACT_END = 1 << 15
};

struct start_facts {
    enum start_part log, store;
    enum start_marker marker;
    enum start_peers peers;
    unsigned flags;
};

/* The first four end a try to start. After any other, the start observes again. */
enum start_action {
    START_REFUSE,
    START_WAIT,
    START_RUN,
    START_RESYNC, /* run without clients until the leader has sent a store */
    START_SURVEY, /* the decision depends on the peers */
    START_DISCOVER,
    START_BOOTSTRAP,
    START_JOIN,
    START_TAKE_OVER,
    START_INSTALL,
    START_JUMP,
    START_REBUILD, /* the store, from the log */
    START_CLAIM,   /* these three replace the member (replacement.h) */
    START_QUARANTINE,
    START_REJOIN,
};

struct start_decision {
    enum start_action action;
    const char *why; /* for people; NULL if what was observed says it all */
};

struct start_decision start_decide(struct start_facts facts);
/* What each action that changes files needs, whatever the order of the decision's rows. */
bool start_action_is_legal(enum start_action action, struct start_facts facts);
