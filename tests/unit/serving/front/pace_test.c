#include "front/pace.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MIB = 1 << 20, PART = 8 * MIB, WRITES_MAX = 1024 };

/* A client that always has more writes of 1 MiB. */
struct writer {
    struct pace pace;
    size_t part_bytes, sent, answered;
    uint64_t now_ms;
    struct pace_loan loans[WRITES_MAX];
};

/* Returns how many writes are in flight afterwards. */
static size_t answer(struct writer *self, size_t count, uint64_t after_ms)
{
    self->now_ms += after_ms;
    for (; count; count--)
        pace_give_back(&self->pace, &self->loans[self->answered++], self->now_ms);
    while (pace_has_room(&self->pace, self->part_bytes)) {
        assert_true(self->sent < WRITES_MAX);
        self->loans[self->sent++] = pace_take(&self->pace, MIB, self->now_ms);
    }
    return self->sent - self->answered;
}

static void a_new_connection_gets_the_equal_part_and_at_least_2_mib(void **ctx)
{
    assert_int_equal(answer(&(struct writer){.part_bytes = PART}, 0, 0), 8);
    assert_int_equal(answer(&(struct writer){.part_bytes = MIB}, 0, 0), 2);
}

static void a_trickle_of_answers_lends_nothing(void **ctx)
{
    struct writer writer = {.part_bytes = PART};
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(answer(&writer, i > 0, 170), 8);
}

static void a_followers_batches_do_not_fill_narrow_links(void **ctx)
{
    const uint64_t ms_per_mib = 300;
    struct writer writer = {0};
    for (size_t i = 0, open = 0; i < 20; i++) {
        open = answer(&writer, open, open * ms_per_mib);
        assert_in_range(open * ms_per_mib, 1, 2000);
    }
}

static void slow_syncs_soon_get_a_full_window(void **ctx)
{
    for (uint64_t sync_ms = 100; sync_ms <= 400; sync_ms *= 2) {
        struct writer writer = {.part_bytes = PART};
        size_t syncing = 1, open = answer(&writer, 0, 0);
        for (unsigned i = 0; i < 4; i++) {
            size_t waiting = open - syncing;
            open = answer(&writer, syncing, sync_ms);
            syncing = waiting;
        }
        assert_true(open >= 16);
    }
}

static void the_loan_ends_when_the_links_become_narrow(void **ctx)
{
    struct writer writer = {.part_bytes = PART};
    size_t open = answer(&writer, answer(&writer, 0, 0), 10);
    assert_int_equal(open, 24);
    for (unsigned i = 0; i < 20; i++)
        open = answer(&writer, 1, 300);
    assert_int_equal(open, 8);
}

static void slower_syncs_end_the_wait_before_the_deadline(void **ctx)
{
    assert_int_equal(pace_notice_ms(0, 7000), 0);
    assert_int_equal(pace_notice_ms(300, 7000), 4800);
    assert_int_equal(pace_notice_ms(800, 7000), 7000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_connection_gets_the_equal_part_and_at_least_2_mib),
        cmocka_unit_test(a_trickle_of_answers_lends_nothing),
        cmocka_unit_test(a_followers_batches_do_not_fill_narrow_links),
        cmocka_unit_test(slow_syncs_soon_get_a_full_window),
        cmocka_unit_test(the_loan_ends_when_the_links_become_narrow),
        cmocka_unit_test(slower_syncs_end_the_wait_before_the_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
