/* Which views wake a front that watches "/pods/". */
#include "store_fixture.h"

#include "api/watch_bell.h"

static struct rig rig;
static struct watch_bell bell;
static struct replica_view view;

static bool rings(void)
{
    rig_publish(&rig);
    view.mvcc = mvcc_store_view(rig.store);
    return watch_bell_rings(&bell, &view);
}

static bool put_rings(const char *key)
{
    rig_put(&rig, key, "value");
    return rings();
}

static int setup(void **state)
{
    const struct mvcc_span pods = mvcc_span_of(BYTES_LIT("/pods/"), BYTES_LIT("/pods0"));
    rig_init(&rig, 65536);
    bell = (struct watch_bell){.wanted = true};
    view = (struct replica_view){.leader_id = 1};
    watch_interest_add(&bell.interest, &pods);
    assert_true(rings());
    assert_false(rings());
    return 0;
}

static int teardown(void **state)
{
    rig_done(&rig);
    return 0;
}

static void only_watched_keys_ring(void **state)
{
    assert_false(put_rings("/nodes/a"));
    assert_true(put_rings("/pods/a"));
    rig_put(&rig, "/pods/b", "value");
    assert_true(put_rings("/nodes/b"));
    rig_delete(&rig, "/nodes/a", "");
    assert_false(rings());
    rig_delete(&rig, "/", "0");
    assert_true(rings());
}

/* The hub would otherwise read a long history before its next event. */
static void a_front_sleeps_through_few_changes(void **state)
{
    unsigned count = 0;
    for (unsigned i = 0; i < 1000; i++)
        count += put_rings("/nodes/a");
    assert_in_range(count, 10, 50);
}

static void other_news_ring_once(void **state)
{
    assert_false(put_rings("/nodes/a"));
    MUST_OK(mvcc_store_compact(rig.store, mvcc_store_revision(rig.store)));
    assert_true(rings());
    view.leader_id = 0;
    assert_true(rings());
    view.auth.enabled = true;
    view.auth.revision = 2;
    assert_true(rings());
    watch_bell_enter_store(&bell);
    assert_true(rings());
    assert_false(rings());
}

/* The front ends its streams if the disk stays sick, so it must also learn of a recovery. */
static void a_disk_that_recovers_rings(void **state)
{
    view.disk_stalled = true;
    assert_true(rings());
    view.disk_stalled = false;
    assert_true(rings());
    assert_false(rings());
}

/* The streams end with the leader, and new ones begin under the next leader. */
static void the_second_loss_of_a_leader_rings_too(void **state)
{
    for (unsigned i = 0; i < 2; i++) {
        view.leader_id = 0;
        assert_true(rings());
        bell.wanted = false;
        view.leader_id = 2;
        assert_false(rings());
        bell.wanted = true;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(only_watched_keys_ring),
        T(a_front_sleeps_through_few_changes),
        T(other_news_ring_once),
        T(a_disk_that_recovers_rings),
        T(the_second_loss_of_a_leader_rings_too),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
