/* The fate of a call while members fail: served once, declined, or never sent. Each put makes one
 * revision, so the revision counts how many have taken effect. */
#include "world.h"

#define ELECTION_MS ((uint64_t)WORLD_TICK_MS * WORLD_ELECTION)
#define SETTLE_MS   8000 /* longer than any request lives */

static struct node *begin(struct world *w, unsigned count, uint64_t seed, bool declines)
{
    world_begin(w, count, seed);
    w->declines = declines;
    for (unsigned i = 0; i < count; i++)
        world_boot(w, i);
    (void)world_lead(w);
    world_run(w, 3 * ELECTION_MS);
    return world_lead(w);
}

static struct node *after(struct node *n, unsigned steps)
{
    return &n->world->nodes[(n->at + steps) % n->world->count];
}

static int outcome(struct world *w, uint64_t token)
{
    return world_await(w, token, SETTLE_MS)->result.error.code;
}

static void end_with_puts(struct world *w, int64_t count)
{
    world_run(w, SETTLE_MS);
    assert_int_equal(replica_view_get(world_lead(w)->replica)->mvcc->revision, 1 + count);
    world_end(w);
}

enum fault { KILLED, FROZEN, CUT_OFF, TRANSFERS, FAULT_COUNT };

static void strike(struct node *leader, enum fault fault)
{
    struct world *w = leader->world;
    if (fault == KILLED)
        world_kill(w, leader->at);
    else if (fault == TRANSFERS)
        replica_transfer_leader(leader->replica, TOKEN_NONE, after(leader, 1)->id, w->now_ms);
    leader->frozen = fault == FROZEN;
    leader->cut = fault == CUT_OFF;
}

/* Calls are at every stage when the fault comes, and go on for as long as it matters. */
static void serve_through(unsigned count, enum fault fault, uint64_t seed)
{
    enum { ROUNDS = 120 };
    uint64_t puts[ROUNDS], reads[ROUNDS], renewals[ROUNDS / 10];
    struct world w;
    struct node *leader = begin(&w, count, seed, true);
    w.sockets_hold = true;
    w.delay_ms = w.log_delay_ms = 3;
    assert_int_equal(outcome(&w, node_grant(leader, 7, 100)), 0);
    for (unsigned i = 0; i < ROUNDS; i++) {
        struct node *survivor = after(leader, 1 + i % (count - 1));
        puts[i] = node_put(survivor, "a", "1");
        reads[i] = node_read(survivor);
        if (i % 10 == 0)
            renewals[i / 10] = node_ask(survivor, LEASE_KEEP_ALIVE, 7);
        world_run(&w, i < 40 ? 1 : 3);
        if (i == 20)
            strike(leader, fault);
    }
    for (unsigned i = 0; i < ROUNDS; i++) {
        assert_int_equal(outcome(&w, puts[i]), 0);
        assert_int_equal(outcome(&w, reads[i]), 0);
        assert_int_equal(outcome(&w, renewals[i / 10]), 0);
    }
    leader->frozen = leader->cut = false; /* and finds the first copies in its socket */
    end_with_puts(&w, ROUNDS);
}

static void survivors_serve_every_call_once(void **ctx)
{
    for (enum fault fault = 0; fault < FAULT_COUNT; fault++) {
        serve_through(3, fault, 1 + fault);
        serve_through(5, fault, 11 + fault);
    }
}

static void a_deposed_leader_sends_its_own_lost_writes_on_in_order(void **ctx)
{
    struct world w;
    struct node *old = begin(&w, 3, 2, false);
    old->cut = true;
    uint64_t first = node_put(old, "a", "1");
    world_run(&w, 5 * ELECTION_MS);
    uint64_t second = node_put(old, "a", "2");
    old->cut = false;
    assert_int_equal(world_await(&w, first, 1000)->result.revision, 2);
    assert_int_equal(world_await(&w, second, 1000)->result.revision, 3);
    end_with_puts(&w, 2);
}

static void a_write_lost_with_a_leader_of_etcd_fails_soon_and_is_not_repeated(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 3);
    for (unsigned i = 0; i < 3; i++) {
        w.nodes[i].is_older = true;
        world_boot(&w, i);
    }
    struct node *leader = world_lead(&w);
    uint64_t put = node_put(after(leader, 1), "a", "1");
    world_kill(&w, leader->at);
    assert_int_equal(world_await(&w, put, 10 * ELECTION_MS)->result.error.code,
                     ERR_TIMEOUT_DUE_TO_LEADER_FAIL_);
    end_with_puts(&w, 0);
}

static void a_write_whose_caller_has_given_up_is_not_sent(void **ctx)
{
    struct world w;
    struct node *follower = after(begin(&w, 3, 4, false), 1);
    follower->cut = true;
    world_run(&w, 3 * ELECTION_MS);
    uint64_t late = node_put_until(follower, "late", w.now_ms + 50);
    uint64_t timely = node_put_until(follower, "timely", w.now_ms + 4000);
    uint64_t canceled = node_put(follower, "canceled", "1");
    node_withdraw_last(follower);
    world_run(&w, 100);
    follower->cut = false;
    assert_int_equal(outcome(&w, late), ERR_CONTEXT_DEADLINE_);
    assert_int_equal(outcome(&w, canceled), ERR_CONTEXT_CANCELED_);
    assert_int_equal(outcome(&w, timely), 0);
    end_with_puts(&w, 1);
}

static void a_lost_write_whose_caller_has_given_up_is_not_repeated(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 5, true), *follower = after(leader, 1);
    leader->frozen = true;
    uint64_t late = node_put_until(follower, "late", w.now_ms + 20);
    uint64_t canceled = node_put(follower, "canceled", "1");
    world_run(&w, 5);
    node_withdraw_last(follower);
    assert_int_not_equal(outcome(&w, late), 0);
    assert_int_not_equal(outcome(&w, canceled), 0);
    end_with_puts(&w, 0);
}

static void a_change_of_members_whose_caller_has_given_up_is_not_sent(void **ctx)
{
    struct world w;
    struct node *follower = after(begin(&w, 3, 6, false), 1);
    follower->cut = true;
    world_run(&w, 3 * ELECTION_MS);
    const struct member_change change = {MEMBER_REMOVE, {.id = 99}};
    uint64_t token = node_change(follower, &change);
    replica_withdraw(follower->replica, (struct replica_withdrawal){.token = token}, w.now_ms);
    follower->cut = false;
    assert_int_equal(outcome(&w, token), ERR_CONTEXT_CANCELED_);
    world_end(&w);
}

/* The write and its cancellation have both lain in a socket, and are read one after the other. */
static void a_member_that_stood_still_waits_for_cancellations(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 11, true);
    for (unsigned i = 0; i < 2; i++) {
        struct node *n = after(leader, i);
        n->frozen = true;
        world_run(&w, ELECTION_MS / 2);
        n->frozen = false;
        uint64_t timely = node_put(n, "timely", "1"), canceled = node_put(n, "canceled", "1");
        world_run(&w, WORLD_TICK_MS / 2);
        node_withdraw_last(n);
        assert_int_equal(outcome(&w, canceled), ERR_CONTEXT_CANCELED_);
        assert_int_equal(world_await(&w, timely, ELECTION_MS / 2)->result.error.code, 0);
    }
    end_with_puts(&w, 2);
}

static void a_leader_that_stood_still_checks_each_write_by_its_own_deadline(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 7, true), *follower = after(leader, 1);
    w.sockets_hold = leader->frozen = true;
    uint64_t late = node_put_until(follower, "late", w.now_ms + 20);
    uint64_t timely = node_put_until(follower, "timely", w.now_ms + 4000); /* in one message */
    world_run(&w, ELECTION_MS / 2);
    leader->frozen = false;
    assert_int_equal(outcome(&w, timely), 0);
    assert_int_not_equal(outcome(&w, late), 0);
    end_with_puts(&w, 1);
}

static void a_leader_that_stood_still_for_long_takes_fresh_writes(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 8, false), *awake = after(leader, 1);
    struct node *frozen = after(leader, 2);
    w.sockets_hold = leader->frozen = frozen->frozen = true;
    uint64_t stale = node_put(awake, "stale", "1");
    world_run(&w, 11000);
    uint64_t waiting = node_put(awake, "waiting", "1"), fresh = node_put(frozen, "fresh", "1");
    leader->frozen = frozen->frozen = false;
    assert_int_equal(outcome(&w, waiting), 0);
    assert_int_equal(outcome(&w, fresh), 0);
    assert_int_not_equal(outcome(&w, stale), 0);
    end_with_puts(&w, 2);
}

static void decline_while_cut_off(struct node *n)
{
    struct world *w = n->world;
    n->cut = true;
    uint64_t sent = node_put(n, "sent", "1"), read = node_read(n);
    world_run(w, 5 * ELECTION_MS / 2);
    uint64_t unsent = node_put(n, "unsent", "1"), renewal = node_ask(n, LEASE_KEEP_ALIVE, 7);
    world_run(w, 2 * WORLD_TICK_MS);
    assert_null(world_answer(w, read));
    assert_null(world_answer(w, unsent));
    assert_false(replica_view_get(n->replica)->declines);
    world_run(w, ELECTION_MS / 2);
    assert_true(replica_view_get(n->replica)->declines);
    const uint64_t declined[] = {read,         unsent,
                                 renewal,      node_put(n, "new", "1"),
                                 node_read(n), node_ask(n, LEASE_TIME_LEFT, 7)};
    for (size_t i = 0; i < sizeof(declined) / sizeof(declined[0]); i++)
        assert_int_equal(world_await(w, declined[i], 2)->result.error.code, ERR_DECLINED_);
    assert_int_not_equal(outcome(w, sent), ERR_DECLINED_);
    n->cut = false;
    world_run(w, 3 * ELECTION_MS);
    assert_int_equal(outcome(w, node_put(n, "back", "1")), 0);
}

static void a_member_that_is_cut_off_declines_what_it_has_not_sent(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 9, true);
    decline_while_cut_off(after(leader, 1));
    decline_while_cut_off(world_lead(&w));
    end_with_puts(&w, 2);
}

static void a_member_that_stood_still_does_not_take_itself_for_cut_off(void **ctx)
{
    struct world w;
    struct node *follower = after(begin(&w, 3, 10, true), 1);
    follower->frozen = true;
    world_run(&w, 20 * ELECTION_MS);
    follower->frozen = false;
    assert_int_equal(outcome(&w, node_put(follower, "a", "1")), 0);
    end_with_puts(&w, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(survivors_serve_every_call_once),
        cmocka_unit_test(a_deposed_leader_sends_its_own_lost_writes_on_in_order),
        cmocka_unit_test(a_write_lost_with_a_leader_of_etcd_fails_soon_and_is_not_repeated),
        cmocka_unit_test(a_write_whose_caller_has_given_up_is_not_sent),
        cmocka_unit_test(a_lost_write_whose_caller_has_given_up_is_not_repeated),
        cmocka_unit_test(a_change_of_members_whose_caller_has_given_up_is_not_sent),
        cmocka_unit_test(a_member_that_stood_still_waits_for_cancellations),
        cmocka_unit_test(a_leader_that_stood_still_checks_each_write_by_its_own_deadline),
        cmocka_unit_test(a_leader_that_stood_still_for_long_takes_fresh_writes),
        cmocka_unit_test(a_member_that_is_cut_off_declines_what_it_has_not_sent),
        cmocka_unit_test(a_member_that_stood_still_does_not_take_itself_for_cut_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
