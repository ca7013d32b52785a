/* A model of etcd's Go client calls members of which some decline. */
#include "base/prng.h"
#include "health/retries.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { CALLS_MAX = 2000, TRIES = 100, BACKOFF_MS = 25, ETCD_WAIT_MS = 7000, BEGIN_MS = 1000 };

struct story {
    unsigned endpoints, sick; /* the first `sick` endpoints decline */
    uint64_t healed_ms;       /* from then on only the first does; 0: never */
    uint64_t length_ms, period_ms, timeout_ms, trip_ms;
    bool are_equal, is_unpaced;
};

struct outcome {
    unsigned calls, requests, tries_max;
    uint64_t last_wait_ms; /* when a call last began to wait */
};

struct call {
    struct retry_call what;
    uint64_t due_ms;
    unsigned tries;
};

static struct outcome play(struct story story)
{
    static struct call open[CALLS_MAX];
    struct retries members[5] = {0};
    struct outcome outcome = {0};
    struct prng prng;
    prng_init(&prng, 1);
    unsigned count = 0, turn = 0;
    for (uint64_t ms = BEGIN_MS; ms < story.length_ms; ms++) {
        if (ms == story.healed_ms)
            story.sick = 1;
        if ((ms - BEGIN_MS) % story.period_ms == 0) {
            assert_true(count < CALLS_MAX);
            const struct retry_call what = {story.are_equal ? 0 : outcome.calls, story.is_unpaced,
                                            story.timeout_ms ? ms + story.timeout_ms : UINT64_MAX};
            open[count++] = (struct call){what, ms, 0};
            outcome.calls++;
        }
        for (unsigned i = count; i--;) {
            struct call *call = &open[i];
            if (call->due_ms > ms)
                continue;
            unsigned at = turn++ % story.endpoints;
            if (at >= story.sick || ms >= call->what.deadline_ms) {
                *call = open[--count];
                continue;
            }
            outcome.requests++;
            if (++call->tries > outcome.tries_max)
                outcome.tries_max = call->tries;
            struct retry_call seen = call->what;
            seen.deadline_ms += story.timeout_ms ? prng_below(&prng, 15) : 0;
            if (retries_arrived(&members[at], seen, ms)) {
                call->due_ms = ms + ETCD_WAIT_MS;
                outcome.last_wait_ms = ms;
                continue;
            }
            retries_declined(&members[at], seen, ms);
            bool pauses = !story.is_unpaced && call->tries % (story.endpoints / 2 + 1) == 0;
            call->due_ms = ms + story.trip_ms + prng_below(&prng, 3) + (pauses ? BACKOFF_MS : 0);
        }
    }
    return outcome;
}

static void a_client_without_a_better_member_keeps_its_tries(void **ctx)
{
    for (unsigned endpoints = 1; endpoints <= 5; endpoints++) {
        for (unsigned kind = 0; kind < 16; kind++) {
            const struct outcome outcome = play((struct story){.endpoints = endpoints,
                                                               .sick = endpoints,
                                                               .length_ms = 60000,
                                                               .period_ms = kind & 1 ? 60000 : 1500,
                                                               .timeout_ms = kind & 2 ? 60000 : 0,
                                                               .are_equal = kind & 4,
                                                               .is_unpaced = kind & 8});
            assert_in_range(outcome.tries_max, 1, TRIES - 1);
        }
    }
}

static void short_deadlines_make_no_storm(void **ctx)
{
    const struct outcome outcome = play((struct story){
        .endpoints = 1, .sick = 1, .length_ms = 10000, .period_ms = 50, .timeout_ms = 500});
    assert_in_range(outcome.requests, 1, 2 * outcome.calls);
}

/* Ten tries a millisecond. The first one seems to have a later deadline, by its delay. */
static unsigned unpaced_tries(struct retries *member, uint64_t deadline_ms, uint64_t delay_ms)
{
    unsigned tries = 0;
    for (; tries < 10000; tries++) {
        const struct retry_call call = {1, true, deadline_ms + (tries ? 0 : delay_ms)};
        if (retries_arrived(member, call, BEGIN_MS + tries / 10))
            break;
        retries_declined(member, call, BEGIN_MS + tries / 10);
    }
    return tries;
}

static void an_unpaced_call_makes_no_storm(void **ctx)
{
    const uint64_t deadlines_ms[] = {60000, UINT64_MAX};
    for (unsigned i = 0; i < 2; i++) {
        struct retries member = {0};
        const struct retry_call put = {.digest = 2, .deadline_ms = deadlines_ms[i]};
        retries_declined(&member, put, BEGIN_MS);
        assert_in_range(unpaced_tries(&member, deadlines_ms[i], 0), 1, 9);
    }
    assert_in_range(unpaced_tries(&(struct retries){0}, 60000, 50), 1, 9);
}

static void a_distant_client_keeps_its_tries(void **ctx)
{
    for (uint64_t trip_ms = 0; trip_ms <= 200; trip_ms += 25) {
        for (uint64_t period_ms = 200; period_ms <= 5000; period_ms *= 5) {
            const struct outcome outcome = play((struct story){.endpoints = 5,
                                                               .sick = 5,
                                                               .length_ms = 30000,
                                                               .period_ms = period_ms,
                                                               .timeout_ms = 60000,
                                                               .trip_ms = trip_ms});
            assert_in_range(outcome.tries_max, 1, TRIES - 1);
        }
    }
}

static void a_client_with_a_better_member_never_waits(void **ctx)
{
    for (uint64_t period_ms = 1; period_ms <= 1000; period_ms *= 10) {
        struct story story = {
            .endpoints = 3, .sick = 1, .length_ms = 60000, .period_ms = period_ms};
        assert_int_equal(play(story).last_wait_ms, 0);
        story.timeout_ms = 5000;
        story.are_equal = true;
        assert_int_equal(play(story).last_wait_ms, 0);
    }
}

static void a_client_moves_on_once_another_member_serves(void **ctx)
{
    const struct outcome outcome = play((struct story){.endpoints = 3,
                                                       .sick = 3,
                                                       .healed_ms = 10000,
                                                       .length_ms = 30000,
                                                       .period_ms = 50,
                                                       .timeout_ms = 5000});
    assert_in_range(outcome.last_wait_ms, 1, 14000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_without_a_better_member_keeps_its_tries),
        cmocka_unit_test(short_deadlines_make_no_storm),
        cmocka_unit_test(an_unpaced_call_makes_no_storm),
        cmocka_unit_test(a_distant_client_keeps_its_tries),
        cmocka_unit_test(a_client_with_a_better_member_never_waits),
        cmocka_unit_test(a_client_moves_on_once_another_member_serves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
