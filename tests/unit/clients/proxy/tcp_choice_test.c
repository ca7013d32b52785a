#include "proxy/tcp_choice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { CANDIDATES = 4, PICKS = 10000 };

static void count_picks(const struct tcp_candidate *candidates, unsigned *picks)
{
    struct tcp_choice choice = {0};
    prng_init(&choice.prng, 1);
    for (int i = 0; i < PICKS; i++)
        picks[tcp_choice_pick(&choice, candidates, CANDIDATES)]++;
}

static void weights_count_within_the_best_priority(void **state)
{
    const struct tcp_candidate candidates[] = {
        {9, 500, true}, {1, 30, true}, {1, 0, true}, {1, 10, true}};
    unsigned picks[CANDIDATES] = {0};
    count_picks(candidates, picks);
    assert_int_equal(picks[0], 0);
    assert_in_range(picks[1], 7200, 7650);
    assert_in_range(picks[2], 50, 150);
}

static void candidates_without_weight_take_turns(void **state)
{
    const struct tcp_candidate candidates[] = {
        {0, 5, false}, {1, 0, true}, {2, 0, true}, {1, 0, true}};
    unsigned picks[CANDIDATES] = {0};
    count_picks(candidates, picks);
    assert_int_equal(picks[1], PICKS / 2);
    assert_int_equal(picks[3], PICKS / 2);
    assert_int_equal(tcp_choice_pick(&(struct tcp_choice){0}, candidates, 1), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(weights_count_within_the_best_priority),
        cmocka_unit_test(candidates_without_weight_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
