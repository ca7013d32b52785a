/* Seeded crowds meet the rule of admission: memory stays bounded, everybody is served in the end,
 * and a modest client gets past a crowd of larger requests. */
#include "base/array.h"
#include "base/prng.h"
#include "front/admission_rule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

#define MIB     ((uint64_t)1 << 20)
#define SEEDS   200
#define CLIENTS 4000

/* All requests of a crowd have one size, so counting them is enough. */
struct model_front {
    size_t taken, waiting;
};

struct crowd {
    struct bounds bounds;
    struct prng prng;
    struct admission_ask ask;
    size_t cost_bytes; /* of a request with credit: itself, its message and its entry */
    bool is_http;
    struct model_front fronts[FRONTS_FEW];
    size_t taken, waiting, passing, served, refused;
};

static unsigned draw(struct crowd *self, size_t count)
{
    return (unsigned)prng_below(&self->prng, count);
}

static void crowd_init(struct crowd *self, uint64_t seed)
{
    static const uint64_t limits[] = {128 * MIB, 512 * MIB, UINT64_MAX};
    static const size_t sizes[] = {300, 2000, 20000, 45000, 64000, 1400000};
    *self = (struct crowd){0};
    prng_init(&self->prng, seed);
    unsigned front_count = 1 + draw(self, FRONTS_FEW);
    bounds_init(&self->bounds, front_count, limits[draw(self, COUNT(limits))]);
    self->ask.message_bytes = sizes[draw(self, COUNT(sizes))];
    self->cost_bytes = 1024 + 2 * self->ask.message_bytes;
    self->is_http = self->ask.message_bytes <= WAITING_BODY_BYTES && draw(self, 2);
}

static size_t load_of(const struct crowd *self, size_t own, size_t all, size_t bytes)
{
    return MIN(all, own * self->bounds.front_count) * bytes;
}

static struct admission_loads loads_at(const struct crowd *self, const struct model_front *front,
                                       bool has_waited)
{
    size_t small_bytes = self->ask.message_bytes <= SMALL_MESSAGE_BYTES ? self->cost_bytes : 0;
    return (struct admission_loads){
        .own_bytes = front->taken * self->cost_bytes,
        .all_bytes = self->taken * self->cost_bytes,
        .item_bytes = load_of(self, front->taken, self->taken, BOUND_ITEM_BYTES),
        .small_bytes = load_of(self, front->taken, self->taken, small_bytes),
        .is_next = has_waited || self->waiting == 0,
    };
}

static enum admission_choice offer(const struct crowd *self, const struct model_front *front,
                                   struct admission_ask ask, bool is_http)
{
    const struct admission_loads loads = loads_at(self, front, false);
    const struct admission_body_loads bodies = {
        self->passing * admission_passing_bytes(self->ask),
        self->is_http ? load_of(self, front->waiting, self->waiting, self->ask.message_bytes) : 0};
    return is_http ? admission_choose_for_body(&self->bounds, &loads, bodies, ask)
                   : admission_choose(&self->bounds, &loads, ask);
}

static void arrive(struct crowd *self, struct model_front *front)
{
    switch (offer(self, front, self->ask, self->is_http)) {
    case ADMISSION_TAKE:
        front->taken++;
        self->taken++;
        break;
    case ADMISSION_PASS:
        self->passing++;
        break;
    case ADMISSION_DELAY:
        front->waiting++;
        self->waiting++;
        break;
    case ADMISSION_REFUSE:
        self->refused++;
        break;
    }
}

static void answer(struct crowd *self, struct model_front *front)
{
    if (self->passing) {
        self->passing--;
        self->served++;
    } else if (front->taken) {
        front->taken--;
        self->taken--;
        self->served++;
    }
    while (front->waiting) {
        const struct admission_loads loads = loads_at(self, front, true);
        if (admission_choose(&self->bounds, &loads, self->ask) != ADMISSION_TAKE)
            break;
        front->waiting--;
        self->waiting--;
        front->taken++;
        self->taken++;
    }
}

/* Ten requests arrive for each answer. `check` runs after each step. */
static void play(struct crowd *self, uint64_t seed, void (*check)(const struct crowd *))
{
    crowd_init(self, seed);
    unsigned sent = 0;
    for (unsigned step = 0; step < 50 * CLIENTS && self->served + self->refused < CLIENTS; step++) {
        struct model_front *front = &self->fronts[draw(self, self->bounds.front_count)];
        if (sent < CLIENTS && draw(self, 11) > 0) {
            arrive(self, front);
            sent++;
        } else {
            answer(self, front);
        }
        check(self);
    }
}

static void check_memory(const struct crowd *self)
{
    const struct bounds *b = &self->bounds;
    assert_true(self->taken * self->cost_bytes <= 2 * b->requests.max_bytes + self->cost_bytes);
    assert_true(self->passing * admission_passing_bytes(self->ask) <= b->passing_bodies.max_bytes);
    if (self->is_http)
        assert_true(self->waiting * self->ask.message_bytes <= 2 * b->waiting_bodies.max_bytes);
}

static void a_crowd_stays_within_its_bounds_and_all_calls_end(void **state)
{
    size_t refused = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct crowd crowd;
        play(&crowd, seed, check_memory);
        assert_int_equal(crowd.served + crowd.refused, CLIENTS);
        assert_true(crowd.is_http || crowd.refused == 0);
        refused += crowd.refused;
    }
    assert_true(refused > 0); /* or no crowd has reached the last bound */
}

static void check_modest_clients(const struct crowd *self)
{
    if (self->ask.message_bytes <= SMALL_MESSAGE_BYTES)
        return;
    const struct model_front *front = &self->fronts[0];
    const struct admission_ask renewal = {.message_bytes = 20}, put = {.message_bytes = 2000};
    assert_int_equal(offer(self, front, renewal, false), ADMISSION_TAKE);
    assert_int_equal(offer(self, front, put, false), ADMISSION_TAKE);
    const struct admission_ask body = {.message_bytes = 3000};
    assert_in_range(offer(self, front, body, true), ADMISSION_TAKE, ADMISSION_PASS);
}

static void a_modest_client_never_waits_for_a_crowd_of_larger_requests(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct crowd crowd;
        play(&crowd, seed, check_modest_clients);
    }
}

static void an_idle_member_takes_a_request_of_any_size(void **state)
{
    struct bounds bounds;
    bounds_init(&bounds, 32, 0);
    const struct admission_loads idle = {.is_next = true};
    const struct admission_ask huge = {128 * MIB, 4096 * MIB};
    assert_int_equal(admission_choose(&bounds, &idle, huge), ADMISSION_TAKE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crowd_stays_within_its_bounds_and_all_calls_end),
        cmocka_unit_test(a_modest_client_never_waits_for_a_crowd_of_larger_requests),
        cmocka_unit_test(an_idle_member_takes_a_request_of_any_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
