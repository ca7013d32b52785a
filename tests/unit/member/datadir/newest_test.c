/* The choice of the newest data, for every group of up to three small logs. */
#include "datadir/newest.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define GROUP_MAX 3
#define KINDS     (3 * 3 * 3 * 2 * 2) /* of cluster, history, origin, term and index */

static struct log_end end_of(unsigned kind, const char *name)
{
    return (struct log_end){name,
                            .cluster_id = kind % 3,
                            .history_id = kind / 3 % 3,
                            .origin.revision = kind / 9 % 3,
                            .term = 1 + kind / 27 % 2,
                            .index = 1 + kind / 54};
}

/* Each set has a bit for each value that some member has, and bit 0 means unknown. */
static bool are_comparable(const struct log_end *group, size_t count)
{
    unsigned clusters = 0, histories = 0, origins = 0;
    for (size_t i = 0; i < count; i++) {
        clusters |= 1U << group[i].cluster_id;
        histories |= 1U << group[i].history_id;
        origins |= 1U << group[i].origin.revision;
    }
    return count == 1 || ((clusters == 2 || clusters == 4) && histories < 6 && origins < 6);
}

static void check(const struct log_end *group, size_t count)
{
    struct log_end reversed[GROUP_MAX];
    for (size_t i = 0; i < count; i++)
        reversed[count - 1 - i] = group[i];
    const struct newest found = newest_choose(group, count), again = newest_choose(reversed, count);
    assert_int_equal(found.verdict == NEWEST_FOUND, are_comparable(group, count));
    assert_int_equal(again.verdict == NEWEST_FOUND, are_comparable(group, count));
    if (found.verdict == NEWEST_UNREADABLE)
        assert_int_equal(found.member->cluster_id, 0);
    else if (found.verdict != NEWEST_FOUND)
        assert_false(are_comparable((struct log_end[]){*found.member, *found.other}, 2));
    if (found.verdict != NEWEST_FOUND)
        return;
    assert_string_equal(found.member->name, again.member->name);
    for (size_t i = 0; i < count; i++) /* each would vote for it */
        assert_true(10 * found.member->term + found.member->index >=
                    10 * group[i].term + group[i].index);
}

static void every_small_group(void **state)
{
    struct log_end group[GROUP_MAX];
    for (unsigned a = 0; a < KINDS; a++) {
        group[0] = end_of(a, "b");
        check(group, 1);
        for (unsigned b = 0; b < KINDS; b++) {
            group[1] = end_of(b, "a");
            check(group, 2);
            for (unsigned c = 0; c < KINDS; c++) {
                group[2] = end_of(c, "c");
                check(group, 3);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_small_group)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
