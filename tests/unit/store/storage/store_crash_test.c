/* The process dies at each call that changes a file, in turn; or the disk is full from there on.
 * The next start finds a whole prefix, at least what was reported synced, and no more of the
 * deleted than before.
 *
 * The disk is simulated. Each death is a copy of it, on which a second store starts while the first
 * goes on. What was written survives, as after kill -9. */
#include "doubles/disk.h"
#include "store_fixture.h"

#define STORE_DIR "/store"

static const struct disk_hooks no_hooks;

static struct fixture *fixture_on(struct disk *disk, uint64_t segment_bytes)
{
    struct fixture *fixture = malloc(sizeof(*fixture));
    fixture_init_at(fixture, disk_fs(disk), STORE_DIR, segment_bytes);
    return fixture;
}

static struct fixture *fixture_with_checkpoints(struct disk *disk)
{
    struct fixture *fixture = fixture_on(disk, 8192);
    fixture->config.source = &fixture->source;
    fixture->config.checkpoint_bytes = 20000;
    return fixture;
}

static void fixture_free(struct fixture *fixture, struct disk *disk)
{
    if (fixture->store)
        fixture_close(fixture);
    free(fixture);
    disk_free(disk);
}

/* Each look at it is 50 ms later. */
static uint64_t fast_clock(void *ctx)
{
    static uint64_t now;
    return now += 50000000;
}

/* One life: a bit of everything. */
static void live(struct fixture *fixture)
{
    for (int i = 0; i < 6; i++) {
        fixture_changes(fixture, fixture->tail_bytes_max && i % 2 ? 240 : 60);
        tail_shed(fixture->tail);
        struct mvcc_frame frame = fixture_frame(fixture);
        storage_store_flush(fixture->store, &frame);
        storage_store_sync(fixture->store);
        fixture_run(fixture, i % 2);
        if (i % 3 == 2) {
            fixture_sweep(fixture, fixture->status.synced_seq);
            fixture_run(fixture, true);
        }
    }
}

static void check(struct fixture *fixture, uint64_t synced_seq)
{
    uint64_t seq = fixture->recovery.frame.seq;
    assert_true(seq >= synced_seq);
    assert_true(seq <= fixture->model.seq);
    fixture_assert_log(fixture, seq);
    /* No file but those that are in use. */
    unsigned segments = revlog_table(fixture->log)->count;
    assert_int_equal(fixture_file_count(fixture, ".seg"), segments);
    assert_int_equal(fixture_file_count(fixture, ".row"), segments ? segments - 1 : 0);
    assert_int_equal(fixture_file_count(fixture, ".tmp"), 0);
    assert_true(fixture_file_count(fixture, ".checkpoint") <= 2);
}

/* The model as it was at that seq: what came later never happened. */
static void model_cut(struct model *model, uint64_t seq)
{
    memset(model->keys, 0, sizeof(model->keys));
    memset(model->live, 0, sizeof(model->live));
    for (uint64_t s = 1; s <= seq; s++) {
        model->keys[model->changes[s].key] = s;
        model->live[model->changes[s].key] = model->changes[s].kind == MVCC_PUT;
    }
    model->seq = seq;
    CHECK(model->floor <= seq);
}

struct deaths {
    struct disk *disk;
    struct fixture *dying; /* NULL: not yet */
    unsigned count, cleaned, checkpoints;
};

static enum disk_fault die_here(void *ctx, const char *call, const char *name, bool is_sync)
{
    struct deaths *deaths = ctx;
    if (!deaths->dying)
        return DISK_FINE;
    struct disk *left = disk_copy_after(deaths->disk, &no_hooks, deaths->count++, false);
    struct fixture *fixture = fixture_with_checkpoints(left);
    fixture->model = deaths->dying->model;
    fixture_open(fixture);
    check(fixture, deaths->dying->status.synced_seq);
    const struct segment_table *table = revlog_table(fixture->log);
    deaths->cleaned += table->count && table->segments[0]->name.generation > 0;
    deaths->checkpoints += fixture->recovery.checkpoint != NULL;
    model_cut(&fixture->model, fixture->recovery.frame.seq);
    fixture_assert_rebuild(fixture);
    /* It goes on as if nothing had been. */
    fixture_changes(fixture, 20);
    fixture_flush(fixture);
    fixture_assert_log(fixture, fixture->model.seq);
    fixture_free(fixture, left);
    return DISK_FINE;
}

/* lives: how many go before, so that there is something to clean and to check. */
static void die_at_every_call(unsigned lives, size_t tail_bytes_max)
{
    struct deaths deaths = {0};
    deaths.disk = disk_new(&(struct disk_hooks){.ctx = &deaths, .before = die_here}, 1);
    struct fixture *fixture = fixture_with_checkpoints(deaths.disk);
    fixture->tail_bytes_max = tail_bytes_max;
    fixture_open(fixture);
    for (unsigned i = 0; i < lives; i++)
        live(fixture);
    fixture_close(fixture);

    deaths.dying = fixture;
    fixture_open(fixture);
    fixture_sweep(fixture, fixture->model.floor);
    live(fixture);
    (void)die_here(&deaths, "", "", false);
    deaths.dying = NULL;
    print_message("died at %u calls, %u starts found a cleaned segment, %u a checkpoint\n",
                  deaths.count, deaths.cleaned, deaths.checkpoints);
    assert_true(deaths.count > 50 && deaths.cleaned > 0 && deaths.checkpoints > 0);
    fixture_free(fixture, deaths.disk);
}

static void dies_at_every_call_of_a_first_life(void **state)
{
    die_at_every_call(0, 0);
}

static void dies_at_every_call_of_a_later_life(void **state)
{
    die_at_every_call(4, 0);
}

/* The start removes several segments, and must never leave a gap among them. */
static void dies_at_every_call_that_undoes_a_long_entry(void **state)
{
    struct deaths deaths = {0};
    deaths.disk = disk_new(&(struct disk_hooks){.ctx = &deaths, .before = die_here}, 1);
    struct fixture *fixture = fixture_with_checkpoints(deaths.disk);
    fixture_open(fixture);
    fixture_changes(fixture, 20);
    fixture_flush(fixture);
    fixture_changes(fixture, 300);
    storage_store_spill(fixture->store, fixture->model.seq);
    fixture_run(fixture, false);
    assert_true(fixture_file_count(fixture, ".seg") > 3);
    fixture_close(fixture);

    deaths.dying = fixture;
    fixture_open(fixture);
    deaths.dying = NULL;
    assert_int_equal(fixture_file_count(fixture, ".seg"), 1);
    fixture_free(fixture, deaths.disk);
}

static struct fixture *fixture_filled(struct disk *disk)
{
    struct fixture *fixture = fixture_on(disk, 128 << 10);
    fixture->config.now_ns = fast_clock;
    fixture_open(fixture);
    fixture_changes(fixture, 5000);
    fixture_flush(fixture);
    fixture_run(fixture, true);
    return fixture;
}

/* Not one byte is free. A segment's worth of changes still fits, and a compaction makes space. */
static void a_disk_without_any_space_is_cleaned(void **state)
{
    for (unsigned late_changes = 0; late_changes <= 1000; late_changes += 200) {
        struct disk *disk = disk_new(&no_hooks, 1);
        struct fixture *fixture = fixture_filled(disk);
        uint64_t space = disk_used(disk);
        disk_set_space(disk, space);
        fixture_changes(fixture, late_changes);
        storage_store_sync(fixture->store);
        fixture_flush(fixture);
        assert_int_equal(fixture->status.synced_seq, fixture->model.seq);
        fixture_sweep(fixture, fixture->model.seq);
        for (unsigned retries = 0; retries < 10; retries++)
            fixture_run(fixture, true);
        assert_false(fixture->status.disk_full);
        assert_true(disk_used(disk) < space / 3 * 2);

        fixture_close(fixture);
        fixture_open(fixture);
        fixture_assert_log(fixture, fixture->model.seq);
        fixture_assert_rebuild(fixture);
        fixture_free(fixture, disk);
    }
}

/* The store's thread does not call storage_store_work while a write waits. */
static void cleaning_makes_space_for_a_write_that_waits(void **state)
{
    struct disk *disk = disk_new(&no_hooks, 1);
    struct fixture *fixture = fixture_filled(disk);
    storage_store_sync(fixture->store);
    fixture_flush(fixture);
    fixture_sweep(fixture, fixture->model.seq);
    disk_set_space(disk, disk_used(disk));
    fixture_changes(fixture, 3000);
    fixture_flush(fixture);
    assert_true(fixture->status.written_seq < fixture->model.seq);

    disk_set_space(disk, disk_used(disk) + (28 << 10)); /* too little for a new segment */
    for (unsigned turn = 0; turn < 100; turn++) {
        storage_store_keep_up(fixture->store);
        fixture_run(fixture, false);
    }
    assert_int_equal(fixture->status.written_seq, fixture->model.seq);
    fixture_close(fixture);
    fixture_open(fixture);
    fixture_assert_log(fixture, fixture->model.seq);
    fixture_assert_rebuild(fixture);
    fixture_free(fixture, disk);
}

struct filling {
    struct disk *disk;
    uint64_t calls_left;
};

static enum disk_fault fill_up(void *ctx, const char *call, const char *name, bool is_sync)
{
    struct filling *filling = ctx;
    if (filling->calls_left-- == 0)
        disk_set_space(filling->disk, 1);
    return DISK_FINE;
}

/* No space from some call on, and space again later: nothing is lost, it is said, and all that
 * waited is written. */
static void a_full_disk_is_no_failure(void **state)
{
    unsigned reported = 0;
    for (uint64_t at = 0; at < 400; at += 3) {
        struct filling filling = {.calls_left = at};
        filling.disk = disk_new(&(struct disk_hooks){.ctx = &filling, .before = fill_up}, 1);
        struct fixture *fixture = fixture_with_checkpoints(filling.disk);
        fixture->config.now_ns = fast_clock;
        fixture_open(fixture);
        bool full = false;
        for (int i = 0; i < 12; i++) {
            fixture_changes(fixture, 60);
            struct mvcc_frame frame = fixture_frame(fixture);
            storage_store_flush(fixture->store, &frame);
            storage_store_sync(fixture->store);
            for (int n = 0; n < 50; n++) {
                bool more = storage_store_begin(fixture->store);
                storage_store_finish(fixture->store);
                more = storage_store_work(fixture->store) || more;
                storage_store_finish(fixture->store);
                fixture_settle(fixture);
                full = full || fixture->status.disk_full;
                if (!more)
                    break;
            }
            fixture_assert_log(fixture, fixture->model.seq);
            if (i % 4 == 3)
                fixture_sweep(fixture, fixture->status.synced_seq);
        }
        reported += full;
        if (at < 30)
            assert_true(full);
        filling.calls_left = UINT64_MAX;
        disk_set_space(filling.disk, 0); /* no bound */
        unsigned tries = 0;
        while (fixture->status.written_seq < fixture->model.seq) {
            assert_true(tries++ < 1000);
            fixture_run(fixture, true);
        }
        fixture_close(fixture);
        fixture_open(fixture);
        assert_int_equal(fixture->recovery.frame.seq, fixture->model.seq);
        fixture_assert_log(fixture, fixture->model.seq);
        fixture_free(fixture, filling.disk);
    }
    assert_true(reported > 20);
}

/* On the disk of a store with sealed, cleaned and open segments and a checkpoint: a flipped bit
 * anywhere is refused, or only shortens the log behind what was synced, or is seen by the read. */
static void flipped_bits_in_files_are_seen(void **state)
{
    struct disk *disk = disk_new(&no_hooks, 1);
    struct fixture *fixture = fixture_with_checkpoints(disk);
    fixture_open(fixture);
    for (int i = 0; i < 4; i++)
        live(fixture);
    uint64_t synced = fixture->status.synced_seq;
    fixture_close(fixture);
    const struct model *before = &fixture->model;
    unsigned refused = 0, by_read = 0, harmless = 0;
    struct disk *flipped = NULL;
    for (unsigned round = 0; round < 1500; round++) {
        disk_free(flipped);
        flipped = disk_copy_after(disk, &no_hooks, round, false);
        assert_true(disk_flip_bit(flipped, ""));
        fixture->config.fs = disk_fs(flipped);
        struct revlog_fault fault;
        err e = fixture_try_open(fixture, &fault);
        if (!err_ok(e)) {
            assert_true(err_is(e, ERR_CORRUPT) || err_is(e, ERR_MISMATCH));
            assert_true(fault.file[0]);
            epoch_done(&fixture->epoch);
            refused++;
            continue;
        }
        fixture_loaded(fixture);
        assert_true(fixture->recovery.frame.seq <= synced);
        bool seen = false;
        uint8_t blob[512];
        for (uint64_t seq = 1; seq <= fixture->recovery.frame.seq; seq++) {
            struct mvcc_record have, want = model_record(before, seq, blob);
            e = revlog_read(fixture->log, seq, &have, &fault);
            if (err_is(e, ERR_CORRUPT)) {
                assert_int_equal(fault.seq, seq);
                seen = true;
            } else if (err_is(e, ERR_NOT_FOUND)) {
                assert_true(before->changes[seq].dead);
            } else {
                assert_true(err_ok(e));
                assert_int_equal(have.crc, want.crc);
                assert_true(bytes_equal(have.blob, want.blob));
            }
        }
        by_read += seen;
        harmless += !seen;
        fixture_close(fixture);
    }
    print_message("refused %u, seen by a read %u, without effect %u\n", refused, by_read, harmless);
    assert_true(refused > 20 && by_read > 50);
    disk_free(flipped);
    fixture_free(fixture, disk);
}

static void a_lost_file_is_refused(void **state)
{
    struct disk *disk = disk_new(&no_hooks, 1);
    const struct io_fs *fs = disk_fs(disk);
    struct fixture *fixture = fixture_on(disk, 8192);
    fixture_open(fixture);
    fixture_changes(fixture, 1000);
    fixture_flush(fixture);
    char name[SEGMENT_NAME_BYTES];
    unsigned count = revlog_table(fixture->log)->count;
    struct segment_name names[64];
    assert_true(count > 4 && count < 64);
    for (unsigned i = 0; i < count; i++)
        names[i] = revlog_table(fixture->log)->segments[i]->name;
    fixture_close(fixture);
    int dir;
    assert_true(err_ok(io_open(fs, IO_CWD, STORE_DIR, IO_READ | IO_DIRECTORY, 0, &dir)));
    for (unsigned i = 0; i + 1 < count; i++) {
        segment_name_print(&names[i], ".seg", name);
        assert_true(err_ok(io_rename(fs, dir, name, dir, "aside")));
        struct revlog_fault fault;
        assert_true(err_is(fixture_try_open(fixture, &fault), ERR_CORRUPT));
        assert_int_equal(fault.seq, names[i].first);
        epoch_done(&fixture->epoch);
        assert_true(err_ok(io_rename(fs, dir, "aside", dir, name)));
        /* Its rows alone: made again. */
        segment_name_print(&names[i], ".row", name);
        assert_true(err_ok(io_unlink(fs, dir, name)));
        fixture_open(fixture);
        fixture_assert_log(fixture, 1000);
        assert_int_equal(fixture_file_count(fixture, ".row"), count - 1);
        fixture_close(fixture);
    }
    fixture_free(fixture, disk);
}

static void dies_at_every_call_while_it_is_behind(void **state)
{
    die_at_every_call(1, 80000);
}

static struct fixture *fixture_behind(struct disk *disk, size_t tail_bytes_max)
{
    struct fixture *fixture = fixture_on(disk, 32 << 10);
    fixture->config.now_ns = fast_clock;
    fixture->tail_bytes_max = tail_bytes_max;
    fixture_open(fixture);
    fixture_changes(fixture, 5000);
    tail_shed(fixture->tail);
    storage_store_sync(fixture->store);
    fixture_flush(fixture);
    return fixture;
}

static unsigned segments_after_burst(size_t tail_bytes_max, uint64_t disk_bytes)
{
    struct disk *disk = disk_new(&no_hooks, 1);
    disk_set_space(disk, disk_bytes);
    struct fixture *fixture = fixture_behind(disk, tail_bytes_max);
    unsigned count = fixture_file_count(fixture, ".seg");
    fixture_free(fixture, disk);
    return count;
}

/* Except on a tight disk. */
static void a_store_that_is_behind_seals_fewer_segments(void **state)
{
    unsigned usual = segments_after_burst(0, 0);
    assert_in_range(segments_after_burst(1 << 20, 0), usual / 2, usual / 2 + 1);
    assert_int_equal(segments_after_burst(1 << 20, 2 << 20), usual);
}

/* The compaction leaves about a third of the first segment, which needs most of a spare. */
static void a_full_disk_cleans_longer_segments(void **state)
{
    struct disk *disk = disk_new(&no_hooks, 1);
    struct fixture *fixture = fixture_behind(disk, 1 << 20);
    fixture_run(fixture, true);
    disk_set_space(disk, disk_used(disk));
    fixture_sweep(fixture, revlog_table(fixture->log)->segments[0]->name.last * 4 / 5);
    for (unsigned retries = 0; retries < 10; retries++)
        fixture_run(fixture, true);
    assert_in_range(revlog_table(fixture->log)->segments[0]->end, 16 << 10, 32 << 10);
    fixture_assert_log(fixture, fixture->model.seq);
    fixture_free(fixture, disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dies_at_every_call_while_it_is_behind),
        cmocka_unit_test(a_store_that_is_behind_seals_fewer_segments),
        cmocka_unit_test(a_full_disk_cleans_longer_segments),
        cmocka_unit_test(dies_at_every_call_of_a_first_life),
        cmocka_unit_test(dies_at_every_call_of_a_later_life),
        cmocka_unit_test(a_full_disk_is_no_failure),
        cmocka_unit_test(a_disk_without_any_space_is_cleaned),
        cmocka_unit_test(cleaning_makes_space_for_a_write_that_waits),
        cmocka_unit_test(flipped_bits_in_files_are_seen),
        cmocka_unit_test(dies_at_every_call_that_undoes_a_long_entry),
        cmocka_unit_test(a_lost_file_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
