/* The plan for every short list of backups, against what the manual promises to keep.
 *
 * One class stays wrong: a day that a wrong clock has put into the future counts as a kept day, so
 * it costs a real day's backup until somebody removes it. */
#include "../../lib/base/t.h"

#include "nightly/retention.h"

#define ITEMS_MAX 5
#define KEEP_MAX  3
#define TODAY     100
#define DAY_S     INT64_C(86400)
#define NOW_S     (TODAY * DAY_S + DAY_S / 2)

/* A list is a word of these letters, the newest backup first. */
static const struct kind {
    char letter;
    enum retention_role role;
    bool begins_day, is_damaged;
    uint64_t bytes;
} kinds[] = {
    {'d', RETENTION_DAILY, true, .bytes = 1},
    {'D', RETENTION_DAILY, true, .bytes = 3},
    {'x', RETENTION_DAILY, true, true, 1},
    {'l', RETENTION_DAILY, true}, /* it has a second link */
    {'r', RETENTION_BEFORE_RESTORE, .bytes = 1},
    {'R', RETENTION_BEFORE_RESTORE, true, .bytes = 1}, /* its day's last one is gone */
    {'s', RETENTION_SUPERSEDED, .bytes = 1},
    {'p', RETENTION_PROTECTED, .bytes = 3},
};
#define KINDS (sizeof kinds / sizeof *kinds)

struct trial {
    char word[ITEMS_MAX + 1];
    const struct kind *kinds[ITEMS_MAX];
    struct retention_item items[ITEMS_MAX];
    struct retention_request request;
    struct arena arena;
    unsigned removal_count, loss_count, refusal_count;
};

#define EXPECT(self, condition)                                                          \
    do {                                                                                 \
        if (!(condition))                                                                \
            fail_msg("%s: list %s from day %d, keep %d, lack %d, losses %u", #condition, \
                     (self)->word, (self)->items[0].day, (int)(self)->request.keep,      \
                     (int)(self)->request.lack_bytes, (self)->request.loss_count);       \
    } while (0)

/* Each was made at 18:00, so yesterday's are still young. */
static void fill(struct trial *self, size_t count, int32_t day)
{
    for (size_t i = 0; i < count; i++) {
        const struct kind *kind = self->kinds[i];
        day -= i && kind->begins_day;
        int64_t made_s = day * DAY_S + DAY_S / 4 * 3;
        self->items[i] = (struct retention_item){"", kind->role, day, made_s, made_s, kind->bytes};
        self->word[i] = kind->letter;
    }
    self->word[count] = '\0';
    self->request = (struct retention_request){self->items, count, NOW_S, TODAY};
}

static void for_all_lists(struct trial *self, size_t count, void (*check)(struct trial *self))
{
    static const int32_t first_days[] = {TODAY + 1, TODAY, TODAY - 2};
    for (size_t i = 0; count && i < sizeof first_days / sizeof *first_days; i++) {
        for (uint64_t keep = 0; keep <= KEEP_MAX; keep++) {
            fill(self, count, first_days[i]);
            self->request.keep = keep;
            check(self);
            arena_reset(&self->arena);
        }
    }
    for (size_t i = 0; count < ITEMS_MAX && i < KINDS; i++) {
        self->kinds[count] = &kinds[i];
        for_all_lists(self, count + 1, check);
    }
}

static bool is_untouchable(const struct retention_item *item)
{
    return item->role == RETENTION_PROTECTED || item->is_new || NOW_S - item->made_s < DAY_S;
}

/* How many days after that one have a backup that counts. */
static uint64_t days_after(const struct trial *self, int32_t day)
{
    uint64_t count = 0;
    for (size_t i = 0; i < self->request.count; i++)
        count += self->items[i].role == RETENTION_DAILY && self->items[i].day > day;
    return count;
}

/* A bit for each item. */
static unsigned removed_by(const struct trial *self, const struct retention_plan *plan)
{
    unsigned bits = 0;
    for (size_t i = 0; i < plan->count; i++) {
        unsigned bit = 1U << (plan->removals[i].item - self->items);
        EXPECT(self, !(bits & bit));
        bits |= bit;
    }
    return bits;
}

/* ── After a success ────────────────────────────────────────────────────────────────────────── */

static bool must_stay(const struct trial *self, const struct retention_item *item, int32_t new_day)
{
    uint64_t keep = self->request.keep;
    if (is_untouchable(item) || (!keep && self->request.zero_keeps_all))
        return true;
    if (item->role == RETENTION_SUPERSEDED)
        return false;
    if (!keep || item->day == new_day)
        return true;
    /* A new backup with an old name takes the place of the oldest kept day. */
    if (item->role == RETENTION_DAILY && new_day < item->day)
        keep--;
    return days_after(self, item->day) < keep;
}

static void check_rotation_with(struct trial *self, struct retention_item *new)
{
    const struct retention_plan plan = retention_plan(&self->request, &self->arena);
    unsigned removed = removed_by(self, &plan);
    for (size_t i = 0; i < self->request.count; i++)
        EXPECT(self, (removed >> i & 1) == (new && !must_stay(self, &self->items[i], new->day)));
    for (size_t i = 0; i < plan.count; i++)
        EXPECT(self, plan.removals[i].reason == (plan.removals[i].item->role == RETENTION_SUPERSEDED
                                                     ? RETENTION_HAS_LATER
                                                     : RETENTION_EXPIRED));
    EXPECT(self, !plan.to_read);
    self->removal_count += (unsigned)plan.count;
}

static void check_rotation(struct trial *self)
{
    check_rotation_with(self, NULL);
    for (struct retention_item *new = self->items; new < self->items + self->request.count; new++) {
        if (self->word[new - self->items] != 'd')
            continue;
        new->is_new = true;
        for (int all = 0; all <= !self->request.keep; all++) {
            self->request.zero_keeps_all = all;
            check_rotation_with(self, new);
        }
        new->is_new = false;
    }
}

static void a_success_removes_all_that_need_not_stay(void **state)
{
    struct trial self = {0};
    arena_init(&self.arena, 0);
    for_all_lists(&self, 0, check_rotation);
    arena_done(&self.arena);
    assert_true(self.removal_count > 100000);
}

/* ── For disk space ─────────────────────────────────────────────────────────────────────────── */

enum price { FORBIDDEN, FREE, LOSS };

static enum price price_of(const struct trial *self, size_t index)
{
    const struct retention_item *item = &self->items[index];
    uint64_t keep = self->request.keep, intact = 0, rank = 0, rank_tomorrow = 1;
    for (size_t i = 0; i <= index; i++) {
        const struct retention_item *newer = &self->items[i];
        bool is_daily = newer->role == RETENTION_DAILY;
        intact += i < index && (is_daily || newer->role == RETENTION_BEFORE_RESTORE) &&
                  !self->kinds[i]->is_damaged && newer->day <= TODAY;
        rank += is_daily;
        rank_tomorrow += is_daily && newer->day != TODAY;
    }
    if (is_untouchable(item) || !item->bytes || !intact)
        return FORBIDDEN;
    if (item->role == RETENTION_SUPERSEDED)
        return FREE;
    if (!keep || (intact < 2 && rank_tomorrow <= keep))
        return FORBIDDEN;
    return rank > keep ? FREE : LOSS;
}

/* Tries every set of removals. Returns the fewest losses that free enough, or ITEMS_MAX + 1. */
static unsigned fewest_losses(const struct trial *self, const enum price *prices, unsigned only)
{
    unsigned fewest = ITEMS_MAX + 1;
    for (unsigned set = only ? only : 1; set < (only ? only + 1 : 1U << self->request.count);
         set++) {
        uint64_t bytes = 0;
        unsigned losses = 0;
        for (size_t i = 0; i < self->request.count; i++) {
            if (set >> i & 1) {
                bytes += self->items[i].bytes;
                losses += prices[i] == FORBIDDEN ? ITEMS_MAX + 1 : prices[i] == LOSS;
            }
        }
        if (bytes >= self->request.lack_bytes && losses < fewest)
            fewest = losses;
    }
    return fewest;
}

static struct retention_plan plan_with_reading(struct trial *self)
{
    struct retention_plan plan;
    while ((plan = retention_plan(&self->request, &self->arena)).to_read) {
        size_t i = (size_t)(plan.to_read - self->items);
        EXPECT(self, !plan.count && self->items[i].health == RETENTION_UNREAD);
        self->items[i].health = self->kinds[i]->is_damaged ? RETENTION_DAMAGED : RETENTION_INTACT;
    }
    return plan;
}

static void check_plan_for_space(struct trial *self, const enum price *prices, unsigned fewest)
{
    unsigned allowance = RETENTION_LOSS_MAX - self->request.loss_count;
    const struct retention_plan plan = plan_with_reading(self);
    unsigned removed = removed_by(self, &plan);
    EXPECT(self, !removed == (fewest > allowance));
    self->refusal_count += plan.spares_more;
    if (!removed)
        return;
    unsigned losses = fewest_losses(self, prices, removed);
    EXPECT(self, losses <= allowance && !losses == !fewest && !plan.spares_more);
    for (size_t i = 0; i < plan.count; i++) {
        const struct retention_item *item = plan.removals[i].item;
        EXPECT(self,
               plan.removals[i].reason ==
                   (prices[item - self->items] == LOSS ? RETENTION_SPACE_LOSES : RETENTION_SPACE));
        /* A later backup of its day that would free as much goes first. */
        for (const struct retention_item *later = self->items; later < item; later++)
            EXPECT(self, item->role != RETENTION_BEFORE_RESTORE || later->day != item->day ||
                             later->role != RETENTION_DAILY ||
                             prices[later - self->items] != LOSS ||
                             removed >> (later - self->items) & 1);
    }
    self->loss_count += losses;
}

static void check_space(struct trial *self)
{
    enum price prices[ITEMS_MAX] = {0};
    struct retention_request *request = &self->request;
    for (size_t i = 0; i < request->count; i++)
        prices[i] = price_of(self, i);
    for (request->lack_bytes = 1; request->lack_bytes <= 4; request->lack_bytes *= 2) {
        unsigned fewest = fewest_losses(self, prices, 0);
        for (request->loss_count = 0; request->loss_count <= RETENTION_LOSS_MAX;
             request->loss_count++)
            check_plan_for_space(self, prices, fewest);
    }
    request->lack_bytes = 1;
    request->zero_keeps_all = true;
    EXPECT(self, request->keep || !plan_with_reading(self).count);
}

static void a_full_disk_costs_only_what_is_allowed_and_helps(void **state)
{
    struct trial self = {0};
    arena_init(&self.arena, 0);
    for_all_lists(&self, 0, check_space);
    arena_done(&self.arena);
    assert_true(self.loss_count > 10000 && self.refusal_count > 10000);
}

static void the_oldest_go_first(void **state)
{
    struct trial self = {.kinds = {kinds, kinds, kinds, kinds, kinds}};
    arena_init(&self.arena, 0);
    fill(&self, ITEMS_MAX, TODAY - 2);
    self.request.lack_bytes = 1;
    for (self.request.keep = 1; self.request.keep <= 2 * ITEMS_MAX; self.request.keep++) {
        const struct retention_plan plan = plan_with_reading(&self);
        EXPECT(&self, removed_by(&self, &plan) == 1U << (ITEMS_MAX - 1));
    }
    arena_done(&self.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_success_removes_all_that_need_not_stay),
        cmocka_unit_test(a_full_disk_costs_only_what_is_allowed_and_helps),
        cmocka_unit_test(the_oldest_go_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
