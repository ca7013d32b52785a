/* The scrub of the store finds a flipped bit anywhere, and nothing in files that are sound. */
#include "rotting_device.h"
#include "store_fixture.h"

#define SAMPLES_A_FILE 23

static struct io_fs fs;

static void write_and_clean(struct fixture *f, bool sweeps)
{
    fixture_changes(f, 60);
    fixture_flush(f);
    storage_store_sync(f->store);
    fixture_run(f, true);
    if (sweeps)
        fixture_sweep(f, f->status.synced_seq);
    fixture_run(f, true);
}

static int setup(void **state)
{
    struct fixture *f = *state = malloc(sizeof(*f));
    fixture_init(f, 8192);
    fs = io_fs_real;
    rotting_device(&fs);
    rot_at("", 0);
    f->config.fs = &fs;
    f->config.source = &f->source;
    f->config.checkpoint_bytes = 10000;
    fixture_open(f);
    for (unsigned i = 0; i < 4 || !fixture_file_count(f, ".dead"); i++)
        write_and_clean(f, true);
    write_and_clean(f, false);
    return 0;
}

static int teardown(void **state)
{
    fixture_done(*state);
    free(*state);
    return 0;
}

static struct io_scrub_report slice(struct fixture *f, bool may_mend)
{
    storage_store_scrub(f->store, may_mend);
    assert_true(storage_store_begin(f->store));
    storage_store_finish(f->store);
    fixture_settle(f);
    assert_true(f->status.scrubbed);
    return f->status.scrub;
}

/* Returns the report that names a file, of which there is one at most. */
static struct io_scrub_report round_of(struct fixture *f, bool may_mend)
{
    struct io_scrub_report found = {0}, report;
    do {
        report = slice(f, may_mend);
        assert_false(report.file[0] && found.file[0]);
        found = report.file[0] ? report : found;
    } while (report.slices_left);
    return found;
}

static void assert_found(struct fixture *f, const char *name, uint64_t offset)
{
    rot_at(name, offset);
    struct io_scrub_report report = round_of(f, false);
    assert_string_equal(report.file, name);
    assert_true(report.offset <= offset && !report.is_mended);
}

/* The open segment is longer than its records. */
static uint64_t used_bytes(struct fixture *f, const char *name)
{
    const struct segment_table *table = revlog_table(f->log);
    char path[400];
    struct stat about;
    if (strstr(name, "-ffffffffffffffff-"))
        return atomic_load(&table->segments[table->count - 1]->end);
    (void)snprintf(path, sizeof(path), "%s/%s", f->dir, name);
    assert_int_equal(stat(path, &about), 0);
    return (uint64_t)about.st_size;
}

static void names_of(struct fixture *f, struct io_names *ret_names)
{
    int dir;
    assert_true(err_ok(io_open(&fs, IO_CWD, f->dir, IO_READ | IO_DIRECTORY, 0, &dir)));
    assert_true(err_ok(io_list(&fs, dir, ret_names)));
    io_close(&fs, dir);
}

static void a_flipped_bit_in_any_file_is_found(void **state)
{
    struct fixture *f = *state;
    struct io_names names AUTO(io_names_done) = {0};
    names_of(f, &names);
    assert_int_equal(fixture_file_count(f, ".checkpoint"), 2);
    assert_true(fixture_file_count(f, ".dead") > 0 && fixture_file_count(f, ".row") > 1);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i].text;
        if (strstr(name, ".tmp"))
            continue;
        uint64_t bytes = used_bytes(f, name);
        for (uint64_t at = 0; at < bytes; at += bytes / SAMPLES_A_FILE | 1)
            assert_found(f, name, at);
        assert_found(f, name, bytes - 1);
    }
}

static void a_bad_read_or_a_lack_of_descriptors_is_no_damage(void **state)
{
    struct fixture *f = *state;
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&revlog_table(f->log)->segments[0]->name, ".seg", name);
    rot_at(name, 3);
    rot.flips = 1;
    assert_string_equal(round_of(f, false).file, "");
    assert_int_equal(rot.flips, 0);
    rot.open_error = ERR_LIMIT;
    struct io_scrub_report report = slice(f, false);
    assert_true(report.must_wait && report.slices_left && !report.file[0]);
    rot.open_error = ERR_NOT_FOUND;
    assert_string_equal(round_of(f, false).file, name);
}

static void files_may_come_and_go_during_a_round(void **state)
{
    struct fixture *f = *state;
    for (unsigned i = 0, rounds = 0; rounds < 3; i++) {
        struct io_scrub_report report = slice(f, true);
        assert_string_equal(report.file, "");
        rounds += !report.slices_left;
        write_and_clean(f, i % 3 == 0);
    }
}

static void checkpoints_and_dead_bits_are_mended(void **state)
{
    struct fixture *f = *state;
    struct io_names names AUTO(io_names_done) = {0};
    names_of(f, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i].text;
        char path[400];
        (void)snprintf(path, sizeof(path), "%s/%s", f->dir, name);
        if (!strstr(name, ".checkpoint") && !strstr(name, ".dead"))
            continue;
        assert_int_equal(truncate(path, 20), 0);
        assert_true(round_of(f, true).is_mended);
    }
    fixture_run(f, true);
    assert_string_equal(round_of(f, true).file, "");
    fixture_close(f);
    fixture_open(f);
    assert_string_equal(f->recovery.damaged, "");
    assert_true(f->recovery.replay_from > 1); /* there is a checkpoint again */
    fixture_assert_rebuild(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flipped_bit_in_any_file_is_found, setup, teardown),
        cmocka_unit_test_setup_teardown(a_bad_read_or_a_lack_of_descriptors_is_no_damage, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(files_may_come_and_go_during_a_round, setup, teardown),
        cmocka_unit_test_setup_teardown(checkpoints_and_dead_bits_are_mended, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
