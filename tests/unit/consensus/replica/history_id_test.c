/* A leader draws a history's ID only if no member can have one (replica/own_history.h). This world
 * stores no history, so a member that restarts is like one that has run as etcd meanwhile. */
#include "world.h"

static void report_no_id(struct node *from, struct node *to)
{
    struct history reported = *replica_history(from->replica);
    reported.id = 0;
    assert_int_equal(replica_peer_history(to->replica, from->id, &reported), VERDICT_NONE);
}

/* Returns a leader that has missed the ID. Before its term, the others may have reported none. */
static struct node *lead_without_id(struct world *w, bool with_old_reports)
{
    struct node *old = world_lead(w), *next = &w->nodes[(old->at + 1) % 3];
    world_await(w, node_put(old, "key", "value"), 1000);
    world_run(w, 5000);
    world_kill(w, next->at);
    world_boot(w, next->at);
    world_run(w, 500);
    assert_int_equal(replica_history(next->replica)->id, 0);
    for (unsigned i = 1; with_old_reports && i < 3; i++)
        report_no_id(&w->nodes[(next->at + i) % 3], next);
    replica_transfer_leader(old->replica, 1, next->id, w->now_ms);
    world_run(w, 1000);
    assert_ptr_equal(world_lead(w), next);
    return next;
}

static void no_second_id_is_drawn(bool with_old_reports)
{
    struct world w;
    world_begin(&w, 3, 1);
    world_boot_all(&w);
    struct node *leader = lead_without_id(&w, with_old_reports);
    assert_int_equal(replica_history(leader->replica)->id, 0);
    for (unsigned i = 1; i < 3; i++)
        report_no_id(&w.nodes[(leader->at + i) % 3], leader);
    world_run(&w, 1000);
    assert_int_not_equal(replica_history(leader->replica)->id, 0);
    world_end(&w);
}

static void a_restarted_leader_awaits_the_others_reports(void **ctx)
{
    no_second_id_is_drawn(false);
}

static void reports_of_an_earlier_term_do_not_count(void **ctx)
{
    no_second_id_is_drawn(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restarted_leader_awaits_the_others_reports),
        cmocka_unit_test(reports_of_an_earlier_term_do_not_count)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
