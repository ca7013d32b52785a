/* The scrub of the log finds what the next start would refuse, and nothing in a sound log. */
#include "../../store/storage/rotting_device.h"
#include "log_fixture.h"

#include <sys/stat.h>

#define ENTRIES     40
#define ENTRY_BYTES 5000 /* more than a slice */

static void fill(struct fixture *f)
{
    rotting_device(&f->fs);
    rot_at("", 0);
    log_open(f);
    for (uint64_t index = 1; index <= ENTRIES; index++) {
        submit_entry(f, index, 1, index % 2 ? ENTRY_BYTES : 20);
        steps_run(f);
    }
    assert_int_equal(segments_on_disk(f), 2);
}

static const struct io_scrub_report *slice(struct fixture *f)
{
    wal_log_scrub(f->log);
    completions_take(f);
    return wal_log_scrub_report(f->log);
}

/* The file that the round finds damaged; empty if none. */
static const char *round_of(struct fixture *f)
{
    while (slice(f)->slices_left)
        ;
    return wal_log_scrub_report(f->log)->file;
}

static void path_of_first(const struct fixture *f, char name[WAL_NAME_BYTES], char path[256])
{
    wal_name_format((struct wal_name){0, 0}, name);
    (void)snprintf(path, 256, "%s/%s", f->dir, name);
}

static void a_flipped_bit_is_found(void **state)
{
    struct fixture *f = *state;
    char name[WAL_NAME_BYTES], path[256];
    struct stat about;
    fill(f);
    path_of_first(f, name, path);
    assert_int_equal(stat(path, &about), 0);
    assert_string_equal(round_of(f), "");
    for (uint64_t at = 0; at < (uint64_t)about.st_size - WAL_MARK_BYTES; at += at < 200 ? 1 : 499) {
        rot_at(name, at);
        assert_string_equal(round_of(f), name);
    }
}

static void zeros_behind_a_closed_segment_are_sound_and_a_cut_is_not(void **state)
{
    struct fixture *f = *state;
    char name[WAL_NAME_BYTES], path[256];
    struct stat about;
    fill(f);
    log_close(f);
    path_of_first(f, name, path);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(truncate(path, about.st_size + 5000), 0);
    log_open(f);
    assert_string_equal(round_of(f), "");
    assert_int_equal(truncate(path, about.st_size / 2), 0);
    assert_string_equal(round_of(f), name);
}

static void a_segment_that_is_released_meanwhile_is_no_damage(void **state)
{
    struct fixture *f = *state;
    char name[WAL_NAME_BYTES], path[256];
    fill(f);
    path_of_first(f, name, path);
    assert_true(slice(f)->slices_left > 0);
    rot_at(name, 0);
    rot.open_error = ERR_NOT_FOUND; /* as if the release had overtaken the worker */
    wal_log_scrub(f->log);
    wal_log_release(f->log, ENTRIES);
    completions_take(f);
    assert_string_equal(wal_log_scrub_report(f->log)->file, "");
    rot_at("", 0);
    steps_run(f);
    assert_string_equal(round_of(f), "");
}

static void a_batch_that_is_larger_than_a_segment_is_no_damage(void **state)
{
    struct fixture *f = *state;
    fill(f);
    for (uint64_t index = ENTRIES + 1; index <= ENTRIES + 3; index++) {
        submit_entry(f, index, 1, 100000);
        steps_run(f);
    }
    assert_string_equal(round_of(f), "");
}

static void only_a_lasting_read_error_is_damage(void **state)
{
    struct fixture *f = *state;
    char name[WAL_NAME_BYTES], path[256];
    fill(f);
    path_of_first(f, name, path);
    rot_at(name, UINT64_MAX);
    for (unsigned outage = 0; outage < 2; outage++) {
        rot.read_error = ERR_IO;
        for (unsigned i = 1; i < IO_SCRUB_READ_TRIES; i++)
            assert_true(slice(f)->must_wait);
        rot.read_error = OK;
        assert_true(slice(f)->checked_bytes > 0);
    }
    assert_string_equal(round_of(f), "");
    rot.read_error = ERR_IO;
    assert_string_equal(round_of(f), name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_lasting_read_error_is_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(a_batch_that_is_larger_than_a_segment_is_no_damage, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_flipped_bit_is_found, setup, teardown),
        cmocka_unit_test_setup_teardown(zeros_behind_a_closed_segment_are_sound_and_a_cut_is_not,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_segment_that_is_released_meanwhile_is_no_damage, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
