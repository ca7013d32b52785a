/* What single messages prove about a rollback (replica/rollback.h). */
#include "world.h"

/* In later terms the histories keep members apart, and this world does not compare them. */
#define WITHIN_TERM_MS 80

struct pair {
    struct node *leader, *follower;
    struct raft_entry last; /* of both logs */
};

static struct pair begin(struct world *w)
{
    world_begin(w, 3, 1);
    world_boot_all(w);
    struct node *leader = world_lead(w);
    world_run(w, 500);
    world_await(w, node_put(leader, "key", "value"), 1000);
    world_run(w, 100);
    return (struct pair){leader, &w->nodes[(leader->at + 1) % 3],
                         leader->disk.entries[leader->disk.entry_count - 1]};
}

static enum replica_verdict send_entry(const struct pair *p, struct raft_entry entry)
{
    const struct raft_message append = {.type = RAFT_MSG_APP,
                                        .from = p->leader->id,
                                        .to = p->follower->id,
                                        .term = entry.term,
                                        .index = entry.index - 1,
                                        .log_term = entry.term,
                                        .entries = &entry,
                                        .entry_count = 1};
    return replica_step(p->follower->replica, &append, p->follower->world->now_ms);
}

static void a_leader_that_reuses_an_index_confirms_no_more_reads(void **ctx)
{
    struct world w;
    struct pair p = begin(&w);
    assert_int_equal(send_entry(&p, p.last), VERDICT_NONE);
    assert_true(err_ok(world_await(&w, node_read(p.follower), WITHIN_TERM_MS)->result.error));
    p.last.data = BYTES_LIT("other");
    assert_int_equal(send_entry(&p, p.last), VERDICT_OTHER_HISTORY);
    assert_true(replica_sees_split_brain(p.follower->replica));
    uint64_t read = node_read(p.follower);
    world_run(&w, WITHIN_TERM_MS);
    assert_null(world_answer(&w, read));
    world_end(&w);
}

/* The copy is long enough, but ends in an entry that a later leader has replaced. */
static void a_forgotten_term_commits_no_old_entry(void **ctx)
{
    struct world w;
    struct replica_status status;
    struct pair p = begin(&w);
    const struct raft_entry replaced = {.term = p.last.term, .index = p.last.index + 1};
    const struct raft_message heartbeat = {.type = RAFT_MSG_HEARTBEAT,
                                           .from = p.leader->id,
                                           .to = p.follower->id,
                                           .term = replaced.term + 1,
                                           .commit = replaced.index};
    assert_int_equal(send_entry(&p, replaced), VERDICT_NONE);
    assert_int_equal(replica_step(p.follower->replica, &heartbeat, w.now_ms), VERDICT_ROLLED_BACK);
    assert_int_equal(replica_step(p.follower->replica, &heartbeat, w.now_ms), VERDICT_NONE);
    replica_status_get(p.follower->replica, &status);
    assert_int_equal(status.commit_index, p.last.index);
    world_end(&w);
}

static void a_member_that_has_heard_the_other_side_serves_its_copy(void **ctx)
{
    struct world w;
    struct pair p = begin(&w);
    world_kill(&w, p.follower->at);
    world_boot(&w, p.follower->at);
    p.follower->cut = true;
    assert_int_equal(send_entry(&p, p.last), VERDICT_NONE);
    world_run(&w, 3 * WORLD_ELECTION * WORLD_TICK_MS);
    assert_false(replica_view_get(p.follower->replica)->is_stranded);
    struct history other = *replica_history(p.leader->replica);
    other.newest = entry_digest_of(p.last.index, p.last.term, BYTES_LIT("other"));
    assert_int_equal(replica_peer_history(p.follower->replica, p.leader->id, &other),
                     VERDICT_OTHER_HISTORY);
    world_run(&w, WORLD_TICK_MS);
    assert_true(replica_view_get(p.follower->replica)->is_stranded);
    world_end(&w);
}

static void an_heir_that_has_heard_no_heartbeat_takes_over(void **ctx)
{
    struct world w;
    struct pair p = begin(&w);
    world_kill(&w, p.follower->at);
    world_boot(&w, p.follower->at);
    p.follower->cut = true;
    world_run(&w, 3 * WORLD_ELECTION * WORLD_TICK_MS);
    p.follower->cut = false;
    const struct raft_message order = {.type = RAFT_MSG_TIMEOUT_NOW,
                                       .from = p.leader->id,
                                       .to = p.follower->id,
                                       .term = p.last.term};
    assert_int_equal(replica_step(p.follower->replica, &order, w.now_ms), VERDICT_NONE);
    world_run(&w, 500);
    assert_ptr_equal(world_lead(&w), p.follower);
    world_end(&w);
}

/* Until the next regular probe, a member of another history could win an election. */
static void a_new_history_is_reported_within_a_tick(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 1);
    w.way_ms = WORLD_TICK_MS;
    world_boot_all(&w);
    const struct history *history = replica_history(w.nodes[0].replica);
    for (unsigned ms = 0; !history->id; ms++) {
        assert_true(ms < 10000);
        world_step(&w);
    }
    world_run(&w, WORLD_TICK_MS);
    assert_int_equal(w.nodes[0].probed_history_id, history->id);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_reuses_an_index_confirms_no_more_reads),
        cmocka_unit_test(a_member_that_has_heard_the_other_side_serves_its_copy),
        cmocka_unit_test(an_heir_that_has_heard_no_heartbeat_takes_over),
        cmocka_unit_test(a_new_history_is_reported_within_a_tick),
        cmocka_unit_test(a_forgotten_term_commits_no_old_entry)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
