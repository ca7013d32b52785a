/* A core that applies entries and hashes in turn, with seeded durations. */
#include "base/prng.h"
#include "server/hash_pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS      UINT64_C(1000000)
#define HASH_NS (1000 * MS)

struct outcome {
    uint64_t took_ns, backlog_ns_max;
};

/* Writes bring load_percent of work for the core. A pass applies up to apply_ns of it. */
static struct outcome hash_beside(unsigned load_percent, uint64_t apply_ns, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    struct hash_pace pace = {0};
    struct outcome outcome = {0};
    uint64_t now_ns = 0, applied_ns = 0;
    for (uint64_t hashed_ns = 0; hashed_ns < HASH_NS && now_ns < 100 * HASH_NS;) {
        uint64_t backlog_ns = now_ns * load_percent / 100 - applied_ns;
        outcome.backlog_ns_max = MAX(outcome.backlog_ns_max, backlog_ns);
        applied_ns += MIN(backlog_ns, apply_ns);
        now_ns += MIN(backlog_ns, apply_ns);
        if (!hash_pace_allows(&pace, now_ns, backlog_ns > apply_ns))
            continue;
        uint64_t slice_ns = MS + prng_below(&prng, 5 * MS);
        hash_pace_note_slice(&pace, now_ns, now_ns + slice_ns);
        now_ns += slice_ns;
        hashed_ns += slice_ns;
    }
    outcome.took_ns = now_ns;
    return outcome;
}

static void a_follower_with_a_busy_core_does_not_fall_behind(void **state)
{
    for (uint64_t seed = 1; seed <= 20; seed++)
        assert_true(hash_beside(70, MS / 2, seed).backlog_ns_max < 50 * MS);
}

static void the_hash_ends_although_entries_always_wait(void **state)
{
    for (uint64_t seed = 1; seed <= 20; seed++)
        assert_in_range(hash_beside(200, MS / 2, seed).took_ns, 3 * HASH_NS, 5 * HASH_NS);
}

static void an_idle_core_makes_no_pause(void **state)
{
    assert_true(hash_beside(0, MS, 1).took_ns < HASH_NS + 10 * MS);
}

static void a_stopped_process_earns_no_long_pause(void **state)
{
    struct hash_pace pace = {0};
    hash_pace_note_slice(&pace, 0, 60000 * MS);
    assert_true(hash_pace_allows(&pace, 60100 * MS, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_with_a_busy_core_does_not_fall_behind),
        cmocka_unit_test(the_hash_ends_although_entries_always_wait),
        cmocka_unit_test(an_idle_core_makes_no_pause),
        cmocka_unit_test(a_stopped_process_earns_no_long_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
