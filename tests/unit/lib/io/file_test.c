/* The system's files through the table. */
#include "io/file.h"

#include "base/map_guard.h"
#include "io/marker.h"

#include <errno.h>
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define assert_ok(e)          assert_string_equal(err_ok(e) ? "OK" : err_name(e), "OK")
#define assert_err(e, wanted) assert_string_equal(err_name(e), err_name(wanted))

static const struct io_fs *const fs = &io_fs_real;

struct fixture {
    char root[64];
    int dir;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    (void)snprintf(f->root, sizeof(f->root), "/tmp/coracle-file-XXXXXX");
    assert_non_null(mkdtemp(f->root));
    assert_ok(io_open(fs, IO_CWD, f->root, IO_READ | IO_DIRECTORY, 0, &f->dir));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    struct io_names names;
    assert_ok(io_list(fs, f->dir, &names));
    for (size_t i = 0; i < names.count; i++)
        assert_ok(io_unlink(fs, f->dir, names.names[i].text));
    io_names_done(&names);
    io_close(fs, f->dir);
    assert_int_equal(rmdir(f->root), 0);
    free(f);
    return 0;
}

static int file_make(const struct fixture *f, const char *name)
{
    int file = -1;
    assert_ok(
        io_open(fs, f->dir, name, IO_READ | IO_WRITE | IO_CREATE | IO_EXCLUSIVE, 0600, &file));
    return file;
}

static void what_is_written_in_pieces_reads_back(void **state)
{
    struct fixture *f = *state;
    enum { PIECES = 3000 }; /* more than one call takes */
    static uint8_t bytes[PIECES * 3], back[PIECES * 3 + 10];
    static struct iovec iov[PIECES];
    int file = file_make(f, "a");
    for (unsigned i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)(i * 7);
    for (unsigned i = 0; i < PIECES; i++)
        iov[i] = (struct iovec){bytes + i * 3, 3};
    assert_ok(io_write(fs, file, iov, PIECES, 5));
    assert_ok(io_sync_data(fs, file));
    assert_ok(io_sync_dir(fs, f->dir));
    size_t len = 0;
    assert_ok(io_read(fs, file, back, sizeof(back), 5, &len));
    assert_int_equal(len, sizeof(bytes)); /* the file's end */
    assert_memory_equal(back, bytes, sizeof(bytes));
    memset(back, 0, sizeof(back));
    assert_ok(io_read_device(fs, file, back, 4099, 4097, &len));
    assert_int_equal(len, 4099);
    assert_memory_equal(back, bytes + 4092, 4099);
    assert_ok(io_read_device(fs, file, back, 100, 100000, &len));
    assert_int_equal(len, 0);
    void *address;
    assert_ok(io_map(fs, file, IO_MAP_READ, 0, 4096, &address));
    assert_memory_equal((uint8_t *)address + 5, bytes, 4091);
    io_unmap(fs, address, 4096);
    io_close(fs, file);
}

static void reading_the_device_leaves_the_heap_as_it_was(void **state)
{
    static uint8_t bytes[1 << 20];
    int file = file_make(*state, "a");
    struct iovec all = {bytes, sizeof(bytes)};
    assert_ok(io_write(fs, file, &all, 1, 0));
    assert_ok(io_sync_data(fs, file));
    size_t before = mallinfo2().arena;
    for (int i = 0; i < 3; i++) { /* glibc maps the first large block, and keeps later ones */
        size_t len = 0;
        assert_ok(io_read_device(fs, file, bytes, sizeof(bytes), 0, &len));
        assert_int_equal(len, sizeof(bytes));
    }
    assert_in_range(mallinfo2().arena, 0, before + sizeof(bytes) / 4);
    io_close(fs, file);
}

static void names_are_listed_in_order(void **state)
{
    struct fixture *f = *state;
    const char *made[] = {"b", "a", "c"};
    for (unsigned i = 0; i < 3; i++)
        io_close(fs, file_make(f, made[i]));
    assert_ok(io_rename(fs, f->dir, "b", f->dir, "d"));
    assert_ok(io_unlink(fs, f->dir, "a"));
    struct io_names names;
    assert_ok(io_list(fs, f->dir, &names));
    assert_int_equal(names.count, 2);
    assert_string_equal(names.names[0].text, "c");
    assert_string_equal(names.names[1].text, "d");
    io_names_done(&names);
}

static void errors_have_names(void **state)
{
    struct fixture *f = *state;
    int file;
    assert_err(io_open(fs, f->dir, "none", IO_READ, 0, &file), ERR_NOT_FOUND);
    io_close(fs, file_make(f, "x"));
    assert_err(io_open(fs, f->dir, "x", IO_WRITE | IO_CREATE | IO_EXCLUSIVE, 0600, &file),
               ERR_EXISTS);
    assert_err(io_unlink(fs, f->dir, "none"), ERR_NOT_FOUND);
    assert_int_equal(symlinkat("x", f->dir, "link"), 0);
    assert_err(io_open(fs, f->dir, "link", IO_READ, 0, &file),
               err_from_errno(ELOOP)); /* never followed */
}

/* Its open would wait for a writer. */
static void a_fifo_is_no_file_and_holds_up_nobody(void **state)
{
    struct fixture *f = *state;
    int file;
    assert_int_equal(mkfifoat(f->dir, "fifo", 0600), 0);
    assert_err(io_open(fs, f->dir, "fifo", IO_READ, 0, &file), ERR_CORRUPT);
    assert_err(io_open(fs, f->dir, "fifo", IO_READ | IO_WRITE, 0, &file), ERR_CORRUPT);
}

/* As a disk that has lost a block: the kernel has nothing to show there. */
static void what_a_mapping_has_lost_reads_as_zeros(void **state)
{
    struct fixture *f = *state;
    enum { PAGE = 4096 };
    static uint8_t ones[3 * PAGE];
    memset(ones, 1, sizeof(ones));
    int file = file_make(f, "map");
    assert_ok(io_write_bytes(fs, file, bytes_of(ones, sizeof(ones)), 0));
    void *address;
    assert_ok(io_map(fs, file, IO_MAP_READ, 0, sizeof(ones), &address));
    const volatile uint8_t *bytes = address;
    uint64_t before = map_guard_faults();
    assert_int_equal(bytes[2 * PAGE], 1);
    assert_ok(io_truncate(fs, file, PAGE));
    assert_int_equal(bytes[PAGE - 1], 1);
    assert_int_equal(bytes[2 * PAGE + 7], 0);
    assert_int_equal(map_guard_faults(), before + 1);
    io_unmap(fs, address, sizeof(ones));
    io_close(fs, file);
}

static void a_lock_excludes_until_it_is_closed(void **state)
{
    struct fixture *f = *state;
    int first = file_make(f, "lock"), second;
    assert_ok(io_lock(fs, first));
    assert_ok(io_open(fs, f->dir, "lock", IO_READ | IO_WRITE, 0, &second));
    assert_err(io_lock(fs, second), ERR_LOCKED);
    io_close(fs, first);
    assert_ok(io_lock(fs, second));
    io_close(fs, second);
}

static void space_is_given_and_taken_back(void **state)
{
    struct fixture *f = *state;
    struct io_stat stat;
    uint64_t space = 0;
    int file = file_make(f, "room");
    assert_ok(io_allocate(fs, file, IO_ALLOCATE_GROW, 0, 1 << 20));
    assert_ok(io_stat(fs, file, &stat));
    assert_int_equal(stat.size_bytes, 1 << 20);
    assert_true(stat.space_bytes >= 1 << 20);
    assert_false(stat.is_directory);
    assert_ok(io_allocate(fs, file, IO_ALLOCATE_PUNCH, 0, 1 << 20));
    assert_ok(io_stat(fs, file, &stat));
    assert_true(stat.space_bytes < 1 << 20);
    assert_int_equal(stat.size_bytes, 1 << 20);
    assert_ok(io_truncate(fs, file, 10));
    assert_ok(io_stat(fs, file, &stat));
    assert_int_equal(stat.size_bytes, 10);
    assert_ok(io_write_bytes(fs, file, BYTES_LIT("x"), 0));
    assert_ok(io_range(fs, file, IO_RANGE_START | IO_RANGE_WAIT | IO_RANGE_DROP, 0, 10));
    assert_ok(io_free_space(fs, file, &space));
    assert_true(space > 0);
    io_close(fs, file);
}

static void a_full_device_is_a_full_disk(void **state)
{
    int file;
    assert_ok(io_open(fs, IO_CWD, "/dev/full", IO_WRITE, 0, &file));
    struct iovec iov = {"x", 1};
    assert_err(io_write(fs, file, &iov, 1, 0), ERR_DISK_FULL);
    io_close(fs, file);
}

/* What a power cut would leave: the marker as it was at the last sync of its directory. */
static char durable_marker[8];

static err sync_dir_and_note(void *ctx, int dir)
{
    int file;
    size_t len = 0;
    if (err_ok(io_open(fs, dir, "marker", IO_READ, 0, &file))) {
        assert_true(err_ok(io_read(fs, file, durable_marker, sizeof(durable_marker) - 1, 0, &len)));
        io_close(fs, file);
    }
    durable_marker[len] = '\0';
    return io_sync_dir(fs, dir);
}

static void markers_are_durable_on_return(void **state)
{
    const struct fixture *f = *state;
    struct io_fs noting = *fs;
    noting.sync_dir = sync_dir_and_note;
    assert_ok(marker_write(&noting, f->root, "marker", BYTES_LIT("first")));
    assert_string_equal(durable_marker, "first");
    assert_ok(marker_prepare(&noting, f->dir, "marker", BYTES_LIT("second")));
    assert_ok(marker_commit(&noting, f->dir, "marker"));
    assert_string_equal(durable_marker, "second");
    assert_ok(marker_remove(&noting, f->root, "marker"));
    assert_string_equal(durable_marker, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(what_is_written_in_pieces_reads_back),
        T(reading_the_device_leaves_the_heap_as_it_was),
        T(names_are_listed_in_order),
        T(errors_have_names),
        T(a_fifo_is_no_file_and_holds_up_nobody),
        T(what_a_mapping_has_lost_reads_as_zeros),
        T(a_lock_excludes_until_it_is_closed),
        T(space_is_given_and_taken_back),
        T(a_full_device_is_a_full_disk),
        T(markers_are_durable_on_return),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
