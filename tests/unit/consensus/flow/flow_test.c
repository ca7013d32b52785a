#include "model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

enum { POD_BYTES = 50000, MODEST = MODEL_MEMBERS };

/* Large writes at so many members. At the first, small ones share their connection. */
static void offer(struct model *m, unsigned members, unsigned kb_per_s)
{
    for (unsigned i = 0; i < members; i++) {
        m->clients[i].bytes = POD_BYTES;
        m->clients[i].per_s = kb_per_s * 1000 / POD_BYTES / members;
    }
    m->clients[MODEST].bytes = 500;
    m->clients[MODEST].per_s = 10;
}

static unsigned failures(const struct client *client)
{
    return client->outcome.late + client->outcome.refused;
}

static void finish_without_failure(struct model *m)
{
    model_finish(m);
    for (unsigned i = 0; i < MODEL_CLIENTS; i++)
        assert_int_equal(failures(&m->clients[i]), 0);
}

static void overload(struct model *m, unsigned members)
{
    m->kb_per_s = 10000;
    offer(m, members, 2 * m->kb_per_s);
    model_run(m, 25000);
    assert_int_equal(failures(&m->clients[MODEST]), 0);
    model_forget_outcomes(m);
}

/* Returns the time of the slowest modest write. */
static uint64_t check_overload(unsigned members_max)
{
    uint64_t longest_ms = 0;
    for (unsigned members = 1; members <= members_max; members++) {
        struct model m;
        model_init(&m, members);
        m.clients[MODEST + 1] = (struct client){.connection = 1, .bytes = POD_BYTES, .per_s = 2};
        overload(&m, members);
        model_run(&m, 20000);
        unsigned good = 0, refused = 0;
        for (unsigned i = 0; i < members; i++) {
            good += m.clients[i].outcome.good;
            assert_int_equal(m.clients[i].outcome.late, 0);
            refused += m.clients[i].outcome.refused;
        }
        assert_true(refused > 0);
        assert_true(good * (POD_BYTES / 1000) / 20 > m.kb_per_s * 9 / 10);
        for (unsigned i = MODEST; i <= MODEST + 1; i++) {
            assert_int_equal(failures(&m.clients[i]), 0);
            longest_ms = MAX(longest_ms, m.clients[i].outcome.longest_ms);
        }
        model_finish(&m);
    }
    return longest_ms;
}

static void overload_hurts_its_sender_and_wastes_no_work(void **ctx)
{
    assert_in_range(check_overload(1), 1, 1749);
}

static void modest_writes_take_2_s_at_several_overloaded_members(void **ctx)
{
    assert_in_range(check_overload(MODEL_MEMBERS), 1, 2100);
}

/* Their shares swing, so a member often has more in flight than its window allows by then. */
static void a_modest_write_is_not_held_at_several_overloaded_members(void **ctx)
{
    const uint64_t pipeline_ms = (16 << 20) / 10000;
    assert_in_range(check_overload(MODEL_MEMBERS), 1, pipeline_ms * 4 / 3);
}

static void refusals_end_with_the_overload_even_if_syncs_are_slow_by_then(void **ctx)
{
    for (unsigned sync_ms = 2; sync_ms < 1000; sync_ms += 200) {
        struct model m;
        model_init(&m, sync_ms);
        overload(&m, 1);
        m.sync_ms = sync_ms;
        offer(&m, 1, 2000);
        model_run(&m, 30000);
        model_forget_outcomes(&m);
        model_run(&m, 10000);
        finish_without_failure(&m);
    }
}

static void refusals_end_after_a_long_overload_on_slow_syncs(void **ctx)
{
    for (unsigned i = 0; i < 6; i++) {
        unsigned members = i % 2 ? MODEL_MEMBERS : 1;
        struct model m;
        model_init(&m, i);
        overload(&m, members);
        m.sync_ms = 100 + i / 2 * 100;
        model_run(&m, 60000);
        offer(&m, members, m.kb_per_s * 2 / 5);
        model_run(&m, 30000);
        model_forget_outcomes(&m);
        model_run(&m, 10000);
        finish_without_failure(&m);
    }
}

/* Returns the time of the slowest modest write. */
static uint64_t check_narrow_links(void)
{
    uint64_t longest_ms = 0;
    for (unsigned link_ms = 10; link_ms <= 140; link_ms += 65) {
        struct model m;
        model_init(&m, link_ms);
        m.kb_per_s = 4000;
        m.batch_bytes = POD_BYTES;
        m.link_ms = link_ms;
        m.clients[0] = (struct client){.bytes = 200000, .per_s = 40};
        m.clients[MODEST] = (struct client){.connection = 1, .bytes = 10000, .per_s = 10};
        model_run(&m, 30000);
        model_forget_outcomes(&m);
        model_run(&m, 30000);
        assert_true(flow_is_overloaded(&m.flows[0], m.now_ms));
        assert_true(m.clients[0].outcome.good * 200 / 30 > m.kb_per_s * 8 / 10);
        assert_int_equal(failures(&m.clients[MODEST]), 0);
        longest_ms = MAX(longest_ms, m.clients[MODEST].outcome.longest_ms);
        m.clients[0].per_s = 12;
        model_run(&m, 20000);
        assert_false(flow_is_overloaded(&m.flows[0], m.now_ms));
        model_finish(&m);
    }
    return longest_ms;
}

static void narrow_links_stay_busy_under_overload(void **ctx)
{
    assert_in_range(check_narrow_links(), 1, 4600);
}

static void a_bulk_writers_longer_deadline_keeps_no_modest_write_out(void **ctx)
{
    for (unsigned kb_per_s = 2000; kb_per_s <= 3500; kb_per_s += 500) {
        struct model m;
        model_init(&m, kb_per_s);
        m.kb_per_s = kb_per_s;
        m.batch_bytes = 500000;
        m.clients[0] =
            (struct client){.bytes = 500000, .callers = 40, .timeout_ms = MODEL_TIMEOUT_MS};
        m.clients[MODEST] = (struct client){.connection = 1, .bytes = 500, .per_s = 10};
        model_run(&m, 30000);
        model_forget_outcomes(&m);
        model_run(&m, 30000);
        assert_int_equal(failures(&m.clients[MODEST]), 0);
        assert_true(m.clients[0].outcome.good * 500 / 30 > kb_per_s * 9 / 10);
        model_finish(&m);
    }
}

static void patient_writes_of_over_4_s_recover_from_a_stall(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.link_ms = 4500;
    m.clients[0] = (struct client){.bytes = 100000, .per_s = 15, .timeout_ms = MODEL_TIMEOUT_MS};
    m.clients[MODEST] = (struct client){.connection = 1, .bytes = 500, .per_s = 2};
    model_run(&m, 20000);
    m.synced_ms = m.now_ms + 8000;
    model_run(&m, 60000);
    model_forget_outcomes(&m);
    model_run(&m, 30000);
    finish_without_failure(&m);
}

static void very_narrow_links_stay_busy_with_several_overloaded_members(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.kb_per_s = 1000;
    m.batch_bytes = POD_BYTES;
    m.link_ms = 70;
    offer(&m, 2, 2 * m.kb_per_s);
    model_run(&m, 30000);
    model_forget_outcomes(&m);
    model_run(&m, 60000);
    unsigned good = m.clients[0].outcome.good + m.clients[1].outcome.good;
    assert_true(good * (POD_BYTES / 1000) / 60 > m.kb_per_s * 8 / 10);
    model_finish(&m);
}

/* The member forgets a write at its own timeout, so the window learns nothing from a later answer.
 */
static void writes_that_leave_at_their_last_moment_do_not_keep_the_window_small(void **ctx)
{
    for (unsigned link_ms = 300; link_ms <= 2700; link_ms += 600) {
        struct model m;
        model_init(&m, link_ms);
        m.kb_per_s = 500;
        m.batch_bytes = POD_BYTES;
        m.clients[0] =
            (struct client){.bytes = 10000, .per_s = 300, .timeout_ms = MODEL_TIMEOUT_MS};
        model_run(&m, 30000);
        m.kb_per_s = 50000;
        m.link_ms = link_ms;
        model_run(&m, 20000);
        model_forget_outcomes(&m);
        model_run(&m, 20000);
        finish_without_failure(&m);
    }
}

static void an_impatient_client_proves_no_overload(void **ctx)
{
    for (unsigned sync_ms = 200; sync_ms <= 500; sync_ms += 100) {
        struct model m;
        model_init(&m, 1);
        m.kb_per_s = 20000;
        m.clients[0] = (struct client){.bytes = POD_BYTES, .per_s = 60};
        m.clients[1] = (struct client){
            .connection = 1, .bytes = POD_BYTES, .callers = 100, .timeout_ms = sync_ms};
        model_run(&m, 2000);
        m.sync_ms = sync_ms;
        model_run(&m, 20000);
        model_finish(&m);
        assert_int_equal(failures(&m.clients[0]), 0);
    }
}

static void an_overloading_connection_keeps_credit_for_its_small_calls(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.clients[0].crowd = (48 << 20) / POD_BYTES;
    overload(&m, 1);
    assert_in_range(m.clients[0].open, 1, m.clients[0].crowd);
    model_finish(&m);
}

static void connections_get_equal_bytes(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    flow_set_store_backlog(&m.flows[0], 1 << 20, 1 << 20);
    m.clients[0] = (struct client){.connection = 0, .bytes = 10000, .callers = 200};
    m.clients[1] = (struct client){.connection = 1, .bytes = 200000, .callers = 50};
    model_run(&m, 5000);
    assert_in_range(m.clients[0].outcome.good / m.clients[1].outcome.good, 18, 22);
    finish_without_failure(&m);
}

static void many_connections_starve_no_large_write_and_no_busy_connection(void **ctx)
{
    const struct client victims[] = {{.bytes = 1000000, .callers = 1},
                                     {.bytes = 10000, .callers = 100}};
    for (unsigned i = 0; i < 4; i++) {
        struct model m;
        model_init(&m, 1);
        m.kb_per_s = 20000;
        m.clients[0] = (struct client){.bytes = 10000, .callers = 500, .spreads = true};
        m.clients[1] = victims[i % 2];
        flow_set_store_backlog(&m.flows[0], i < 2 ? 0 : 1 << 20, 1 << 20);
        model_run(&m, 8000);
        finish_without_failure(&m);
    }
}

static unsigned failures_beside_small_writes(size_t batch_bytes)
{
    struct model m;
    model_init(&m, 1);
    m.kb_per_s = 2000;
    m.batch_bytes = batch_bytes;
    m.clients[0] = (struct client){.connection = 0, .bytes = 2000, .per_s = 2000};
    m.clients[1] = (struct client){.connection = 1, .bytes = POD_BYTES, .per_s = 2};
    m.clients[2] = (struct client){.connection = 2, .bytes = 500, .per_s = 10};
    model_run(&m, 25000);
    model_forget_outcomes(&m);
    model_run(&m, 10000);
    unsigned count = failures(&m.clients[1]) + failures(&m.clients[2]);
    model_finish(&m);
    return count;
}

static void a_flood_of_small_writes_starves_no_large_one(void **ctx)
{
    assert_int_equal(failures_beside_small_writes(POD_BYTES), 0);
}

static void some_modest_writes_pass_if_one_sync_of_the_window_outlasts_it(void **ctx)
{
    assert_in_range(failures_beside_small_writes(0), 0, 120 * 2 / 3); /* of 120 */
}

static void the_limit_ends_8_s_after_the_last_late_write(void **ctx)
{
    struct flow_window window = {0};
    const size_t full_bytes = flow_window_bytes(&window, 0);
    const struct flow_write late = {.due_ms = 5000, .flight_bytes = 1 << 20};
    flow_window_measure(&window, &late, late.due_ms);
    assert_in_range(flow_window_bytes(&window, late.due_ms + 7999), 1, late.flight_bytes);
    assert_int_equal(flow_window_bytes(&window, late.due_ms + 8000), full_bytes);
}

static void syncs_that_suddenly_become_slow_or_uneven_fail_no_write(void **ctx)
{
    for (unsigned seed = 0; seed < 24; seed++) {
        struct model m;
        model_init(&m, seed);
        m.is_etcd[2] = true;
        offer(&m, 1 + seed % 3, 5000);
        model_run(&m, 3000);
        m.stall_ms = 150 << seed % 4;
        m.stall_percent = seed < 12 ? 100 : 30;
        model_run(&m, 20000);
        finish_without_failure(&m);
    }
}

static void syncs_that_gradually_become_slow_fail_no_write(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    offer(&m, MODEL_MEMBERS, 5000);
    while (m.sync_ms < 1200) {
        m.sync_ms += 60;
        model_run(&m, 100);
    }
    model_run(&m, 10000);
    finish_without_failure(&m);
}

static void an_outage_is_not_taken_for_overload(void **ctx)
{
    for (unsigned outage_ms = 6000; outage_ms <= 15000; outage_ms += 3000) {
        struct model m;
        model_init(&m, 1);
        m.sync_ms = 400;
        offer(&m, 1, 5000);
        model_run(&m, 3000);
        m.synced_ms += outage_ms;
        model_run(&m, outage_ms + 3000);
        model_forget_outcomes(&m);
        model_run(&m, 10000);
        finish_without_failure(&m);
    }
}

/* Flights are then so short that hardly a write is answered late. */
static void overload_is_noticed_behind_a_slow_store(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.clients[0] = (struct client){.bytes = 4 * POD_BYTES, .per_s = 700};
    m.cancel_early_ms = 10;
    flow_set_store_backlog(&m.flows[0], 1 << 20, 1 << 20);
    model_run(&m, 15000);
    model_forget_outcomes(&m);
    model_run(&m, 2000);
    assert_int_equal(m.clients[0].outcome.late, 0);
    assert_true(m.clients[0].outcome.good > 450);
    model_finish(&m);
}

static void a_burst_after_idleness_is_served(void **ctx)
{
    for (unsigned sync_ms = 2; sync_ms < 1300; sync_ms += 100) {
        struct model m;
        model_init(&m, 1);
        m.sync_ms = sync_ms;
        model_run(&m, 3000);
        m.clients[0] = (struct client){.bytes = POD_BYTES, .burst = 600};
        m.clients[0].timeout_ms = 2 * sync_ms + 300;
        finish_without_failure(&m);
    }
}

static void a_burst_that_takes_nearly_its_deadline_is_served(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.kb_per_s = 10000;
    m.clients[0] = (struct client){.bytes = POD_BYTES, .burst = 960};
    finish_without_failure(&m);
}

static void long_links_add_no_queue(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.link_ms = 140;
    offer(&m, 1, 20000);
    model_run(&m, 5000);
    model_forget_outcomes(&m);
    model_run(&m, 10000);
    assert_in_range(m.clients[0].outcome.longest_ms, 140, 150);
    finish_without_failure(&m);
}

static void links_that_become_long_under_load_add_no_queue(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    offer(&m, 1, 30000);
    model_run(&m, 3000);
    m.link_ms = 70;
    model_run(&m, 5000);
    model_forget_outcomes(&m);
    model_run(&m, 5000);
    assert_in_range(m.clients[0].outcome.longest_ms, 70, 100);
    finish_without_failure(&m);
}

static void lost_writes_do_not_keep_the_window_shut(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    overload(&m, 1);
    m.loses = true;
    model_run(&m, 500);
    m.loses = false;
    m.clients[MODEST].per_s = 0;
    model_forget_outcomes(&m);
    model_run(&m, 2000);
    assert_true(m.clients[0].outcome.good > 10);
    model_finish(&m);
}

static void no_write_overtakes_the_members_own_or_one_that_was_put_back(void **ctx)
{
    struct flow flow;
    struct flow_write large = {.bytes = 1 << 30}, own = {.bytes = 1 << 20, .is_own = true};
    struct flow_write first = {.bytes = 1}, second = {.bytes = 1};
    flow_init(&flow);
    flow_add(&flow, &large);
    flow_sent(&flow, flow_next(&flow, 1), 1);
    flow_add(&flow, &own);
    flow_add(&flow, &second);
    assert_ptr_equal(flow_next(&flow, 1), &own);
    flow_put_back(&flow, &first);
    struct flow_write *order[] = {&own, &first, &second};
    for (unsigned i = 0; i < 3; i++) {
        assert_ptr_equal(flow_next(&flow, 1), order[i]);
        flow_sent(&flow, order[i], 1);
    }
    flow_set_term(&flow, 2);
    flow_done(&flow);
}

static void a_short_deadline_among_separate_bursts_refuses_nobody(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.clients[0] = (struct client){.bytes = 1000000, .crowd = 48};
    m.clients[1] = (struct client){.bytes = 1000000, .timeout_ms = 200};
    for (unsigned i = 0; i < 5; i++) {
        m.synced_ms = m.now_ms + 1000;
        m.clients[0].burst = 60;
        m.clients[1].burst = 1;
        model_run(&m, 3000);
        assert_false(flow_is_overloaded(&m.flows[0], m.now_ms));
    }
    model_finish(&m);
    assert_int_equal(failures(&m.clients[0]), 0);
}

static void a_short_deadline_beside_a_patient_import_is_no_overload(void **ctx)
{
    struct model m;
    model_init(&m, 1);
    m.kb_per_s = 10000;
    m.clients[0] = (struct client){.bytes = 400000, .timeout_ms = 60000, .per_s = 25, .burst = 96};
    m.clients[1] = (struct client){.bytes = 200000, .timeout_ms = 400, .per_s = 1};
    for (unsigned i = 0; i < 15; i++) {
        model_run(&m, 1000);
        assert_false(flow_is_overloaded(&m.flows[0], m.now_ms));
    }
    model_finish(&m);
    assert_true(m.clients[1].outcome.refused > 0);
    assert_int_equal(failures(&m.clients[0]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_short_deadline_beside_a_patient_import_is_no_overload),
        cmocka_unit_test(a_short_deadline_among_separate_bursts_refuses_nobody),
        cmocka_unit_test(overload_hurts_its_sender_and_wastes_no_work),
        cmocka_unit_test(refusals_end_with_the_overload_even_if_syncs_are_slow_by_then),
        cmocka_unit_test(refusals_end_after_a_long_overload_on_slow_syncs),
        cmocka_unit_test(a_modest_write_is_not_held_at_several_overloaded_members),
        cmocka_unit_test(narrow_links_stay_busy_under_overload),
        cmocka_unit_test(a_bulk_writers_longer_deadline_keeps_no_modest_write_out),
        cmocka_unit_test(patient_writes_of_over_4_s_recover_from_a_stall),
        cmocka_unit_test(very_narrow_links_stay_busy_with_several_overloaded_members),
        cmocka_unit_test(writes_that_leave_at_their_last_moment_do_not_keep_the_window_small),
        cmocka_unit_test(an_impatient_client_proves_no_overload),
        cmocka_unit_test(an_overloading_connection_keeps_credit_for_its_small_calls),
        cmocka_unit_test(connections_get_equal_bytes),
        cmocka_unit_test(many_connections_starve_no_large_write_and_no_busy_connection),
        cmocka_unit_test(a_flood_of_small_writes_starves_no_large_one),
        cmocka_unit_test(the_limit_ends_8_s_after_the_last_late_write),
        cmocka_unit_test(syncs_that_suddenly_become_slow_or_uneven_fail_no_write),
        cmocka_unit_test(syncs_that_gradually_become_slow_fail_no_write),
        cmocka_unit_test(an_outage_is_not_taken_for_overload),
        cmocka_unit_test(overload_is_noticed_behind_a_slow_store),
        cmocka_unit_test(a_burst_after_idleness_is_served),
        cmocka_unit_test(a_burst_that_takes_nearly_its_deadline_is_served),
        cmocka_unit_test(long_links_add_no_queue),
        cmocka_unit_test(links_that_become_long_under_load_add_no_queue),
        cmocka_unit_test(lost_writes_do_not_keep_the_window_shut),
        cmocka_unit_test(no_write_overtakes_the_members_own_or_one_that_was_put_back),
        cmocka_unit_test(modest_writes_take_2_s_at_several_overloaded_members),
        cmocka_unit_test(some_modest_writes_pass_if_one_sync_of_the_window_outlasts_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
