/* The default bump hides no fall of the revision, and invents none. */
#include "state/default_bump.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SMALL 8
#define CLOCK INT64_C(17990000000000)

static void bumps_change_no_verdict(void **ctx)
{
    for (int64_t epoch = 0; epoch <= CLOCK; epoch += CLOCK)
        for (int64_t last = 1; last < SMALL; last++)
            for (int64_t saved = 1; saved < SMALL; saved++)
                for (int64_t writes = 0; writes < SMALL; writes++)
                    for (int64_t bumps = 0; bumps <= DEFAULT_BUMPS_MAX; bumps++) {
                        int64_t first = epoch + saved + bumps * DEFAULT_BUMP;
                        assert_int_equal(
                            revision_has_fallen((struct revision_span){epoch + 1, epoch + last},
                                                (struct revision_span){first, first + writes}),
                            saved + writes < last);
                    }
}

static void writes_and_other_jumps_are_no_fall(void **ctx)
{
    const struct revision_span earlier = {CLOCK, CLOCK + 100};
    for (int64_t rise = 0; rise < 3 * DEFAULT_BUMP; rise += DEFAULT_BUMP / 7) {
        int64_t last = earlier.last + rise;
        assert_false(revision_has_fallen(earlier, (struct revision_span){earlier.first, last}));
        assert_false(revision_has_fallen(earlier, (struct revision_span){last + 50, last + 50}));
    }
    assert_false(
        revision_has_fallen((struct revision_span){1, 100}, (struct revision_span){CLOCK, CLOCK}));
}

/* A cluster is backed up at `last`, restored from `saved`, and written to. */
static void check_backup_after(int64_t last, int64_t saved, int64_t bump, int64_t writes)
{
    for (int64_t other_entries = 0; other_entries < SMALL; other_entries++) {
        const struct revision_span later = {saved + bump - other_entries, saved + bump + writes};
        bool is_noticed = later.last < last || revision_jump_may_hide_fall(last, later);
        if (saved + writes < last)
            assert_true(is_noticed);
        else if (bump == 0 || (bump == DEFAULT_BUMP && saved <= last))
            assert_false(is_noticed);
    }
}

static void no_jump_hides_a_fall_from_the_next_backup(void **ctx)
{
    static const int64_t bumps[] = {0, DEFAULT_BUMP / 2, DEFAULT_BUMP, 3 * DEFAULT_BUMP, CLOCK};
    for (int64_t epoch = 0; epoch <= CLOCK; epoch += CLOCK)
        for (int64_t last = 1; last < SMALL; last++)
            for (int64_t saved = 1; saved < SMALL; saved++)
                for (int64_t writes = 0; writes < SMALL; writes++)
                    for (size_t i = 0; i < sizeof(bumps) / sizeof(bumps[0]); i++)
                        check_backup_after(epoch + last, epoch + saved, bumps[i], writes);
}

static void the_passing_bump_passes_and_hosts_agree(void **ctx)
{
    for (int64_t replaced = 1; replaced < 5 * DEFAULT_BUMP; replaced += DEFAULT_BUMP / 7)
        assert_true(100 + (int64_t)default_bump_passing(100, replaced) >= replaced + DEFAULT_BUMP);
    for (int64_t lag = -SMALL; lag < SMALL; lag++)
        assert_int_equal(default_bump_passing(100, DEFAULT_BUMP + 100 + lag), 3 * DEFAULT_BUMP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bumps_change_no_verdict),
        cmocka_unit_test(writes_and_other_jumps_are_no_fall),
        cmocka_unit_test(no_jump_hides_a_fall_from_the_next_backup),
        cmocka_unit_test(the_passing_bump_passes_and_hosts_agree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
