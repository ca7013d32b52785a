/* Relief for the quota: when the leader compacts and pauses, and who lifts which alarm. The stores
 * of this world claim the size that a test gives them, so no compaction frees anything. */
#include "world.h"

#define SECOND_MS   UINT64_C(1000)
#define QUOTA_BYTES 100000000

static struct node *begin(struct world *w, unsigned count, uint64_t keep_ms)
{
    world_begin(w, count, 41);
    w->declines = true;
    w->compaction = (struct replica_compaction){.quota_percent = 80,
                                                .quota_bytes = QUOTA_BYTES,
                                                .keep_ms = keep_ms,
                                                .waits_for_space = true};
    for (unsigned i = 0; i < w->count; i++)
        world_boot(w, i);
    return world_lead(w);
}

static void set_in_use(struct node *n, unsigned percent)
{
    n->more_in_use_bytes = QUOTA_BYTES / 100 * percent;
    replica_store_resized(n->replica, &(struct mvcc_space){.history_bytes = n->more_in_use_bytes});
}

static const struct replica_view *view_of(struct node *n)
{
    return replica_view_get(n->replica);
}

static int64_t compacted(struct node *n)
{
    return view_of(n)->mvcc->compact_revision;
}

/* Returns the revision of the put. */
static int64_t put_and_wait(struct world *w, struct node *n, uint64_t ms)
{
    int64_t revision = world_await(w, node_put(n, "k", "v"), 900)->result.revision;
    world_run(w, ms);
    return revision;
}

static void the_high_mark_begins_a_round_that_spares_recent_history(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, 5 * SECOND_MS);
    set_in_use(leader, 79);
    int64_t old = put_and_wait(&w, leader, 6 * SECOND_MS);
    (void)put_and_wait(&w, leader, SECOND_MS);
    assert_true(compacted(leader) < 0);
    set_in_use(leader, 81);
    world_run(&w, 2 * SECOND_MS);
    for (unsigned i = 0; i < w.count; i++)
        assert_int_equal(compacted(&w.nodes[i]), old);
    world_end(&w);
}

static void a_restarted_leader_waits_for_its_samples(void **ctx)
{
    struct world w;
    struct node *n = begin(&w, 1, 5 * SECOND_MS);
    int64_t revision = put_and_wait(&w, n, SECOND_MS);
    world_kill(&w, 0);
    world_boot(&w, 0);
    (void)world_lead(&w);
    set_in_use(n, 90);
    world_run(&w, 4 * SECOND_MS);
    assert_true(compacted(n) < 0);
    world_run(&w, 3 * SECOND_MS);
    assert_int_equal(compacted(n), revision);
    world_end(&w);
}

static void a_futile_round_pauses_until_time_passes_or_the_store_grows(void **ctx)
{
    struct world w;
    struct node *n = begin(&w, 1, SECOND_MS);
    int64_t first = put_and_wait(&w, n, 2 * SECOND_MS);
    set_in_use(n, 85);
    int64_t second = put_and_wait(&w, n, 590 * SECOND_MS);
    assert_int_equal(compacted(n), first);
    world_run(&w, 20 * SECOND_MS);
    assert_int_equal(compacted(n), second);
    int64_t third = put_and_wait(&w, n, 5 * SECOND_MS);
    assert_int_equal(compacted(n), second);
    set_in_use(n, 88);
    world_run(&w, 2 * SECOND_MS);
    assert_int_equal(compacted(n), third);
    world_end(&w);
}

static bool is_raised(struct node *at, const struct node *about, enum alarm_type type)
{
    const struct alarms *alarms = view_of(at)->alarms;
    for (size_t i = 0; i < alarms->count; i++)
        if (alarms->items[i].member_id == about->id && alarms->items[i].type == type)
            return true;
    return false;
}

static void a_member_lifts_only_its_own_alarm_and_only_after_a_while(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, SECOND_MS);
    struct node *eased = &w.nodes[(leader->at + 1) % 3], *full = &w.nodes[(leader->at + 2) % 3];
    set_in_use(eased, 99);
    set_in_use(full, 99);
    replica_raise_alarm(leader->replica, eased->id, ALARM_NOSPACE);
    replica_raise_alarm(leader->replica, eased->id, ALARM_CORRUPT);
    replica_raise_alarm(leader->replica, full->id, ALARM_NOSPACE);
    for (unsigned dips = 0; dips < 3; dips++) {
        set_in_use(eased, 99);
        world_run(&w, SECOND_MS);
        set_in_use(eased, 97);
        world_run(&w, 9 * SECOND_MS);
        assert_true(is_raised(leader, eased, ALARM_NOSPACE));
    }
    world_run(&w, 2 * SECOND_MS);
    assert_false(is_raised(leader, eased, ALARM_NOSPACE));
    world_run(&w, 20 * SECOND_MS);
    assert_true(is_raised(leader, full, ALARM_NOSPACE));
    assert_true(is_raised(leader, eased, ALARM_CORRUPT));
    world_end(&w);
}

static void the_leader_lifts_the_alarm_of_a_removed_member(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, SECOND_MS), *gone = &w.nodes[(leader->at + 1) % 3];
    replica_raise_alarm(leader->replica, gone->id, ALARM_NOSPACE);
    world_kill(&w, gone->at);
    world_run(&w, 20 * SECOND_MS);
    assert_true(is_raised(leader, gone, ALARM_NOSPACE));
    set_in_use(leader, 99);
    const struct member_change removal = {MEMBER_REMOVE, {.id = gone->id, .name = ""}};
    assert_true(err_ok(world_await(&w, node_change(leader, &removal), 900)->result.error));
    world_run(&w, 20 * SECOND_MS);
    assert_true(is_raised(leader, gone, ALARM_NOSPACE));
    set_in_use(leader, 97);
    world_run(&w, 11 * SECOND_MS);
    assert_false(is_raised(leader, gone, ALARM_NOSPACE));
    world_end(&w);
}

static void without_relief_a_manual_alarm_outlasts_its_member(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 41);
    w.compaction = (struct replica_compaction){.quota_bytes = QUOTA_BYTES};
    for (unsigned i = 0; i < w.count; i++)
        world_boot(&w, i);
    struct node *leader = world_lead(&w), *gone = &w.nodes[(leader->at + 1) % 3];
    replica_raise_alarm(leader->replica, gone->id, ALARM_NOSPACE);
    world_kill(&w, gone->at);
    world_run(&w, 20 * SECOND_MS);
    const struct member_change removal = {MEMBER_REMOVE, {.id = gone->id, .name = ""}};
    assert_true(err_ok(world_await(&w, node_change(leader, &removal), 900)->result.error));
    world_run(&w, 20 * SECOND_MS);
    assert_true(is_raised(leader, gone, ALARM_NOSPACE));
    world_end(&w);
}

/* A restored snapshot brings the alarms of its old cluster. */
static void the_leader_lifts_an_alarm_that_names_no_member(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, SECOND_MS);
    set_in_use(leader, 72);
    replica_raise_alarm(leader->replica, 0xabcdef, ALARM_NOSPACE);
    world_run(&w, 5 * SECOND_MS);
    assert_int_equal(view_of(leader)->alarms->count, 1);
    world_run(&w, 7 * SECOND_MS);
    assert_int_equal(view_of(leader)->alarms->count, 0);
    world_end(&w);
}

static void at_the_quota_writes_wait_for_space_before_the_alarm(void **ctx)
{
    struct world w;
    struct node *leader = begin(&w, 3, SECOND_MS);
    struct node *both[] = {leader, &w.nodes[(leader->at + 1) % 3]}, *n = NULL;
    int64_t revision = 0;
    for (unsigned i = 0; i < 2; i++) {
        n = both[i];
        set_in_use(n, 100);
        uint64_t token = node_put(n, "k", "v");
        world_run(&w, 2 * SECOND_MS);
        assert_null(world_answer(&w, token));
        set_in_use(n, 99);
        const struct answer *answer = world_await(&w, token, 900);
        assert_true(err_ok(answer->result.error));
        revision = answer->result.revision;
    }
    set_in_use(n, 100);
    world_run(&w, 5 * SECOND_MS);
    assert_int_equal(view_of(leader)->alarms->count, 0); /* nobody has written */
    const struct answer *answer = world_await(&w, node_put(n, "k", "v"), 900);
    assert_true(err_is(answer->result.error, ERR_NO_SPACE));
    assert_true(is_raised(n, n, ALARM_NOSPACE));
    assert_int_equal(view_of(n)->mvcc->revision, revision);
    world_end(&w);
}

/* Its sweeps wait for its disk, so it alone reaches the quota. */
static void a_hung_store_raises_no_alarm_for_the_others(void **ctx)
{
    for (unsigned place = 0; place < 2; place++) {
        struct world w;
        struct node *leader = begin(&w, 3, SECOND_MS), *sick = &w.nodes[(leader->at + place) % 3];
        sick->hold_store = true;
        (void)put_and_wait(&w, sick, 100);
        set_in_use(sick, 100);
        const struct answer *answer = world_await(&w, node_put(sick, "k", "v"), 5 * SECOND_MS);
        assert_int_equal(answer->result.error.code, ERR_DECLINED_);
        world_run(&w, 5 * SECOND_MS);
        sick->hold_store = false;
        world_run(&w, SECOND_MS);
        uint64_t token = node_put(sick, "k", "v");
        world_run(&w, SECOND_MS);
        set_in_use(sick, 50);
        assert_true(err_ok(world_await(&w, token, 900)->result.error));
        assert_int_equal(view_of(sick)->alarms->count, 0);
        world_end(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_high_mark_begins_a_round_that_spares_recent_history),
        cmocka_unit_test(a_restarted_leader_waits_for_its_samples),
        cmocka_unit_test(a_futile_round_pauses_until_time_passes_or_the_store_grows),
        cmocka_unit_test(a_member_lifts_only_its_own_alarm_and_only_after_a_while),
        cmocka_unit_test(the_leader_lifts_the_alarm_of_a_removed_member),
        cmocka_unit_test(without_relief_a_manual_alarm_outlasts_its_member),
        cmocka_unit_test(the_leader_lifts_an_alarm_that_names_no_member),
        cmocka_unit_test(at_the_quota_writes_wait_for_space_before_the_alarm),
        cmocka_unit_test(a_hung_store_raises_no_alarm_for_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
