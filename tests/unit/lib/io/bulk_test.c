/* What the disk is asked for while much is written or much space is given back. */
#include "io/bulk.h"
#include "io/read_only.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define assert_ok(e) assert_string_equal(err_ok(e) ? "OK" : err_name(e), "OK")

#define PIECE IO_BULK_PIECE_BYTES
#define SPACE IO_BULK_SPACE_BYTES

static char root[64];
static int dir;

/* The real files, and what is on its way to the disk. */
static struct io_fs fs;
static uint64_t started, arrived, in_flight_most, largest_start;
static uint64_t cuts, largest_cut, unsynced_cuts;

static uint64_t now_ns, sync_ns, mib_ns;

static uint64_t clock_of_disk(void)
{
    return now_ns;
}

static err range(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    if (flags & IO_RANGE_WAIT) {
        assert_true(offset <= arrived && offset + len <= started);
        arrived = offset + len;
    } else {
        assert_int_equal(offset, started); /* none is left out */
        started = offset + len;
        largest_start = len > largest_start ? len : largest_start;
    }
    if (started - arrived > in_flight_most)
        in_flight_most = started - arrived;
    return io_fs_real.range(ctx, file, flags, offset, len);
}

static void cut_count(uint64_t bytes)
{
    assert_int_equal(unsynced_cuts, 0); /* a cut is on the disk before the next one */
    cuts++;
    now_ns += sync_ns + bytes / SPACE * mib_ns;
    unsynced_cuts++;
    if (bytes > largest_cut)
        largest_cut = bytes;
}

static err truncate_counted(void *ctx, int file, uint64_t size_bytes)
{
    struct io_stat stat;
    assert_ok(io_fs_real.stat(ctx, file, &stat));
    cut_count(stat.size_bytes - size_bytes);
    return io_fs_real.truncate(ctx, file, size_bytes);
}

static err sync_counted(void *ctx, int file)
{
    unsynced_cuts = 0;
    return OK;
}

static int setup(void **state)
{
    (void)snprintf(root, sizeof(root), "/tmp/coracle-bulk-XXXXXX");
    assert_non_null(mkdtemp(root));
    assert_ok(io_open(&io_fs_real, IO_CWD, root, IO_READ | IO_DIRECTORY, 0, &dir));
    fs = io_fs_real;
    fs.clock_ns = NULL;
    fs.range = range;
    fs.truncate = truncate_counted;
    fs.sync = sync_counted;
    started = arrived = in_flight_most = largest_start = 0;
    cuts = largest_cut = unsynced_cuts = 0;
    return 0;
}

static int teardown(void **state)
{
    struct io_names names;
    assert_ok(io_list(&io_fs_real, dir, &names));
    for (size_t i = 0; i < names.count; i++)
        assert_ok(io_unlink(&io_fs_real, dir, names.names[i].text));
    io_names_done(&names);
    io_close(&io_fs_real, dir);
    assert_int_equal(rmdir(root), 0);
    return 0;
}

static int file_make(const char *name)
{
    int file;
    assert_ok(io_open(&fs, dir, name, IO_READ | IO_WRITE | IO_CREATE, 0600, &file));
    return file;
}

static uint8_t byte_at(uint64_t offset)
{
    return (uint8_t)(offset * 7 + offset / PIECE);
}

static void little_is_in_flight_however_it_comes(void **state)
{
    static const size_t sizes[] = {1, 4096, 32 << 10, PIECE - 1, PIECE, PIECE + 1, 3 * PIECE + 17};
    struct io_bulk bulk = {.file = file_make("a"), .forget = true};
    uint8_t *bytes = malloc(4 * PIECE);
    assert_non_null(bytes);
    uint64_t at = 0;
    for (unsigned i = 0; i < 100; i++) {
        size_t len = sizes[i * 5 % 7];
        for (size_t k = 0; k < len; k++)
            bytes[k] = byte_at(at + k);
        assert_ok(io_bulk_write(&fs, &bulk, bytes_of(bytes, len), at));
        at += len;
    }
    assert_true(started + PIECE > at && started <= at);
    assert_true(in_flight_most <= 2 * PIECE && largest_start <= PIECE);
    for (uint64_t from = 0; from < at; from += PIECE) {
        size_t got;
        assert_ok(io_read(&fs, bulk.file, bytes, PIECE, from, &got));
        assert_int_equal(got, at - from < PIECE ? at - from : PIECE);
        for (size_t k = 0; k < got; k++)
            assert_int_equal(bytes[k], byte_at(from + k));
    }
    free(bytes);
    io_close(&fs, bulk.file);
}

static void extra_pieces_are_in_flight_only_while_asked_for(void **state)
{
    static const uint8_t zeros[PIECE];
    struct io_bulk bulk = {.file = file_make("a")};
    for (unsigned i = 0; i < 10; i++) {
        bulk.extra_pieces = i < 9 ? 3 : 0;
        assert_ok(io_bulk_write(&fs, &bulk, bytes_of(zeros, PIECE), i * PIECE));
    }
    assert_int_equal(in_flight_most, 4 * PIECE);
    assert_int_equal(started - arrived, PIECE);
    io_close(&fs, bulk.file);
}

/* The kernel tells a descriptor of a lost write once: who waits for a piece gets to know, and the
 * sync behind says that all is well. */
static unsigned pieces_to_lose;

static err range_loses_one(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    if ((flags & IO_RANGE_WAIT) && pieces_to_lose && --pieces_to_lose == 0)
        return ERR_DISK_FULL;
    return io_fs_real.range(ctx, file, flags, offset, len);
}

static void a_lost_piece_is_reported(void **state)
{
    uint8_t *bytes = calloc(1, PIECE);
    assert_non_null(bytes);
    fs.range = range_loses_one;
    struct io_bulk bulk = {.file = file_make("a")};
    pieces_to_lose = 3;
    unsigned written = 0;
    err e = OK;
    while (err_ok(e) && written < 10) {
        e = io_bulk_write(&fs, &bulk, bytes_of(bytes, PIECE), written * PIECE);
        written += err_ok(e);
    }
    /* No full disk: what is lost is not what the caller would write again. */
    assert_string_equal(err_name(e), err_name(ERR_IO));
    assert_int_equal(written, 3);
    free(bytes);
    io_close(&fs, bulk.file);
}

static void the_space_of_an_unlinked_file_goes_in_pieces(void **state)
{
    int file = file_make("a"), keep = dup(file);
    assert_ok(io_truncate(&io_fs_real, file, 10 * SPACE + 5));
    assert_ok(io_unlink(&fs, dir, "a"));
    io_bulk_give_back(&fs, file);
    struct io_stat stat;
    assert_ok(io_stat(&fs, keep, &stat));
    assert_int_equal(stat.size_bytes, 5); /* closing does the rest */
    assert_int_equal(cuts, 10);
    assert_int_equal(largest_cut, SPACE);
    assert_int_equal(unsynced_cuts, 0);
    io_close(&fs, keep);
}

static void a_file_that_a_tool_reads_stays_whole(void **state)
{
    const struct io_fs tool = io_fs_read_only();
    int file = file_make("a.seg"), reader;
    struct io_stat stat;
    assert_ok(io_truncate(&io_fs_real, file, 3 * SPACE));
    assert_ok(io_open(&tool, dir, "a.seg", IO_READ, 0, &reader));
    assert_ok(io_unlink(&fs, dir, "a.seg"));
    io_bulk_give_back(&fs, file);
    assert_ok(io_stat(&tool, reader, &stat));
    assert_int_equal(stat.size_bytes, 3 * SPACE);
    io_close(&tool, reader);
}

static void give_back_a_gib(uint64_t a_sync_ns, uint64_t a_mib_ns)
{
    int file = file_make("a");
    sync_ns = a_sync_ns;
    mib_ns = a_mib_ns;
    fs.clock_ns = clock_of_disk;
    assert_ok(io_truncate(&io_fs_real, file, 1024 * SPACE));
    assert_ok(io_unlink(&fs, dir, "a"));
    io_bulk_give_back(&fs, file);
}

static void slow_syncs_are_few(void **state)
{
    give_back_a_gib(6000000, 10000);
    assert_in_range(cuts, 16, 24);
}

static void slow_discards_stay_small(void **state)
{
    give_back_a_gib(200000, 300000);
    assert_in_range(largest_cut, SPACE, 2 * SPACE);
}

static void pieces_that_have_outgrown_the_files_shrink_again(void **state)
{
    struct io_bulk_freeing freeing = {0};
    fs.clock_ns = clock_of_disk;
    sync_ns = 200000;
    for (unsigned i = 0; i < 10; i++) {
        int file = file_make("a");
        mib_ns = i < 5 ? 0 : 300000;
        largest_cut = 0;
        assert_ok(io_truncate(&io_fs_real, file, 4 * SPACE));
        assert_ok(io_unlink(&fs, dir, "a"));
        while (io_bulk_give_back_some(&fs, &freeing, file))
            ;
        io_close(&fs, file);
    }
    assert_in_range(largest_cut, SPACE, 2 * SPACE);
}

static uint64_t marked_to;

static err mark_counted(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    assert_int_equal(flags, IO_ALLOCATE_ZERO);
    assert_int_equal(offset, marked_to);
    marked_to += len;
    cut_count(len);
    return OK;
}

static void zeros_are_marked_in_pieces(void **state)
{
    int file = file_make("a");
    fs.clock_ns = clock_of_disk;
    fs.allocate = mark_counted;
    sync_ns = 200000;
    mib_ns = 300000;
    assert_ok(io_bulk_mark_zeros(&fs, file, 16000000));
    assert_int_equal(marked_to, 16000000);
    assert_in_range(largest_cut, SPACE, 2 * SPACE);
    assert_int_equal(unsynced_cuts, 0);
    io_close(&fs, file);
}

static void a_file_with_another_name_stays_whole(void **state)
{
    int file = file_make("a");
    assert_ok(io_truncate(&io_fs_real, file, 3 * SPACE));
    assert_int_equal(linkat(dir, "a", dir, "b", 0), 0);
    assert_ok(io_unlink(&fs, dir, "a"));
    io_bulk_give_back(&fs, file);
    file = file_make("b");
    struct io_stat stat;
    assert_ok(io_stat(&fs, file, &stat));
    assert_int_equal(stat.size_bytes, 3 * SPACE);
    assert_int_equal(cuts, 0);
    io_close(&fs, file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(little_is_in_flight_however_it_comes),
        T(extra_pieces_are_in_flight_only_while_asked_for),
        T(a_lost_piece_is_reported),
        T(the_space_of_an_unlinked_file_goes_in_pieces),
        T(a_file_that_a_tool_reads_stays_whole),
        T(slow_syncs_are_few),
        T(slow_discards_stay_small),
        T(pieces_that_have_outgrown_the_files_shrink_again),
        T(zeros_are_marked_in_pieces),
        T(a_file_with_another_name_stays_whole),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
