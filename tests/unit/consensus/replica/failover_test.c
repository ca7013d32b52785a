/* Who leads after a fault, and how soon. All times are virtual. */
#include "world.h"

#define HEARTBEAT_MS 100
#define ELECTION_MS  (HEARTBEAT_MS * WORLD_ELECTION)
#define SEEDS        12

static struct replica_status status_of(const struct node *n)
{
    struct replica_status status;
    replica_status_get(n->replica, &status);
    return status;
}

static void begin_stopped(struct world *w, unsigned count, uint64_t seed)
{
    world_begin(w, count, seed);
    w->heartbeat_ms = HEARTBEAT_MS;
}

/* Returns the leader, at a moment between two heartbeats that the seed picks. */
static struct node *boot(struct world *w)
{
    for (unsigned i = 0; i < w->count; i++)
        world_boot(w, i);
    (void)world_lead(w);
    world_run(w, 5 * HEARTBEAT_MS + prng_below(&w->prng, HEARTBEAT_MS));
    return world_lead(w);
}

static struct node *begin(struct world *w, unsigned count, uint64_t seed)
{
    begin_stopped(w, count, seed);
    return boot(w);
}

static struct node *follower_of(struct world *w, const struct node *leader, unsigned which)
{
    return &w->nodes[(leader->at + which) % w->count];
}

static void refuse(struct node *n, const struct node *by)
{
    const struct cluster_version none = {0, 0};
    replica_peer_report(n->replica, by->id, PEER_INACTIVE, none, n->world->now_ms);
    replica_peer_report(n->replica, by->id, PEER_GONE, none, n->world->now_ms);
}

/* Its last messages arrive, and then its port refuses. */
static void end_process(struct world *w, struct node *n)
{
    world_kill(w, n->at);
    world_run(w, 1 + w->way_ms + w->delay_ms);
    for (unsigned i = 0; i < w->count; i++)
        if (w->nodes[i].running)
            refuse(&w->nodes[i], n);
}

static void set_link(struct node *a, struct node *b, bool cut, unsigned way_ms)
{
    struct world *w = a->world;
    w->links[a->at][b->at].cut = cut;
    w->links[a->at][b->at].way_ms = way_ms;
    w->links[b->at][a->at] = w->links[a->at][b->at];
}

static void slow_down(struct world *w, struct node *n, unsigned way_ms)
{
    for (unsigned i = 1; i < w->count; i++)
        set_link(n, follower_of(w, n, i), false, way_ms);
}

/* Until the next leader has committed a write. */
static uint64_t gap_ms(struct world *w)
{
    uint64_t begin_ms = w->now_ms;
    while (!world_leader(w)) {
        assert_in_range(w->now_ms - begin_ms, 0, 20 * ELECTION_MS);
        world_step(w);
    }
    uint64_t token = node_put(world_leader(w), "k", "v");
    assert_int_equal(world_await(w, token, 5 * ELECTION_MS)->result.error.code, 0);
    return w->now_ms - begin_ms;
}

static void assert_all_follow(struct world *w, const struct node *leader, uint64_t term)
{
    assert_non_null(leader);
    for (unsigned i = 0; i < w->count; i++) {
        if (!w->nodes[i].running)
            continue;
        assert_int_equal(status_of(&w->nodes[i]).leader_id, leader->id);
        assert_int_equal(status_of(&w->nodes[i]).term, term);
    }
}

static void an_idle_cluster_keeps_its_heartbeats(void **ctx)
{
    struct world w;
    (void)begin(&w, 3, 1);
    world_run(&w, 12 * ELECTION_MS);
    uint64_t before = w.sent_count;
    world_run(&w, 100 * HEARTBEAT_MS);
    assert_in_range(w.sent_count - before, 398, 402);
    world_end(&w);
}

/* --- a missing leader -------------------------------------------------------------------- */

/* The last write reaches only some followers, so that the first in the order may be unable to win.
 */
static void leave_logs_unequal(struct world *w, struct node *leader)
{
    for (unsigned i = 0; i < w->count; i++)
        w->links[leader->at][i].cut = prng_below(&w->prng, 2);
    (void)node_put(leader, "last", "v");
    world_step(w);
}

static void a_dead_leader_is_replaced_at_once(void **ctx)
{
    for (uint64_t seed = 0; seed < 3 * SEEDS; seed++) {
        struct world w;
        struct node *leader = begin(&w, 3 + 2 * (unsigned)(seed % 3), seed);
        uint64_t term = status_of(leader).term;
        leave_logs_unequal(&w, leader);
        end_process(&w, leader);
        assert_in_range(gap_ms(&w), 0, w.count == 3 ? 50 : 150);
        assert_int_equal(status_of(world_leader(&w)).term, term + 1);
        world_end(&w);
    }
}

static void a_silent_leader_is_replaced_after_one_election_timeout(void **ctx)
{
    for (uint64_t seed = 0; seed < 3 * SEEDS; seed++) {
        struct world w;
        struct node *leader = begin(&w, 3 + 2 * (unsigned)(seed % 3), seed);
        leave_logs_unequal(&w, leader);
        leader->frozen = true;
        assert_in_range(gap_ms(&w), ELECTION_MS - 2 * HEARTBEAT_MS, ELECTION_MS + 150);
        world_end(&w);
    }
}

/* A round trip takes longer than a turn, so that all survivors ask for pre-votes at once. */
static void far_members_do_not_split_the_vote(void **ctx)
{
    for (uint64_t seed = 0; seed < 3 * SEEDS; seed++) {
        struct world w;
        struct node *leader = begin(&w, 3 + 2 * (unsigned)(seed % 3), seed);
        uint64_t term = status_of(leader).term;
        w.way_ms = 10 + 3 * (unsigned)(seed / 3);
        end_process(&w, leader);
        assert_in_range(gap_ms(&w), 0, 8 * (w.way_ms + 5));
        assert_int_equal(status_of(world_leader(&w)).term, term + 1);
        world_end(&w);
    }
}

static void slow_disks_cost_no_further_term(void **ctx)
{
    for (unsigned seed = 0; seed < 12; seed++) {
        struct world w;
        struct node *leader = begin(&w, seed < 9 ? 3 : 5, seed);
        uint64_t term = status_of(leader).term;
        for (unsigned i = 0; i < w.count; i++) /* all survivors, or all but one */
            follower_of(&w, leader, i)->sync_ms = i == seed % 3 ? 0 : 350;
        for (unsigned i = 0; i < seed / 3 * 4; i++) {
            (void)node_put(leader, "k", "v");
            world_run(&w, HEARTBEAT_MS);
        }
        end_process(&w, leader);
        assert_in_range(gap_ms(&w), 0, 9 * 350);
        assert_int_equal(status_of(world_leader(&w)).term, term + 1);
        world_end(&w);
    }
}

static void a_slow_leader_stays_if_every_quorum_is_slow(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    uint64_t term = status_of(leader).term;
    leader->sync_ms = follower_of(&w, leader, 1)->sync_ms = 1200;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(world_await(&w, node_put(leader, "k", "v"), 5000)->result.error.code, 0);
    assert_all_follow(&w, leader, term);
    follower_of(&w, leader, 2)->sync_ms = 1200;
    end_process(&w, leader);
    world_run(&w, 8000);
    assert_all_follow(&w, world_leader(&w), term + 1);
    world_end(&w);
}

static void a_member_with_a_full_disk_lets_another_lead(void **ctx)
{
    for (unsigned which = 1; which <= 2; which++) {
        struct world w;
        struct node *leader = begin(&w, 3, 1);
        replica_log_full(follower_of(&w, leader, which)->replica, true, w.now_ms);
        end_process(&w, leader);
        world_run(&w, 50);
        assert_ptr_equal(world_leader(&w), follower_of(&w, leader, 3 - which));
        world_end(&w);
    }
}

/* As with etcd, the other survivor ignores pre-votes until its own timeout. */
static void one_hasty_survivor_waits_for_the_other(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        begin_stopped(&w, 3, seed);
        w.nodes[0].without_fast_failover = w.nodes[1].without_fast_failover = true;
        struct node *leader = boot(&w);
        end_process(&w, leader);
        assert_in_range(gap_ms(&w), ELECTION_MS - 3 * HEARTBEAT_MS,
                        leader->at == 2 ? 4 * ELECTION_MS : ELECTION_MS + 2 * HEARTBEAT_MS);
        world_end(&w);
    }
}

static void without_pre_votes_there_is_no_haste(void **ctx)
{
    struct world w;
    begin_stopped(&w, 3, 1);
    for (unsigned i = 0; i < w.count; i++)
        w.nodes[i].without_pre_vote = true;
    end_process(&w, boot(&w));
    assert_in_range(gap_ms(&w), ELECTION_MS - 3 * HEARTBEAT_MS, 20 * ELECTION_MS);
    world_end(&w);
}

/* It forgets the leader as a learner, and hears of its promotion from a pre-vote that cannot win.
 */
static void a_promoted_learner_without_pre_votes_waits_for_its_timer(void **ctx)
{
    struct world w;
    world_begin_joining(&w, 4, 1, 1);
    w.heartbeat_ms = HEARTBEAT_MS;
    w.lenient = w.nodes[3].without_pre_vote = true;
    for (unsigned i = 0; i < 3; i++)
        world_boot(&w, i);
    struct node *leader = world_lead(&w), *learner = &w.nodes[3];
    struct node *survivor = &w.nodes[(leader->at + 1) % 3];
    uint64_t term = status_of(leader).term;
    assert_int_equal(world_await(&w, node_add_member(leader, 3, true), 500)->result.error.code, 0);
    world_boot(&w, 3);
    world_run(&w, ELECTION_MS);
    world_kill(&w, (leader->at + 2) % 3);

    set_link(leader, survivor, false, 30);
    (void)node_change(leader,
                      &(struct member_change){MEMBER_PROMOTE, {.id = learner->id, .name = ""}});
    world_run(&w, 30);
    set_link(leader, learner, true, 0);
    world_run(&w, HEARTBEAT_MS);
    assert_int_equal(status_of(learner).conf->voters.count, 3);

    end_process(&w, leader);
    world_run(&w, ELECTION_MS * 2 / 3);
    assert_int_equal(status_of(learner).conf->voters.count, 4);
    assert_int_equal(status_of(learner).term, term);
    world_end(&w);
}

/* Behind a firewall, etcd renews leases until it steps down, up to two election timeouts later. */
static void leases_outlast_the_renewals_of_a_refusing_etcd(void **ctx)
{
    for (unsigned is_etcd = 0; is_etcd <= 1; is_etcd++) {
        struct world w;
        begin_stopped(&w, 3, 1);
        for (unsigned i = 0; i < w.count; i++)
            w.nodes[i].is_older = is_etcd;
        struct node *leader = boot(&w);
        assert_int_equal(world_await(&w, node_grant(leader, 5, 2), 500)->result.error.code, 0);
        end_process(&w, leader);
        uint64_t promised_ms = w.now_ms + (1 + is_etcd) * ELECTION_MS + 2000;
        assert_in_range(gap_ms(&w), 0, 50);
        while (replica_view_get(world_leader(&w)->replica)->lease_count) {
            assert_in_range(w.now_ms, 0, promised_ms + 2 * HEARTBEAT_MS);
            world_step(&w);
        }
        assert_in_range(w.now_ms, promised_ms, UINT64_MAX);
        world_end(&w);
    }
}

/* Returns true if the member that has seen no refusal has won. */
static bool refuse_only_the_voter(unsigned after_ms)
{
    struct world w;
    begin_stopped(&w, 3, 1);
    w.way_ms = 10;
    for (unsigned i = 0; i < w.count; i++)
        w.nodes[i].is_older = true;
    struct node *leader = boot(&w), *silent = follower_of(&w, leader, 1);
    assert_int_equal(world_await(&w, node_grant(leader, 5, 5), 500)->result.error.code, 0);
    world_run(&w, 2 * HEARTBEAT_MS);
    set_link(leader, silent, true, 0);
    world_run(&w, ELECTION_MS + after_ms);
    world_kill(&w, leader->at);
    world_run(&w, w.way_ms + 1);
    uint64_t promised_ms = w.now_ms - w.way_ms - 1 + 2 * ELECTION_MS + 5000;
    refuse(follower_of(&w, leader, 2), leader);
    struct node *successor = world_lead(&w);
    while (replica_view_get(successor->replica)->lease_count)
        world_step(&w);
    assert_in_range(w.now_ms, promised_ms, promised_ms + 2 * ELECTION_MS);
    world_end(&w);
    return successor == silent;
}

/* One follower has long been cut off in silence, and gets the vote of the other. */
static void leases_outlast_an_etcd_that_refuses_only_the_voter(void **ctx)
{
    unsigned wins = 0;
    for (unsigned after_ms = 0; after_ms < HEARTBEAT_MS; after_ms += 10)
        wins += refuse_only_the_voter(after_ms);
    assert_true(wins > 0);
}

static void a_leader_that_has_stopped_does_not_spin(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    replica_stop(leader->replica, w.now_ms);
    world_run(&w, ELECTION_MS);
    assert_true(leader->stopped);
    assert_true(replica_pass(leader->replica, w.now_ms)->deadline_ms > w.now_ms);
    world_end(&w);
}

static void a_refused_minority_deposes_nobody(void **ctx)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct node *leader = begin(&w, 3 + 2 * (unsigned)(seed % 3), seed);
        uint64_t term = status_of(leader).term;
        for (unsigned i = 1; i <= w.count / 2; i++)
            refuse(follower_of(&w, leader, i), leader);
        world_run(&w, 3 * ELECTION_MS);
        assert_all_follow(&w, leader, term);
        world_end(&w);
    }
}

static void a_pause_of_all_members_causes_no_election(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    uint64_t term = status_of(leader).term;
    w.now_ms += 5 * ELECTION_MS;
    leader->frozen = true; /* the last to go on */
    world_run(&w, 3 * HEARTBEAT_MS);
    leader->frozen = false;
    world_run(&w, ELECTION_MS);
    assert_all_follow(&w, leader, term);
    world_end(&w);
}

static void a_leader_that_is_cut_off_steps_down(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    leader->cut = true;
    world_run(&w, 2 * ELECTION_MS);
    assert_false(status_of(leader).is_leader);
    world_end(&w);
}

static void lost_messages_cause_no_election(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 4);
    uint64_t term = status_of(leader).term;
    w.loss_percent = 10;
    w.delay_ms = 2 * HEARTBEAT_MS;
    for (unsigned ms = 0; ms < 40 * ELECTION_MS; ms++) {
        world_step(&w);
        assert_int_equal(status_of(&w.nodes[ms % 3]).leader_id, leader->id);
    }
    assert_all_follow(&w, leader, term);
    world_end(&w);
}

/* --- bad links --------------------------------------------------------------------------- */

static void cut_one_link(unsigned count, unsigned a, unsigned b, bool beside_etcd)
{
    struct world w;
    begin_stopped(&w, count, 1);
    unsigned first = boot(&w)->at; /* the same seed elects the same leader again */
    world_end(&w);
    begin_stopped(&w, count, 1);
    w.nodes[(first + a) % count].without_fast_failover = beside_etcd;
    w.nodes[(first + b) % count].without_fast_failover = beside_etcd;
    struct node *leader = boot(&w);
    assert_int_equal(leader->at, first);
    uint64_t term = status_of(leader).term;
    set_link(follower_of(&w, leader, a), follower_of(&w, leader, b), true, 0);
    world_run(&w, 5 * ELECTION_MS);
    assert_all_follow(&w, world_leader(&w), term + (a == 0));
    world_end(&w);
}

static void after_any_cut_link_all_have_a_leader(void **ctx)
{
    for (unsigned count = 3; count <= 7; count += 2) {
        for (unsigned b = 1; b < count; b++) {
            cut_one_link(count, 0, b, true);
            for (unsigned a = 0; a < b && (a == 0 || count < 7); a++)
                cut_one_link(count, a, b, false);
        }
    }
}

/* It has the lowest id, and so the first turn. Its snapshot never arrives. */
static void a_member_that_catches_up_lets_another_mend_a_cut_link(void **ctx)
{
    struct world w;
    begin_stopped(&w, 5, 1);
    w.snapshot_entries = 30;
    w.kept_entries = 10;
    w.snapshot_loss_percent = 100;
    struct node *leader = boot(&w), *behind = follower_of(&w, leader, 1);
    for (unsigned i = 2; i < w.count; i++)
        if (follower_of(&w, leader, i)->id < behind->id)
            behind = follower_of(&w, leader, i);
    world_kill(&w, behind->at);
    world_run(&w, 3 * ELECTION_MS);
    while (leader->disk.released <= behind->disk.entry_count)
        assert_int_equal(world_await(&w, node_put(leader, "k", "v"), 500)->result.error.code, 0);
    world_boot(&w, behind->at);
    world_run(&w, ELECTION_MS);
    uint64_t term = status_of(leader).term;
    set_link(leader, follower_of(&w, leader, follower_of(&w, leader, 1) == behind ? 2 : 1), true,
             0);
    world_run(&w, 5 * ELECTION_MS);
    assert_all_follow(&w, world_leader(&w), term + 1);
    world_end(&w);
}

/* Five members in a ring: each reaches a quorum, and none reaches all. */
static void leadership_does_not_circle(void **ctx)
{
    struct world w;
    uint64_t term = status_of(begin(&w, 5, 1)).term;
    for (unsigned i = 0; i < 5; i++)
        set_link(&w.nodes[i], &w.nodes[(i + 2) % 5], true, 0);
    world_run(&w, 29 * ELECTION_MS);
    assert_int_equal(status_of(world_leader(&w)).term, term + 1);
    world_run(&w, 200 * ELECTION_MS);
    assert_int_equal(status_of(world_leader(&w)).term, term + 1);
    world_end(&w);
}

enum hiccup { SLOW_DISK, CUT_LINK, SLOW_LINKS, HICCUPS };

static void set_hiccup(struct world *w, struct node *n, enum hiccup hiccup, bool is_on)
{
    if (hiccup == SLOW_DISK)
        n->sync_ms = is_on ? 6 * ELECTION_MS / 10 : 0;
    else if (hiccup == CUT_LINK)
        set_link(n, follower_of(w, n, 1), is_on, 0);
    else
        slow_down(w, n, is_on ? 25 : 0);
}

/* Takes 25 s. */
static void strike_leader(struct world *w, enum hiccup hiccup)
{
    struct node *struck = world_leader(w);
    set_hiccup(w, struck, hiccup, true);
    for (unsigned i = 0; i < 200; i++) {
        if (hiccup == SLOW_DISK)
            (void)node_put(struck, "k", "v");
        world_run(w, 100);
    }
    set_hiccup(w, struck, hiccup, false);
    world_run(w, 5000);
}

static void a_lease_ends_although_trouble_follows_the_leader(void **ctx)
{
    for (enum hiccup hiccup = 0; hiccup < HICCUPS; hiccup++) {
        struct world w;
        struct node *first = begin(&w, 3, 1);
        uint64_t term = status_of(first).term;
        assert_int_equal(world_await(&w, node_grant(first, 5, 70), 500)->result.error.code, 0);
        const int64_t year_s = 365 * 86400; /* no leader waits for this lease */
        assert_int_equal(world_await(&w, node_grant(first, 6, year_s), 500)->result.error.code, 0);
        for (unsigned turn = 0; turn < 4; turn++)
            strike_leader(&w, hiccup);
        assert_int_equal(replica_view_get(first->replica)->lease_count, 1);
        for (unsigned turn = 0; turn < 3; turn++)
            strike_leader(&w, hiccup);
        if (hiccup == SLOW_DISK)
            assert_int_equal(status_of(first).term, term);
        else /* leadership moves again */
            assert_true(status_of(first).term >= term + 2);
        world_end(&w);
    }
}

/* Such a sync looks like a hang at first. A real hang must still cost the leadership. */
static void syncs_of_over_an_election_timeout_depose_a_member_only_once(void **ctx)
{
    struct world w;
    struct node *first = begin(&w, 3, 1);
    uint64_t term = status_of(first).term;
    assert_int_equal(world_await(&w, node_grant(first, 5, 40), 500)->result.error.code, 0);
    for (unsigned turn = 0; turn < 6; turn++) {
        struct node *struck = world_leader(&w);
        struck->hold_log = true;
        (void)node_put(struck, "k", "v");
        world_run(&w, 13 * ELECTION_MS / 10);
        struck->hold_log = false;
        world_run(&w, 12000);
    }
    assert_in_range(status_of(first).term, term, term + w.count);
    assert_int_equal(replica_view_get(first->replica)->lease_count, 0);
    struct node *hung = world_leader(&w);
    hung->hold_log = true;
    (void)node_put(hung, "k", "v");
    world_run(&w, 2 * ELECTION_MS + 3 * HEARTBEAT_MS);
    assert_non_null(world_leader(&w));
    assert_ptr_not_equal(world_leader(&w), hung);
    world_end(&w);
}

static void a_long_lease_is_awaited_once_handovers_recur(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    unsigned moves[3] = {0};
    assert_int_equal(world_await(&w, node_grant(leader, 5, 3600), 500)->result.error.code, 0);
    for (unsigned turn = 0; moves[leader - w.nodes] < 2; turn++) {
        assert_true(turn < 20);
        const struct node *struck = leader;
        strike_leader(&w, CUT_LINK);
        leader = world_leader(&w);
        moves[leader - w.nodes] += leader != struck;
    }
    for (unsigned turn = 0; turn < 6; turn++) { /* longer than the third pause */
        strike_leader(&w, CUT_LINK);
        assert_ptr_equal(world_leader(&w), leader);
    }
    world_end(&w);
}

static void a_leader_with_slow_links_hands_over(void **ctx)
{
    for (unsigned count = 3; count <= 7; count += 2) {
        struct world w;
        struct node *slow = begin(&w, count, count);
        uint64_t term = status_of(slow).term;
        slow_down(&w, slow, 25);
        world_run(&w, 20000);
        assert_ptr_not_equal(world_leader(&w), slow);
        assert_all_follow(&w, world_leader(&w), term + 1);
        world_end(&w);
    }
}

static void a_leader_stays_unless_another_would_be_much_faster(void **ctx)
{
    enum { ONE_LINK, ALL_LINKS, SLIGHTLY, FOR_A_WHILE, CASES };
    for (unsigned how = 0; how < CASES; how++) {
        struct world w;
        struct node *leader = begin(&w, 3, how);
        uint64_t term = status_of(leader).term;
        world_run(&w, 4000);
        if (how == ONE_LINK)
            set_link(leader, follower_of(&w, leader, 1), false, 50);
        else if (how == ALL_LINKS)
            w.way_ms = 50;
        else
            slow_down(&w, leader, how == SLIGHTLY ? 8 : 50);
        world_run(&w, 8000);
        if (how == FOR_A_WHILE)
            slow_down(&w, leader, 0);
        world_run(&w, 25000);
        assert_all_follow(&w, leader, term);
        world_end(&w);
    }
}

/* A firewall rejects the followers, and the old leader notices nothing. */
static void a_deposed_leader_does_not_answer_for_its_successors_leases(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 3, 1);
    assert_int_equal(world_await(&w, node_grant(old, 5, 60), 500)->result.error.code, 0);
    assert_int_equal(world_await(&w, node_ask(old, LEASE_KEEP_ALIVE, 5), 500)->lease.ttl_s, 60);
    old->cut = true;
    for (unsigned i = 1; i <= 2; i++)
        refuse(follower_of(&w, old, i), old);
    world_run(&w, HEARTBEAT_MS);
    assert_int_equal(world_await(&w, node_grant(world_leader(&w), 6, 60), 100)->result.error.code,
                     0);
    uint64_t tokens[3] = {node_ask(old, LEASE_KEEP_ALIVE, 6), node_ask(old, LEASE_TIME_LEFT, 6)};
    world_run(&w, 3 * HEARTBEAT_MS);
    tokens[2] = node_ask(old, LEASE_KEEP_ALIVE, 5);
    world_run(&w, HEARTBEAT_MS);
    for (unsigned i = 0; i < 3; i++)
        assert_null(world_answer(&w, tokens[i]));
    old->cut = false;
    for (unsigned i = 0; i < 3; i++)
        assert_in_range(world_await(&w, tokens[i], 2 * ELECTION_MS)->lease.ttl_s, 55, 60);
    world_end(&w);
}

/* A follower that runs etcd forwards one by one. This one is much nearer than a quorum. */
static void a_lease_outlives_many_missing_ones_that_are_forwarded_before_it(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 5, 1), *near = follower_of(&w, leader, 1);
    slow_down(&w, leader, 25);
    set_link(leader, near, false, 0);
    assert_int_equal(world_await(&w, node_grant(leader, 5, 3), 500)->result.error.code, 0);
    for (int64_t id = 100; id < 200; id++)
        assert_int_equal(world_await(&w, node_ask(near, LEASE_KEEP_ALIVE, id), 500)->lease.ttl_s,
                         0);
    assert_int_equal(world_await(&w, node_ask(near, LEASE_KEEP_ALIVE, 5), 500)->lease.ttl_s, 3);
    world_end(&w);
}

/* The extra time is for renewals that the old leader may still confirm. */
static void a_renewal_does_not_shorten_an_inherited_lease(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 3, 1);
    assert_int_equal(world_await(&w, node_grant(old, 5, 2), 500)->result.error.code, 0);
    assert_int_equal(world_await(&w, node_ask(old, LEASE_KEEP_ALIVE, 5), 500)->lease.ttl_s, 2);
    old->cut = true;
    for (unsigned i = 1; i <= 2; i++)
        refuse(follower_of(&w, old, i), old);
    world_run(&w, HEARTBEAT_MS / 2);
    struct node *next = world_leader(&w);
    assert_int_equal(world_await(&w, node_ask(next, LEASE_KEEP_ALIVE, 5), 50)->lease.ttl_s, 2);
    world_run(&w, 3 * HEARTBEAT_MS / 2);
    assert_int_equal(world_await(&w, node_ask(old, LEASE_KEEP_ALIVE, 5), 5)->lease.ttl_s, 2);
    world_run(&w, 1950);
    assert_int_equal(world_await(&w, node_ask(next, LEASE_KEEP_ALIVE, 5), 2000)->lease.ttl_s, 2);
    world_end(&w);
}

static void an_operators_choice_stands_until_its_links_get_much_slower(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 3, 1), *far = follower_of(&w, old, 1);
    uint64_t term = status_of(old).term;
    slow_down(&w, far, 15);
    world_run(&w, 5000);
    replica_transfer_leader(old->replica, token_make(0, ++w.next_slot, 3), far->id, w.now_ms);
    world_run(&w, 25000);
    assert_all_follow(&w, far, term + 1);
    slow_down(&w, far, 100);
    world_run(&w, 20000);
    assert_ptr_not_equal(world_leader(&w), far);
    world_end(&w);
}

static void a_move_that_etcd_has_made_stands_too(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 3, 1), *far = follower_of(&w, old, 1);
    uint64_t term = status_of(old).term;
    old->is_older = true;
    slow_down(&w, far, 15);
    world_run(&w, 5000);
    const struct raft_message order = {
        .type = RAFT_MSG_TIMEOUT_NOW, .from = old->id, .to = far->id, .term = term};
    (void)replica_step(far->replica, &order, w.now_ms);
    world_run(&w, 20000);
    assert_all_follow(&w, far, term + 1);
    world_end(&w);
}

static void a_far_member_that_bridges_a_cut_link_goes_on_leading(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 5, 1), *far = follower_of(&w, old, 1);
    uint64_t term = status_of(old).term;
    slow_down(&w, far, 25);
    world_run(&w, 5000);
    struct node *stranded = follower_of(&w, old, 2);
    for (unsigned i = 0; i < w.count; i++)
        if (&w.nodes[i] != far && &w.nodes[i] != stranded)
            set_link(stranded, &w.nodes[i], true, 0);
    world_run(&w, 55000);
    assert_all_follow(&w, far, term + 1);
    world_end(&w);
}

static void a_leader_that_all_voters_answer_ignores_a_request_to_lead(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 1);
    uint64_t term = status_of(leader).term;
    const struct raft_message request = {.type = RAFT_MSG_TRANSFER_LEADER,
                                         .from = follower_of(&w, leader, 1)->id,
                                         .to = leader->id,
                                         .term = term};
    (void)replica_step(leader->replica, &request, w.now_ms);
    world_run(&w, ELECTION_MS);
    assert_all_follow(&w, leader, term);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_cluster_keeps_its_heartbeats),
        cmocka_unit_test(a_dead_leader_is_replaced_at_once),
        cmocka_unit_test(a_silent_leader_is_replaced_after_one_election_timeout),
        cmocka_unit_test(far_members_do_not_split_the_vote),
        cmocka_unit_test(slow_disks_cost_no_further_term),
        cmocka_unit_test(a_slow_leader_stays_if_every_quorum_is_slow),
        cmocka_unit_test(a_member_with_a_full_disk_lets_another_lead),
        cmocka_unit_test(one_hasty_survivor_waits_for_the_other),
        cmocka_unit_test(without_pre_votes_there_is_no_haste),
        cmocka_unit_test(a_promoted_learner_without_pre_votes_waits_for_its_timer),
        cmocka_unit_test(leases_outlast_the_renewals_of_a_refusing_etcd),
        cmocka_unit_test(leases_outlast_an_etcd_that_refuses_only_the_voter),
        cmocka_unit_test(a_leader_that_has_stopped_does_not_spin),
        cmocka_unit_test(a_refused_minority_deposes_nobody),
        cmocka_unit_test(a_pause_of_all_members_causes_no_election),
        cmocka_unit_test(a_leader_that_is_cut_off_steps_down),
        cmocka_unit_test(lost_messages_cause_no_election),
        cmocka_unit_test(after_any_cut_link_all_have_a_leader),
        cmocka_unit_test(a_member_that_catches_up_lets_another_mend_a_cut_link),
        cmocka_unit_test(leadership_does_not_circle),
        cmocka_unit_test(a_lease_ends_although_trouble_follows_the_leader),
        cmocka_unit_test(syncs_of_over_an_election_timeout_depose_a_member_only_once),
        cmocka_unit_test(a_long_lease_is_awaited_once_handovers_recur),
        cmocka_unit_test(a_leader_with_slow_links_hands_over),
        cmocka_unit_test(a_leader_stays_unless_another_would_be_much_faster),
        cmocka_unit_test(a_deposed_leader_does_not_answer_for_its_successors_leases),
        cmocka_unit_test(a_lease_outlives_many_missing_ones_that_are_forwarded_before_it),
        cmocka_unit_test(a_renewal_does_not_shorten_an_inherited_lease),
        cmocka_unit_test(an_operators_choice_stands_until_its_links_get_much_slower),
        cmocka_unit_test(a_move_that_etcd_has_made_stands_too),
        cmocka_unit_test(a_far_member_that_bridges_a_cut_link_goes_on_leading),
        cmocka_unit_test(a_leader_that_all_voters_answer_ignores_a_request_to_lead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
