/* Links that are slow, cut for a while, or carry much: what is asked over them is answered in about
 * the time that the way takes, and what has failed is not carried out once they work again. */
#include "world.h"

#include <stdio.h>

#define HEARTBEAT_MS 500
#define ELECTION_MS  (HEARTBEAT_MS * WORLD_ELECTION)

static struct node *other_than(struct world *w, const struct node *n)
{
    return &w->nodes[(n->at + 1) % 3];
}

static void begin_slow(struct world *w, unsigned way_ms, uint64_t seed)
{
    world_begin(w, 3, seed);
    w->heartbeat_ms = HEARTBEAT_MS;
    w->way_ms = way_ms;
    world_boot_all(w);
}

static void reads_take_as_long_as_the_way(void **ctx)
{
    (void)ctx;
    static const unsigned ways_ms[] = {0, 175, 265, 300, 600};
    for (unsigned i = 0; i < sizeof(ways_ms) / sizeof(ways_ms[0]); i++) {
        struct world w;
        begin_slow(&w, ways_ms[i], 1 + i);
        (void)world_lead(&w);
        for (unsigned j = 0; j < 6; j++) {
            uint64_t token = node_read(&w.nodes[j % 3]);
            /* To the leader, from there to a quorum and back, and back again. */
            const struct answer *a = world_await(&w, token, 4 * ways_ms[i] + 100);
            assert_int_equal(a->result.error.code, 0);
        }
        world_end(&w);
    }
}

static void leases_live_and_end_over_slow_links(void **ctx)
{
    (void)ctx;
    struct world w;
    begin_slow(&w, 300, 7);
    struct node *leader = world_lead(&w);
    assert_int_equal(world_await(&w, node_grant(leader, 5, 10), 2000)->result.error.code, 0);
    assert_int_equal(world_await(&w, node_put_with(leader, "k", 5), 2000)->result.error.code, 0);
    for (unsigned i = 0; i < 6; i++) {
        const struct answer *a = world_await(&w, node_ask(leader, LEASE_KEEP_ALIVE, 5), 1300);
        assert_int_equal(a->result.error.code, 0);
        assert_int_equal(a->lease.ttl_s, 10);
        world_run(&w, 4000);
    }
    /* After a pause of all it may only end once a quorum has confirmed the leader. */
    w.now_ms += 3 * HEARTBEAT_MS + 1;
    char value[16];
    int64_t mod = 1;
    for (uint64_t end_ms = w.now_ms + 12000; mod; node_get(leader, "k", value, 16, &mod)) {
        assert_true(w.now_ms < end_ms);
        world_step(&w);
    }
    world_end(&w);
}

/* The old leader holds what others send while it hands over. Cut off just then, it comes back long
 * after the clients have been told that their requests failed. */
static void what_failed_in_a_handover_stays_undone(void **ctx)
{
    (void)ctx;
    struct world w;
    struct replica_status status;
    world_begin_joining(&w, 4, 1, 9);
    for (unsigned i = 0; i < 3; i++)
        world_boot(&w, i);
    struct node *old = world_lead(&w);
    struct node *asked = other_than(&w, old), *heir = other_than(&w, asked);
    world_run(&w, 6000);
    replica_transfer_leader(old->replica, token_make(0, ++w.next_slot, 3), heir->id, w.now_ms);
    uint64_t change = node_add_member(asked, 3, true);
    do {
        (void)node_put(asked, "a", "failed");
        world_step(&w);
        replica_status_get(old->replica, &status);
    } while (status.leader_id);
    old->cut = true;
    assert_int_not_equal(world_await(&w, change, 7000)->result.error.code, 0);
    assert_int_equal(world_await(&w, node_put(asked, "a", "newer"), 500)->result.error.code, 0);
    world_run(&w, 60000);
    old->cut = false;
    world_run(&w, 3000);
    char value[16];
    int64_t mod;
    node_get(asked, "a", value, sizeof(value), &mod);
    assert_string_equal(value, "newer");
    assert_int_equal(replica_view_get(asked->replica)->members->count, 3);
    world_end(&w);
}

/* Nobody else can lead, so the leader still does when it goes on: a request that came a minute ago
 * has failed since. */
static void what_came_while_the_leader_stood_still_stays_undone(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 11);
    world_boot_all(&w);
    struct node *leader = world_lead(&w), *asked = other_than(&w, leader);
    world_kill(&w, other_than(&w, asked)->at);
    world_run(&w, 1000);
    w.sockets_hold = true;
    leader->frozen = true;
    uint64_t put = node_put(asked, "a", "failed");
    world_run(&w, 5); /* sent before anybody misses the leader */
    assert_int_not_equal(world_await(&w, put, 7000)->result.error.code, 0);
    world_run(&w, 60000);
    leader->frozen = false;
    world_run(&w, 5000);
    char value[16];
    int64_t mod;
    node_get(leader, "a", value, sizeof(value), &mod);
    assert_string_equal(value, "");
    assert_int_equal(world_await(&w, node_put(asked, "a", "newer"), 1000)->result.error.code, 0);
    world_end(&w);
}

/* What is held goes on to the next leader, as long as its clients wait. */
static void what_came_in_a_handover_is_carried_out(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 10);
    world_boot_all(&w);
    struct node *old = world_lead(&w);
    struct node *asked = other_than(&w, old), *heir = other_than(&w, asked);
    heir->cut = true;
    replica_transfer_leader(old->replica, token_make(0, ++w.next_slot, 3), heir->id, w.now_ms);
    uint64_t put = node_put(asked, "a", "1");
    world_run(&w, 10);
    assert_null(world_answer(&w, put));
    heir->cut = false; /* the handover is given up after an election timeout */
    assert_int_equal(world_await(&w, put, 500)->result.error.code, 0);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_take_as_long_as_the_way),
        cmocka_unit_test(leases_live_and_end_over_slow_links),
        cmocka_unit_test(what_failed_in_a_handover_stays_undone),
        cmocka_unit_test(what_came_while_the_leader_stood_still_stays_undone),
        cmocka_unit_test(what_came_in_a_handover_is_carried_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
