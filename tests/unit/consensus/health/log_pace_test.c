#include "health/log_pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ELECTION_MS = 1000, SMALL = 100, LARGE = 4 << 20 };

/* One sync of two appends, which are answered one by one. The second is small. */
static uint64_t least_after(struct log_pace *pace, uint64_t first_bytes, uint64_t sync_ms)
{
    uint64_t issued_ms = pace->answered_ms, now_ms = issued_ms + sync_ms;
    log_pace_answered(pace, issued_ms, first_bytes + SMALL, ELECTION_MS, now_ms);
    log_pace_synced(pace, issued_ms, now_ms);
    log_pace_answered(pace, issued_ms, SMALL, ELECTION_MS, now_ms);
    log_pace_synced(pace, issued_ms, now_ms);
    return pace->least_sync_ms;
}

static void the_least_sync_follows_a_slow_disk_and_its_recovery(void **ctx)
{
    struct log_pace pace = {0};
    for (unsigned i = 0; i < 12; i++)
        least_after(&pace, SMALL, 900);
    assert_int_equal(least_after(&pace, SMALL, 800), 800);
    assert_int_equal(least_after(&pace, LARGE, 1000), 800);
    assert_int_equal(least_after(&pace, LARGE, 20), 20);
}

static void stalls_and_large_batches_do_not_raise_the_least_sync(void **ctx)
{
    struct log_pace pace = {0};
    while (pace.answered_ms < 20000)
        least_after(&pace, SMALL, 2);
    for (unsigned stall = 0; stall < 10; stall++) {
        least_after(&pace, SMALL, 2);
        for (unsigned i = 0; i < 4; i++)
            assert_int_equal(least_after(&pace, SMALL, 2000), 2);
    }
    for (unsigned i = 0; i < 30; i++)
        assert_int_equal(least_after(&pace, LARGE, 900), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_sync_follows_a_slow_disk_and_its_recovery),
        cmocka_unit_test(stalls_and_large_batches_do_not_raise_the_least_sync),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
