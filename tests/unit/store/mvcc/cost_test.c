/* What reads cost: charges by bytes, progress without a page cache, and very long histories. */
#include "store_fixture.h"

#define LONG_HISTORY (CHECKPOINT_RUNGS_MAX * MVCC_LADDER_STEP + 20000)

static void put_large_values(struct rig *rig)
{
    static char value[100 * REVLOG_UNIT_BYTES];
    memset(value, 'v', sizeof(value) - 1);
    rig_init(rig, 1 << 20);
    for (char key[] = "a"; key[0] < 'k'; key[0]++)
        rig_put(rig, key, value);
    rig_flush(rig);
    rig_publish(rig);
}

static unsigned slices_of_sort(struct rig *rig, enum mvcc_target target)
{
    struct mvcc_range_options options = {
        .span = mvcc_span_of(BYTES_LIT("a"), BYTES_LIT("z")), .target = target, .keys_only = true};
    const struct mvcc_view *view = mvcc_store_view(rig->store);
    struct mvcc_range range;
    unsigned slices = 0, items = 0;
    mvcc_range_init(&range, &options, view->seq);
    for (enum mvcc_range_step step = MVCC_RANGE_MORE; step != MVCC_RANGE_END; slices++) {
        unsigned budget = 50;
        assert_true(slices < 100000);
        do {
            step = MVCC_RANGE_MORE;
            IN_SLICE(rig, &budget, mvcc_range_run(&range, view, &budget, &step));
            items += step == MVCC_RANGE_ITEM;
        } while (step == MVCC_RANGE_ITEM);
    }
    mvcc_range_done(&range);
    assert_int_equal(items, 10);
    return slices;
}

static void a_read_is_charged_by_its_bytes(void **state)
{
    struct rig rig;
    struct mvcc_record record;
    unsigned budget = 150;
    put_large_values(&rig);
    IN_SLICE(&rig, &budget, revlog_read(rig.log, 1, &record, NULL));
    assert_int_equal(budget, 50);
    IN_SLICE(&rig, &budget, revlog_read(rig.log, 2, &record, NULL));
    assert_int_equal(budget, 1);
    assert_int_equal(slices_of_sort(&rig, MVCC_TARGET_MOD), 1); /* it reads no value */
    rig_done(&rig);
}

static void a_job_ends_though_no_page_stays_in_memory(void **state)
{
    struct rig rig;
    put_large_values(&rig);
    rig_cache_set(1, 1);
    assert_true(slices_of_sort(&rig, MVCC_TARGET_VALUE) > 10 && rig_cache.fetches > 10);
    rig_cache_set(0, 0);
    rig_done(&rig);
}

static void a_list_of_keys_reads_no_value_of_a_key_that_has_changed_since(void **state)
{
    struct rig rig;
    put_large_values(&rig);
    rig_put(&rig, "a", "newer");
    rig_put(&rig, "a", "newest");
    rig_publish(&rig);
    const struct mvcc_range_options options = {.span = mvcc_span_of(BYTES_LIT("a"), BYTES_LIT("z")),
                                               .keys_only = true};
    struct mvcc_range range;
    enum mvcc_range_step step = MVCC_RANGE_MORE;
    unsigned budget = 150;
    mvcc_range_init(&range, &options, 10);
    IN_SLICE(&rig, &budget, mvcc_range_run(&range, mvcc_store_view(rig.store), &budget, &step));
    assert_int_equal(step, MVCC_RANGE_ITEM);
    assert_int_equal(range.item.version, 1);
    assert_in_range(budget, 140, 150);
    mvcc_range_done(&range);
    rig_done(&rig);
}

static struct mvcc_head head_of(const struct rig *rig)
{
    struct mvcc_head head;
    assert_true(mvcc_store_find(rig->store, BYTES_LIT("k"), &head));
    return head;
}

/* The most rows that a read of an old revision visits, in a store of one key. */
static uint64_t longest_walk(const struct rig *rig)
{
    struct mvcc_head head = head_of(rig);
    uint64_t longest = head.rungs[0];
    for (uint32_t i = 1; i < head.rung_count; i++)
        if (head.rungs[i] - head.rungs[i - 1] > longest)
            longest = head.rungs[i] - head.rungs[i - 1];
    return longest;
}

static void restart(struct rig *rig)
{
    struct mvcc_checkpoint_source from;
    struct checkpoint_writer writer;
    struct checkpoint_info info;
    mvcc_checkpoint_source_init(&from, rig->store, &rig->epoch);
    assert_true(from.source.begin(&from, rig->slot, &info));
    checkpoint_writer_init(&writer, rig_owner, &info);
    assert_false(from.source.fill(&from, rig->slot, &writer, 100));
    checkpoint_writer_end(&writer);
    mvcc_checkpoint_source_done(&from);
    rig_reopen_from(rig, buf_bytes(&writer.out));
    checkpoint_writer_done(&writer);
}

/* As from a checkpoint of an earlier release, which kept only the newest rungs. */
static void restart_with_cut_ladder(struct rig *rig)
{
    struct mvcc_head head = head_of(rig);
    head.rungs += head.rung_count - CHECKPOINT_RUNGS_MAX;
    head.rung_count = CHECKPOINT_RUNGS_MAX;
    struct mvcc_store *old = rig->store;
    rig->store = mvcc_store_new(&(struct mvcc_store_config){&rig->epoch, rig->log, rig->tail});
    mvcc_store_load_head(rig->store, BYTES_LIT("k"), &head);
    mvcc_store_free(old);
    MUST_OK(mvcc_store_open(rig->store, head.seq, head.main));
}

static void old_versions_stay_near_after_restarts(void **state)
{
    struct rig rig;
    rig_init(&rig, 4 << 20);
    for (unsigned left = LONG_HISTORY; left-- > 0;) {
        rig_put(&rig, "k", "");
        if (left % 10000 == 0) {
            rig_flush(&rig);
            rig_publish(&rig);
            rig_reclaim(&rig);
        }
    }
    restart_with_cut_ladder(&rig);
    assert_in_range(longest_walk(&rig), 1, MVCC_LADDER_STEP);
    for (int i = 0; i < 3; i++) {
        restart(&rig);
        assert_in_range(longest_walk(&rig), 1, 2 * MVCC_LADDER_STEP);
    }
    for (uint64_t seq = 1; seq < LONG_HISTORY; seq += 997) {
        struct mvcc_state key;
        bool found;
        MUST_OK(
            mvcc_view_find(mvcc_store_view(rig.store), BYTES_LIT("k"), seq, &key, &found, NULL));
        assert_true(found && key.seq == seq);
    }
    rig_done(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_is_charged_by_its_bytes),
        cmocka_unit_test(a_job_ends_though_no_page_stays_in_memory),
        cmocka_unit_test(a_list_of_keys_reads_no_value_of_a_key_that_has_changed_since),
        cmocka_unit_test(old_versions_stay_near_after_restarts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
