/* Members of one history never differ, whatever they have missed. Branches do. */
#include "base/prng.h"
#include "state/history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void apply(struct history *self, uint64_t term, unsigned count, const char *data)
{
    while (count--)
        (void)history_note_entry(self, self->index + 1, term, bytes_str(data));
}

static struct history trunk(void)
{
    struct history self = {.id = 7};
    apply(&self, 1, 3, "member");
    apply(&self, 2, 10, "write");
    return self;
}

static struct history stored(const struct history *self)
{
    char text[HISTORY_TEXT_BYTES];
    struct history read;
    assert_true(err_ok(history_parse(bytes_str(history_format(self, text)), &read)));
    return read;
}

static void gaps_and_replays_make_no_difference(void **ctx)
{
    enum { ENTRIES = 300 };
    uint64_t terms[ENTRIES] = {0, 1};
    struct history members[2] = {{.id = 7}, {0}};
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 2; i < ENTRIES; i++)
        terms[i] = terms[i - 1] + prng_below(&prng, 3) * prng_below(&prng, 2);
    for (unsigned step = 0; step < 5000; step++) {
        struct history *member = &members[prng_below(&prng, 2)];
        uint64_t index = member->index + 1;
        if (index == ENTRIES || prng_below(&prng, 50) == 0) {
            index = 1 + prng_below(&prng, ENTRIES - 1);
            *member = stored(member);
            history_truncate(member, index + prng_below(&prng, 20));
        }
        (void)history_note_entry(member, index, terms[index], bytes_of(&index, sizeof(index)));
        assert_false(histories_differ(&members[0], &members[1]));
    }
}

static void ids_differ(void **ctx)
{
    struct history a = trunk(), b = trunk();
    b.id++;
    assert_true(histories_differ(&a, &b));
}

static void a_leader_without_committed_entries_begins_a_branch(void **ctx)
{
    struct history real = trunk(), branch = trunk();
    apply(&real, 2, 1, "lost");
    assert_false(histories_differ(&real, &branch));
    apply(&branch, 3, 1, "");
    assert_true(histories_differ(&real, &branch) && histories_differ(&branch, &real));
    apply(&real, 5, 100, "later");
    assert_true(histories_differ(&real, &branch));
}

static void two_leaders_of_one_term_differ_by_their_first_writes(void **ctx)
{
    struct history a = trunk();
    apply(&a, 3, 1, "");
    struct history b = a;
    apply(&a, 3, 1, "one");
    assert_false(histories_differ(&a, &b));
    apply(&b, 3, 1, "another");
    assert_true(histories_differ(&a, &b));
}

static struct history with_logged_term(uint64_t index, uint64_t term, const char *second)
{
    struct history self = trunk();
    assert_true(history_note_logged(&self, index, term, 2, BYTES_NONE));
    assert_true(history_note_logged(&self, index + 1, term, term, bytes_str(second)));
    return stored(&self);
}

static void uncommitted_entries_differ_only_within_a_term(void **ctx)
{
    struct history applied = trunk(), same = with_logged_term(14, 3, "one");
    apply(&applied, 3, 1, "");
    apply(&applied, 3, 1, "one");
    const struct history rival = with_logged_term(14, 4, "another");
    assert_false(histories_differ(&applied, &same) || histories_differ(&applied, &rival) ||
                 histories_differ(&same, &rival));
    const struct history twins[] = {with_logged_term(14, 3, "another"),
                                    with_logged_term(15, 3, "one")};
    for (size_t i = 0; i < 2; i++)
        assert_true(histories_differ(&twins[i], &applied) && histories_differ(&twins[i], &same));
}

static void an_id_goes_with_its_entry(void **ctx)
{
    struct history self = {.id = 7, .id_index = 5};
    history_truncate(&self, 5);
    assert_int_equal(self.id, 7);
    history_truncate(&self, 4);
    assert_int_equal(self.id, 0);
}

static void a_dispute_outlasts_elections_and_restarts(void **ctx)
{
    struct history real = trunk(), branch = trunk();
    apply(&real, 2, 5, "lost");
    apply(&branch, 3, 10, "other");
    assert_true(history_dispute(&branch, &real));
    assert_false(history_dispute(&branch, &real));
    for (uint64_t term = 4; term < 100; term++) {
        apply(&branch, term, 2, "other");
        branch = stored(&branch);
    }
    assert_true(histories_differ(&real, &branch));
}

static void a_forced_clone_stays_related(void **ctx)
{
    struct history original = trunk(), clone = trunk();
    clone.id++;
    for (uint64_t term = 3; term < 100; term++) {
        apply(&original, term, 2, "one");
        apply(&clone, term, 2, "another");
    }
    assert_true(histories_are_related(&original, &clone));
}

static void only_a_working_or_forced_branch_removes_members_of_another(void **ctx)
{
    for (unsigned was_forced_before = 0; was_forced_before < 2; was_forced_before++) {
        struct history past = trunk();
        past.is_forced = was_forced_before;
        struct history image = past, live = past;
        apply(&image, 3, 2, "a removal");
        apply(&live, 3, 2, "a write");
        assert_true(history_removal_binds(&image, &past));
        assert_true(history_removal_binds(&image, &(struct history){0})); /* etcd */
        assert_false(history_removal_binds(&image, &live));

        struct history working = image, forced = image;
        working.has_leader = true;
        assert_true(history_removal_binds(&working, &live));
        forced.is_forced = true;
        for (forced.id = 0; forced.id < live.id; forced.id++) /* before and after it draws one */
            assert_true(history_removal_binds(&forced, &live));
    }
}

static void replaced_ids_differ_also_after_a_restart(void **ctx)
{
    struct history restored = {.is_restored = true};
    for (unsigned i = 0; i < HISTORY_REPLACED_MAX; i++)
        restored.replaced_ids[i] = UINT64_MAX - i;
    restored = stored(&restored);
    assert_true(restored.is_restored);
    for (unsigned i = 0; i <= HISTORY_REPLACED_MAX; i++) {
        const struct history old = {.id = UINT64_MAX - i};
        assert_int_equal(histories_differ(&restored, &old), i < HISTORY_REPLACED_MAX);
        assert_int_equal(histories_differ(&old, &restored), i < HISTORY_REPLACED_MAX);
    }
    assert_false(histories_differ(&(struct history){.replaced_ids = {7}}, &(struct history){0}));
}

static void the_text_never_changes(void **ctx)
{
    static const char *const bad[] = {"", "7-0-0-d", "x-0-0-d-2", "7-0-0-d-2,0-2-1-0-0",
                                      "7-0-0-d-2,4-2-2-0-0"};
    char text[HISTORY_TEXT_BYTES];
    struct history self = {.id = 0xab, .id_index = 5};
    apply(&self, 1, 3, "");
    apply(&self, 2, 10, "123456789");
    assert_string_equal(history_format(&self, text), "ab-5-0-d-2,4-2-1-e3069283-0");
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_true(err_is(history_parse(bytes_str(bad[i]), &self), ERR_SYNTAX));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gaps_and_replays_make_no_difference),
        cmocka_unit_test(ids_differ),
        cmocka_unit_test(a_leader_without_committed_entries_begins_a_branch),
        cmocka_unit_test(two_leaders_of_one_term_differ_by_their_first_writes),
        cmocka_unit_test(uncommitted_entries_differ_only_within_a_term),
        cmocka_unit_test(an_id_goes_with_its_entry),
        cmocka_unit_test(a_dispute_outlasts_elections_and_restarts),
        cmocka_unit_test(a_forced_clone_stays_related),
        cmocka_unit_test(only_a_working_or_forced_branch_removes_members_of_another),
        cmocka_unit_test(replaced_ids_differ_also_after_a_restart),
        cmocka_unit_test(the_text_never_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
