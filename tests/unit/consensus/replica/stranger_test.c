/* What a lone member does when members of a cluster with its IDs call (check_stranger in
 * replica/own_history.c), in all small stories. Real replicas play each story, so the test knows
 * what the member has to guess: whether it has lost that cluster, or is the original of a clone.
 *
 *     the member ── past ──┬── fate ── since ── two calls
 *                          └── the cluster grows from this copy
 *
 * One seed gives one history, so a second world that plays the same past is a copy. */
#include "world.h"

#include "base/array.h"

#include <stdio.h>

#define HEARTBEAT_MS 1000
#define FIRST_CALLER 0xa
#define OTHER_CALLER 0xb

/* A letter is a step: a write, a restart, or a minute that passes. */
static const char *const pasts[] = {"", "w", "r", "wr", "rw"};
static const char *const sinces[] = {"", "w", "r", "m", "wr", "rw", "wm", "mw", "mr", "rm"};

enum origin_kind { FOUNDED, RESTORED, FORCED, ORIGIN_KINDS };
enum fate {
    RUNS_ON,  /* the cluster is a clone */
    REVERTED, /* it starts from the copy; so does an original that was stopped for the copying */
    EMPTIED,  /* it bootstraps again */
    FATES
};
enum caller {
    WORKS,      /* it has a leader, and all of the cluster's entries */
    LEADERLESS, /* it has those entries, and no leader */
    JOINS,      /* it has a leader, and has replayed the log up to the copy */
    BEGINS,     /* it has a leader, and has replayed too little to know the history's ID */
    LEADS,      /* it sends a heartbeat, and tells no history */
    CALLERS
};
enum second_call { SAME_CALLER, OTHER_AT_ONCE, OTHER_MUCH_LATER, SECOND_CALLS };

struct story {
    enum origin_kind origin;
    const char *past, *since;
    bool cluster_restarts; /* it starts from the copy, and does not go on in the copied run */
    enum fate fate;
    enum caller callers[2];
    enum second_call second;
};

struct play {
    struct world world;
    struct node *node;
    uint64_t stored_version;
    unsigned writes;
    bool is_young; /* it has started within a minute */
};

/* Ordered by what the member loses. */
enum outcome { SERVES, FENCED, EXITS, MARKED_AS_LOST };

/* --- playing ----------------------------------------------------------------------------- */

static void pass_seconds(struct play *p, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        p->world.now_ms += HEARTBEAT_MS;
        world_run(&p->world, 4);
    }
    uint64_t version = replica_view_get(p->node->replica)->history_version;
    if (version != p->stored_version)
        p->node->history = *replica_history(p->node->replica);
    p->stored_version = version;
}

static void boot(struct play *p)
{
    world_boot(&p->world, 0);
    p->stored_version = 0;
    p->is_young = true;
    pass_seconds(p, 3);
}

static void begin(struct play *p, enum origin_kind origin, uint64_t seed)
{
    *p = (struct play){.node = &p->world.nodes[0]};
    world_begin(&p->world, 1, seed);
    p->world.now_ms += seed * 1000000; /* the IDs of requests come from the clock */
    p->world.heartbeat_ms = HEARTBEAT_MS;
    p->world.log_delay_ms = 0;
    p->node->began_empty = origin != RESTORED;
    p->node->history.is_forced = origin == FORCED;
    boot(p);
}

static bool takes_write(struct play *p)
{
    uint64_t token = node_put(p->node, "key", "value");
    pass_seconds(p, 2);
    const struct answer *answer = world_answer(&p->world, token);
    return answer && err_ok(answer->result.error);
}

static void play_steps(struct play *p, const char *steps)
{
    for (; *steps; steps++) {
        if (*steps == 'w') {
            assert_true(takes_write(p));
            p->writes++;
        } else if (*steps == 'r') {
            world_kill(&p->world, 0);
            boot(p);
        } else {
            pass_seconds(p, 60);
            p->is_young = false;
        }
    }
}

/* The members of the cluster hold what its first member holds. */
static void grow_cluster(const struct story *s, struct history ret_reported[CALLERS])
{
    struct play p;
    begin(&p, s->origin, 1);
    play_steps(&p, s->past);
    ret_reported[JOINS] = (struct history){.has_leader = true};
    for (size_t i = 0; i < p.node->disk.entry_count; i++) {
        const struct raft_entry *entry = &p.node->disk.entries[i];
        (void)history_note_entry(&ret_reported[JOINS], entry->index, entry->term, entry->data);
        if (entry->index == 2)
            ret_reported[BEGINS] = ret_reported[JOINS];
    }
    ret_reported[JOINS].id = replica_history(p.node->replica)->id;
    p.world.now_ms += 500000;
    play_steps(&p, s->cluster_restarts ? "r" : "");
    for (unsigned i = 0; i < 12; i++) /* more entries than the member can have since */
        (void)node_put(p.node, "key", "of the cluster");
    pass_seconds(&p, 2);
    ret_reported[WORKS] = ret_reported[LEADERLESS] = *replica_history(p.node->replica);
    assert_true(ret_reported[WORKS].has_leader && ret_reported[WORKS].id);
    ret_reported[LEADERLESS].has_leader = false;
    world_end(&p.world);
}

static enum outcome call(struct play *p, const struct history reported[CALLERS], enum caller caller,
                         uint64_t id)
{
    struct replica *replica = p->node->replica;
    const struct raft_message heartbeat = {
        .type = RAFT_MSG_HEARTBEAT, .from = id, .to = p->node->id, .term = reported[WORKS].term};
    enum replica_verdict verdict = caller == LEADS
                                       ? replica_step(replica, &heartbeat, p->world.now_ms)
                                       : replica_peer_history(replica, id, &reported[caller]);
    if (verdict == VERDICT_LOST_CLUSTER || verdict == VERDICT_FORMER_LEADER)
        return verdict == VERDICT_LOST_CLUSTER ? MARKED_AS_LOST : EXITS;
    /* A member that is no founder may have had such a peer, and checks only a leader here. */
    if (caller == LEADS || (p->node->began_empty && !p->node->history.is_forced)) {
        assert_int_equal(verdict, VERDICT_OTHER_HISTORY);
        assert_true(replica_sees_split_brain(replica));
    }
    return replica_is_fenced(replica) ? FENCED : SERVES;
}

/* --- what must hold ---------------------------------------------------------------------- */

struct result {
    enum outcome after_one, after_two;
    bool has_data, is_young;
};

static struct result play(const struct story *s, const struct history reported[CALLERS])
{
    struct play p;
    begin(&p, s->origin, s->fate == EMPTIED ? 2 : 1);
    play_steps(&p, s->fate == EMPTIED ? "" : s->past);
    play_steps(&p, s->fate == REVERTED ? "r" : "");
    play_steps(&p, s->since);
    struct result r = {.has_data = p.writes > 0, .is_young = p.is_young};
    r.after_one = r.after_two = call(&p, reported, s->callers[0], FIRST_CALLER);
    if (r.after_one < EXITS) {
        pass_seconds(&p, s->second == OTHER_MUCH_LATER ? 20 : 1);
        r.after_two = call(&p, reported, s->callers[1],
                           s->second == SAME_CALLER ? FIRST_CALLER : OTHER_CALLER);
    }
    if (r.after_two < EXITS)
        assert_int_equal(takes_write(&p), r.after_two == SERVES);
    if (r.after_two == FENCED) {
        play_steps(&p, "rm");
        assert_false(takes_write(&p));
    }
    world_end(&p.world);
    return r;
}

static bool both_are(const struct story *s, enum caller caller)
{
    return s->callers[0] == caller && s->callers[1] == caller;
}

static bool either_is(const struct story *s, enum caller caller)
{
    return s->callers[0] == caller || s->callers[1] == caller;
}

static bool either_replays(const struct story *s)
{
    return either_is(s, JOINS) || either_is(s, BEGINS);
}

/* True if the histories show that it is no older copy. They cannot if it was cloned before its
 * run's first write, or if the clone was made with its memory and so goes on in an earlier term. */
static bool is_proven_original(const struct story *s)
{
    const char *write = strchr(s->since, 'w'), *restart = strrchr(s->since, 'r');
    if (restart)
        return s->fate != EMPTIED && write && write < restart && s->cluster_restarts;
    return s->fate == RUNS_ON && (!*s->past || s->past[strlen(s->past) - 1] == 'w');
}

/* Returns the property that the member has broken, or NULL. */
static const char *harm(const struct story *s, struct result r)
{
    if (r.has_data && r.after_one != SERVES)
        return "one call stops no member that has data";
    if (r.has_data && s->second != OTHER_AT_ONCE && r.after_two != SERVES)
        return "nor does one caller at a time";
    if (r.has_data && s->origin != FOUNDED && r.after_two != SERVES)
        return "the data that an operator has restored or forced goes on serving";
    if (s->origin != FOUNDED && r.after_two == MARKED_AS_LOST)
        return "only a founder can have lost its cluster";
    if (!r.is_young && both_are(s, LEADERLESS) && r.after_two != SERVES)
        return "old hosts without a leader stop no cluster that has run for a while";
    if (!r.has_data || s->fate == EMPTIED || both_are(s, LEADS))
        return NULL; /* two leaders tell no history, and so cannot show a clone */
    if (r.after_two == MARKED_AS_LOST || (r.after_two == EXITS && s->callers[1] != LEADS))
        return "a member with a part of the callers' history keeps its data and its ID";
    if (is_proven_original(s) && r.after_two != SERVES)
        return "a clone does not stop its original";
    if ((!r.is_young || either_replays(s)) && r.after_two != SERVES)
        return "only a cluster that is ahead, and calls at once, shows an older copy";
    return NULL;
}

/* The same for a member that goes on although its cluster will never get its writes. */
static const char *neglect(const struct story *s, struct result r)
{
    bool two_call = s->second == OTHER_AT_ONCE && !either_is(s, LEADERLESS) && !either_replays(s);
    if (!r.has_data && s->callers[0] == LEADS && r.after_one < EXITS)
        return "an empty member gives way to its former leader";
    if (s->origin != FOUNDED)
        return NULL;
    if (s->fate == EMPTIED && !r.has_data && s->callers[0] == WORKS &&
        r.after_one != MARKED_AS_LOST)
        return "an emptied founder never votes again once its cluster calls";
    if (s->fate == EMPTIED && !*s->since && s->callers[0] == LEADERLESS &&
        r.after_one != MARKED_AS_LOST)
        return "a cluster that has lost its quorum with the founder's disk is believed at first";
    if (s->fate == EMPTIED && two_call && r.after_two < EXITS)
        return "an emptied founder that has taken writes exits once two members call";
    if (s->fate == REVERTED && !strchr(s->since, 'r') && r.is_young && two_call &&
        both_are(s, WORKS) && r.after_two == SERVES)
        return "an older copy takes no write once two members have reached it";
    return NULL;
}

/* --- all stories ------------------------------------------------------------------------- */

static unsigned outcomes[MARKED_AS_LOST + 1];

static void try_all_calls(struct story s, const struct history reported[CALLERS])
{
    for (unsigned n = 0; n < CALLERS * CALLERS * SECOND_CALLS; n++) {
        s.callers[0] = n % CALLERS;
        s.callers[1] = n / CALLERS % CALLERS;
        s.second = n / CALLERS / CALLERS;
        if (s.second != OTHER_AT_ONCE && s.callers[0] != s.callers[1])
            continue;
        const struct result r = play(&s, reported);
        const char *broken = harm(&s, r) ?: neglect(&s, r);
        outcomes[r.after_two]++;
        if (broken)
            fail_msg(
                "%s: origin %d, past \"%s\", cluster restarts %d, fate %d, since \"%s\", "
                "callers %d and %d, second call %d; outcomes %d and %d",
                broken, s.origin, s.past, s.cluster_restarts, s.fate, s.since, s.callers[0],
                s.callers[1], s.second, r.after_one, r.after_two);
    }
}

static void try_all_lives(struct story s)
{
    struct history reported[CALLERS];
    grow_cluster(&s, reported);
    for (s.fate = 0; s.fate < (s.origin == FOUNDED ? FATES : RUNS_ON + 1); s.fate++) {
        for (size_t i = 0; i < COUNT(sinces); i++) {
            s.since = sinces[i];
            try_all_calls(s, reported);
        }
    }
}

static void a_lone_member_stops_only_for_its_own_cluster(void **ctx)
{
    for (enum origin_kind origin = 0; origin < ORIGIN_KINDS; origin++)
        for (size_t i = 0; i < 2 * COUNT(pasts); i += origin == FOUNDED ? 1 : 2)
            try_all_lives((struct story){
                .origin = origin, .past = pasts[i / 2], .cluster_restarts = i % 2 == 0});
    for (size_t i = 0; i < COUNT(outcomes); i++)
        assert_int_not_equal(outcomes[i], 0);
    print_message("%u serve, %u are fenced, %u exit, %u are marked as lost\n", outcomes[SERVES],
                  outcomes[FENCED], outcomes[EXITS], outcomes[MARKED_AS_LOST]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lone_member_stops_only_for_its_own_cluster)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
