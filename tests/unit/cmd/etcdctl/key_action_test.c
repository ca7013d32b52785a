/* Tries the rule on all small cases, and on all short histories of one key at two sites. */
#include "etcdctl/key_action.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define STATES 7 /* absent, or one of two values with one of two leases or none */
#define SHARED 10

static struct key_state small_state(unsigned number)
{
    if (number == 0)
        return (struct key_state){0};
    return (struct key_state){.exists = true,
                              .value = number % 2 ? BYTES_LIT("a") : BYTES_LIT(""),
                              .lease = (number - 1) / 2};
}

static void a_revert_writes_what_it_may_and_nothing_else(void **state)
{
    for (unsigned n = 0; n < STATES * STATES * 8; n++) {
        unsigned target = n / 8 / STATES, now = n / 8 % STATES;
        const struct key_case key = {.target = small_state(target),
                                     .now = small_state(now),
                                     .has_changed = n & 1,
                                     .target_lease_ended = n & 2,
                                     .may_touch_leased = n & 4};
        enum key_action action = key_action_of(&key);
        bool is_forbidden = key.has_changed || (key.target.lease && key.target_lease_ended) ||
                            (!key.may_touch_leased && (key.target.lease || key.now.lease));
        assert_int_equal(action == KEY_SAME, target == now);
        assert_int_equal(key_action_writes(action), target != now && !is_forbidden);
        assert_int_equal(action == KEY_CHANGED, target != now && key.has_changed);
        assert_true(action != KEY_DELETE || (now && !target));
        assert_true(action != KEY_CREATE || (!now && target));
        assert_true(action != KEY_UPDATE || (now && target));
    }
}

/* Plays up to three steps, as digits in base 4: nothing, put a, put b, delete. Returns whether one
 * has changed the key. */
static bool play(struct key_state *key, unsigned steps, int64_t revision)
{
    bool has_changed = false;
    for (; steps; steps /= 4) {
        unsigned step = steps % 4;
        if (step == 0 || (step == 3 && !key->exists))
            continue;
        has_changed = true;
        revision++;
        *key = (struct key_state){.exists = step != 3,
                                  .value = step == 1 ? BYTES_LIT("a") : BYTES_LIT("b"),
                                  .create_revision = key->exists ? key->create_revision : revision,
                                  .mod_revision = revision};
    }
    return has_changed;
}

static void check_merge(unsigned before, unsigned theirs, unsigned ours, bool is_compacted)
{
    struct key_state shared = {0};
    play(&shared, before, 1);
    struct key_case key = {.target = shared, .now = shared, .shared_revision = SHARED};
    bool they_changed = play(&key.target, theirs, SHARED);
    bool we_changed = play(&key.now, ours, 1000);
    key.was_shared = shared.exists && !is_compacted;
    if (!key.now.exists)
        key.now = (struct key_state){0};
    if (!key.target.exists && is_compacted)
        key.target = (struct key_state){0};
    enum key_action action = key_action_of(&key);
    /* Nothing shows that our side had a key that it has deleted, unless the other side knows it. */
    bool is_traceless = !key.now.exists &&
                        (!shared.exists || (is_compacted && key.target.create_revision > SHARED));

    assert_int_not_equal(action, KEY_UNRELATED);
    if (!they_changed || key_state_equal(&key.target, &key.now))
        assert_int_equal(action, KEY_SAME);
    else if (!we_changed || is_traceless)
        assert_true(key_action_writes(action));
    else if (key.target.exists || !is_compacted)
        assert_int_equal(action, KEY_CONFLICT);
    else
        assert_false(key_action_writes(action));
}

static void a_merge_takes_their_changes_and_keeps_ours(void **state)
{
    for (unsigned n = 0; n < 16 * 64 * 64; n++) {
        check_merge(n / 4096, n / 64 % 64, n % 64, false);
        check_merge(n / 4096, n / 64 % 64, n % 64, true);
    }
}

static void histories_that_differ_earlier_are_unrelated(void **state)
{
    struct key_case key = {.shared_revision = SHARED};
    play(&key.target, 1, 1);
    play(&key.now, 2, 1);
    assert_int_equal(key_action_of(&key), KEY_UNRELATED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_revert_writes_what_it_may_and_nothing_else),
        cmocka_unit_test(a_merge_takes_their_changes_and_keeps_ours),
        cmocka_unit_test(histories_that_differ_earlier_are_unrelated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
