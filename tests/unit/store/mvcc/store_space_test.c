/* The account of space, and readers in a compaction's way. */
#include "store_fixture.h"

enum { PUT_BYTES = 72, TOMBSTONE_BYTES = 56 }; /* of the keys below */

static int64_t put_keys(struct rig *rig, unsigned count)
{
    char key[16];
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(key, sizeof(key), "k%04u", i);
        rig_put(rig, key, "value");
    }
    rig_publish(rig);
    rig_flush(rig);
    return mvcc_store_revision(rig->store);
}

static void sweep_until_held(struct rig *rig)
{
    for (unsigned i = 0; i < 100; i++) {
        rig_publish(rig);
        rig_reclaim(rig);
        rig_flush(rig);
        rig_sweep(rig, 17);
    }
    assert_false(mvcc_store_is_swept(rig->store));
}

/* A compaction's own notes add a little history. */
static void assert_space(struct rig *rig, int live_bytes, int history_bytes, int pinned_bytes)
{
    rig_flush(rig);
    struct mvcc_space space = mvcc_store_space(rig->store);
    assert_int_equal(space.live_key_bytes, live_bytes);
    assert_in_range(space.history_bytes, history_bytes, history_bytes + 200);
    assert_int_equal(space.pinned_bytes, pinned_bytes);
}

static struct mvcc_pin pin_for(struct rig *rig, uint64_t seq, const struct mvcc_reader *reader)
{
    struct mvcc_pin pin;
    mvcc_pin_take(mvcc_store_pins(rig->store), seq, 0, &pin);
    mvcc_pin_name(mvcc_store_pins(rig->store), &pin, reader);
    return pin;
}

static void what_a_reader_pins_is_not_in_use(void **state)
{
    struct rig rig;
    const int round_bytes = 100 * PUT_BYTES;
    rig_init(&rig, 4096);
    put_keys(&rig, 100);
    struct mvcc_pin pin = pin_for(&rig, 100, NULL);
    for (int round = 1; round <= 2; round++) {
        int64_t revision = put_keys(&rig, 100);
        assert_space(&rig, round_bytes, round_bytes, (round - 1) * round_bytes);
        MUST_OK(mvcc_store_compact(rig.store, revision));
        sweep_until_held(&rig);
        assert_space(&rig, round_bytes, 0, round * round_bytes);
    }
    MUST_OK(mvcc_pin_move(&pin, 150, 0));
    sweep_until_held(&rig);
    assert_space(&rig, round_bytes, 0, 150 * PUT_BYTES);
    mvcc_pin_drop(mvcc_store_pins(rig.store), &pin);
    rig_sweep_all(&rig);
    assert_space(&rig, round_bytes, 0, 0);
    assert_true(mvcc_store_space(rig.store).droppable_bytes >= 2 * round_bytes);
    rig_done(&rig);
}

/* During NOSPACE no put can make the later revision at which they could be compacted. */
static void deletions_at_the_compacted_revision_are_not_in_use(void **state)
{
    struct rig rig;
    struct mvcc_span span = mvcc_span_of(BYTES_LIT("k"), BYTES_LIT("l"));
    rig_init(&rig, 65536);
    put_keys(&rig, 5000);
    mvcc_txn_begin(rig.store);
    assert_int_equal(mvcc_txn_delete_mass(rig.store, &span), 5000);
    int64_t revision = mvcc_txn_end(rig.store);
    assert_space(&rig, 0, 5000 * (PUT_BYTES + TOMBSTONE_BYTES), 0);
    MUST_OK(mvcc_store_compact(rig.store, revision));
    rig_sweep_all(&rig);
    assert_space(&rig, 0, 0, 0);
    rig_reopen(&rig);
    rig_sweep_all(&rig);
    assert_space(&rig, 0, 0, 0);
    MUST_OK(mvcc_store_compact(rig.store, put_keys(&rig, 100)));
    put_keys(&rig, 100);
    rig_sweep_all(&rig);
    assert_space(&rig, 100 * PUT_BYTES, 100 * PUT_BYTES, 0);
    rig_done(&rig);
}

static void only_named_readers_in_the_way_are_cancelled_and_may_end_their_slice(void **state)
{
    struct rig rig;
    struct mvcc_reader oldest;
    rig_init(&rig, 4096);
    put_keys(&rig, 100);
    int64_t revision = put_keys(&rig, 100);
    struct mvcc_pin slow = pin_for(&rig, 110, &(struct mvcc_reader){.call = "Range"});
    struct mvcc_pin slowest = pin_for(&rig, 100, &(struct mvcc_reader){.call = "Snapshot"});
    struct mvcc_pin ahead = pin_for(&rig, 200, &(struct mvcc_reader){.call = "Range"});
    struct mvcc_pin own = pin_for(&rig, 150, NULL);
    MUST_OK(mvcc_store_compact(rig.store, revision));
    sweep_until_held(&rig);
    epoch_enter(&rig.epoch, rig.slot);
    assert_int_equal(mvcc_store_cancel_readers(rig.store, &oldest), 2);
    assert_string_equal(oldest.call, "Snapshot");
    sweep_until_held(&rig);
    assert_false(revlog_is_dead(rig.log, 1));
    epoch_leave(rig.slot);
    sweep_until_held(&rig);
    assert_true(revlog_is_dead(rig.log, 50) && !revlog_is_dead(rig.log, 51));
    assert_true(err_is(mvcc_pin_touch(&slow, 0), ERR_TIMEOUT));
    assert_true(err_is(mvcc_pin_touch(&slowest, 0), ERR_TIMEOUT));
    MUST_OK(mvcc_pin_touch(&ahead, 0));
    MUST_OK(mvcc_pin_touch(&own, 0));
    rig_done(&rig);
}

static void a_few_versions_of_a_large_role_are_swept(void **state)
{
    static const uint8_t role[100000];
    struct rig rig;
    rig_init(&rig, 1 << 20);
    for (unsigned i = 0; i < 20; i++)
        mvcc_store_bucket_put(rig.store, MVCC_BUCKET_AUTH_ROLES, BYTES_LIT("r"),
                              bytes_of(role, sizeof(role)));
    assert_true(mvcc_store_compact_buckets(rig.store, 4000));
    rig_sweep_all(&rig);
    assert_space(&rig, 0, 0, 0);
    assert_int_equal(mvcc_store_space(rig.store).live_other_bytes, 100056);
    rig_done(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_a_reader_pins_is_not_in_use),
        cmocka_unit_test(deletions_at_the_compacted_revision_are_not_in_use),
        cmocka_unit_test(only_named_readers_in_the_way_are_cancelled_and_may_end_their_slice),
        cmocka_unit_test(a_few_versions_of_a_large_role_are_swept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
