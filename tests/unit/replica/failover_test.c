/* Who leads after a fault, and how soon. All times are virtual. */
#include "world.h"

#define HEARTBEAT_MS 100
#define ELECTION_MS  (HEARTBEAT_MS * WORLD_ELECTION)
#define SEEDS        20

/* Per second, of all members together. */
static unsigned messages_a_second(struct world *w)
{
    uint64_t before = w->sent_count;
    world_run(w, 10000);
    return (unsigned)((w->sent_count - before + 5) / 10);
}

/* Three members, idle for long enough. The seed also picks the moment between heartbeats. */
static struct node *begin_idle(struct world *w, uint64_t seed)
{
    world_begin(w, 3, seed);
    w->heartbeat_ms = HEARTBEAT_MS;
    for (unsigned i = 0; i < w->count; i++)
        world_boot(w, i);
    struct node *leader = world_lead(w);
    world_run(w, 12 * ELECTION_MS + seed % SEEDS * HEARTBEAT_MS / SEEDS);
    return leader;
}

static struct node *follower_of(struct world *w, const struct node *leader, unsigned which)
{
    return &w->nodes[(leader->at + which) % 3];
}

static struct replica_status status_of(const struct node *n)
{
    struct replica_status status;
    replica_status_get(n->replica, &status);
    return status;
}

static uint64_t ms_until_another_leads(struct world *w)
{
    uint64_t begin_ms = w->now_ms;
    while (!world_leader(w)) {
        assert_in_range(w->now_ms - begin_ms, 0, 20 * ELECTION_MS);
        world_step(w);
    }
    return w->now_ms - begin_ms;
}

/* Until a follower first doubts its leader. Split votes may delay the election further. */
static uint64_t ms_until_a_campaign(struct world *w, const struct node *leader)
{
    uint64_t begin_ms = w->now_ms;
    while (status_of(follower_of(w, leader, 1)).leader_id == leader->id &&
           status_of(follower_of(w, leader, 2)).leader_id == leader->id) {
        assert_in_range(w->now_ms - begin_ms, 0, 20 * ELECTION_MS);
        world_step(w);
    }
    return w->now_ms - begin_ms;
}

/* Members of an earlier release take reject_hint in a heartbeat as a pause, and in its answer as
 * consent to one. */
static void an_idle_cluster_keeps_its_heartbeats(void **ctx)
{
    struct world w;
    (void)begin_idle(&w, 1);
    assert_int_equal(messages_a_second(&w), 4 * 1000 / HEARTBEAT_MS);
    assert_int_equal(w.pauses_named, 0);
    world_end(&w);
}

/* A busy cluster survives a leader that is silent for an election timeout less two heartbeats. */
static void a_stalled_leader_has_as_long_as_ever(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct node *leader = begin_idle(&w, seed);
        w.sockets_hold = leader->frozen = true;
        assert_in_range(ms_until_a_campaign(&w, leader), ELECTION_MS - 2 * HEARTBEAT_MS,
                        2 * ELECTION_MS);
        (void)ms_until_another_leads(&w);
        world_end(&w);
    }
}

static void a_killed_leader_is_replaced_as_soon_as_ever(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct node *leader = begin_idle(&w, seed);
        world_kill(&w, leader->at);
        assert_in_range(ms_until_a_campaign(&w, leader), 0, 2 * ELECTION_MS - HEARTBEAT_MS);
        (void)ms_until_another_leads(&w);
        world_end(&w);
    }
}

static void a_leader_that_is_cut_off_steps_down(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct node *leader = begin_idle(&w, seed);
        leader->cut = true;
        world_run(&w, 2 * ELECTION_MS);
        assert_false(status_of(leader).is_leader);
        world_end(&w);
    }
}

static void lost_messages_cause_no_election(void **ctx)
{
    struct world w;
    struct node *leader = begin_idle(&w, 4);
    uint64_t term = status_of(leader).term;
    w.loss_percent = 10;
    for (unsigned ms = 0; ms < 300 * ELECTION_MS; ms++) {
        world_step(&w);
        assert_int_equal(status_of(&w.nodes[ms % 3]).leader_id, leader->id);
    }
    assert_int_equal(status_of(leader).term, term);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_cluster_keeps_its_heartbeats),
        cmocka_unit_test(a_stalled_leader_has_as_long_as_ever),
        cmocka_unit_test(a_killed_leader_is_replaced_as_soon_as_ever),
        cmocka_unit_test(a_leader_that_is_cut_off_steps_down),
        cmocka_unit_test(lost_messages_cause_no_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
