/* A whole cluster in one process, broken on purpose: production members (replica, log, store, the
 * way a member boots and its core carries effects out) under one clock, network and set of disks,
 * all of it decided by one seed.
 *
 * plan.c turns a seed into sizes and rates, and nemesis.c into faults. member.c runs a member,
 * oracle.c checks what members hold, and client.c what clients see. A profile with an operator of
 * its own has a file of its own, which adds to the faults below.
 * One header, because these files share `struct sim` and `struct node`, and call each other.
 *
 * The fault model. What is not named does not happen.
 *   messages    lost, delayed, reordered, duplicated (proposals are never duplicated: a stream
 *               delivers at most once), cut: both ways, one way, in two halves, flapping
 *   process     killed or without power at any file call and between any two events; several at
 *               once, all at once; stopped (SIGSTOP) for longer than an election; started again
 *               with other flags, sizes and bounds
 *   links       in some runs slower than every timer of the members except the election's; one is cut;
 *               those of one member are slow; a connection is refused, also by a member that runs
 *   passes      end early, after any number of steps; are stopped after they have read the clock;
 *               idle work goes in small slices that take long
 *   disk        see disk.h; a write or sync fails; write-back fails between two syncs; no space;
 *               slow; one sync stalls for longer than an election; a bit flips or a sector lands
 *               in the wrong place at rest, on fewer than half of the members, and not in the
 *               newest segment of the write-ahead log: behind its last mark rot and a torn write
 *               look the same, so there a quorum could forget what it promised
 *   clock       each member's runs up to 2 % fast or slow, and jumps ahead; a stopped process sees
 *               it jump
 *   states      sent to whoever lacks what the log no longer has: cut at any piece; the receiver
 *               ends at any file call of taking, staging and installing one
 *   members     added as learners or voters, promoted (too soon too), removed at any time, started
 *               again after that; one whose disk is lost is replaced, at its address or another;
 *               as long as enough voters are left for whatever of it comes true
 *   clients     give up at any time: by a deadline, by cancelling, or without a word; raise NOSPACE
 *
 * What must hold is said where it is checked: oracle.c, client.c, member.c.
 * One file, because all parts of the simulator share this state. */
#pragma once

#include "base/bytes.h"
#include "base/prng.h"
#include "doubles/disk.h"
#include "model.h"
#include "raft/types.h"
#include "replica/replica.h"
#include "state/origin.h"
#include "watch/watch.h"

#include <stdio.h>

#define SIM_FOUNDERS_MAX 5
#define SIM_MEMBERS_MAX  8 /* places; one that was left is taken again */
#define SIM_CLIENTS_MAX  8
#define SIM_WATCHERS_MAX 8
#define SIM_KEYS         24
#define MS               UINT64_C(1000)
#define SECOND           UINT64_C(1000000)

/* ---- counting -------------------------------------------------------------------------------- */

#define SIM_FAULTS(X)     \
    X(message_lost)       \
    X(message_delayed)    \
    X(message_reordered)  \
    X(message_duplicated) \
    X(message_cut)        \
    X(cut_both_ways)      \
    X(cut_one_way)        \
    X(cut_in_halves)      \
    X(cut_flapping)       \
    X(cut_at_random)      \
    X(cut_one_link)       \
    X(cut_with_replica)   \
    X(slow_links)         \
    X(refused)            \
    X(refused_falsely)    \
    X(leader_chased)      \
    X(kill)               \
    X(kill_in_call)       \
    X(power_off)          \
    X(power_off_in_call)  \
    X(power_off_all)      \
    X(power_off_in_boot)  \
    X(sectors_dropped)    \
    X(sectors_kept)       \
    X(sectors_reordered)  \
    X(sectors_evicted)    \
    X(names_lost)         \
    X(write_error)        \
    X(sync_error)         \
    X(write_forgotten)    \
    X(disk_full)          \
    X(disk_slow)          \
    X(sync_stalled)       \
    X(bit_flipped)        \
    X(sector_misdirected) \
    X(paused)             \
    X(paused_in_pass)     \
    X(clock_drifted)      \
    X(clock_jumped)       \
    X(flags_changed)      \
    X(leadership_moved)   \
    X(cut_in_handover)    \
    X(snapshot_sent)      \
    X(snapshot_cut)       \
    X(crash_in_install)   \
    X(away)               \
    X(member_added)       \
    X(member_removed)     \
    X(member_promoted)    \
    X(member_replaced)    \
    X(reverted)           \
    X(reverted_marked)    \
    X(reverted_memory)    \
    X(strayed)            \
    X(disk_lost)          \
    X(struck_in_repair)   \
    X(left_started)       \
    X(alarm_raised)       \
    X(client_gave_up)

#define SIM_COUNTS(X)    \
    X(simulated_us)      \
    X(events)            \
    X(boots)             \
    X(boots_refused)     \
    X(joins_refused)     \
    X(promote_asked)     \
    X(elections)         \
    X(asked_to_lead)     \
    X(entries)           \
    X(writes_answered)   \
    X(writes_failed)     \
    X(writes_declined)   \
    X(writes_repeated)   \
    X(lives_checked)     \
    X(reads_linear)      \
    X(reads_serial)      \
    X(reads_past)        \
    X(compactions)       \
    X(auth_changes)      \
    X(writes_denied)     \
    X(tokens_accepted)   \
    X(lists)             \
    X(leases_asked)      \
    X(leases_ended)      \
    X(watch_begun)       \
    X(watch_events)      \
    X(watch_progress)    \
    X(watch_compacted)   \
    X(state_compared)    \
    X(hash_compared)     \
    X(checkpoints)       \
    X(cleanings)         \
    X(overlaps)          \
    X(forced_installs)   \
    X(self_replaced)     \
    X(stores_renewed)    \
    X(members_healed)    \
    X(quota_compactions) \
    X(accounts_checked)  \
    X(cleanings_checked) \
    X(lists_cancelled)   \
    X(fetches)           \
    X(fetches_for_apply) \
    X(restores)          \
    X(old_logs_left)     \
    X(origins_refused)   \
    X(histories_met)     \
    X(losses_proved)     \
    X(changes_torn)      \
    X(networks_calmed)   \
    X(installs)          \
    X(crash_calls)       \
    X(crash_points)

struct sim_counts {
#define X(name) uint64_t name;
    SIM_FAULTS(X)
    SIM_COUNTS(X)
#undef X
};

/* ---- the simulation -------------------------------------------------------------------------- */

enum event_kind {
    EVENT_PASS,
    EVENT_LOG_DONE,
    EVENT_LOG_TICK,
    EVENT_STORE_DONE,
    EVENT_STORE_TICK,
    EVENT_BOOT,
    EVENT_PACKET,
    EVENT_ASK,
    EVENT_JOB,
    EVENT_STREAM,
    EVENT_CHANGE,
    EVENT_OPERATOR,
    EVENT_CLIENT,
    EVENT_WATCH,
    EVENT_NEMESIS,
    EVENT_LINKS,
    EVENT_FLAP,
    EVENT_CHASE,
    EVENT_PART,
    EVENT_HEAL,
    EVENT_CALM,
    EVENT_END,
    EVENT_KINDS
};

struct event {
    uint64_t at_us;
    uint64_t order;
    enum event_kind kind;
    unsigned who;
    uint64_t life; /* of the member: events of a former one are dropped */
    void *what;
};

struct sim;
struct changes;
struct failover;
struct histories;
struct losses;
struct restores;
struct torn;
struct upkeep;
struct quorum;
struct roster;
struct oracle;
struct clients;
struct node;

/* What may be done to a cluster now and then. Each has a rate of its own; the nth of its kind does
 * the same to the same member however many others there are, so that some can be left out. */
#define SIM_HITS(X) \
    X(crash)        \
    X(all)          \
    X(cut)          \
    X(pause)        \
    X(slow)         \
    X(stall)        \
    X(error)        \
    X(full)         \
    X(rot)          \
    X(move)         \
    X(clock)        \
    X(last)         \
    X(strike)       \
    X(away)         \
    X(chase)        \
    X(anew)         \
    X(heard)        \
    X(forget)       \
    X(alarm)
enum sim_hit {
#define X(name) HIT_##name,
    SIM_HITS(X)
#undef X
        HIT_COUNT
};
#define SIM_HITS_MAX 256 /* of one kind in a run */

/* What goes on all the time, and can be left out as a whole. */
#define SIM_HARDSHIPS(X)                                                                \
    X(loss)                                                                             \
    X(duplicate)                                                                        \
    X(reorder)                                                                          \
    X(drift)                                                                            \
    X(flags)                                                                            \
    X(relapse)                                                                          \
    X(passes)   /* of the core end after a few steps */                                 \
    X(midpass)  /* a pause may begin within a pass */                                   \
    X(slices)   /* of the store's idle work are small and take long, bulk pieces too */ \
    X(segments) /* the log is released by its bytes too */                              \
    X(forget)   /* the disk forgets what waits for a sync */                            \
    X(auth)     /* users and roles change, and requests are checked by them */          \
    X(alarms)   /* are raised as for a full quota */                                    \
    X(far)      /* a seed may take this profile, */                                     \
    X(handover) /* or this one, */                                                      \
    X(clean)    /* or this */
enum sim_hardship {
#define X(name) HARDSHIP_##name,
    SIM_HARDSHIPS(X)
#undef X
        HARDSHIP_COUNT
};

/* Shared with whoever runs the seed. */
struct sim_script {
    bool off[HIT_COUNT][SIM_HITS_MAX], calm[HARDSHIP_COUNT]; /* left out */
    bool met[HIT_COUNT][SIM_HITS_MAX];                       /* came up in this run */
    uint64_t met_us[HIT_COUNT][SIM_HITS_MAX];
};

/* See crash.c. */
struct sim_crash {
    bool on;
    uint64_t stride; /* every so many calls */
    uint64_t call;   /* that one alone, in this state; 0: all */
    unsigned state;
};

/* What a seed is about: some failures need several rare things at once, which ordinary weights
 * seldom bring together. Those from `links` on run only if they are asked for. */
#define SIM_PROFILES(X)                                                                     \
    X(any, "nothing in particular")                                                         \
    X(churn, "constant compaction and cleaning, under readers and crashes")                 \
    X(even, "records of equal size, on disks that misdirect sectors")                       \
    X(leases, "leases under paused leaders, slow disks, and crashes after a checkpoint")    \
    X(chase, "faults that hit each new leader")                                             \
    X(power, "power cuts while several writes wait for one sync")                           \
    X(leave, "removals that only some members know of, followed by a lost disk")            \
    X(far, "round trips longer than every timer except the election's")                     \
    X(handover, "leaders that are cut off while they hand over")                            \
    X(clean, "compactions, checkpoints and crashes during a long cleaning")                 \
    X(links, "single cut links, and a leader whose links are slow")                         \
    X(losses, "members that lose a disk, a log or a bit, and have themselves replaced")     \
    X(scrub, "flipped bits that must heal unaided, with a crash during the repair")         \
    X(quota, "compactions for a small quota, beside a stalled reader")                      \
    X(learners, "--join, learners that promote themselves, and read replicas")              \
    X(lag, "logs that are slower than the network")                                         \
    X(forced, "a cluster that is forced, gains members, and receives snapshots")            \
    X(torn, "a power cut that keeps two changes of members and loses the commit index")     \
    X(histories, "any members are emptied or rolled back; their histories must stay apart") \
    X(rollbacks, "disks and memory are reverted in the ways that must lose no write")       \
    X(promotion, "a stalled leader meets a reverted voter, after a promotion")              \
    X(strays, "hosts run on empty or old disks for a while, and must not harm the others")  \
    X(reckless, "operators change members and the leader at once, beside broken members")
enum sim_profile {
#define X(name, text) PROFILE_##name,
    SIM_PROFILES(X)
#undef X
        PROFILE_COUNT
};

struct sim_options {
    uint64_t seed;
    bool verbose, tls, cold, restores;
    unsigned members;         /* 0: the seed decides */
    enum sim_profile profile; /* PROFILE_COUNT: the seed decides */
    struct sim_script *script;
    struct sim_crash crash;
};

/* What an operator sets, and may set otherwise at the next start. */
struct sim_flags {
    bool pre_vote, fast_failover;
    bool declines; /* without a leader */
    bool is_older; /* as a leader it does not announce that it takes bound proposals */
    unsigned snapshot_entries, kept_entries;
    bool counts_log_bytes; /* the log is bounded to as many segments as in production */
    uint64_t log_segment_bytes, store_segment_bytes, checkpoint_bytes;
    size_t log_cache_bytes; /* 0: as usual */
    unsigned apply_ops_max; /* likewise */
    size_t message_bytes;   /* likewise */
    size_t tail_bytes;      /* likewise; of changes that a read finds in memory */
    size_t tail_max_bytes;  /* likewise; of unwritten changes, at which applying waits */
    unsigned mass_keys;     /* likewise; from so many keys on, a deletion is a mass deletion */
};

/* What the seed has chosen: rates are means between two, in ms; 0: never. The chase's is the time
 * that a new leader is left alone. */
struct sim_plan {
    enum sim_profile profile;
    unsigned members, clients, watchers;
    uint64_t chaos_us; /* so long is everything allowed to break */
    uint64_t calm_us;  /* and so long all must be well again */
    unsigned loss_permille, duplicate_permille, reorder_permille;
    uint64_t delay_us, jitter_us;
    unsigned rate_ms[HIT_COUNT];
    unsigned leader_permille; /* of what hits a member: besides its share */
    uint64_t pause_us[2];
    unsigned misdirect_permille; /* of rot: sectors of segments, on one member */
    unsigned suspect_reads;      /* of the past, when a member with rotten bytes is compared */
    unsigned lease_ttls;         /* so many lengths of leases, in seconds */
    unsigned leases_asked;       /* clients use so many of the newest */
    bool clients_stay;           /* each at one member, with one lease */
    uint64_t think_us, patience_us, restart_us;
    unsigned value_bytes; /* of most; 0: any */
    unsigned value_bytes_max, large_permille;
    unsigned keys;
    unsigned weight_put, weight_txn, weight_delete, weight_linear, weight_serial, weight_past,
        weight_compact, weight_lease, weight_list, weight_auth;
    struct sim_flags flags;
    bool drift, flags_change;
    unsigned relapse_permille; /* of those that start again end soon after */
    bool release_log, release_often;
    unsigned stream_cut_permille; /* a step of a state on its way */
    unsigned strike_permille;     /* what has just begun is broken in the middle */
    unsigned checkpoint_permille; /* who has just published a checkpoint ends */
    uint64_t worker_us;           /* until a worker has done what it is given */
    uint64_t log_lag_us;          /* a write to the log takes up to so much longer */
    unsigned heartbeat_ms, election_ticks;
    unsigned pass_steps_max;  /* drawn for each pass; 0: as the flags have it */
    uint64_t piece_bytes;     /* of bulk writing and slices; 0: as usual */
    uint64_t slice_us;        /* that one takes */
    uint64_t part_us;         /* a leader that hands over is cut off for so long; 0: it is not */
    unsigned change_permille; /* of members; 0: they stay */
    uint64_t change_from_us;
    bool strict_reconfig;
    bool replaces; /* members have --auto-repair=all */
    bool grows;    /* the first member founds the cluster alone */
};

struct sim {
    struct sim_options options;
    struct sim_plan plan;
    struct sim_counts *counts;
    struct prng prng;
    struct prng hit_prng; /* of the hit that is being made */
    unsigned hits[HIT_COUNT];
    uint64_t now_us;
    uint64_t trace; /* hash of all that happened */
    struct event *heap;
    size_t heap_count, heap_cap;
    uint64_t next_order;
    struct node *members[SIM_MEMBERS_MAX];
    struct oracle *oracle;
    struct model *model;
    struct model_auth *auth;
    struct clients *clients;
    struct tls_links *tls;                      /* NULL without --tls */
    bool cut[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX]; /* from, to */
    bool linked[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];
    unsigned cut_generation;
    bool healed, ended;
    uint64_t crash_call;    /* file calls so far */
    uint64_t settled_index; /* what all have applied at the end */
    uint64_t healed_us;
    uint64_t jumped_us;               /* when a clock last did */
    uint64_t small_rejected;          /* appends of leaders that send small messages */
    uint64_t disk_ended_us;           /* when rotten or forgotten bytes last ended a member */
    uint64_t stood_us;                /* sum of all the time for which members stood still */
    struct node *forced;              /* the last member of a lost majority; NULL: none */
    uint64_t forced_index;            /* the entry that has left it alone; 0: none yet */
    uint64_t isolated_until_us;       /* see learners.c; 0: nobody is */
    uint64_t change_index, change_us; /* the newest change of members, and its first sending */
    struct stream *streams;
    struct failover *failover;
    struct changes *changes;     /* NULL: members stay */
    struct losses *losses;       /* NULL in other profiles */
    struct upkeep *upkeep;       /* likewise */
    struct histories *histories; /* likewise */
    struct rollbacks *rollbacks; /* likewise */
    struct promotion *promotion; /* likewise; it has `rollbacks` too */
    struct strays *strays;       /* likewise */
    struct torn *torn;           /* likewise */
    struct reckless *reckless;   /* likewise */
    struct restores *restores;   /* NULL without --restores */
    unsigned slots;              /* places that may be taken */
};

/* Runs one seed to its end. Returns the trace's hash; a checker that fails ends the process. */
uint64_t sim_run(const struct sim_options *options, struct sim_counts *counts);

/* A checker's verdict: prints it with all that is needed to see it again; ends the process. */
__attribute__((noreturn, format(printf, 2, 3))) void sim_fail(struct sim *sim, const char *format,
                                                              ...);
__attribute__((format(printf, 2, 3))) void sim_say(struct sim *sim, const char *format, ...);
void sim_note(struct sim *sim, uint64_t what, uint64_t more);
void sim_at(struct sim *sim, uint64_t at_us, enum event_kind kind, unsigned who, uint64_t life,
            void *what);
static inline uint64_t sim_below(struct sim *sim, uint64_t bound)
{
    return prng_below(&sim->prng, bound);
}
static inline bool sim_chance(struct sim *sim, unsigned permille)
{
    return prng_below(&sim->prng, 1000) < permille;
}
/* The oracle and the clients know only one history. */
static inline bool sim_has_oracle(const struct sim *sim)
{
    return !sim->restores && !sim->histories && !sim->torn && !sim->reckless;
}
/* In these profiles connections end with their processes, and begin with a comparison of histories.
 */
static inline bool sim_swaps_disks(const struct sim *sim)
{
    return sim->histories || sim->rollbacks || sim->strays;
}
/* An interval around the mean, a few much longer. */
uint64_t sim_around(struct sim *sim, uint64_t mean);
static inline uint64_t sim_election_us(const struct sim *sim)
{
    return (uint64_t)sim->plan.heartbeat_ms * sim->plan.election_ticks * MS;
}
/* What a time takes that holds for elections of a second, where they take longer. */
static inline uint64_t sim_slower(const struct sim *sim, uint64_t us)
{
    return us + 4 * (sim_election_us(sim) - SECOND);
}

/* ---- changes of members -----------------------------------------------------------------------
 */

void changes_start(struct sim *sim);
void changes_free(struct sim *sim);
void changes_event(struct sim *sim, unsigned who);
void changes_answered(struct sim *sim, uint64_t serial, err error);
void changes_unanswered(struct sim *sim, uint64_t serial);
/* Whether the others are enough, whatever comes of what was asked for, when this one never comes
 * back. */
bool changes_may_break(struct sim *sim, const struct node *member);
/* No change that was asked for can still come true. */
bool changes_rest(const struct sim *sim);
/* It is no member, or may cease to be one at any time. */
bool changes_may_leave(struct sim *sim, const struct node *member);
/* A change was applied for the first time. */
void changes_look(struct sim *sim, const struct quorum *quorum);
/* Some member's disk is to be lost soon, neither of these two's. */
void changes_lose(struct sim *sim, const struct node *but, const struct node *nor);
void changes_check_last(struct sim *sim);
void learners_plan(struct sim *sim);
enum learner_role learners_choose_role(struct sim *sim, bool learner);
void learners_step(struct sim *sim);
/* A message leaves the member; it asks for its own promotion; a change was applied. */
void learners_sent(struct node *member, const struct raft_message *message);
void learners_asked(struct node *member);
void learners_look(struct sim *sim);
void forced_plan(struct sim *sim);
/* A step of the operator. True while no other change of members may begin. */
bool forced_step(struct sim *sim);

/* ---- restores -------------------------------------------------------------------------------- */

/* Takes out of the plan what needs the oracle. */
void restores_plan(struct sim *sim);
void restores_start(struct sim *sim);
void restores_free(struct sim *sim);
void restores_event(struct sim *sim);
/* After a start and after each pass. */
void restores_look(struct sim *sim, struct node *member);
/* Whether the refusal of its start was due. If so the operator mends it. */
bool restores_refused(struct sim *sim, struct node *member, err e);
void restores_check_last(struct sim *sim);

/* ---- the nemesis ------------------------------------------------------------------------------
 */

void nemesis_plan(struct sim *sim);
void lag_plan(struct sim *sim);
void nemesis_flags(struct sim *sim, struct sim_flags *ret_flags);
void nemesis_rot(struct sim *sim, struct node *member, const char *suffix, bool flip);
void nemesis_start(struct sim *sim);
void nemesis_event(struct sim *sim, const struct event *event);
void nemesis_booted(struct sim *sim, struct node *member);
void nemesis_elected(struct sim *sim, const struct node *member);
/* Something has just begun that is best broken in the middle. */
void nemesis_strike(struct sim *sim, struct node *member);
/* A start would begin with another checkpoint. */
void nemesis_checkpointed(struct sim *sim, struct node *member);
/* A cleaning and a checkpoint that began within it are both done. */
void nemesis_cleaned(struct sim *sim, struct node *member);
/* It has recorded a state that it received, and ends its life to begin anew with it. */
void nemesis_installs(struct sim *sim, struct node *member);
/* The first to apply a change of members. */
void nemesis_changed(struct sim *sim, struct node *member);
/* Several know of the change at `index`, this one since just now. */
void nemesis_change_heard(struct sim *sim, const struct node *by, uint64_t index);
/* Whether this message is to be lost for what it says. */
bool nemesis_withholds(struct sim *sim, const struct node *to, const struct raft_message *message);
/* Nothing breaks from here on. */
void nemesis_end(struct sim *sim);

/* ---- crash at every point ---------------------------------------------------------------------
 */

void crash_plan(struct sim *sim);
enum disk_fault crash_before_call(struct node *member, const char *call, const char *name);

/* ---- members --------------------------------------------------------------------------------- */

enum member_state {
    MEMBER_ABSENT, /* a place that nobody has taken, or whose member is not added yet */
    MEMBER_DOWN,
    MEMBER_UP,
    MEMBER_GONE, /* its disk is rotten: never again */
    MEMBER_LOST, /* so is what has become of its disk */
    MEMBER_LEFT, /* it was removed, and has stopped */
};

/* Which calls count on the way to an end in one. */
enum end_in {
    END_IN_ANY,
    END_IN_SYNC,
    END_IN_LATE_SYNC, /* of a file with several writes since the last */
    END_IN_COUNT
};

struct life;
struct served_ask {
    unsigned from;
    uint64_t from_life, ask;
    bool is_promotion, is_claim;
};
struct node {
    struct sim *sim;
    unsigned at;
    uint64_t id;
    char name[16], url[48];
    unsigned incarnation; /* who took this place: 0 a founder, or nobody yet */
    bool joins;           /* a cluster that is there */
    enum learner_role role;
    uint64_t barrier_ms, steady_since_ms; /* by its clock; see learners.c */
    bool same_url;       /* as who was here before: taken for that by who is behind */
    bool reopens;        /* its next life follows a received snapshot, in the same process */
    bool has_force_flag; /* in its settings */
    bool is_forced;      /* its process was started with that flag */
    unsigned restarts;   /* since it left */
    enum member_state state;
    uint64_t life_number;
    struct disk *disk;
    struct life *life;
    struct sim_flags flags;
    uint64_t paused_until_us;
    uint64_t reset_us;                    /* messages from before were lost with its connections */
    uint64_t clock_rate, clock_offset_us; /* per 1000 */
    bool suspect;                         /* bytes were changed under it */
    bool is_behind;                       /* see rollbacks.c: no quorum may count on it yet */
    bool is_stray;                        /* see strays.c */
    bool rots_in_rest;                    /* before it starts again */
    /* faults to come */
    uint64_t end_in_calls, error_in_calls; /* 0: none */
    enum end_in end_in;
    bool end_by_power, error_hit;
    bool full;
    uint64_t full_until_us, slow_until_us, stall_us;
    unsigned stalls;                /* so many syncs take stall_us longer */
    bool store_stalls;              /* no write of its store ends */
    uint64_t rested_us;             /* when its stalls are over, and as much time again */
    struct raft_hard_state durable; /* what its log holds for good */
    uint64_t changed_index;         /* the newest change of members that this life has applied */
    bool installs;                  /* a received state is being staged or installed */
    uint64_t away_until_us;         /* not started again before */
    /* what it has promised so far, over all lives */
    uint64_t applied_max, term_max;
    /* schedule */
    uint64_t pass_at_us;
    unsigned restless;         /* passes in a row that asked for another at once, */
    uint64_t restless_applied; /* and none applied an entry */
    unsigned cleanings;
    bool cleaned;        /* and not yet been looked at since */
    uint64_t cleaned_at; /* sums what could give the next one reason */
    bool log_flies, store_flies;
    bool overlaps; /* a checkpoint began within the cleaning that is under way */
    bool sliced;   /* what the store does was a slice of idle work */
    uint64_t peers[2 * SIM_MEMBERS_MAX]; /* whom its streams go to, as its core last said */
    unsigned peer_count, unreached;
    uint64_t heard[SIM_MEMBERS_MAX]; /* who has sent to this life: an answer finds the way back */
    struct served_ask *served;       /* what members asked in this life */
    size_t served_count, served_cap;
};

static inline bool member_is_checked(const struct node *self)
{
    return sim_has_oracle(self->sim) && !self->is_stray;
}

struct node *member_new(struct sim *sim, unsigned at);
/* The place is another's from here on: an empty disk, a name of its own. */
void member_renew(struct node *self, bool same_url);
/* Those that may be there; returns how many. */
unsigned sim_members_there(const struct sim *sim, struct node *ret_there[SIM_MEMBERS_MAX]);
/* One of them. */
struct node *sim_member_any(struct sim *sim);
/* Another member says that it was removed. */
void member_learn_removal(struct node *self);
void member_free(struct node *self);
bool member_event(struct node *self, const struct event *event);
void member_end(struct node *self, bool power_off);
/* Its core has said that this one is a member. */
bool member_reaches(const struct node *self, uint64_t id);
void member_step(struct node *self, const struct raft_message *message);
void member_wake(struct node *self);
void member_report(struct node *self, uint64_t peer, bool up);
uint64_t member_ms(const struct node *self);
/* Its next pass begins now, and goes on at paused_until_us with the clock that it has read. */
void member_pause_in_pass(struct node *self);
void member_clock_jump(struct node *self, uint64_t us);
struct replica *member_replica(const struct node *self);
struct replica_status member_status(const struct node *self);
struct wal_log *member_log(const struct node *self);
/* Its data are copied. */
void member_propose(struct node *self, struct replica_proposal proposal);
/* Puts a value that no other write has. */
void member_put_unique(struct node *member, uint64_t token);
void member_withdraw(struct node *self, uint64_t token, uint64_t request_id);
void member_read(struct node *self, uint64_t token);
void member_ask_lease(struct node *self, uint64_t token, enum replica_lease_kind kind,
                      int64_t lease_id);
/* What another member asked, and what came of a question of this one. */
void member_serve_lease(struct node *self, unsigned from, uint64_t from_life, uint64_t ask,
                        enum replica_lease_kind kind, int64_t lease_id);
void member_lease_answered(struct node *self, uint64_t life, uint64_t ask, err error,
                           const struct replica_lease_answer *answer);
/* The same for promotions. */
void member_serve_promotion(struct node *self, unsigned from, uint64_t from_life, uint64_t ask,
                            uint64_t member_id);
void member_promotion_answered(struct node *self, uint64_t life, uint64_t ask, err error);
void member_change(struct node *self, uint64_t token, const struct member_change *change);
struct mvcc_pins *member_pins(const struct node *self);
struct watch_hub *member_hub(const struct node *self);
void member_hub_renew(struct node *self);
void member_transfer(struct node *self, uint64_t token, uint64_t to);
uint64_t member_request_id(struct node *self);
/* The newest view, under a guard until member_view_leave. */
const struct replica_view *member_view_enter(struct node *self);
void member_view_leave(struct node *self);
int64_t member_revision(struct node *member);
/* Revision 0 is the newest. */
uint32_t member_hash(struct node *member, int64_t revision);
void member_check_stored(struct node *self);
bool member_runs(const struct node *self);
/* It is up without a store, and its client port is closed. */
bool member_lacks_store(const struct node *self);
/* Calls production code, which may end the process: then false. */
bool member_inside(struct node *self, void (*call)(void *ctx), void *ctx);

/* ---- network --------------------------------------------------------------------------------- */

void network_send(struct node *from, const struct raft_message *messages, size_t count);
void network_deliver(struct sim *sim, const struct event *event);
void network_drop(void *packet);
/* The connections of a running member end. */
void network_reset(struct node *member);
/* Whether requests and their answers get through. */
bool network_joins(const struct node *a, const struct node *b);
/* From here on no message is lost, repeated or overtaken, except at a cut. */
void network_calm(struct sim *sim);
void network_ask(struct node *from, const struct replica_lease_forward *ask);
void network_answer(struct node *from, const struct served_ask *served, err error,
                    const struct replica_lease_answer *answer);
void network_deliver_ask(struct sim *sim, const struct event *event);
void network_links(struct sim *sim);
void network_probe(struct node *from);
/* Who leads is asked to check a promotion. */
void network_ask_promotion(struct node *from, const struct replica_promote_forward *ask);
/* As the peers do for a request from a member of this origin. `to` is up. */
bool network_refuses(const struct node *to, struct origin origin);
/* NULL: there is none of this id. */
struct node *network_member(struct sim *sim, uint64_t id);

/* ---- failover -------------------------------------------------------------------------------- */

struct failover *failover_new(struct sim *sim); /* one allocation */
void failover_plan(struct sim *sim);
/* After network_links. */
void failover_step(struct sim *sim);
/* What a message between these two takes longer than others. */
uint64_t failover_delay_us(const struct sim *sim, unsigned from, unsigned to);
/* A member has noticed that its connection to another is down. */
void failover_link_down(struct node *member, const struct node *peer);
void failover_probed(struct node *member, const struct node *peer, uint64_t round_trip_us);
void failover_stepped(struct node *member, const struct raft_message *message);
void failover_send(struct node *member, const struct raft_message *message);

/* ---- snapshots ------------------------------------------------------------------------------- */

struct stream;
/* Carries the state that message names to where it is to go. */
void streams_send(struct node *from, const struct raft_message *message);
/* False: who acts is stopped, ask again later. */
bool streams_event(struct sim *sim, const struct event *event);
void streams_free(struct sim *sim);

/* ---- oracle ---------------------------------------------------------------------------------- */

struct oracle *oracle_new(struct sim *sim);
void oracle_free(struct oracle *self);
/* After each pass. */
void oracle_look(struct oracle *self, struct node *member);
const struct roster *oracle_roster(const struct oracle *self);
/* Another takes its place. */
void oracle_renew(struct oracle *self, unsigned at);
void oracle_boot(struct oracle *self, struct node *member, uint64_t applied);
void oracle_send(struct oracle *self, struct node *member, const struct raft_message *message);
int64_t oracle_revision_at(const struct oracle *self, uint64_t index);
uint64_t oracle_last(const struct oracle *self);
/* The member's view is the state after the entry that it names. */
void oracle_compare(struct oracle *self, struct node *member, const struct replica_view *view);
void oracle_compare_key(struct oracle *self, struct node *member, const struct replica_view *view,
                        unsigned key, int64_t revision);
/* What the member shows of a key at a seq; false: its bytes are rotten. */
bool oracle_read(struct node *member, const struct replica_view *view, unsigned key, uint64_t seq,
                 struct model_state *ret_state);
void oracle_expect(struct sim *sim, struct node *member, const char *what, unsigned key,
                   const struct model_state *expected, const struct model_state *found);

/* ---- clients --------------------------------------------------------------------------------- */

struct clients *clients_new(struct sim *sim);
void clients_free(struct clients *self);
void clients_event(struct clients *self, unsigned who, uint64_t generation);
void clients_reply(struct clients *self, struct node *member, const struct replica_reply *reply);
void clients_member_ended(struct clients *self, struct node *member);
/* client_watch.c: a watcher does something; a member's watchers are told what is new. */
void watchers_event(struct clients *self, unsigned who);
void watchers_run(struct clients *self, struct node *member);
void watchers_member_ended(struct clients *self, const struct node *member);
extern const struct watch_ops watchers_ops;
/* client_life.c: a leader's log has grown, or not; a message leaves; a request was applied for the
 * first time. */
void lives_log(struct clients *self, const struct node *leader, uint64_t term, uint64_t last_index);
void lives_sent(struct clients *self, const struct node *from, const struct raft_message *message);
void lives_applied(struct clients *self, uint64_t request_id, const struct raft_entry *entry);
/* At the end: every member takes a write, a read and a question about a lease, and answers. */
void clients_last(struct clients *self);
/* As a front does when the quota is full. */
void clients_arm(struct clients *self, struct node *member);
/* As an operator would, once there is space again. */
void clients_disarm(struct clients *self);
void clients_check_last(struct clients *self);
void clients_stop(struct clients *self);
/* Its revoke was applied. */
void clients_lease_ended(struct clients *self, const struct model_lease *lease);
/* Asks for leadership to move. */
void clients_change(struct clients *self, struct node *from, const struct member_change *change,
                    uint64_t serial);
void clients_move(struct clients *self, struct node *from, uint64_t to);
