/* Tries the rule on all small cases, and on all short histories of one key at two sites. */
#include "etcdctl/key_action.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define STATES 7 /* absent, or one of two values with one of two leases or none */
#define SHARED 10
#define SEEN   1000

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
    for (unsigned n = 0; n < STATES * STATES * 32; n++) {
        unsigned target = n / 32 / STATES, now = n / 32 % STATES;
        bool has_changed = n & 1, is_compacted = n & 8;
        const struct key_rule rule = {.seen = SEEN,
                                      .known_after = is_compacted ? SEEN + 1 : SEEN,
                                      .includes_leased = n & 4,
                                      .includes_unknown = n & 16};
        struct key_case key = {
            .target = small_state(target), .now = small_state(now), .target_lease_ended = n & 2};
        key.now.mod_revision = has_changed ? SEEN + 2 : now ? SEEN : 0;
        enum key_action action = key_action_of(&rule, &key);
        bool is_forbidden = has_changed || (key.target.lease && key.target_lease_ended) ||
                            (!rule.includes_leased && (key.target.lease || key.now.lease)) ||
                            (!now && is_compacted && !rule.includes_unknown);
        assert_int_equal(action == KEY_SAME, target == now);
        assert_int_equal(key_action_writes(action), target != now && !is_forbidden);
        assert_int_equal(action == KEY_CHANGED, target != now && has_changed);
        assert_true(action != KEY_DELETE || (now && !target));
        assert_true(action != KEY_CREATE || (!now && target));
        assert_true(action != KEY_UPDATE || (now && target));
    }
}

/* The changes of one key. */
struct life {
    struct key_change changes[8];
    size_t count;
};

static struct key_state last_of(const struct life *self)
{
    return self->count ? self->changes[self->count - 1].after : (struct key_state){0};
}

static void set(struct life *self, bool exists, struct bytes value, int64_t revision)
{
    const struct key_state before = last_of(self);
    if (exists || before.exists)
        self->changes[self->count++].after =
            (struct key_state){exists, exists ? value : BYTES_NONE, 0,
                               !exists         ? 0
                               : before.exists ? before.create_revision
                                               : revision,
                               revision};
}

/* Plays steps, as digits in base 4: nothing, put the first letter, put the second, delete. Returns
 * whether one has changed the key. */
static bool play(struct life *self, unsigned steps, const char *letters, int64_t revision)
{
    size_t count = self->count;
    for (; steps; steps /= 4)
        if (steps % 4)
            set(self, steps % 4 != 3, bytes_of(letters + (steps % 4 == 2), 1), ++revision);
    return self->count > count;
}

/* As the walk finds it. A compacted source has only its live key. */
static struct key_case case_of(const struct key_rule *rule, const struct life *theirs,
                               bool are_theirs_compacted, const struct life *ours)
{
    struct key_case key = {.target = last_of(theirs),
                           .now = last_of(ours),
                           .theirs = {theirs->changes, theirs->count},
                           .ours = {ours->changes, ours->count}};
    while (key.ours.count && (key.ours.items->after.mod_revision <= key_rule_base(rule) ||
                              key.ours.items->after.mod_revision <= rule->known_after))
        key.ours = (struct key_changes){key.ours.items + 1, key.ours.count - 1};
    if (!key.now.exists && !key.ours.count)
        key.now.mod_revision = 0;
    if (are_theirs_compacted && key.target.exists)
        key.theirs = (struct key_changes){&theirs->changes[theirs->count - 1], 1};
    else if (are_theirs_compacted)
        key.theirs.count = 0, key.target.mod_revision = 0;
    return key;
}

/* Returns the action. */
static enum key_action carry_out(const struct key_rule *rule, const struct life *theirs,
                                 bool are_theirs_compacted, struct life *ours, int64_t revision)
{
    const struct key_case key = case_of(rule, theirs, are_theirs_compacted, ours);
    enum key_action action = key_action_of(rule, &key);
    assert_int_not_equal(action, KEY_UNRELATED);
    if (key_action_writes(action))
        set(ours, key.target.exists, key.target.value, revision);
    return action;
}

static bool end_alike(const struct life *a, const struct life *b)
{
    const struct key_state left = last_of(a), right = last_of(b);
    return key_state_equal(&left, &right);
}

static bool has_deletion_after(const struct life *self, int64_t revision)
{
    for (size_t i = 0; i < self->count; i++)
        if (!self->changes[i].after.exists && self->changes[i].after.mod_revision > revision)
            return true;
    return false;
}

/* Two steps before the split, two for the older source and two for the newer. The new cluster's
 * clients take two steps before the first recovery, and one before the second. */
static void lost_writes_are_recovered_and_ours_stay(void **state)
{
    for (unsigned n = 0; n < 1U << 20; n++) {
        bool are_theirs_compacted = n >> 18 & 1, are_ours_compacted = n >> 19 & 1;
        struct key_rule rule = {.seen = SEEN, .shared = SHARED};
        struct life theirs = {0}, ours;
        play(&theirs, n & 15, "ab", 1);
        ours = theirs;
        bool they_changed = play(&theirs, n >> 4 & 15, "ab", SHARED);
        bool we_changed = play(&ours, n >> 8 & 15, "xy", 100);
        carry_out(&rule, &theirs, true, &ours, 110);
        they_changed |= play(&theirs, n >> 12 & 15, "ab", SHARED + 5);
        we_changed |= play(&ours, n >> 16 & 3, "xy", 120);
        rule.known_after = are_ours_compacted ? 125 : 0;
        const struct life before = ours;
        enum key_action action = carry_out(&rule, &theirs, are_theirs_compacted, &ours, 130);

        bool deleted_alike = !last_of(&before).exists && has_deletion_after(&theirs, SHARED);
        if (!they_changed || (we_changed && !deleted_alike))
            assert_false(key_action_writes(action));
        if (!we_changed && !are_theirs_compacted && !are_ours_compacted)
            assert_true(end_alike(&ours, &theirs));
        /* Only a key that has left no trace in the source can differ without a word. */
        if (they_changed && (last_of(&theirs).exists || !are_theirs_compacted))
            assert_true(end_alike(&ours, &theirs) || action == KEY_CONFLICT ||
                        action == KEY_UNKNOWN);
    }
}

/* Other clients take two steps before the revert's revision, and two after it. */
static void an_undo_takes_back_only_what_the_revert_wrote(void **state)
{
    for (unsigned n = 0; n < 1U << 13; n++) {
        const struct revisions spans[] = {{20, 20}, {30, 31, n >> 10 & 1}, {50, 60}};
        const struct key_rule rule = {
            .seen = SEEN, .undone = spans, .undone_count = 3, .known_after = n >> 11 & 1 ? 70 : 0};
        struct life target = {0}, ours;
        play(&target, n >> 12, "ab", 1);
        ours = target;
        bool was_passed = play(&ours, n & 15, "ax", 20);
        bool was_written = !was_passed && play(&ours, n >> 4 & 3, "ab", 30);
        bool has_changed = play(&ours, n >> 6 & 15, "ax", 40);
        bool differs = !end_alike(&ours, &target);
        enum key_action action = carry_out(&rule, &target, false, &ours, 80);

        bool is_ours = differs && was_written && !has_changed;
        assert_true(is_ours || !key_action_writes(action));
        if (is_ours)
            assert_true(end_alike(&ours, &target) ? !spans[1].is_doubtful : action == KEY_UNKNOWN);
        if (!rule.known_after)
            assert_int_equal(action, !differs || !was_written ? KEY_SAME
                                     : has_changed            ? KEY_CHANGED
                                     : spans[1].is_doubtful   ? KEY_UNKNOWN
                                                              : action);
        if (!rule.known_after && is_ours && !spans[1].is_doubtful)
            assert_true(key_action_writes(action));
    }
}

static void histories_that_differ_earlier_are_unrelated(void **state)
{
    const struct key_rule rule = {.seen = SEEN, .shared = SHARED};
    struct life theirs = {0}, ours = {0};
    play(&theirs, 1, "ab", 1);
    play(&ours, 2, "ab", 1);
    const struct key_case key = case_of(&rule, &theirs, false, &ours);
    assert_int_equal(key_action_of(&rule, &key), KEY_UNRELATED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_revert_writes_what_it_may_and_nothing_else),
        cmocka_unit_test(lost_writes_are_recovered_and_ours_stay),
        cmocka_unit_test(an_undo_takes_back_only_what_the_revert_wrote),
        cmocka_unit_test(histories_that_differ_earlier_are_unrelated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
