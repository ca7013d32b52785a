/* An idle cluster sends few heartbeats, and is as hard to depose and as quick to answer as a busy
 * one. All times are virtual. */
#include "world.h"

#define HEARTBEAT_MS 100
#define ELECTION_MS  (HEARTBEAT_MS * WORLD_ELECTION)
#define PAUSE_MS     (ELECTION_MS / 2)
#define SEEDS        20

/* Per second, of all members together. */
static unsigned messages_a_second(struct world *w)
{
    uint64_t before = w->sent_count;
    world_run(w, 10000);
    return (unsigned)((w->sent_count - before + 5) / 10);
}

/* Three members, idle for long enough. The seed also picks the moment within a pause. */
static struct node *begin_idle(struct world *w, uint64_t seed)
{
    world_begin(w, 3, seed);
    w->heartbeat_ms = HEARTBEAT_MS;
    for (unsigned i = 0; i < w->count; i++)
        world_boot(w, i);
    struct node *leader = world_lead(w);
    world_run(w, 12 * ELECTION_MS + seed % SEEDS * PAUSE_MS / SEEDS);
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

static void an_idle_cluster_rests_and_a_request_wakes_it(void **ctx)
{
    struct world w;
    struct node *leader = begin_idle(&w, 1);
    uint64_t term = status_of(leader).term;
    for (unsigned i = 0; i < 6; i++) {
        assert_int_equal(messages_a_second(&w), 4 * 1000 / PAUSE_MS);
        struct node *asked = &w.nodes[i % 3];
        uint64_t token = i < 3 ? node_put(asked, "k", "v") : node_read(asked);
        assert_int_equal(world_await(&w, token, 30)->result.error.code, 0);
        uint64_t before = w.sent_count;
        world_run(&w, 4 * ELECTION_MS);
        assert_true(w.sent_count - before >= 4 * 4 * ELECTION_MS / HEARTBEAT_MS - 4);
        world_run(&w, 2 * ELECTION_MS);
    }
    assert_int_equal(status_of(leader).term, term);
    assert_int_equal(status_of(leader).heartbeats_late, 0);
    world_end(&w);
}

static void a_lease_keeps_the_cluster_awake_until_it_ends_on_time(void **ctx)
{
    struct world w;
    char value[8];
    int64_t mod;
    struct node *leader = begin_idle(&w, 2);
    assert_int_equal(world_await(&w, node_grant(leader, 5, 20), 30)->result.error.code, 0);
    assert_int_equal(world_await(&w, node_put_with(leader, "k", 5), 30)->result.error.code, 0);
    world_run(&w, 9800);
    assert_int_equal(messages_a_second(&w), 4 * 1000 / HEARTBEAT_MS);
    node_get(leader, "k", value, sizeof(value), &mod);
    assert_true(mod != 0);
    world_run(&w, 200 + 2 * HEARTBEAT_MS);
    node_get(leader, "k", value, sizeof(value), &mod);
    assert_int_equal(mod, 0);
    world_end(&w);
}

static void a_cluster_with_a_member_of_etcd_never_rests(void **ctx)
{
    struct world w;
    struct node *leader = begin_idle(&w, 3);
    follower_of(&w, leader, 1)->as_etcd = true;
    world_run(&w, ELECTION_MS);
    assert_int_equal(messages_a_second(&w), 4 * 1000 / HEARTBEAT_MS);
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
                        2 * ELECTION_MS + PAUSE_MS);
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

/* One time in ten both followers draw the same timeout. If their ticks are in step then, each votes
 * for itself, and the election takes a second term. */
static void a_rest_does_not_split_votes(void **ctx)
{
    unsigned split = 0;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world w;
        struct node *leader = begin_idle(&w, seed);
        uint64_t term = status_of(leader).term;
        if (seed % 2)
            world_kill(&w, leader->at);
        else
            leader->frozen = true;
        (void)ms_until_another_leads(&w);
        split += status_of(world_leader(&w)).term > term + 1;
        world_end(&w);
    }
    assert_in_range(split, 0, 6);
}

static void a_leader_that_is_cut_off_steps_down(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct node *leader = begin_idle(&w, seed);
        leader->cut = true;
        world_run(&w, 2 * ELECTION_MS + PAUSE_MS);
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
        cmocka_unit_test(an_idle_cluster_rests_and_a_request_wakes_it),
        cmocka_unit_test(a_lease_keeps_the_cluster_awake_until_it_ends_on_time),
        cmocka_unit_test(a_cluster_with_a_member_of_etcd_never_rests),
        cmocka_unit_test(a_stalled_leader_has_as_long_as_ever),
        cmocka_unit_test(a_killed_leader_is_replaced_as_soon_as_ever),
        cmocka_unit_test(a_rest_does_not_split_votes),
        cmocka_unit_test(a_leader_that_is_cut_off_steps_down),
        cmocka_unit_test(lost_messages_cause_no_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
