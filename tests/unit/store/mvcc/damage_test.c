/* Bytes of a store's files that change after they have been read and found sound. Every reader
 * must give what it gave before, or fail and name the file. */
#include "store_fixture.h"

#include "revlog/cleaning.h"
#include "revlog/segment_format.h"
#include "watch/watch_event.h"

#define KEYS  12
#define FLIPS 1500

static struct revlog_fault last_fault;
static unsigned fault_count;

static void damage_found(const struct revlog_fault *fault)
{
    last_fault = *fault;
    fault_count++;
}

static void write_some(struct rig *rig, struct prng *prng, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char key[16], value[32];
        snprintf(key, sizeof(key), "k%02u", (unsigned)prng_below(prng, KEYS));
        snprintf(value, sizeof(value), "value-%08x", (unsigned)prng_next(prng));
        if (prng_below(prng, 6) == 0)
            rig_delete(rig, key, "");
        else
            rig_put(rig, key, value);
    }
    rig_publish(rig);
    rig_flush(rig);
    assert_true(revlog_memory_seal(rig->memory));
}

/* One cleaned segment, whose rows are searched, and some dense ones. */
static void rig_fill(struct rig *rig)
{
    struct prng prng;
    prng_init(&prng, 1);
    rig_init(rig, 16 << 10);
    revlog_on_damage(rig->log, damage_found);
    write_some(rig, &prng, 200);
    MUST_OK(mvcc_store_compact(rig->store, 100));
    rig_sweep_all(rig);
    rig_flush(rig);
    assert_true(revlog_memory_seal(rig->memory));
    assert_true(revlog_memory_clean(rig->memory));
    write_some(rig, &prng, 200);
    rig_reclaim(rig);
}

/* ── Readers: each folds all that it is given into *sum ─────────────────────────────────────── */

static void fold(uint32_t *sum, uint64_t number)
{
    *sum = crc32c(*sum, bytes_of(&number, sizeof(number)));
}

static err fold_range(const struct mvcc_view *view, int64_t revision,
                      struct mvcc_range_options options, uint32_t *sum)
{
    uint64_t seq;
    TRY(mvcc_view_seq_of(view, revision, &seq));
    options.span = mvcc_span_of(BYTES_LIT("k"), BYTES_LIT("l"));
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, seq);
    for (enum mvcc_range_step step = MVCC_RANGE_MORE; step != MVCC_RANGE_END;) {
        unsigned budget = 100;
        struct mvcc_record record;
        TRY(mvcc_range_run(&range, view, &budget, &step));
        if (step != MVCC_RANGE_ITEM)
            continue;
        fold(sum, (uint64_t)range.item.main);
        fold(sum, range.item.blob_bytes);
        if (options.keys_only)
            continue;
        TRY(mvcc_view_read(view, range.item.seq, &record, NULL));
        *sum = crc32c(*sum, record.blob);
    }
    fold(sum, range.count);
    return OK;
}

static err read_values(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    return fold_range(view, revision, (struct mvcc_range_options){0}, sum);
}

static err read_keys(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    return fold_range(view, revision, (struct mvcc_range_options){.keys_only = true}, sum);
}

static err read_count(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    return fold_range(view, revision, (struct mvcc_range_options){.count_only = true}, sum);
}

static err read_sorted(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    struct mvcc_range_options options = {.target = MVCC_TARGET_MOD, .order = MVCC_ORDER_DESCEND};
    return fold_range(view, revision, options, sum);
}

static err read_events(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    struct watch_reader reader = {
        .span = MVCC_SPAN_ALL, .flags = WATCH_PREV_KV, .floor = view->compact_revision};
    TRY(mvcc_view_seq_of(view, revision, &reader.next));
    reader.last = reader.next + 10 < view->seq ? reader.next + 10 : view->seq;
    while (reader.next <= reader.last) {
        struct watch_event event;
        unsigned budget = 100;
        bool found;
        TRY(watch_reader_next(&reader, view, &budget, &event, &found));
        if (!found)
            continue;
        fold(sum, (uint64_t)event.revision << 2 | event.is_delete << 1 | event.is_create);
        *sum = crc32c(crc32c(*sum, event.kv), event.before);
    }
    return OK;
}

static err hash_of(const struct mvcc_view *view, int64_t revision, uint32_t *sum)
{
    struct mvcc_hash hash;
    TRY(mvcc_hash_begin(&hash, view, revision));
    err e = OK;
    for (bool done = false; !done && err_ok(e);) {
        unsigned budget = 100;
        e = mvcc_hash_run(&hash, view, &budget, &done);
    }
    *sum = hash.hash;
    mvcc_hash_done(&hash);
    return e;
}

static err (*const readers[])(const struct mvcc_view *view, int64_t revision, uint32_t *sum) = {
    read_values, read_keys, read_count, read_sorted, read_events, hash_of};
#define READERS (sizeof(readers) / sizeof(readers[0]))

/* ── Tests ──────────────────────────────────────────────────────────────────────────────────── */

static uint8_t *writable(const void *at)
{
    return (uint8_t *)(uintptr_t)at;
}

/* Returns how many readers failed. */
static unsigned read_around_flip(const struct mvcc_view *view, int64_t revision, uint8_t *byte,
                                 unsigned bit, const char *file)
{
    unsigned failed = 0;
    for (size_t i = 0; i < READERS; i++) {
        uint32_t before = 0, after = 0;
        MUST_OK(readers[i](view, revision, &before));
        fault_count = 0;
        *byte ^= (uint8_t)(1 << bit);
        err e = readers[i](view, revision, &after);
        *byte ^= (uint8_t)(1 << bit);
        if (err_ok(e)) {
            assert_int_equal(after, before);
            continue;
        }
        assert_true(err_is(e, ERR_CORRUPT) && fault_count > 0);
        assert_string_equal(last_fault.file, file);
        failed++;
    }
    return failed;
}

static void no_flipped_bit_becomes_an_answer(void **state)
{
    struct rig rig;
    struct prng prng;
    rig_fill(&rig);
    prng_init(&prng, 2);
    const struct mvcc_view *view = mvcc_store_view(rig.store);
    const struct segment_table *table = revlog_table(rig.log);
    assert_false(revlog_is_damaged(rig.log, NULL));
    unsigned failed = 0;
    for (unsigned i = 0; i < FLIPS; i++) {
        const struct segment *segment = table->segments[prng_below(&prng, table->count)];
        uint32_t row = (uint32_t)prng_below(&prng, segment_row_count(segment));
        struct bytes places[] = {segment_record_place(segment, row),
                                 bytes_of(segment_row_at(segment, row), sizeof(struct segment_row)),
                                 bytes_of(segment->row_map.data, SEGMENT_ROW_HEADER_BYTES / 2)};
        struct bytes place = places[i % 3];
        char file[SEGMENT_NAME_BYTES];
        segment_name_print(&segment->name, i % 3 ? ".row" : ".seg", file);
        int64_t revision = segment_row_at(segment, row)->main;
        failed += read_around_flip(view, revision > 101 ? revision : 102,
                                   writable(place.data + prng_below(&prng, place.len)),
                                   (unsigned)prng_below(&prng, 8), file);
    }
    assert_true(failed > FLIPS);
    assert_true(revlog_is_damaged(rig.log, NULL));
    rig_done(&rig);
}

static uint8_t *last_byte_of(struct rig *rig, uint64_t seq)
{
    struct mvcc_record record;
    MUST_OK(revlog_read(rig->log, seq, &record, NULL));
    return writable(bytes_end(record.blob) - 1);
}

static void seal(struct rig *rig)
{
    rig_publish(rig);
    rig_flush(rig);
    assert_true(revlog_memory_seal(rig->memory));
}

static void a_hash_sees_an_old_value(void **state)
{
    struct rig rig;
    uint32_t hash;
    rig_init(&rig, 16 << 10);
    rig_put(&rig, "k", "old");
    rig_put(&rig, "k", "new");
    seal(&rig);
    MUST_OK(hash_of(mvcc_store_view(rig.store), 0, &hash));
    *last_byte_of(&rig, 1) ^= 1;
    assert_true(err_is(hash_of(mvcc_store_view(rig.store), 0, &hash), ERR_CORRUPT));
    rig_done(&rig);
}

static void a_key_is_checked_without_its_large_value(void **state)
{
    static char value[8000];
    struct rig rig;
    struct mvcc_record record;
    memset(value, 'v', sizeof(value) - 1);
    rig_init(&rig, 64 << 10);
    rig_put(&rig, "k0", value);
    rig_put(&rig, "k1", value);
    seal(&rig);
    const struct mvcc_view *view = mvcc_store_view(rig.store);
    MUST_OK(mvcc_view_read_keys_only(view, 1, &record, NULL));
    uint8_t *blob = writable(record.blob.data);
    for (size_t at = 0; at < record.blob.len - strlen(value); at++) {
        struct mvcc_record again;
        blob[at] ^= 1; /* also turns k0 into k1 */
        assert_true(err_is(mvcc_view_read_keys_only(view, 1, &again, NULL), ERR_CORRUPT));
        blob[at] ^= 1;
    }
    rig_done(&rig);
}

/* A put that is left unmarked would come back in a snapshot, once its tombstone is cleaned away. */
static void a_damaged_row_is_not_taken_for_a_dropped_one(void **state)
{
    struct rig rig;
    struct revlog_row row;
    rig_init(&rig, 16 << 10);
    rig_put(&rig, "k", "v");
    seal(&rig);
    MUST_OK(revlog_row(rig.log, 1, &row, NULL));
    *writable(segment_row_at(revlog_table(rig.log)->segments[0], 0)) ^= 1;
    assert_true(err_is(revlog_mark_dead(rig.log, 1, NULL), ERR_CORRUPT));
    rig_done(&rig);
}

static void a_compaction_gets_past_a_damaged_tombstone(void **state)
{
    struct rig rig;
    struct mvcc_head head;
    rig_init(&rig, 16 << 10);
    rig_put(&rig, "k", "v");
    rig_delete(&rig, "k", "");
    int64_t revision = rig_put(&rig, "other", "v");
    seal(&rig);
    *last_byte_of(&rig, 2) ^= 1;
    MUST_OK(mvcc_store_compact(rig.store, revision));
    rig_sweep_all(&rig);
    assert_true(revlog_is_damaged(rig.log, NULL));
    assert_true(revlog_is_dead(rig.log, 1) && revlog_is_dead(rig.log, 2));
    assert_false(mvcc_store_find(rig.store, BYTES_LIT("k"), &head));
    rig_put(&rig, "k", "again");
    assert_true(mvcc_store_find(rig.store, BYTES_LIT("k"), &head) && head.version == 1);
    rig_done(&rig);
}

/* Cleans the only segment of a table into `out`. */
static err clean_only(const struct segment_table *table, struct buf *out)
{
    struct cleaning_plan plan = {.count = 1};
    struct cleaning_limits limits = {.drop_up_to = {[MVCC_PUT] = UINT64_MAX}};
    struct cleaning_run run;
    struct segment_writer writer;
    cleaning_run_init(&run, table, &plan, &limits);
    segment_writer_begin(&writer, cleaning_run_name(&run), rig_owner, 0, 1,
                         bytes_of(NULL, cleaning_run_bytes(&run)));
    err e = cleaning_run_copy(&run, &writer, UINT32_MAX);
    buf_clear(out);
    MUST_OK(buf_append(out, segment_writer_planned(&writer)));
    segment_free(writer.segment);
    segment_writer_done(&writer);
    return e;
}

static void cleaning_copies_no_damage(void **state)
{
    struct rig rig;
    struct prng prng;
    rig_fill(&rig);
    prng_init(&prng, 3);
    MUST_OK(mvcc_store_compact(rig.store, mvcc_store_revision(rig.store)));
    rig_sweep_all(&rig);
    const struct segment_table *all = revlog_table(rig.log);
    struct segment *segment = all->segments[1];
    struct segment_table *table = segment_table_new(1);
    segment_table_put(table, segment);
    struct buf sound = {0}, again = {0};
    MUST_OK(clean_only(table, &sound));
    unsigned failed = 0;
    for (unsigned i = 0; i < FLIPS; i++) {
        uint32_t row = (uint32_t)prng_below(&prng, segment_row_count(segment));
        struct bytes place = i % 2 ? segment_record_place(segment, row)
                                   : bytes_of(segment_row_at(segment, row), sizeof(*segment->rows));
        uint8_t *byte = writable(place.data + prng_below(&prng, place.len));
        uint8_t bit = (uint8_t)(1 << prng_below(&prng, 8));
        *byte ^= bit;
        err e = clean_only(table, &again);
        *byte ^= bit;
        failed += err_is(e, ERR_CORRUPT);
        assert_true(err_is(e, ERR_CORRUPT) || bytes_equal(buf_bytes(&again), buf_bytes(&sound)));
    }
    assert_true(failed >= FLIPS / 2);
    buf_done(&sound);
    buf_done(&again);
    free(table);
    rig_done(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_flipped_bit_becomes_an_answer),
        cmocka_unit_test(a_hash_sees_an_old_value),
        cmocka_unit_test(a_key_is_checked_without_its_large_value),
        cmocka_unit_test(a_damaged_row_is_not_taken_for_a_dropped_one),
        cmocka_unit_test(a_compaction_gets_past_a_damaged_tombstone),
        cmocka_unit_test(cleaning_copies_no_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
