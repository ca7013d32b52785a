/* The summary of watched ranges never denies a key that one of them holds. */
#include "watch/watch_interest.h"

#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define RANGES    6
#define STEPS     20000
#define KEY_BYTES (WATCH_INTEREST_LENGTHS + 4)

struct range {
    bool is_added;
    struct mvcc_span span;
    uint8_t key[KEY_BYTES], end[KEY_BYTES];
};

/* Few letters, which are neighbours or at the ends of a byte's values. A long key begins like all
 * other long ones, and differs near the place where prefixes are cut. */
static struct bytes random_key(struct prng *prng, uint8_t out[KEY_BYTES])
{
    static const uint8_t letters[] = {0, 1, 'a', 'b', 0xfe, 0xff};
    size_t len = prng_below(prng, 4) == 0 ? WATCH_INTEREST_LENGTHS - 3 : 0;
    memset(out, 'a', len);
    for (uint64_t more = 1 + prng_below(prng, 4); more > 0; more--)
        out[len++] = letters[prng_below(prng, sizeof(letters))];
    return bytes_of(out, len);
}

static void random_range(struct prng *prng, struct range *range)
{
    struct bytes key = random_key(prng, range->key), end = random_key(prng, range->end);
    uint64_t kind = prng_below(prng, 16);
    if (kind == 0) {
        end = bytes_of("", 1);
    } else if (kind < 6) {
        end = BYTES_NONE;
    } else if (kind < 13) { /* all with a prefix, or the last of them */
        end.len = 1 + prng_below(prng, key.len);
        memcpy(range->end, key.data, end.len);
        range->end[end.len - 1]++;
    }
    range->span = mvcc_span_of(key, end);
}

static void no_watched_key_is_denied(void **state)
{
    static struct watch_interest interest;
    struct range ranges[RANGES] = {0};
    struct prng prng;
    unsigned held = 0, denied = 0;
    prng_init(&prng, 1);
    for (unsigned step = 0; step < STEPS; step++) {
        struct range *range = &ranges[prng_below(&prng, RANGES)];
        if (range->is_added) {
            watch_interest_remove(&interest, &range->span);
        } else {
            random_range(&prng, range);
            watch_interest_add(&interest, &range->span);
        }
        range->is_added = !range->is_added;
        for (unsigned i = 0; i < 8; i++) {
            uint8_t scratch[KEY_BYTES];
            struct bytes key = i == 0 ? range->span.key : random_key(&prng, scratch);
            bool is_held = false, may_hold = watch_interest_may_hold(&interest, key);
            for (unsigned r = 0; r < RANGES; r++)
                is_held |= ranges[r].is_added && mvcc_span_has(&ranges[r].span, key);
            assert_true(may_hold || !is_held);
            held += is_held;
            denied += !may_hold;
        }
    }
    assert_true(held > STEPS && denied > STEPS);
}

static void only_keys_with_a_watched_prefix_pass(void **state)
{
    static struct watch_interest interest;
    const struct mvcc_span pods = mvcc_span_of(BYTES_LIT("/pods/"), BYTES_LIT("/pods0"));
    const struct mvcc_span all = MVCC_SPAN_ALL;
    assert_false(watch_interest_may_hold(&interest, BYTES_LIT("/pods/a")));
    watch_interest_add(&interest, &pods);
    watch_interest_add(&interest, &pods);
    watch_interest_remove(&interest, &pods);
    assert_true(watch_interest_may_hold(&interest, BYTES_LIT("/pods/a")));
    assert_false(watch_interest_may_hold(&interest, BYTES_LIT("/pods")));
    assert_false(watch_interest_may_hold(&interest, BYTES_LIT("/podsecuritypolicy/a")));

    watch_interest_add(&interest, &all);
    assert_true(watch_interest_may_hold(&interest, BYTES_LIT("/nodes/a")));
    watch_interest_remove(&interest, &all);
    assert_false(watch_interest_may_hold(&interest, BYTES_LIT("/nodes/a")));

    watch_interest_clear(&interest);
    assert_false(watch_interest_may_hold(&interest, BYTES_LIT("/pods/a")));
    watch_interest_add(&interest, &pods);
    assert_true(watch_interest_may_hold(&interest, BYTES_LIT("/pods/a")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_watched_key_is_denied),
        cmocka_unit_test(only_keys_with_a_watched_prefix_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
