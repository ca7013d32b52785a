/* What the memo says of pages that come and go. Anonymous memory stands for a mapped file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "base/pages.h"

#include <cmocka.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define MAP_BYTES ((size_t)8 << 20)

static void one_eviction_voids_all_that_is_remembered(void **state)
{
    uint8_t *data =
        mmap(NULL, MAP_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    const struct bytes map = bytes_of(data, MAP_BYTES);
    const struct bytes first = pages_part(map, 0, 1), last = pages_part(map, MAP_BYTES - 1, 1);
    struct pages_memo *memo = pages_memo_new(MAP_BYTES);
    pages_probe();
    assert_false(pages_are_resident(memo, map, first, 10000));
    data[0] = data[MAP_BYTES - 1] = 1;
    assert_true(pages_are_resident(memo, map, first, 10000));
    assert_true(pages_are_resident(memo, map, last, 20000));

    assert_int_equal(madvise(data, MAP_BYTES, MADV_DONTNEED), 0);
    assert_true(pages_are_resident(memo, map, last, 20001)); /* without a system call */
    assert_false(pages_are_resident(memo, map, first, 20001));
    assert_false(pages_are_resident(memo, map, last, 20001));
    free(memo);
    assert_int_equal(munmap(data, MAP_BYTES), 0);
}

/* A page may be missing because its block cannot be read, and each new try would stall the caller.
 */
static void keeping_reads_no_missing_page_but_the_last(void **state)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    unsigned char resident[70];
    const size_t count = sizeof(resident), len = count * page;
    uint8_t *data = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    (void)madvise(data, len, MADV_NOHUGEPAGE);
    pages_probe();
    data[3 * page] = data[40 * page] = 1;
    pages_keep(BYTES_NONE);
    pages_keep(bytes_of(data + 100, len - 200));
    assert_int_equal(mincore(data, len, resident), 0);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(resident[i] & 1, i == 3 || i == 40 || i == count - 1);
    assert_int_equal(munmap(data, len), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_eviction_voids_all_that_is_remembered),
        cmocka_unit_test(keeping_reads_no_missing_page_but_the_last)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
