/* A member that steps back: when it is asked to, when it stops, and when its disk stalls or fills.
 */
#include "world.h"

static void a_stalled_disk_hands_leadership_over(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 12);
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    world_run(&w, 1000);
    leader->hold_log = true;
    uint64_t token = node_put(leader, "a", "1");
    uint64_t from = w.now_ms;
    struct node *next = leader;
    while (next == leader || !next) {
        world_step(&w);
        assert_true(w.now_ms - from < 2000);
        next = world_leader(&w);
    }
    assert_true(replica_view_get(leader->replica)->disk_stalled);
    /* The others had it on their disks: it stands, and the stalled one hears of it later. */
    assert_int_equal(world_await(&w, node_put(next, "b", "1"), 500)->result.error.code, 0);
    leader->hold_log = false;
    assert_int_equal(world_await(&w, token, 2000)->result.error.code, 0);
    world_run(&w, 100);
    assert_false(replica_view_get(leader->replica)->disk_stalled);
    world_end(&w);
}

static void who_cannot_send_its_state_hands_leadership_over(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 17);
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    world_run(&w, 1000);
    struct node *next = &w.nodes[(leader->at + 1) % 3];
    replica_peer_report(leader->replica, next->id, PEER_STATE_UNREADABLE,
                        (struct cluster_version){0, 0}, w.now_ms);
    uint64_t from = w.now_ms;
    for (next = leader; next == leader || !next; next = world_leader(&w)) {
        world_step(&w);
        assert_true(w.now_ms - from < 2000);
    }
    /* Alone with a majority that needs it, it still leads. */
    world_kill(&w, next->at);
    assert_int_equal(world_await(&w, node_put(world_lead(&w), "a", "1"), 500)->result.error.code,
                     0);
    world_end(&w);
}

static void stopping_hands_leadership_over_and_refuses_new_work(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 13);
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    uint64_t before = node_put(leader, "a", "1");
    replica_stop(leader->replica, w.now_ms);
    uint64_t after = node_put(leader, "a", "2");
    uint64_t read = node_read(leader);
    uint64_t from = w.now_ms;
    while (!leader->stopped) {
        world_step(&w);
        assert_true(w.now_ms - from < 600);
    }
    assert_int_equal(world_await(&w, after, 0)->result.error.code, ERR_DECLINED_);
    assert_int_equal(world_await(&w, read, 0)->result.error.code, ERR_DECLINED_);
    assert_non_null(world_answer(&w, before));
    assert_ptr_not_equal(world_leader(&w), leader);
    assert_non_null(world_leader(&w));
    world_end(&w);
}

static void a_lone_member_stops_at_once(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 1, 14);
    world_boot_all(&w);
    struct node *n = world_lead(&w);
    replica_stop(n->replica, w.now_ms);
    world_step(&w);
    assert_true(n->stopped);
    world_end(&w);
}

static void leadership_moves_although_syncs_outlast_an_election_timeout(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 15);
    world_boot_all(&w);
    struct node *leader = world_lead(&w), *other = &w.nodes[(leader->at + 1) % 3];
    for (unsigned i = 0; i < w.count; i++)
        w.nodes[i].sync_ms = WORLD_TICK_MS * WORLD_ELECTION * 3 / 2;
    for (unsigned i = 0; i < 5 * WORLD_ELECTION; i++) {
        (void)node_put(leader, "a", "1");
        world_run(&w, WORLD_TICK_MS);
    }
    uint64_t token = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(leader->replica, token, other->id, w.now_ms);
    assert_int_equal(world_await(&w, token, 10000)->result.error.code, 0);
    world_end(&w);
}

static void a_move_to_a_dead_member_does_not_hold_writes_to_its_end(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 15);
    world_boot_all(&w);
    struct node *leader = world_lead(&w), *other = &w.nodes[(leader->at + 1) % 3];
    world_run(&w, 1000);
    world_kill(&w, other->at);
    uint64_t token = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(leader->replica, token, other->id, w.now_ms);
    assert_int_equal(world_await(&w, node_put(leader, "a", "1"), 10000)->result.error.code, 0);
    assert_null(world_answer(&w, token));
    assert_int_equal(world_await(&w, token, 10000)->result.error.code,
                     ERR_TIMEOUT_LEADER_TRANSFER_);
    world_end(&w);
}

static void leadership_moves_when_asked(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 15);
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    struct node *other = &w.nodes[(leader->at + 1) % 3];
    uint64_t token = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(other->replica, token, other->id, w.now_ms);
    assert_int_equal(world_await(&w, token, 100)->result.error.code, ERR_NOT_LEADER_);
    token = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(leader->replica, token, 42, w.now_ms);
    assert_int_equal(world_await(&w, token, 100)->result.error.code, ERR_BAD_LEADER_TRANSFEREE_);
    token = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(leader->replica, token, other->id, w.now_ms);
    assert_int_equal(world_await(&w, token, 500)->result.error.code, 0);
    assert_ptr_equal(world_lead(&w), other);
    world_end(&w);
}

/* A member does not campaign while it has such a change to apply. */
static void leadership_moves_beside_a_change_of_members(void **ctx)
{
    struct world w;
    world_begin_joining(&w, 4, 1, 15);
    w.lenient = w.sockets_hold = true;
    w.way_ms = 3;
    w.delay_ms = w.log_delay_ms = 0;
    for (unsigned i = 0; i < 3; i++)
        world_boot(&w, i);
    struct node *leader = world_lead(&w);
    struct node *heir = &w.nodes[(leader->at + 1) % 3];
    world_run(&w, 200);
    assert_int_equal(world_await(&w, node_add_member(leader, 3, true), 100)->result.error.code, 0);
    heir->frozen = true; /* so it reads of the commit and of the handover at once */
    uint64_t move = token_make(0, ++w.next_slot, 3);
    replica_transfer_leader(leader->replica, move, heir->id, w.now_ms);
    world_run(&w, 10);
    heir->frozen = false;
    assert_int_equal(world_await(&w, move, 6000)->result.error.code, 0);
    world_end(&w);
}

static int put_through(struct world *w, struct node *n, const char *value)
{
    return world_await(w, node_put(n, "a", value), 2000)->result.error.code;
}

static void a_stopping_leader_chooses_again_if_its_heir_dies(void **ctx)
{
    for (unsigned dies = 1; dies < 3; dies++) {
        struct world w;
        world_begin(&w, 3, 22);
        w.heartbeat_ms = 100;
        world_boot_all(&w);
        struct node *leader = world_lead(&w);
        world_run(&w, 1000);
        replica_stop(leader->replica, w.now_ms);
        world_run(&w, 1);
        world_kill(&w, (leader->at + dies) % 3);
        world_run(&w, 100);
        assert_true(leader->stopped);
        assert_ptr_equal(world_leader(&w), &w.nodes[(leader->at + 3 - dies) % 3]);
        world_end(&w);
    }
}

static void who_has_no_space_steps_back_and_the_others_go_on(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 21);
    world_boot_all(&w);
    struct node *full = world_lead(&w);
    world_run(&w, 1000);
    full->disk_full = true;
    assert_int_equal(put_through(&w, full, "1"), 0);
    world_run(&w, 1000);
    struct node *leader = world_lead(&w);
    assert_ptr_not_equal(leader, full);
    uint64_t log_end = full->disk.entry_count;
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(put_through(&w, leader, "2"), 0);
    assert_true(full->disk.entry_count <= log_end + 1);
    assert_int_equal(replica_view_get(leader->replica)->alarms->count, 0);
    /* Whoever asks it is told at once to ask another. */
    uint64_t put = node_put(full, "a", "3"), read = node_read(full);
    assert_int_equal(world_await(&w, put, 2)->result.error.code, ERR_DECLINED_);
    assert_int_equal(world_await(&w, read, 2)->result.error.code, ERR_DECLINED_);
    full->disk_full = false;
    world_run(&w, 1000);
    assert_int_equal(put_through(&w, full, "4"), 0);
    assert_int_equal(node_applied(full), node_applied(leader));
    world_end(&w);
}

static void without_space_on_a_majority_writes_are_refused_until_there_is(void **ctx)
{
    (void)ctx;
    for (unsigned dies = 0; dies < 2; dies++) {
        struct world w;
        world_begin(&w, 3, 24 + dies);
        world_boot_all(&w);
        struct node *leader = world_lead(&w);
        struct node *full[] = {&w.nodes[(leader->at + 1) % 3], &w.nodes[(leader->at + 2) % 3]};
        world_run(&w, 1000);
        full[0]->disk_full = full[1]->disk_full = true;
        assert_int_equal(put_through(&w, leader, "1"), 0);
        world_run(&w, 500);
        assert_int_equal(put_through(&w, leader, "2"), ERR_NO_SPACE_);
        const struct alarms *alarms = replica_view_get(leader->replica)->alarms;
        assert_int_equal(alarms->count, 2);
        assert_int_equal(alarms->items[0].type, ALARM_NOSPACE);
        if (dies) /* its alarm ends without it */
            world_kill(&w, full[0]->at);
        full[1]->disk_full = false;
        world_run(&w, 10000);
        assert_int_equal(put_through(&w, leader, "3"), 0);
        assert_int_equal(replica_view_get(leader->replica)->alarms->count, 0);
        world_end(&w);
    }
}

static void alone_without_space_a_member_refuses_writes_until_there_is(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 1, 27);
    world_boot_all(&w);
    struct node *n = world_lead(&w);
    n->disk_full = true;
    world_run(&w, 100);
    assert_int_equal(put_through(&w, n, "1"), ERR_NO_SPACE_);
    n->disk_full = false;
    world_run(&w, 500);
    assert_int_equal(put_through(&w, n, "2"), 0);
    world_end(&w);
}

/* Only its log has what was agreed on last: it leads though it has no space. */
static void who_alone_can_lead_does_so_without_space(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 3, 26);
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    struct node *full = &w.nodes[(leader->at + 1) % 3], *late = &w.nodes[(leader->at + 2) % 3];
    world_run(&w, 1000);
    late->cut = true;
    assert_int_equal(put_through(&w, leader, "1"), 0);
    full->disk_full = true;
    world_run(&w, 50);
    world_kill(&w, leader->at);
    late->cut = false;
    assert_ptr_equal(world_lead(&w), full);
    world_end(&w);
}

static void a_member_without_space_delays_no_new_store_for_another(void **ctx)
{
    (void)ctx;
    struct world w;
    world_begin(&w, 5, 19);
    w.snapshot_entries = 1000;
    world_boot_all(&w);
    struct node *leader = world_lead(&w);
    struct node *full = &w.nodes[(leader->at + 1) % 5], *damaged = &w.nodes[(leader->at + 2) % 5];
    full->disk_full = true;
    world_run(&w, 1000);
    assert_int_equal(put_through(&w, leader, "1"), 0);
    replica_peer_report(leader->replica, full->id, PEER_UNREACHABLE, (struct cluster_version){0, 0},
                        w.now_ms);
    world_run(&w, 1000);
    node_hears_of_files(leader, damaged, FILES_WANT_STORE);
    world_run(&w, 2000);
    assert_int_equal(damaged->installs, 1);
    world_end(&w);
}

static struct node *begin_beside_a_damaged_member(struct world *w, struct node **ret_other)
{
    world_begin(w, 3, 20);
    w->snapshot_entries = 1000;
    world_boot_all(w);
    struct node *leader = world_lead(w);
    *ret_other = &w->nodes[(leader->at + 1) % 3];
    return leader;
}

static void writes_go_on_while_a_new_store_must_wait(struct world *w, struct node *leader)
{
    struct node *damaged = &w->nodes[(leader->at + 2) % 3];
    world_run(w, 1000);
    node_hears_of_files(leader, damaged, FILES_WANT_STORE);
    world_run(w, 200);
    const struct answer *answer = world_await(w, node_put(leader, "k", "v"), 2000);
    assert_true(err_ok(answer->result.error));
    assert_int_equal(damaged->installs, 0);
    world_end(w);
}

static void a_new_store_stops_no_writes_beside_a_full_disk(void **ctx)
{
    struct world w;
    struct node *other, *leader = begin_beside_a_damaged_member(&w, &other);
    other->disk_full = true;
    writes_go_on_while_a_new_store_must_wait(&w, leader);
}

static void a_new_store_stops_no_writes_beside_a_hung_disk(void **ctx)
{
    struct world w;
    struct node *other, *leader = begin_beside_a_damaged_member(&w, &other);
    other->hold_log = true;
    writes_go_on_while_a_new_store_must_wait(&w, leader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_disk_hands_leadership_over),
        cmocka_unit_test(who_cannot_send_its_state_hands_leadership_over),
        cmocka_unit_test(stopping_hands_leadership_over_and_refuses_new_work),
        cmocka_unit_test(a_lone_member_stops_at_once),
        cmocka_unit_test(leadership_moves_although_syncs_outlast_an_election_timeout),
        cmocka_unit_test(a_move_to_a_dead_member_does_not_hold_writes_to_its_end),
        cmocka_unit_test(leadership_moves_when_asked),
        cmocka_unit_test(leadership_moves_beside_a_change_of_members),
        cmocka_unit_test(a_stopping_leader_chooses_again_if_its_heir_dies),
        cmocka_unit_test(who_has_no_space_steps_back_and_the_others_go_on),
        cmocka_unit_test(without_space_on_a_majority_writes_are_refused_until_there_is),
        cmocka_unit_test(alone_without_space_a_member_refuses_writes_until_there_is),
        cmocka_unit_test(who_alone_can_lead_does_so_without_space),
        cmocka_unit_test(a_member_without_space_delays_no_new_store_for_another),
        cmocka_unit_test(a_new_store_stops_no_writes_beside_a_full_disk),
        cmocka_unit_test(a_new_store_stops_no_writes_beside_a_hung_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
