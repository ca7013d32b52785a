/* Checkpoints and cleaning: contents stay, what is dead goes, deletions are never undone.
 * One file, because checkpoints decide what cleaning may drop, and many cases need both. */
#include "base/pages.h"
#include "revlog/cleaning.h"
#include "store_fixture.h"

#include <sys/mman.h>

static struct fixture *fixture_new(uint64_t segment_bytes)
{
    struct fixture *fixture = malloc(sizeof(*fixture));
    fixture_init(fixture, segment_bytes);
    fixture->config.source = &fixture->source;
    fixture_open(fixture);
    return fixture;
}

static void sync_now(struct fixture *fixture)
{
    fixture_flush(fixture);
    storage_store_sync(fixture->store);
    fixture_run(fixture, false);
    assert_int_equal(fixture->status.synced_seq, fixture->model.seq);
}

static void restart(struct fixture *fixture)
{
    fixture_close(fixture);
    fixture_open(fixture);
}

/* Compacts again as the core does after a start, from where its checkpoint stood. */
static void resweep(struct fixture *fixture, uint64_t from)
{
    uint64_t floor = fixture->model.floor;
    fixture->model.floor = from;
    fixture_sweep(fixture, floor);
}

/* One slice of work, and what the core does with its results. */
static void work_once(struct fixture *fixture)
{
    assert_true(storage_store_work(fixture->store));
    storage_store_finish(fixture->store);
    fixture_settle(fixture);
}

/* Whether a cleaning has written some of its result, and is not done. */
static bool is_copying(const struct fixture *fixture)
{
    int first = 0;
    DIR *dir = opendir(fixture->dir);
    for (struct dirent *entry; (entry = readdir(dir));) {
        char path[400];
        if (!strstr(entry->d_name, ".seg.tmp"))
            continue;
        (void)snprintf(path, sizeof(path), "%s/%s", fixture->dir, entry->d_name);
        FILE *file = fopen(path, "r");
        assert_non_null(file);
        first = fgetc(file);
        (void)fclose(file);
    }
    closedir(dir);
    return first > 0;
}

static uint64_t follower_of(const struct fixture *fixture, uint64_t seq)
{
    for (uint64_t next = seq + 1; next <= fixture->model.seq; next++)
        if (fixture->model.changes[next].key == fixture->model.changes[seq].key)
            return next;
    return 0;
}

/* As if the process ended now, seen on a copy of its directory: what was superseded up to the
 * checkpoint's floor is known to be dead, since no sweep goes there again. Returns the floor. */
static uint64_t crash_here(const struct fixture *fixture)
{
    struct fixture *after = malloc(sizeof(*after));
    assert_non_null(after);
    memcpy(after, fixture, sizeof(*after));
    (void)snprintf(after->dir, sizeof(after->dir), "/tmp/store-copy-XXXXXX");
    assert_non_null(mkdtemp(after->dir));
    fixture_copy(fixture->dir, after->dir, ".none");
    after->config.dir = after->dir;
    after->config.epoch = &after->epoch;
    after->config.completions = &after->completions;
    struct revlog_fault fault;
    assert_true(err_ok(fixture_try_open(after, &fault)));
    uint64_t floor = after->recovery.checkpoint ? after->recovery.checkpoint->info.floor : 0;
    fixture_loaded(after);
    struct revlog_rows rows;
    revlog_rows_begin(&rows, after->log, 1, floor);
    for (bool found = true; found;) {
        struct revlog_row row;
        assert_true(err_ok(revlog_rows_next(&rows, &row, &found, NULL)));
        uint64_t follower = found ? follower_of(after, row.seq) : 0;
        if (follower && follower <= floor)
            assert_true(row.dead);
    }
    fixture_done(after);
    free(after);
    return floor;
}

/* A compaction marks changes dead that a cleaning has already copied, while a checkpoint is due. A
 * mark that a crash takes then brings a deleted key back. */
static void marks_made_during_a_cleaning_survive(void **state)
{
    struct fixture *fixture = malloc(sizeof(*fixture));
    fixture_init(fixture, 1 << 20);
    fixture->config.source = &fixture->source;
    fixture->config.checkpoint_bytes = 1;
    fixture_open(fixture);
    for (unsigned i = 0; i < 1500; i++)
        fixture_change(fixture, 2000);
    sync_now(fixture);
    fixture_sweep(fixture, 150);
    storage_store_defragment(fixture->store);
    fixture_run(fixture, false);
    while (!is_copying(fixture))
        work_once(fixture);

    fixture_changes(fixture, 100);
    sync_now(fixture);
    fixture_sweep(fixture, 1450);
    uint64_t floor = 0;
    while (storage_store_begin(fixture->store) || storage_store_work(fixture->store)) {
        storage_store_finish(fixture->store);
        floor = crash_here(fixture);
        fixture_settle(fixture);
    }
    assert_int_equal(floor, 1450);
    fixture_done(fixture);
    free(fixture);
}

static unsigned deletions_there(struct fixture *fixture)
{
    unsigned count = 0;
    struct revlog_rows rows;
    revlog_rows_begin(&rows, fixture->log, 1, fixture->model.floor);
    for (;;) {
        struct revlog_row row;
        bool found;
        assert_true(err_ok(revlog_rows_next(&rows, &row, &found, NULL)));
        if (!found)
            return count;
        count += row.death;
    }
}

static unsigned deletions_made(const struct fixture *fixture)
{
    unsigned count = 0;
    for (uint64_t seq = 1; seq <= fixture->model.floor; seq++)
        count += fixture->model.changes[seq].kind == MVCC_TOMBSTONE;
    return count;
}

/* The next checkpoint is due after so little. */
static void checkpoint_now(struct fixture *fixture)
{
    fixture_close(fixture);
    fixture->config.checkpoint_bytes = 1;
    fixture_open(fixture);
    resweep(fixture, 0);
    fixture_changes(fixture, 5);
    sync_now(fixture);
    unsigned before = fixture_file_count(fixture, ".checkpoint");
    while (storage_store_work(fixture->store) &&
           fixture_file_count(fixture, ".checkpoint") == before)
        storage_store_finish(fixture->store);
    storage_store_finish(fixture->store);
    fixture_settle(fixture);
    fixture_close(fixture);
    fixture->config.checkpoint_bytes = (uint64_t)1 << 40;
    fixture_open(fixture);
}

static void cleaning_drops_only_what_is_dead(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    unsigned gone = 0;
    for (int round = 0; round < 6; round++) {
        fixture_changes(fixture, 1500);
        sync_now(fixture);
        fixture_sweep(fixture, fixture->model.seq - 200);
        fixture_run(fixture, true);
        unsigned now = fixture_assert_log(fixture, fixture->model.seq);
        assert_true(now > gone + 500);
        gone = now;
        fixture_assert_dead(fixture, fixture->model.seq);
        struct revlog_sizes sizes;
        revlog_sizes(fixture->log, &sizes);
        assert_true(sizes.size_bytes <=
                    2 * sizes.in_use_bytes + 4 * 16384 + 48 * deletions_there(fixture) * 2);
        assert_true(sizes.in_use_bytes <= sizes.size_bytes);
        restart(fixture);
        assert_int_equal(fixture_assert_log(fixture, fixture->model.seq), gone);
        resweep(fixture, 0);
        fixture_assert_dead(fixture, fixture->model.seq);
    }
    /* The files are those of the table, nothing is left behind. */
    assert_int_equal(fixture_file_count(fixture, ".seg"), revlog_table(fixture->log)->count);
    assert_int_equal(fixture_file_count(fixture, ".row"), revlog_table(fixture->log)->count - 1);
    fixture_done(fixture);
    free(fixture);
}

static void checkpoint_round_trip_over_restarts(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    for (int round = 0; round < 4; round++) {
        fixture_changes(fixture, 1000);
        sync_now(fixture);
        fixture_sweep(fixture, fixture->model.seq - 100);
        fixture_run(fixture, true);
        checkpoint_now(fixture);
        assert_non_null(fixture->recovery.checkpoint);
        assert_int_equal(fixture->recovery.replay_from, fixture->model.seq + 1);
        unsigned want = round < 1 ? 1 : 2;
        assert_int_equal(fixture_file_count(fixture, ".checkpoint"), want);
        /* All marks of the sweep are back without sweeping. */
        fixture_assert_dead(fixture, fixture->model.floor);
    }
    fixture_done(fixture);
    free(fixture);
}

/* A start behind a fresh checkpoint has next to nothing new, however long the last segment is. */
static void a_start_writes_no_checkpoint_for_what_has_one(void **state)
{
    struct fixture *fixture = fixture_new(1 << 20);
    fixture_changes(fixture, 2000);
    sync_now(fixture);
    checkpoint_now(fixture);
    uint64_t seq = fixture->model.seq;
    fixture_changes(fixture, 1);
    sync_now(fixture);
    fixture_close(fixture);
    fixture->config.checkpoint_bytes = 10000;
    fixture_open(fixture);
    while (storage_store_work(fixture->store))
        ;
    fixture_close(fixture);
    fixture_open(fixture);
    assert_int_equal(fixture->recovery.replay_from, seq + 1);
    assert_int_equal(fixture_file_count(fixture, ".checkpoint"), 1);
    fixture_done(fixture);
    free(fixture);
}

static void checkpoint_gives_back_the_heads(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    fixture_changes(fixture, 1000);
    sync_now(fixture);
    checkpoint_now(fixture);
    fixture_close(fixture);
    struct revlog_fault fault;
    assert_true(err_ok(fixture_try_open(fixture, &fault)));
    struct checkpoint_reader *reader = fixture->recovery.checkpoint;
    assert_non_null(reader);
    checkpoint_reader_heads(reader);
    unsigned count = 0;
    for (;;) {
        struct checkpoint_head head;
        bool found;
        assert_true(err_ok(checkpoint_reader_head(reader, &head, &found)));
        if (!found)
            break;
        unsigned key = (unsigned)strtoul((const char *)head.key.data + 4, NULL, 10);
        assert_int_equal(head.seq, fixture->model.keys[key]);
        assert_int_equal(head.version, fixture->model.live[key]);
        count++;
    }
    assert_int_equal(count, MODEL_KEYS);
    fixture_loaded(fixture);
    fixture_done(fixture);
    free(fixture);
}

/* Deletions go only behind two checkpoints; and whatever goes, a rebuild from the segments alone
 * brings no deleted key back. */
static void deletions_are_never_undone(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    for (int round = 0; round < 10; round++) {
        fixture_changes(fixture, 1200);
        sync_now(fixture);
        uint64_t floor = fixture->model.seq - prng_below(&fixture->model.prng, 600);
        fixture_sweep(fixture, floor);
        fixture_run(fixture, true);
        if (fixture_file_count(fixture, ".checkpoint") < 2)
            assert_int_equal(deletions_there(fixture), deletions_made(fixture));
        if (round % 2)
            checkpoint_now(fixture);
        /* Both checkpoints lost: seen on a copy of the directory. */
        fixture_close(fixture);
        char copy[] = "/tmp/store-copy-XXXXXX";
        char own[sizeof(fixture->dir)];
        memcpy(own, fixture->dir, sizeof(own));
        assert_non_null(mkdtemp(copy));
        fixture_copy(own, copy, ".checkpoint");
        memcpy(fixture->dir, copy, sizeof(copy));
        fixture_open(fixture);
        assert_null(fixture->recovery.checkpoint);
        fixture_assert_rebuild(fixture);
        fixture_close(fixture);
        fixture_dir_empty(copy);
        rmdir(copy);
        memcpy(fixture->dir, own, sizeof(own));
        fixture_open(fixture);
        resweep(fixture, 0);
    }
    assert_true(deletions_there(fixture) < deletions_made(fixture) / 2); /* they do go */
    fixture_done(fixture);
    free(fixture);
}

static bool is_there(struct fixture *fixture, uint64_t seq)
{
    struct revlog_rows rows;
    struct revlog_row row;
    bool found;
    revlog_rows_begin(&rows, fixture->log, seq, seq);
    assert_true(err_ok(revlog_rows_next(&rows, &row, &found, NULL)));
    return found;
}

/* Where what superseded a change is gone, nothing but the change's own bit says that it is dead;
 * so the bit is there after a start that sweeps nothing. */
static void what_cleaning_dropped_is_still_superseded(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    unsigned orphans = 0;
    for (int round = 0; round < 6; round++) {
        fixture_changes(fixture, 800);
        sync_now(fixture);
        fixture_sweep(fixture, fixture->model.seq - prng_below(&fixture->model.prng, 300));
        fixture_run(fixture, true);
        restart(fixture);
        for (uint64_t seq = 1; seq <= fixture->model.seq; seq++) {
            uint64_t next = follower_of(fixture, seq);
            if (!next || is_there(fixture, next) || !is_there(fixture, seq))
                continue;
            struct revlog_rows rows;
            struct revlog_row row;
            bool found;
            revlog_rows_begin(&rows, fixture->log, seq, seq);
            assert_true(err_ok(revlog_rows_next(&rows, &row, &found, NULL)));
            assert_true(row.dead);
            orphans++;
        }
        resweep(fixture, 0);
    }
    assert_true(orphans > 0);
    fixture_done(fixture);
    free(fixture);
}

/* A segment that has nothing but its end mark is as small as it gets. */
static void cleaning_comes_to_rest(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    for (int round = 0; round < 4; round++) {
        fixture_changes(fixture, 700);
        sync_now(fixture);
        fixture_sweep(fixture, fixture->model.seq);
        unsigned works = 0;
        while (storage_store_begin(fixture->store) || storage_store_work(fixture->store)) {
            storage_store_finish(fixture->store);
            fixture_settle(fixture);
            assert_true(++works < 3000);
        }
        storage_store_finish(fixture->store);
        fixture_settle(fixture);
    }
    fixture_done(fixture);
    free(fixture);
}

static uint64_t checkpoint_after(struct fixture *fixture, unsigned changes)
{
    while (changes--)
        fixture_change(fixture, 0);
    sync_now(fixture);
    fixture_run(fixture, true);
    return storage_store_activity(fixture->store).checkpoint_seq;
}

static void a_long_sweep_frees_deletions_in_a_quiet_store(void **state)
{
    struct fixture *fixture = malloc(sizeof(*fixture));
    fixture_init(fixture, 16384);
    fixture->config.source = &fixture->source;
    fixture->config.checkpoint_bytes = 65536;
    fixture_open(fixture);
    assert_int_equal(checkpoint_after(fixture, 4000), 4000);
    storage_store_swept(fixture->store, 4000); /* as if all were at the compacted revision */
    assert_int_equal(checkpoint_after(fixture, 1), 4000);
    fixture_sweep(fixture, 4000);
    storage_store_defragment(fixture->store);
    assert_int_equal(checkpoint_after(fixture, 1), 4002);
    assert_true(fixture_assert_log(fixture, 4002) >= 4000 - MODEL_KEYS);
    assert_int_equal(checkpoint_after(fixture, 1), 4002);
    fixture_done(fixture);
    free(fixture);
}

/* The store never gets an idle moment, and each round's work falls into the middle of an entry. */
static void cleaning_keeps_up_with_steady_writes(void **state)
{
    enum { SEGMENT_BYTES = 256 << 10, ROUNDS = 100, CHANGES = 100 };
    struct io_fs fs = io_fs_real;
    fs.piece_bytes = SEGMENT_BYTES / 16; /* as with the smallest real segments */
    struct fixture *fixture = fixture_new(SEGMENT_BYTES);
    fixture->config.fs = &fs;
    restart(fixture);
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < CHANGES; i++)
            fixture_change(fixture, 4000);
        storage_store_spill(fixture->store, fixture->model.seq);
        while (storage_store_begin(fixture->store)) {
            storage_store_keep_up(fixture->store);
            storage_store_finish(fixture->store);
            fixture_settle(fixture);
        }
        sync_now(fixture);
        fixture_sweep(fixture, fixture->model.seq);
        assert_in_range(fixture_file_count(fixture, ".seg"), 1, 40);
    }
    restart(fixture);
    assert_true(fixture_assert_log(fixture, fixture->model.seq) > ROUNDS * CHANGES / 2);
    fixture_assert_rebuild(fixture);
    fixture_done(fixture);
    free(fixture);
}

static void the_first_writes_after_a_large_compaction_wait_for_no_cleaning(void **state)
{
    struct io_fs fs = io_fs_real;
    fs.piece_bytes = 4096;
    struct fixture *fixture = fixture_new(65536);
    fixture->config.fs = &fs;
    restart(fixture);
    for (unsigned i = 0; i < 1000; i++)
        fixture_change(fixture, 4000);
    sync_now(fixture);
    storage_store_keep_up(fixture->store);
    fixture_sweep(fixture, fixture->model.seq);
    unsigned writes = 0;
    for (; writes < 1000 && !storage_store_activity(fixture->store).cleaning; writes++) {
        fixture_change(fixture, 4000);
        fixture_flush(fixture);
        storage_store_keep_up(fixture->store);
        storage_store_finish(fixture->store);
    }
    assert_in_range(writes, 8, 1000 / 16);
    fixture_done(fixture);
    free(fixture);
}

static struct bytes guarded; /* a mapping that is readable only where its file has been read */

static err read_and_reveal(void *ctx, int file, void *to, size_t len, uint64_t offset,
                           size_t *ret_len)
{
    uint64_t skew = offset % (uint64_t)getpagesize();
    struct bytes part = pages_part(guarded, offset - skew, len + skew);
    assert_int_equal(mprotect((void *)(uintptr_t)part.data, part.len, PROT_READ), 0);
    return io_fs_real.read(ctx, file, to, len, offset, ret_len);
}

/* Each page that it faulted in would be a request to the disk. */
static void cleaning_a_sparse_segment_touches_only_what_it_has_read(void **state)
{
    struct io_fs fs = io_fs_real;
    fs.piece_bytes = 16384;
    struct fixture *fixture = fixture_new(8 << 20);
    fixture->config.fs = &fs;
    restart(fixture);
    for (unsigned i = 0; i < 1000; i++)
        fixture_change(fixture, i % 50 ? 4000 : 50000);
    sync_now(fixture);
    storage_store_defragment(fixture->store);
    fixture_run(fixture, true);
    fixture_sweep(fixture, fixture->model.seq);
    guarded = revlog_table(fixture->log)->segments[0]->map;
    assert_int_equal(mprotect((void *)(uintptr_t)guarded.data, guarded.len, PROT_NONE), 0);
    fs.read = read_and_reveal;
    fixture_run(fixture, true);
    assert_true(fixture_assert_log(fixture, fixture->model.seq) > 500);
    fixture_done(fixture);
    free(fixture);
}

static unsigned opens_to_refuse;

static err open_unless_full(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                            int *ret_file)
{
    if (opens_to_refuse && flags == IO_READ && strstr(name, ".seg")) {
        opens_to_refuse--;
        return ERR_DISK_FULL;
    }
    return io_fs_real.open(ctx, dir, name, flags, mode, ret_file);
}

static void an_input_that_cannot_be_opened_for_want_of_space_is_no_damage(void **state)
{
    struct io_fs fs = io_fs_real;
    fs.open = open_unless_full;
    struct fixture *fixture = fixture_new(16384);
    fixture->config.fs = &fs;
    restart(fixture);
    fixture_changes(fixture, 1500);
    sync_now(fixture);
    opens_to_refuse = 1;
    fixture_sweep(fixture, fixture->model.seq - 200);
    fixture_run(fixture, true);
    assert_int_equal(opens_to_refuse, 0);
    assert_int_equal(fixture->status.fault.seq, 0);
    assert_true(fixture_assert_log(fixture, fixture->model.seq) > 500);
    fixture_done(fixture);
    free(fixture);
}

/* Deletes 3,000 keys, each of which was put just once. */
static void delete_many(struct fixture *fixture)
{
    struct model *model = &fixture->model;
    uint8_t blob[64];
    for (uint32_t i = 0; i < 6000; i++) {
        uint64_t seq = ++model->seq;
        bool death = i >= 3000;
        model->changes[seq] = (struct model_change){.prev = death ? seq - 3000 : 0,
                                                    .key = MODEL_KEYS + i % 3000,
                                                    .kind = death ? MVCC_TOMBSTONE : MVCC_PUT,
                                                    .birth = !death};
        struct mvcc_record record = model_record(model, seq, blob);
        tail_append(fixture->tail, &record);
    }
}

static void tombstones_that_must_stay_are_not_copied(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    delete_many(fixture);
    sync_now(fixture);
    fixture_sweep(fixture, 6000);
    fixture_run(fixture, true);
    assert_int_equal(fixture_assert_log(fixture, 6000), 3000);
    const struct segment_table *table = revlog_table(fixture->log);
    assert_int_equal(table->segments[segment_table_find(table, 4500)]->name.generation, 0);
    fixture_done(fixture);
    free(fixture);
}

static void marks_above_the_reported_floor_are_not_copied(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    fixture_changes(fixture, 6000);
    sync_now(fixture);
    fixture_sweep(fixture, 1000);
    fixture_mark(fixture, 6000);
    fixture_run(fixture, true);
    assert_in_range(fixture_assert_log(fixture, 6000), 600, 1000);
    const struct segment_table *table = revlog_table(fixture->log);
    for (unsigned i = 0; i < table->count; i++) {
        assert_true(table->segments[i]->record_bytes <= 16384);
        assert_true(table->firsts[i] <= 1000 || table->segments[i]->name.generation == 0);
    }
    fixture_sweep(fixture, 6000);
    fixture_run(fixture, true);
    assert_true(fixture_assert_log(fixture, 6000) > 4000);
    fixture_done(fixture);
    free(fixture);
}

/* Together they exceed the largest file that a segment can have. Planning reads none of their rows.
 */
static void giant_segments_are_planned_by_what_stays(void **state)
{
    const uint64_t giant_bytes = UINT64_C(4) << 30;
    struct segment giants[5] = {0};
    struct segment_table *table = segment_table_new(5);
    for (uint64_t i = 0; i < 5; i++) {
        giants[i].name = (struct segment_name){i * 1000 + 1, i * 1000 + 1000, 1};
        giants[i].record_bytes = giant_bytes;
        giants[i].end = giant_bytes + 256;
        giants[i].dead = segment_dead_new(0);
        giants[i].dead->bytes[MVCC_PUT] = giant_bytes - 1000;
        segment_table_put(table, &giants[i]);
    }
    struct cleaning_limits limits = {.segment_bytes = SEGMENT_BYTES_LARGE, .dead_percent = 50};
    struct cleaning_plan plan;
    struct cleaning_run run;
    assert_false(cleaning_pick(table, &limits, &plan));
    limits.drop_up_to[MVCC_PUT] = 5000;
    assert_true(cleaning_pick(table, &limits, &plan));
    cleaning_run_init(&run, table, &plan, &limits);
    assert_int_equal(plan.count, 5);
    assert_in_range(cleaning_run_bytes(&run), 5000, 5256);
    for (unsigned i = 0; i < 5; i++)
        free(giants[i].dead);
    free(table);
}

static void defragment_seals_and_cleans(void **state)
{
    struct fixture *fixture = fixture_new(1 << 20);
    fixture_changes(fixture, 2000);
    sync_now(fixture);
    fixture_sweep(fixture, 400); /* far less than half is dead */
    fixture_run(fixture, true);
    assert_int_equal(fixture_assert_log(fixture, 2000), 0);
    struct revlog_sizes before, after;
    revlog_sizes(fixture->log, &before);
    storage_store_defragment(fixture->store);
    fixture_run(fixture, true);
    assert_int_equal(fixture->defragmented, 1);
    assert_int_equal(fixture->cleaned, 1);
    assert_true(fixture_assert_log(fixture, 2000) > 100);
    revlog_sizes(fixture->log, &after);
    assert_true(after.size_bytes < before.size_bytes);
    storage_store_defragment(fixture->store); /* nothing to do: answered all the same */
    fixture_run(fixture, true);
    assert_int_equal(fixture->cleaned, 2);
    fixture_changes(fixture, 10);
    fixture_flush(fixture);
    restart(fixture);
    fixture_assert_log(fixture, 2010);
    fixture_done(fixture);
    free(fixture);
}

static bool has_no_space_for_spares;

static err open_unless_spare(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                             int *ret_file)
{
    if (has_no_space_for_spares && (flags & IO_CREATE) && strstr(name, "spare-"))
        return ERR_DISK_FULL;
    return io_fs_real.open(ctx, dir, name, flags, mode, ret_file);
}

static uint64_t stopped_clock(void *ctx)
{
    return 1;
}

static void defragment_uses_space_that_has_just_come_back(void **state)
{
    struct io_fs fs = io_fs_real;
    fs.open = open_unless_spare;
    struct fixture *fixture = fixture_new(1 << 20);
    fixture->config.fs = &fs;
    fixture->config.now_ns = stopped_clock;
    restart(fixture);
    fixture_run(fixture, true);
    has_no_space_for_spares = true;
    fixture_changes(fixture, 2000);
    sync_now(fixture);
    fixture_sweep(fixture, 400);
    fixture_run(fixture, true);
    assert_true(fixture->status.disk_full);
    has_no_space_for_spares = false;
    storage_store_defragment(fixture->store);
    fixture_run(fixture, true);
    assert_int_equal(fixture->cleaned, 1);
    assert_true(fixture_assert_log(fixture, 2000) > 100);
    fixture_done(fixture);
    free(fixture);
}

/* Without a quota if it is 0. */
static uint64_t size_after_cleaning(uint64_t floor, uint64_t quota_bytes)
{
    struct fixture *fixture = fixture_new(16384);
    struct revlog_sizes sizes;
    storage_store_set_quota(fixture->store, quota_bytes);
    fixture_changes(fixture, 1000);
    sync_now(fixture);
    fixture_sweep(fixture, floor);
    fixture_run(fixture, true);
    revlog_sizes(fixture->log, &sizes);
    fixture_done(fixture);
    free(fixture);
    return sizes.size_bytes;
}

static void cleaning_works_harder_only_near_the_quota(void **state)
{
    unsigned smaller = 0;
    for (uint64_t floor = 100; floor <= 600; floor += 50) {
        uint64_t usual = size_after_cleaning(floor, 0);
        assert_int_equal(size_after_cleaning(floor, 4 * usual), usual);
        smaller += size_after_cleaning(floor, usual) < usual;
    }
    assert_true(smaller > 0);
}

/* A cleaning may be under way at its beginning, and changes and compactions never stop. */
static void defragment_ends_and_leaves_no_value_that_was_dead(void **state)
{
    for (unsigned seed = 0; seed < 20; seed++) {
        struct fixture *fixture = fixture_new(16384);
        prng_init(&fixture->model.prng, seed);
        fixture_changes(fixture, 1500);
        sync_now(fixture);
        fixture_sweep(fixture, 50 * seed);
        for (unsigned i = 0; i < seed; i++) {
            fixture_run(fixture, false);
            (void)storage_store_work(fixture->store);
        }
        uint64_t floor = seed % 2 ? fixture->model.seq : 50 * seed + 30;
        fixture_sweep(fixture, floor);
        storage_store_defragment(fixture->store);
        for (unsigned step = 1; !fixture->cleaned; step++) {
            fixture_run(fixture, false);
            (void)storage_store_work(fixture->store);
            if (step % 4)
                continue;
            fixture_changes(fixture, 2);
            sync_now(fixture);
            fixture_sweep(fixture, fixture->model.floor + 2);
        }
        for (uint64_t seq = 1; seq <= floor; seq++) {
            struct revlog_row row;
            uint64_t follower = follower_of(fixture, seq);
            if (fixture->model.changes[seq].kind == MVCC_PUT && follower && follower <= floor)
                assert_true(err_is(revlog_row(fixture->log, seq, &row, NULL), ERR_NOT_FOUND));
        }
        fixture_run(fixture, true);
        restart(fixture);
        fixture_assert_log(fixture, fixture->model.seq);
        fixture_done(fixture);
        free(fixture);
    }
}

/* Flips a bit in a record; its file's name is given back. */
static void record_rots(const struct fixture *fixture, const struct segment *segment, uint32_t row,
                        char name[SEGMENT_NAME_BYTES])
{
    char path[200];
    segment_name_print(&segment->name, ".seg", name);
    (void)snprintf(path, sizeof(path), "%s/%s", fixture->dir, name);
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    long at = (long)segment_row_at(segment, row)->offset8 * 8 + 50;
    assert_int_equal(fseek(file, at, SEEK_SET), 0);
    int byte = fgetc(file);
    assert_int_equal(fseek(file, at, SEEK_SET), 0);
    assert_int_equal(fputc(byte ^ 4, file), byte ^ 4);
    assert_int_equal(fclose(file), 0);
}

/* A segment that the disk gives back in part is damage with a name and a place, not the end. */
static void what_a_segment_has_lost_is_reported(void **state)
{
    struct fixture *fixture = fixture_new(65536);
    fixture_changes(fixture, 1500);
    sync_now(fixture);
    const struct segment *first = revlog_table(fixture->log)->segments[0];
    char name[SEGMENT_NAME_BYTES], path[200];
    segment_name_print(&first->name, ".seg", name);
    (void)snprintf(path, sizeof(path), "%s/%s", fixture->dir, name);
    assert_int_equal(truncate(path, 8192), 0);
    struct mvcc_record record;
    struct revlog_fault fault;
    assert_true(err_ok(revlog_read(fixture->log, 1, &record, &fault)));
    assert_true(err_is(revlog_read(fixture->log, first->name.last, &record, &fault), ERR_CORRUPT));
    assert_string_equal(fault.file, name);
    assert_int_equal(fault.seq, first->name.last);
    assert_true(fault.offset > 8192);
    fixture_done(fixture);
    free(fixture);
}

/* Rows only say again what their segment holds: a damaged file of them costs nothing but a word. */
static void damaged_rows_are_made_anew(void **state)
{
    struct fixture *fixture = fixture_new(65536);
    fixture_changes(fixture, 3000);
    sync_now(fixture);
    fixture_sweep(fixture, 2500);
    char name[SEGMENT_NAME_BYTES], path[200];
    segment_name_print(&revlog_table(fixture->log)->segments[1]->name, ".row", name);
    (void)snprintf(path, sizeof(path), "%s/%s", fixture->dir, name);
    fixture_close(fixture);
    /* a header, a page of rows, the end */
    static const long places[] = {20, 4096 + 700, -2};
    for (unsigned i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        FILE *file = fopen(path, "r+");
        assert_non_null(file);
        assert_int_equal(fseek(file, places[i], places[i] < 0 ? SEEK_END : SEEK_SET), 0);
        int byte = fgetc(file);
        assert_int_equal(fseek(file, -1, SEEK_CUR), 0);
        assert_int_equal(fputc(byte ^ 4, file), byte ^ 4);
        assert_int_equal(fclose(file), 0);
        fixture_open(fixture);
        assert_int_equal(fixture->recovery.rows_rebuilt, 1);
        assert_string_equal(fixture->recovery.damaged, name);
        fixture_assert_log(fixture, fixture->model.seq);
        fixture_close(fixture);
        fixture_open(fixture);
        assert_int_equal(fixture->recovery.rows_rebuilt, 0);
        fixture_close(fixture);
    }
    fixture_done(fixture);
    free(fixture);
}

/* A damaged record in what is cleaned: said with its place, nothing lost or laundered. */
static void cleaning_does_not_launder_rot(void **state)
{
    struct fixture *fixture = fixture_new(16384);
    fixture_changes(fixture, 1500);
    sync_now(fixture);
    const struct segment *first = revlog_table(fixture->log)->segments[0];
    char name[SEGMENT_NAME_BYTES];
    fixture_sweep(fixture, 1400);
    /* the last record of it that is not dead */
    uint64_t seq = first->name.last;
    while (fixture->model.changes[seq].dead && fixture->model.changes[seq].kind == MVCC_PUT)
        seq--;
    assert_true(seq >= first->name.first);
    record_rots(fixture, first, segment_row_find(first, seq), name);
    bool reported = false;
    for (bool more = true; more;) {
        more = storage_store_begin(fixture->store) || storage_store_work(fixture->store);
        storage_store_finish(fixture->store);
        fixture_settle(fixture);
        if (fixture->status.fault.seq) {
            assert_int_equal(fixture->status.fault.seq, seq);
            assert_string_equal(fixture->status.fault.file, name);
            reported = true;
        }
    }
    assert_true(reported);
    storage_store_defragment(fixture->store);
    fixture_run(fixture, true);
    assert_int_equal(fixture->cleaned, 1);
    struct mvcc_record record;
    struct revlog_fault fault;
    assert_true(err_is(revlog_read(fixture->log, seq, &record, &fault), ERR_CORRUPT));
    assert_int_equal(fault.seq, seq);
    assert_string_equal(fault.file, name);
    assert_true(err_ok(revlog_read(fixture->log, 1500, &record, &fault)));
    fixture_done(fixture);
    free(fixture);
}

/* No frame says that the newest flush was durable, so that damage in it passes for a torn write,
 * and the log replays what is lost: but not where a cleaning has let go of what that superseded. */
static void rot_in_what_a_cleaning_relied_on_is_refused(void **state)
{
    for (unsigned cleans = 0; cleans < 2; cleans++) {
        struct fixture *fixture = fixture_new(16384);
        fixture_changes(fixture, 1500);
        sync_now(fixture);
        uint64_t before = fixture->model.seq;
        fixture_changes(fixture, 3);
        sync_now(fixture);
        if (cleans) {
            fixture_sweep(fixture, fixture->model.seq);
            fixture_run(fixture, true);
            assert_true(fixture_assert_log(fixture, fixture->model.seq) > 500);
        }
        char name[SEGMENT_NAME_BYTES];
        const struct segment_table *table = revlog_table(fixture->log);
        const struct segment *last = table->segments[table->count - 1];
        uint32_t newest = segment_row_count(last) - 1;
        assert_int_equal(segment_row_seq(last, newest), fixture->model.seq);
        record_rots(fixture, last, newest, name);
        fixture_close(fixture);
        struct revlog_fault fault;
        err e = fixture_try_open(fixture, &fault);
        if (cleans) {
            assert_true(err_is(e, ERR_CORRUPT));
            assert_string_equal(fault.file, name);
            assert_int_equal(fault.seq, before + 1);
            epoch_done(&fixture->epoch);
        } else {
            assert_true(err_ok(e));
            assert_int_equal(fixture->recovery.frame.seq, before);
            fixture_loaded(fixture);
        }
        fixture_done(fixture);
        free(fixture);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cleaning_drops_only_what_is_dead),
        cmocka_unit_test(marks_made_during_a_cleaning_survive),
        cmocka_unit_test(checkpoint_round_trip_over_restarts),
        cmocka_unit_test(a_start_writes_no_checkpoint_for_what_has_one),
        cmocka_unit_test(checkpoint_gives_back_the_heads),
        cmocka_unit_test(deletions_are_never_undone),
        cmocka_unit_test(what_cleaning_dropped_is_still_superseded),
        cmocka_unit_test(cleaning_comes_to_rest),
        cmocka_unit_test(a_long_sweep_frees_deletions_in_a_quiet_store),
        cmocka_unit_test(cleaning_keeps_up_with_steady_writes),
        cmocka_unit_test(the_first_writes_after_a_large_compaction_wait_for_no_cleaning),
        cmocka_unit_test(cleaning_a_sparse_segment_touches_only_what_it_has_read),
        cmocka_unit_test(tombstones_that_must_stay_are_not_copied),
        cmocka_unit_test(marks_above_the_reported_floor_are_not_copied),
        cmocka_unit_test(giant_segments_are_planned_by_what_stays),
        cmocka_unit_test(defragment_seals_and_cleans),
        cmocka_unit_test(defragment_uses_space_that_has_just_come_back),
        cmocka_unit_test(cleaning_works_harder_only_near_the_quota),
        cmocka_unit_test(defragment_ends_and_leaves_no_value_that_was_dead),
        cmocka_unit_test(damaged_rows_are_made_anew),
        cmocka_unit_test(what_a_segment_has_lost_is_reported),
        cmocka_unit_test(an_input_that_cannot_be_opened_for_want_of_space_is_no_damage),
        cmocka_unit_test(cleaning_does_not_launder_rot),
        cmocka_unit_test(rot_in_what_a_cleaning_relied_on_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
