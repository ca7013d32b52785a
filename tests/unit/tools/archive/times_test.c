#include "archive/times.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE_MS UINT64_C(60000)
#define NOW       1000

static void add(struct archive_times *times, int64_t after, int64_t last, uint64_t minute)
{
    archive_times_add(times, &(struct archive_name){.kind = ARCHIVE_CHANGES,
                                                    .after = after,
                                                    .last = last,
                                                    .time_ms = minute * MINUTE_MS});
}

static void finds_moments(void **state)
{
    static const struct {
        uint64_t minutes[8]; /* of the revisions from 1 on */
        uint64_t asked;
        int64_t low, high;
    } cases[] = {
        {{100, 110, 120}, 90, 0, 0},
        {{100, 110, 120}, 110, 2, 2},
        /* The clock was behind for one write. */
        {{100, 110, 60, 130}, 105, 1, 1},
        {{100, 110, 60, 130}, 115, 2, 3},
        {{100, 110, 60, 130}, 135, 4, 4},
        /* It was ahead for one write. */
        {{100, 170, 120, 130, 180}, 125, 3, 3},
        {{100, 170, 120, 130, 180}, 105, 1, 2},
        {{100, 170, 120, 130, 180}, 185, 5, 5},
        {{100, 9000, 120}, 125, 3, 3},
        {{100, 9000, 120}, 115, 1, 2},
        {{100, 9000}, 115, 1, 2},
        /* It was set back for good, so some moments have occurred twice. */
        {{100, 110, 130, 105, 120, 140}, 115, 2, 4},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        AUTO(archive_times_done) struct archive_times times = {0};
        for (int64_t at = 0; cases[i].minutes[at]; at++)
            add(&times, at, at + 1, cases[i].minutes[at]);
        struct archive_moment found =
            archive_times_find(&times, cases[i].asked * MINUTE_MS, NOW * MINUTE_MS);
        if (found.low != cases[i].low || found.high != cases[i].high)
            fail_msg("case %zu: from %d to %d", i, (int)found.low, (int)found.high);
    }
}

static void a_slow_second_follower_is_no_wrong_clock(void **state)
{
    AUTO(archive_times_done) struct archive_times times = {0};
    add(&times, 0, 2, 100);
    add(&times, 2, 2, 500);
    add(&times, 2, 3, 500);
    add(&times, 2, 4, 110);
    add(&times, 3, 4, 500);
    add(&times, 4, 5, 120);
    assert_int_equal(archive_times_find(&times, 115 * MINUTE_MS, NOW * MINUTE_MS).low, 4);
    assert_int_equal(archive_times_take_fall(&times, times.count - 1), 0);
    add(&times, 5, 6, 119);
    assert_int_equal(archive_times_take_fall(&times, times.count), 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_moments),
        cmocka_unit_test(a_slow_second_follower_is_no_wrong_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
