/* The promises of front/top_table.h, against exact counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/prng.h"
#include "front/top_table.h"

#define TABLES    3
#define NAMES_MAX 5001

struct world {
    struct top_table tables[TABLES];
    uint64_t tags[NAMES_MAX], exact_ns[NAMES_MAX];
    struct prng prng;
    struct arena arena;
    struct top_report report;
};

static struct world *world_new(uint64_t seed)
{
    struct world *self = calloc(1, sizeof(*self));
    assert_non_null(self);
    prng_init(&self->prng, seed);
    arena_init(&self->arena, 0);
    for (unsigned i = 0; i < NAMES_MAX; i++)
        self->tags[i] = prng_next(&self->prng) | 1;
    return self;
}

static void world_free(struct world *self)
{
    top_report_done(&self->report);
    arena_done(&self->arena);
    free(self);
}

static void charge(struct world *self, unsigned who, uint64_t ns)
{
    struct top_table *table = &self->tables[prng_below(&self->prng, TABLES)];
    struct top_row *row = top_table_find(table, self->tags[who]);
    struct top_name name = {.len = sizeof(who)};
    memcpy(name.text, &who, sizeof(who));
    if (!row)
        row = top_table_admit(table, self->tags[who], &name);
    top_row_add(row, TOP_CPU_NS, ns);
    self->exact_ns[who] += ns;
}

static unsigned who_is(const struct top_entry *entry)
{
    unsigned who;
    memcpy(&who, entry->name.text, sizeof(who));
    return who;
}

static void report_and_check(struct world *self, size_t limit)
{
    struct top_report *report = &self->report;
    bool listed[NAMES_MAX] = {0};
    top_report_init(report, limit, &self->arena);
    for (unsigned set = 0; set < TOP_SETS; set++) {
        for (unsigned i = 0; i < TABLES; i++)
            top_report_take(report, &self->tables[i], set);
        top_report_end_set(report);
    }
    top_report_finish(report);
    assert_in_range(report->count, 0, limit);
    for (size_t i = 0; i < report->count; i++) {
        const struct top_entry *entry = &report->entries[i];
        uint64_t ns = entry->counts[TOP_CPU_NS];
        assert_false(listed[who_is(entry)]);
        listed[who_is(entry)] = true;
        assert_in_range(self->exact_ns[who_is(entry)], ns, ns + entry->missed_ns);
        assert_true(i == 0 || ns <= entry[-1].counts[TOP_CPU_NS]);
    }
    for (unsigned who = 0; who < NAMES_MAX; who++)
        assert_true(listed[who] || self->exact_ns[who] <= report->unlisted_ns);
}

static void test_few_names_are_exact(void **state)
{
    struct world *world = world_new(1);
    for (unsigned i = 0; i < 10000; i++)
        charge(world, i % 200, 1 + i);
    report_and_check(world, 1000);
    assert_int_equal(world->report.count, 200);
    assert_int_equal(world->report.unlisted_ns, 0);
    for (size_t i = 0; i < world->report.count; i++)
        assert_int_equal(world->report.entries[i].missed_ns, 0);
    world_free(world);
}

static void test_bounds_hold(void **state)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct world *world = world_new(seed);
        struct prng *prng = &world->prng;
        for (unsigned i = 0; i < 30000; i++)
            charge(world, (unsigned)prng_below(prng, 1 + prng_below(prng, NAMES_MAX)),
                   UINT64_C(1) << prng_below(prng, 2 * seed + 1));
        report_and_check(world, seed % 2 ? 1000 : 7);
        world_free(world);
    }
}

/* It comes late, and makes one call in a hundred. */
static void test_one_heavy_among_5000(void **state)
{
    struct world *world = world_new(2);
    for (unsigned i = 0; i < 100000; i++)
        charge(world, i > 75000 && i % 100 == 0 ? 5000 : i % 5000, 1);
    report_and_check(world, 1);
    assert_int_equal(who_is(&world->report.entries[0]), 5000);
    world_free(world);
}

static void test_clear(void **state)
{
    struct world *world = world_new(3);
    for (unsigned i = 0; i < 20000; i++)
        charge(world, i % NAMES_MAX, 5);
    for (unsigned i = 0; i < TABLES; i++)
        top_table_clear(&world->tables[i]);
    memset(world->exact_ns, 0, sizeof(world->exact_ns));
    charge(world, 7, 1);
    report_and_check(world, 10);
    assert_int_equal(world->report.count, 1);
    assert_int_equal(world->report.entries[0].missed_ns, 0);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_few_names_are_exact),
        cmocka_unit_test(test_bounds_hold),
        cmocka_unit_test(test_one_heavy_among_5000),
        cmocka_unit_test(test_clear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
