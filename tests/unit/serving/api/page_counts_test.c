#include "api/page_counts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants the three above it */
#include <cmocka.h>

static void put(struct page_counts *counts, uint64_t seq, struct bytes key, struct bytes end,
                struct bytes last, uint64_t count)
{
    struct mvcc_span span = mvcc_span_of(key, end);
    page_counts_put(counts, seq, &span, last, count);
}

/* 0: no page is known. */
static uint64_t get(const struct page_counts *counts, uint64_t seq, struct bytes key,
                    struct bytes end)
{
    struct mvcc_span span = mvcc_span_of(key, end);
    const struct page_count *page = page_counts_get(counts, seq, &span);
    return page ? page->count : 0;
}

static void test_the_nearest_earlier_page_is_found(void **state)
{
    static struct page_counts counts;
    const struct bytes a = BYTES_LIT("a"), b = BYTES_LIT("b"), no_end = BYTES_LIT("\0");
    put(&counts, 7, a, b, BYTES_LIT("a3"), 500);
    put(&counts, 7, a, b, BYTES_LIT("a6"), 200);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a3"), b), 0);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a3\0"), b), 500);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a6"), b), 500);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a7"), b), 200);
    assert_int_equal(get(&counts, 8, BYTES_LIT("a7"), b), 0);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a7"), BYTES_LIT("c")), 0);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a7"), no_end), 0);
    put(&counts, 7, a, no_end, BYTES_LIT("a3"), 900);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a7"), no_end), 900);
    assert_int_equal(get(&counts, 7, BYTES_LIT("a7"), BYTES_NONE), 0);
}

static void test_many_lists_and_long_keys(void **state)
{
    static struct page_counts counts;
    static uint8_t key[PAGE_COUNT_BYTES_MAX + 1];
    const struct bytes a = BYTES_LIT("a"), y = BYTES_LIT("y"), z = BYTES_LIT("z");
    put(&counts, 1, a, z, bytes_of(key, PAGE_COUNT_BYTES_MAX), 3);
    put(&counts, 1, a, z, bytes_of(key, PAGE_COUNT_BYTES_MAX + 1), 2);
    for (unsigned page = 0; page < 1000; page++)
        put(&counts, 2, y, z, BYTES_LIT("k"), 5);
    assert_int_equal(get(&counts, 1, y, z), 3);
    for (uint64_t seq = 3; seq <= 1000; seq++) {
        put(&counts, seq, a, z, BYTES_LIT("k"), seq);
        assert_int_equal(get(&counts, seq, y, z), seq);
    }
    assert_int_equal(get(&counts, 1, y, z), 0);
    assert_int_not_equal(get(&counts, 1001 - PAGE_COUNTS_MAX, y, z), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_nearest_earlier_page_is_found),
        cmocka_unit_test(test_many_lists_and_long_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
