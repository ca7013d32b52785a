/* Tries the rule on all small worlds. A cluster is new, or restored from a moment of an earlier
 * one, and then writes. The rule must never take a cluster for restored from one that it is not. */
#include "archive/lineage.h"

#include "state/default_bump.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define WRITES   2 /* of each cluster */
#define CLUSTERS 4

struct cluster {
    int64_t start;
    unsigned
        ancestors; /* a bit for each cluster whose timeline it was restored from, at any remove */
    struct write {
        struct lineage_put put;
        unsigned writer;
    } writes[WRITES * CLUSTERS];
    unsigned count;
};

/* A base holds the writes of which `kept` has a bit; a compaction has taken the others. */
static bool is_proven(const struct cluster *earlier, unsigned earlier_kept,
                      const struct cluster *later, unsigned later_kept)
{
    static struct archive_lineage lineage; /* too large to be cleared as a whole each time */
    lineage.earlier_start = earlier->start;
    lineage.later_start = later->start;
    lineage.equal_count = lineage.unequal_count = 0;
    for (unsigned i = 0; i < later->count; i++)
        if (later_kept >> i & 1)
            archive_lineage_add_later(&lineage, later->writes[i].put);
    for (unsigned i = 0; i < earlier->count; i++)
        if (earlier_kept >> i & 1)
            archive_lineage_add_earlier(&lineage, earlier->writes[i].put);
    for (unsigned i = 0; i < later->count; i++)
        lineage.samples[later->writes[i].put.revision % ARCHIVE_LINEAGE_SLOTS].revision = 0;
    return archive_lineage_is_proven(&lineage);
}

static void check_last(const struct cluster *clusters, unsigned last)
{
    const struct cluster *later = &clusters[last];
    for (unsigned old = 0; old < last; old++) {
        const struct cluster *earlier = &clusters[old];
        bool has_inherited = false;
        for (unsigned i = 0; i < later->count; i++)
            has_inherited |= later->writes[i].writer == old;
        assert_int_equal(is_proven(earlier, UINT_MAX, later, UINT_MAX), has_inherited);
        for (unsigned kept = 0; kept < 1U << (earlier->count + later->count); kept++)
            if (is_proven(earlier, kept, later, kept >> earlier->count))
                assert_true(later->ancestors >> old & 1);
    }
}

static void grow(struct cluster *clusters, unsigned count)
{
    if (count == CLUSTERS)
        return;
    /* The last source stands for none. */
    for (unsigned n = 0; n <= count * (WRITES + 1); n++) {
        struct cluster *self = &clusters[count];
        unsigned source = n / (WRITES + 1), lost = n % (WRITES + 1);
        *self = (struct cluster){.start = 1};
        if (source < count) {
            *self = clusters[source];
            self->count -= lost;
            self->start += WRITES - lost + DEFAULT_BUMP;
            self->ancestors |= 1U << source;
        }
        for (unsigned i = 1; i <= WRITES; i++)
            self->writes[self->count++] = (struct write){{self->start + i, 0, count}, count};
        check_last(clusters, count);
        grow(clusters, count + 1);
    }
}

static void only_a_restore_from_it_is_proven(void **state)
{
    grow((struct cluster[CLUSTERS]){0}, 0);
}

static void the_same_script_proves_nothing(void **state)
{
    const struct cluster real = {1, .writes = {{{2, 0, 7}}, {{3, 0, 8}}}, 2};
    struct cluster emptied = {3, .writes = {{{2, 0, 7}}, {{3, 0, 8}}}, 2};
    assert_false(is_proven(&real, UINT_MAX, &emptied, UINT_MAX));
    emptied.writes[1].put.digest++;
    emptied.start += DEFAULT_BUMP;
    assert_false(is_proven(&real, UINT_MAX, &emptied, UINT_MAX));
}

static void a_restore_without_a_bump_is_no_source_of_its_sibling(void **state)
{
    const struct cluster unbumped = {3, .writes = {{{2, 0, 7}}, {{3, 0, 8}}, {{4, 0, 9}}}, 3};
    struct cluster bumped = {3 + DEFAULT_BUMP, .writes = {{{2, 0, 7}}, {{3, 0, 8}}}, 2};
    assert_false(is_proven(&unbumped, UINT_MAX, &bumped, UINT_MAX));
    bumped.writes[bumped.count++] = unbumped.writes[2];
    assert_true(is_proven(&unbumped, UINT_MAX, &bumped, UINT_MAX));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_restore_from_it_is_proven),
        cmocka_unit_test(the_same_script_proves_nothing),
        cmocka_unit_test(a_restore_without_a_bump_is_no_source_of_its_sibling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
