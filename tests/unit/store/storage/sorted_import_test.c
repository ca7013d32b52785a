/* An import that sorts its keys on the disk gives what an import into an index gives. */
#include "storage/sorted_import.h"

#include "../mvcc/store_fixture.h"
#include "storage/sorter.h"

#include <fcntl.h>
#include <unistd.h>

#define CHANGES 20000
#define KEYS    3000

static char dir[] = "/tmp/sorted-import-XXXXXX";

static int group_setup(void **state)
{
    return mkdtemp(dir) ? 0 : -1;
}

/* Some keys have ladders, some are deleted and born again, and some begin in mid-history. */
static void give_history(err (*import)(void *ctx, const struct mvcc_import *change), void *ctx)
{
    int64_t versions[KEYS];
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < KEYS; i++)
        versions[i] = i % 2;
    for (int64_t main = 2; main < CHANGES; main++) {
        char key[512];
        uint8_t blob[600];
        unsigned number = (unsigned)prng_below(&prng, main % 2 ? KEYS : 20);
        (void)snprintf(key, sizeof(key), "%-400u", number); /* long enough for several runs */
        bool deletes = versions[number] && prng_below(&prng, 5) == 0;
        versions[number] = deletes ? 0 : versions[number] + 1;
        struct wire_kv kv = {.key = bytes_str(key)};
        if (!deletes)
            kv = (struct wire_kv){kv.key, 2, main, versions[number], BYTES_LIT("v"), main % 3};
        wire_put_kv(blob, &kv);
        struct mvcc_import change = {main, 0, deletes, bytes_of(blob, wire_kv_size(&kv))};
        struct mvcc_import bump = {.main = main};
        MUST_OK(import(ctx, main == CHANGES / 2 ? &bump : &change));
    }
}

static err import_indexed(void *store, const struct mvcc_import *change)
{
    return mvcc_store_import(store, change);
}

static void import_begin(struct rig *rig, struct mvcc_checkpoint_source *source)
{
    rig_init(rig, 1 << 20);
    mvcc_store_free(rig->store);
    rig->store = mvcc_store_new(&(struct mvcc_store_config){&rig->epoch, rig->log, rig->tail});
    mvcc_checkpoint_source_init(source, rig->store, &rig->epoch);
    MUST_OK(mvcc_store_import_bucket(rig->store, MVCC_BUCKET_AUTH, BYTES_LIT("a"), BYTES_LIT("b")));
}

static void import_end(struct rig *rig, const struct checkpoint_source *source,
                       struct checkpoint_writer *writer)
{
    struct checkpoint_info info;
    MUST_OK(mvcc_store_import_end(rig->store));
    assert_true(source->begin(source->ctx, rig->slot, &info));
    checkpoint_writer_init(writer, rig_owner, &info);
    while (source->fill(source->ctx, rig->slot, writer, 100))
        ;
    checkpoint_writer_end(writer);
}

static bool creates_its_key(struct rig *rig, uint64_t seq)
{
    struct mvcc_record record;
    struct wire_kv kv = {0};
    MUST_OK(revlog_read(rig->log, seq, &record, NULL));
    if (record.kind == MVCC_PUT && record.blob.len)
        MUST_OK(mvcc_kv_decode(record.blob, &kv));
    return kv.version == 1;
}

static void records_and_checkpoint_are_the_same(void **state)
{
    struct rig rigs[2];
    struct mvcc_checkpoint_source sources[2];
    struct checkpoint_writer writers[2];
    import_begin(&rigs[0], &sources[0]);
    give_history(import_indexed, rigs[0].store);
    import_end(&rigs[0], &sources[0].source, &writers[0]);

    import_begin(&rigs[1], &sources[1]);
    struct sorted_import *sorted =
        sorted_import_new(&io_fs_real, dir, rigs[1].store, &sources[1].source);
    give_history(sorted_import_note, sorted);
    MUST_OK(sorted_import_link(sorted, NULL));
    give_history(sorted_import_append, sorted);
    import_end(&rigs[1], sorted_import_source(sorted), &writers[1]);
    MUST_OK(sorted_import_outcome(sorted));
    sorted_import_free(sorted);

    assert_null(mvcc_store_view(rigs[1].store)->root);
    assert_true(bytes_equal(buf_bytes(&writers[0].out), buf_bytes(&writers[1].out)));
    for (uint64_t seq = 1; seq <= mvcc_store_seq(rigs[0].store); seq++) {
        struct revlog_row a, b;
        MUST_OK(revlog_row(rigs[0].log, seq, &a, NULL));
        MUST_OK(revlog_row(rigs[1].log, seq, &b, NULL));
        assert_true(a.prev == b.prev && a.birth == b.birth && a.crc == b.crc);
        assert_int_equal(a.birth, creates_its_key(&rigs[0], seq));
    }
    for (int i = 0; i < 2; i++) {
        checkpoint_writer_done(&writers[i]);
        mvcc_checkpoint_source_done(&sources[i]);
        rig_done(&rigs[i]);
    }
}

static err append_after_any_key(void *sorted, const struct mvcc_import *change)
{
    return sorted_import_append_linked(sorted, change, change->main == 1000 ? 1 : 0, false);
}

static void a_prev_of_another_key_is_refused(void **state)
{
    struct rig rig;
    struct mvcc_checkpoint_source source;
    struct checkpoint_writer writer;
    import_begin(&rig, &source);
    struct sorted_import *sorted = sorted_import_new(&io_fs_real, dir, rig.store, &source.source);
    give_history(append_after_any_key, sorted);
    import_end(&rig, sorted_import_source(sorted), &writer);
    assert_true(err_is(sorted_import_outcome(sorted), ERR_CORRUPT));
    sorted_import_free(sorted);
    checkpoint_writer_done(&writer);
    mvcc_checkpoint_source_done(&source);
    rig_done(&rig);
}

static err read_all(struct sorter *sorter)
{
    TRY(sorter_rewind(sorter));
    while (sorter_peek(sorter))
        TRY(sorter_next(sorter));
    return OK;
}

static void each_flipped_bit_of_the_file_is_found(void **state)
{
    char path[64];
    (void)snprintf(path, sizeof(path), "%s/runs", dir);
    struct sorter *sorter = sorter_new(&io_fs_real, path, 64);
    for (uint8_t key = 10; key > 0; key--)
        MUST_OK(sorter_add(sorter, (struct sorter_item){{&key, 1}, BYTES_LIT("value")}));
    MUST_OK(read_all(sorter));
    int file = open(path, O_RDWR | O_CLOEXEC);
    off_t bit = 0;
    for (uint8_t byte; pread(file, &byte, 1, bit / 8) == 1; bit++) {
        uint8_t flipped = (uint8_t)(byte ^ 1 << bit % 8);
        assert_int_equal(pwrite(file, &flipped, 1, bit / 8), 1);
        assert_true(err_is(read_all(sorter), ERR_IO));
        assert_int_equal(pwrite(file, &byte, 1, bit / 8), 1);
    }
    assert_true(bit > 1000);
    close(file);
    sorter_free(sorter);
}

static void no_file_is_left(void **state)
{
    assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_and_checkpoint_are_the_same),
        cmocka_unit_test(a_prev_of_another_key_is_refused),
        cmocka_unit_test(each_flipped_bit_of_the_file_is_found),
        cmocka_unit_test(no_file_is_left),
    };
    return cmocka_run_group_tests(tests, group_setup, NULL);
}
