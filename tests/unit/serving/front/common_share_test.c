/* Seeded crowds take what each bound allows, in every order: the sum stays within the total, and
 * one kind of load alone gets its whole bound. */
#include "base/array.h"
#include "base/prng.h"
#include "conns/bounds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

#define MIB ((uint64_t)1 << 20)

static const uint64_t limits[] = {64 * MIB, 128 * MIB, 512 * MIB, 4096 * MIB, 65536 * MIB};
static struct bounds b;
static struct shared_bound *const all[] = {
    &b.requests, &b.large.granted, &b.bodies,      &b.passing_bodies, &b.waiting,
    &b.loans,    &b.arriving,      &b.large.aside, &b.posted,         &b.waiting_bodies,
    &b.unread,   &b.copies,        &b.status,      &b.resting,        &b.watchers};

/* As the fronts do: queued bodies above their bound are refused. */
static void rebalance(void)
{
    bounds_rebalance(&b);
    b.waiting_bodies.used_bytes = MIN(b.waiting_bodies.used_bytes, b.waiting_bodies.max_bytes);
}

static void fill(struct shared_bound *bound)
{
    bound->used_bytes = MAX(bound->used_bytes, bound->max_bytes);
    rebalance();
}

static uint64_t held_bytes(void)
{
    uint64_t bytes = 0;
    struct bound_use use;
    unsigned number = 0;
    for (; bounds_use(&b, number, &use); number++)
        bytes += use.used_bytes;
    assert_int_equal(number, COUNT(all) + 1); /* the connections */
    return bytes;
}

/* Sorts and caches, whose use has no counter here, are taken to be full. */
static uint64_t uncounted_bytes(void)
{
    return b.sort_bytes + b.front_count * (b.spare_block_bytes + b.spare_request_bytes);
}

static void no_order_of_loads_exceeds_the_total(void **state)
{
    unsigned nearly_full_count = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        uint64_t memory_bytes = limits[prng_below(&prng, COUNT(limits))];
        bounds_init(&b, 1 + (unsigned)prng_below(&prng, 32), memory_bytes);
        rebalance();
        uint64_t most_bytes = 0, total_bytes = bounds_total(memory_bytes);
        for (unsigned step = 0; step < 200; step++) {
            struct shared_bound *bound = all[prng_below(&prng, COUNT(all))];
            if (prng_below(&prng, 8) == 0)
                b.connections.used_bytes = b.connections.alone_bytes / 2 * prng_below(&prng, 3);
            else if (prng_below(&prng, 4))
                fill(bound);
            else
                bound->used_bytes = prng_below(&prng, bound->used_bytes + 1);
            rebalance();
            assert_in_range(bound->max_bytes, bound->sure_bytes, bound->alone_bytes);
            most_bytes = MAX(most_bytes, held_bytes() + uncounted_bytes());
        }
        assert_in_range(most_bytes, 0, total_bytes);
        nearly_full_count += most_bytes > (total_bytes - b.connections.alone_bytes) / 10 * 9;
    }
    assert_in_range(nearly_full_count, 101, 300);
}

static void one_kind_of_load_gets_its_whole_bound(void **state)
{
    for (unsigned i = 1; i < COUNT(limits); i++) {
        for (unsigned kind = 0; kind < COUNT(all); kind++) {
            bounds_init(&b, 1, limits[i]);
            fill(all[kind]);
            assert_int_equal(all[kind]->max_bytes, all[kind]->alone_bytes);
        }
    }
}

static void idle_connections_cost_streams_and_watchers_nothing(void **state)
{
    struct shared_bound *const lasting[] = {&b.resting, &b.watchers};
    for (unsigned i = 1; i < COUNT(limits); i++) {
        for (unsigned kind = 0; kind < COUNT(lasting); kind++) {
            bounds_init(&b, 1, limits[i]);
            b.connections.used_bytes = limits[i] / 2;
            rebalance();
            assert_int_equal(lasting[kind]->max_bytes, lasting[kind]->alone_bytes);
        }
    }
}

static void a_crowd_of_bodies_gets_its_whole_queue_and_narrows_no_other_bound(void **state)
{
    bounds_init(&b, 8, 128 * MIB);
    b.connections.used_bytes = 8 * MIB;
    fill(&b.requests);
    fill(&b.passing_bodies);
    size_t before_bytes = b.watchers.max_bytes;
    fill(&b.waiting_bodies);
    assert_int_equal(b.waiting_bodies.used_bytes, 48 * MIB);
    assert_int_equal(b.watchers.max_bytes, before_bytes);
}

static void full_queues_leave_the_work_its_memory(void **state)
{
    bounds_init(&b, 1, 128 * MIB);
    b.connections.used_bytes = 100 * MIB;
    fill(&b.waiting);
    fill(&b.loans);
    fill(&b.arriving);
    fill(&b.unread);
    assert_int_equal(b.requests.max_bytes, b.requests.alone_bytes);
}

static void without_a_limit_no_bound_yields(void **state)
{
    bounds_init(&b, 32, UINT64_MAX);
    for (unsigned kind = 0; kind < COUNT(all); kind++)
        fill(all[kind]);
    for (unsigned kind = 0; kind < COUNT(all); kind++)
        assert_int_equal(all[kind]->max_bytes, all[kind]->alone_bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_order_of_loads_exceeds_the_total),
        cmocka_unit_test(one_kind_of_load_gets_its_whole_bound),
        cmocka_unit_test(idle_connections_cost_streams_and_watchers_nothing),
        cmocka_unit_test(a_crowd_of_bodies_gets_its_whole_queue_and_narrows_no_other_bound),
        cmocka_unit_test(full_queues_leave_the_work_its_memory),
        cmocka_unit_test(without_a_limit_no_bound_yields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
