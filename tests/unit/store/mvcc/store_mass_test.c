/* Two stores get the same random history. One deletes spans key by key, the other by mass
 * deletions. Their records, heads and ranges must be equal at every moment. The keys are many, or
 * long, so that the index has several levels and markers nest. */
#include "index/index_tree.h"
#include "store_fixture.h"
#include "tree_check.h"

#define KEY_BYTES_MAX 3000

struct twins {
    struct rig plain, mass;
    struct prng prng;
    unsigned keys;
    size_t key_bytes;
    uint8_t from[KEY_BYTES_MAX], to[KEY_BYTES_MAX];
};

static unsigned below(struct twins *self, uint64_t bound)
{
    return (unsigned)prng_below(&self->prng, bound);
}

static struct twins *twins_new(uint64_t seed, unsigned keys, size_t key_bytes)
{
    struct twins *self = calloc(1, sizeof(*self));
    assert_non_null(self);
    self->keys = keys;
    self->key_bytes = key_bytes;
    prng_init(&self->prng, seed);
    rig_init(&self->plain, 1 << 20);
    rig_init(&self->mass, 1 << 20);
    return self;
}

static void both(struct twins *self, void (*action)(struct rig *))
{
    action(&self->plain);
    action(&self->mass);
}

static void twins_free(struct twins *self)
{
    both(self, rig_done);
    free(self);
}

static struct mvcc_span span_of(struct twins *self, unsigned from, unsigned to)
{
    bytes_put_be64(self->from, from);
    bytes_put_be64(self->to, to);
    return mvcc_span_of(bytes_of(self->from, self->key_bytes),
                        to < self->keys ? bytes_of(self->to, self->key_bytes) : BYTES_LIT("\0"));
}

static struct mvcc_span any_span(struct twins *self)
{
    unsigned from = below(self, 4) ? below(self, self->keys) : 0;
    return span_of(self, from, from + below(self, 2 * self->keys >> below(self, 8)));
}

/* ── Changes ────────────────────────────────────────────────────────────────────────────────── */

static void begin(struct rig *rig)
{
    mvcc_txn_begin(rig->store);
}

static void end(struct rig *rig)
{
    mvcc_txn_end(rig->store);
}

static void put_keys(struct twins *self, unsigned from, unsigned count, unsigned stride)
{
    for (unsigned i = 0; i < count; i++) {
        struct mvcc_put put = {.key = span_of(self, (from + i * stride) % self->keys, 0).key,
                               .lease = below(self, 9) == 0};
        MUST_OK(mvcc_txn_put(self->plain.store, &put, NULL));
        MUST_OK(mvcc_txn_put(self->mass.store, &put, NULL));
    }
}

static void delete_span(struct twins *self, struct mvcc_span span)
{
    struct mvcc_delete del;
    unsigned budget = self->keys;
    mvcc_delete_init(&del, &span);
    assert_true(mvcc_txn_delete_run(self->plain.store, &del, &budget));
    assert_int_equal(mvcc_txn_delete_mass(self->mass.store, &span), del.deleted);
    mvcc_delete_done(&del);
}

static void do_txn(struct twins *self)
{
    both(self, begin);
    for (unsigned n = 1 + below(self, 3); n > 0; n--) {
        unsigned from = below(self, self->keys);
        if (below(self, 2))
            delete_span(self, any_span(self));
        else if (below(self, 4))
            put_keys(self, from, 20, below(self, 2) * 97); /* a stride of 0 makes a ladder */
        else
            put_keys(self, from, below(self, self->keys), 1);
    }
    both(self, end);
}

/* The store thread is somewhere in the middle, often within a deletion. */
static void write_some(struct twins *self)
{
    uint64_t written = revlog_written_seq(self->mass.log);
    uint64_t more = below(self, mvcc_store_seq(self->mass.store) - written + 1);
    if (more)
        revlog_memory_flush(self->mass.memory, &(struct mvcc_frame){.seq = written + more});
}

static void compact_some(struct twins *self)
{
    int64_t revision = mvcc_store_revision(self->mass.store) - below(self, 3);
    if (mvcc_store_is_swept(self->mass.store)) {
        assert_int_equal(mvcc_store_compact(self->plain.store, revision).code,
                         mvcc_store_compact(self->mass.store, revision).code);
        both(self, rig_flush);
        return;
    }
    rig_sweep(&self->plain, 6 * self->keys);
    rig_sweep(&self->mass, 6 * self->keys);
    /* The end of a compaction takes a seq, so both must end it now. */
    if (mvcc_store_is_swept(self->plain.store) || mvcc_store_is_swept(self->mass.store))
        both(self, rig_sweep_all);
}

/* ── Comparing ──────────────────────────────────────────────────────────────────────────────── */

static void compare_records(struct twins *self, uint64_t after)
{
    assert_int_equal(mvcc_store_seq(self->plain.store), mvcc_store_seq(self->mass.store));
    for (uint64_t seq = after + 1; seq <= mvcc_store_seq(self->mass.store); seq++) {
        struct mvcc_record a, b;
        MUST_OK(revlog_read(self->plain.log, seq, &a, NULL));
        MUST_OK(revlog_read(self->mass.log, seq, &b, NULL));
        assert_true(a.seq == b.seq && a.prev == b.prev && a.main == b.main && a.sub == b.sub &&
                    a.crc == b.crc && a.kind == b.kind && a.birth == b.birth &&
                    bytes_equal(a.blob, b.blob));
    }
}

static void compare_heads(struct twins *self)
{
    const struct tree_node *plain = mvcc_store_view(self->plain.store)->root;
    const struct tree_node *mass = mvcc_store_view(self->mass.store)->root;
    assert_true(tree_is_sound(mass));
    for (unsigned i = 0; i < self->keys; i += 1 + below(self, self->keys / 100)) {
        struct mvcc_span key = {.key = span_of(self, i, 0).key};
        struct mvcc_head a = {0}, b = {0};
        assert_int_equal(mvcc_root_find(plain, key.key, &a), mvcc_root_find(mass, key.key, &b));
        assert_true(a.seq == b.seq && a.main == b.main && a.create == b.create &&
                    a.version == b.version && a.lease == b.lease);
        assert_int_equal(mvcc_root_count(mass, &key), mvcc_head_is_live(&a));
    }
}

/* The seq of the next item; 0 at the end. The budget must suffice. */
static uint64_t next_item(struct mvcc_range *range, struct rig *rig, unsigned budget)
{
    enum mvcc_range_step step;
    MUST_OK(mvcc_range_run(range, mvcc_store_view(rig->store), &budget, &step));
    assert_int_not_equal(step, MVCC_RANGE_MORE);
    return step == MVCC_RANGE_ITEM ? range->item.seq : 0;
}

static void compare_range(struct twins *self)
{
    const struct mvcc_view *view = mvcc_store_view(self->mass.store);
    uint64_t seq =
        view->seq - (below(self, 2) ? below(self, view->seq - view->compact_seq + 1) : 0);
    struct mvcc_range_options options = {.span = any_span(self),
                                         .order = (enum mvcc_order)below(self, 3)};
    struct mvcc_range a, b;
    mvcc_range_init(&a, &options, seq);
    mvcc_range_init(&b, &options, seq);
    uint64_t items = 0;
    for (uint64_t item = 1; item; items += item != 0) {
        item = next_item(&a, &self->plain, UINT32_MAX);
        assert_int_equal(next_item(&b, &self->mass, UINT32_MAX), item);
    }
    assert_true(a.count == items && b.count == items);
    mvcc_range_done(&a);
    mvcc_range_done(&b);
}

static void run_history(uint64_t seed, unsigned keys, size_t key_bytes, unsigned steps)
{
    print_message("seed %llu\n", (unsigned long long)seed);
    struct twins *self = twins_new(seed, keys, key_bytes);
    for (unsigned i = 0; i < steps; i++) {
        do_txn(self);
        if (below(self, 4) == 0)
            write_some(self);
        if (below(self, 3) == 0)
            compact_some(self);
        if (below(self, 3) == 0)
            continue;
        both(self, rig_publish);
        tail_shed(self->mass.tail);
        both(self, rig_reclaim);
        compare_records(self, revlog_written_seq(self->mass.log));
        compare_heads(self);
        compare_range(self);
    }
    both(self, rig_flush);
    assert_int_equal(tail_unwritten_bytes(self->mass.tail), 0);
    compare_records(self, 0);
    twins_free(self);
}

static void test_both_ways_of_deleting_are_equal(void **state)
{
    const char *text = getenv("CORACLE_SEED");
    uint64_t seed = text ? strtoull(text, NULL, 10) : 1;
    run_history(seed, 400, 8, 600);
    run_history(seed, 300, KEY_BYTES_MAX, 120);
    run_history(seed, 14000, 20, 60);
}

/* ── Work that must not grow with the keys ──────────────────────────────────────────────────── */

static void test_deleted_keys_cost_no_work(void **state)
{
    struct twins *self = twins_new(1, 30000, 8);
    both(self, begin);
    put_keys(self, 0, self->keys, 1);
    uint64_t loaded = mvcc_store_seq(self->mass.store);
    size_t held_bytes = tail_bytes(self->mass.tail);
    delete_span(self, span_of(self, 0, self->keys - 1));
    assert_int_equal(tail_bytes(self->mass.tail), held_bytes);
    both(self, end);
    both(self, rig_publish);

    struct mvcc_range range;
    struct mvcc_range_options options = {.span = MVCC_SPAN_ALL};
    mvcc_range_init(&range, &options, mvcc_store_seq(self->mass.store));
    assert_int_equal(next_item(&range, &self->mass, 10), loaded);
    assert_true(range.has_jumped);
    mvcc_range_done(&range);

    /* A page of the old revision, 100 keys after the one that this member saw last. */
    options = (struct mvcc_range_options){.span = span_of(self, 100, self->keys),
                                          .limit = 1,
                                          .known_from = BYTES_LIT("\0"),
                                          .known_count = self->keys};
    mvcc_range_init(&range, &options, loaded);
    assert_int_equal(next_item(&range, &self->mass, 500), 101);
    assert_int_equal(next_item(&range, &self->mass, 10), 0);
    assert_int_equal(range.count, self->keys - 100);
    mvcc_range_done(&range);
    twins_free(self);
}

static void test_tombstones_wait_only_while_little_is_behind_them(void **state)
{
    struct twins *self = twins_new(1, 100, 8);
    struct tail *tail = self->mass.tail;
    both(self, begin);
    put_keys(self, 0, self->keys, 1);
    uint64_t last_put = tail_last(tail);
    delete_span(self, span_of(self, 0, self->keys));
    both(self, end);
    assert_false(tail_can_wait(tail, last_put));
    assert_true(tail_can_wait(tail, last_put + 1));
    while (tail_can_wait(tail, last_put + 1)) {
        both(self, begin);
        put_keys(self, 0, self->keys, 1);
        delete_span(self, span_of(self, 0, self->keys));
        both(self, end);
        tail_shed(tail);
        assert_false(tail_is_full(tail));
    }
    both(self, rig_publish);
    twins_free(self);
}

static void test_huge_keys_are_deleted_one_by_one(void **state)
{
    static char huge[5 << 20];
    struct twins *self = twins_new(1, TAIL_MASS_KEYS, 8);
    struct rig *rig = &self->mass;
    both(self, begin);
    put_keys(self, 0, self->keys, 1);
    both(self, end);
    memset(huge, 'h', sizeof(huge) - 1);
    rig_put(rig, huge, "");
    assert_int_equal(mvcc_store_mass_count(rig->store, &MVCC_SPAN_ALL), 0);
    rig_delete(rig, huge, "");
    MUST_OK(mvcc_store_compact(rig->store, rig_put(rig, "short", "")));
    rig_sweep_all(rig);
    assert_int_equal(mvcc_store_mass_count(rig->store, &MVCC_SPAN_ALL), self->keys + 1);
    twins_free(self);
}

static void checkpoint_write(struct rig *rig, struct checkpoint_writer *writer)
{
    struct mvcc_checkpoint_source source;
    struct checkpoint_info info;
    rig_publish(rig);
    mvcc_checkpoint_source_init(&source, rig->store, &rig->epoch);
    assert_true(source.source.begin(&source, rig->slot, &info));
    checkpoint_writer_init(writer, rig_owner, &info);
    assert_false(source.source.fill(&source, rig->slot, writer, 100));
    checkpoint_writer_end(writer);
    mvcc_checkpoint_source_done(&source);
}

static void test_a_dead_key_without_its_tombstone_does_not_stay(void **state)
{
    struct rig rig;
    rig_init(&rig, 65536);
    rig_put(&rig, "dead", "");
    rig_delete(&rig, "dead", "");
    rig_put(&rig, "later", "");
    for (int start = 0; start < 2; start++) {
        struct checkpoint_writer writer;
        checkpoint_write(&rig, &writer);
        MUST_OK(mvcc_store_compact(rig.store, rig_put(&rig, "live", "")));
        rig_sweep_all(&rig);
        assert_true(revlog_memory_seal(rig.memory));
        assert_true(revlog_memory_clean(rig.memory));
        rig_reopen_from(&rig, buf_bytes(&writer.out));
        rig_sweep_all(&rig);
        checkpoint_writer_done(&writer);
    }
    struct mvcc_head head;
    assert_true(mvcc_store_find(rig.store, BYTES_LIT("live"), &head));
    assert_false(mvcc_root_find(mvcc_store_view(rig.store)->root, BYTES_LIT("dead"), &head));
    rig_done(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_both_ways_of_deleting_are_equal),
        cmocka_unit_test(test_deleted_keys_cost_no_work),
        cmocka_unit_test(test_tombstones_wait_only_while_little_is_behind_them),
        cmocka_unit_test(test_huge_keys_are_deleted_one_by_one),
        cmocka_unit_test(test_a_dead_key_without_its_tombstone_does_not_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
