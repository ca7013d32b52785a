/* What the memo says of pages that come and go. Anonymous memory stands for a mapped file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "base/pages.h"

#include <cmocka.h>
#include <stdlib.h>
#include <sys/mman.h>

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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_eviction_voids_all_that_is_remembered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
