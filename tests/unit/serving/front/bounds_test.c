/* The bounds on memory hold for the process, whatever the number of its fronts. */
#include "conns/bounds.h"
#include "front/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#define MIB ((uint64_t)1 << 20)

static char manual[64 << 10];
/* The columns of its table. */
static const uint64_t limits[] = {128 * MIB, 512 * MIB, 4096 * MIB, UINT64_MAX};
#define LIMIT_COUNT (sizeof(limits) / sizeof(limits[0]))

struct cell {
    uint64_t sure_bytes, bytes;
};

static unsigned mib_of(uint64_t bytes)
{
    return (unsigned)((bytes + MIB / 2) / MIB);
}

static bool has_row(const char *name, const struct cell *cells)
{
    struct buf AUTO(buf_done) row = {0};
    assert_true(err_ok(buf_printf(&row, "\n| %s |", name)));
    for (const struct cell *cell = cells; cell < cells + LIMIT_COUNT; cell++) {
        unsigned sure = mib_of(cell->sure_bytes), most = mib_of(cell->bytes);
        assert_true(err_ok(cell->bytes == SIZE_MAX ? buf_printf(&row, " no bound |")
                           : sure == most          ? buf_printf(&row, " %u |", most)
                                                   : buf_printf(&row, " %u to %u |", sure, most)));
    }
    if (memmem(manual, strlen(manual), row.data, row.len))
        return true;
    print_error("the manual lacks this row:%.*s\n", (int)row.len, (const char *)row.data);
    return false;
}

static void the_manual_states_each_share_and_the_total(void **state)
{
    struct cell cells[LIMIT_COUNT];
    struct bound_share share;
    bool has_all = true;
    for (unsigned number = 0; bounds_share(number, 0, &share); number++) {
        for (unsigned i = 0; i < LIMIT_COUNT; i++) {
            assert_true(bounds_share(number, limits[i], &share));
            cells[i] = (struct cell){share.sure_bytes, share.bytes};
        }
        has_all &= has_row(share.purpose, cells);
    }
    for (unsigned i = 0; i < LIMIT_COUNT; i++)
        cells[i].sure_bytes = cells[i].bytes = bounds_total(limits[i]);
    assert_true(has_row("**total**", cells) && has_all);
}

static void clients_get_about_three_quarters_of_a_container(void **state)
{
    for (uint64_t memory = 128 * MIB; memory <= 65536 * MIB; memory += memory / 8)
        assert_true(bounds_total(memory) <= memory / 100 * 76);
}

static uint64_t sum_of_main_bounds(unsigned fronts, uint64_t memory_bytes)
{
    struct bounds b;
    bounds_init(&b, fronts, memory_bytes);
    assert_true(b.conn_request_bytes > 0 && b.conn_request_bytes < b.requests.max_bytes);
    /* Uploads get an eighth of the memory besides. */
    uint64_t large_bytes =
        b.large.granted.max_bytes + b.large.aside.max_bytes - MIN(memory_bytes / 8, 64 * MIB);
    return b.resting.max_bytes + b.unsent.max_bytes + b.arriving.max_bytes + b.bodies.max_bytes +
           b.requests.max_bytes + b.waiting.max_bytes + large_bytes +
           bounds_fit(256 * MIB, memory_bytes);
}

static void more_fronts_get_no_more_memory(void **state)
{
    for (unsigned fronts = 1; fronts <= 32; fronts++)
        assert_in_range(sum_of_main_bounds(fronts, UINT64_MAX), 2111 * MIB, 2112 * MIB);
}

static void the_main_bounds_shrink_to_half_of_a_container(void **state)
{
    for (unsigned fronts = 1; fronts <= 8; fronts++) {
        for (uint64_t memory = 256 * MIB; memory <= 4096 * MIB; memory *= 2)
            assert_in_range(sum_of_main_bounds(fronts, memory), memory * 49 / 100, memory / 2);
        assert_int_equal(sum_of_main_bounds(fronts, 65536 * MIB),
                         sum_of_main_bounds(fronts, UINT64_MAX));
        assert_in_range(sum_of_main_bounds(fronts, 1), MIB, 32 * MIB);
    }
}

/* A container gets a front beyond the eighth only for each 128 MiB. */
static void many_fronts_fit_a_container_too(void **state)
{
    for (unsigned fronts = 9; fronts <= 32; fronts++)
        assert_in_range(sum_of_main_bounds(fronts, 128 * MIB * fronts), 63 * MIB * fronts,
                        64 * MIB * fronts);
}

static void watchers_get_a_quarter_of_a_container(void **state)
{
    struct bounds b;
    bounds_init(&b, 8, 512 * MIB);
    assert_int_equal(b.watchers.max_bytes, 128 * MIB);
    bounds_init(&b, 8, 128 * MIB);
    assert_int_equal(b.watchers.max_bytes, 24 * MIB);
    bounds_init(&b, 32, UINT64_MAX);
    assert_int_equal(b.watchers.max_bytes, 4096 * MIB);
}

static uint64_t sum_of_kept(unsigned fronts, uint64_t memory_bytes)
{
    struct bounds b;
    bounds_init(&b, fronts, memory_bytes);
    return fronts * (b.spare_block_bytes + b.spare_request_bytes + b.token_cache_bytes);
}

static void many_fronts_keep_no_more_than_eight(void **state)
{
    for (unsigned fronts = 1; fronts <= 8; fronts++) {
        assert_int_equal(sum_of_kept(fronts, UINT64_MAX), fronts * 16 * MIB);
        assert_in_range(sum_of_kept(fronts, 256 * MIB), MIB, 12 * MIB);
    }
    for (unsigned fronts = 9; fronts <= 32; fronts++)
        assert_in_range(sum_of_kept(fronts, UINT64_MAX), 127 * MIB, 128 * MIB);
}

static void one_front_may_use_a_whole_bound_but_starves_no_other(void **state)
{
    struct bounds b;
    bounds_init(&b, 32, UINT64_MAX);
    size_t busy = 0, modest = 0, max_bytes = b.requests.max_bytes;
    assert_true(bounds_load(&b, &b.requests, &busy, 255 * MIB) < max_bytes);
    assert_true(bounds_load(&b, &b.requests, &modest, 7 * MIB) < max_bytes);
    assert_true(bounds_load(&b, &b.requests, &modest, 8 * MIB) >= max_bytes);
    assert_true(bounds_load(&b, &b.requests, &busy, 250 * MIB) >= max_bytes);
}

static void a_slot_can_be_used_for_ever(void **state)
{
    assert_true(token_make(0, 0, token_next_generation(UINT32_MAX)) != TOKEN_NONE);
    assert_int_equal(token_next_generation(UINT32_MAX - 1), UINT32_MAX);
}

static void several_of_the_largest_uploads_fit_a_small_container(void **state)
{
    struct bounds b;
    bounds_init(&b, 6, 128 * MIB);
    assert_true(b.large.granted.max_bytes >= 5 * (3 * MIB / 2));
}

int main(int argc, char **argv)
{
    FILE *page = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (!page)
        return 2;
    size_t len = fread(manual, 1, sizeof(manual) - 1, page);
    if (fclose(page) != 0 || len == 0)
        return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(several_of_the_largest_uploads_fit_a_small_container),
        cmocka_unit_test(more_fronts_get_no_more_memory),
        cmocka_unit_test(the_manual_states_each_share_and_the_total),
        cmocka_unit_test(clients_get_about_three_quarters_of_a_container),
        cmocka_unit_test(the_main_bounds_shrink_to_half_of_a_container),
        cmocka_unit_test(many_fronts_fit_a_container_too),
        cmocka_unit_test(many_fronts_keep_no_more_than_eight),
        cmocka_unit_test(watchers_get_a_quarter_of_a_container),
        cmocka_unit_test(one_front_may_use_a_whole_bound_but_starves_no_other),
        cmocka_unit_test(a_slot_can_be_used_for_ever),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
