/* Walks over many leaves at old revisions, against a table of each key's state. Such walks count
 * most keys without reading their history. */
#include "store_fixture.h"

#define KEYS   700
#define ROUNDS 40

struct state {
    int64_t create, mod, version, lease; /* version 0: there is no such key */
};

/* Taken in the middle of a transaction, too: a transaction's own reads see such a seq. */
struct moment {
    uint64_t seq;
    struct state keys[KEYS];
};

struct history {
    struct rig rig;
    struct prng prng;
    struct moment now, moments[2 * ROUNDS];
    unsigned count;
};

static const char *key_of(unsigned key, char name[16])
{
    (void)snprintf(name, 16, "k%04u", key);
    return name;
}

static void remember(struct history *self)
{
    self->now.seq = mvcc_store_seq(self->rig.store);
    self->moments[self->count++] = self->now;
}

static void put_many(struct history *self, bool moves_leases)
{
    struct mvcc_store *store = self->rig.store;
    int64_t revision = mvcc_store_revision(store) + 1;
    mvcc_txn_begin(store);
    for (unsigned i = 0; i < KEYS; i++) {
        unsigned key = i * 337 % KEYS;
        struct state *state = &self->now.keys[key];
        char name[16];
        if (i == KEYS / 2)
            remember(self);
        if (prng_below(&self->prng, 4) < key % 4)
            continue;
        *state = (struct state){state->version ? state->create : revision, revision,
                                state->version + 1, moves_leases ? revision : state->lease};
        struct mvcc_put put = {
            .key = bytes_str(key_of(key, name)), .value = BYTES_LIT("v"), .lease = state->lease};
        MUST_OK(mvcc_txn_put(store, &put, NULL));
    }
    assert_int_equal(mvcc_txn_end(store), revision);
}

static void delete_many(struct history *self)
{
    unsigned from = (unsigned)prng_below(&self->prng, KEYS / 2);
    unsigned to = from + 1 + (unsigned)prng_below(&self->prng, KEYS / 2);
    char first[16], end[16];
    rig_delete(&self->rig, key_of(from, first), key_of(to, end));
    memset(&self->now.keys[from], 0, (to - from) * sizeof(struct state));
}

static struct history *history_new(uint64_t seed)
{
    struct history *self = calloc(1, sizeof(*self));
    assert_non_null(self);
    rig_init(&self->rig, 64 << 10);
    prng_init(&self->prng, seed);
    for (unsigned round = 1; round <= ROUNDS; round++) {
        if (round % 10 == 0)
            delete_many(self);
        else
            put_many(self, round == ROUNDS - 9);
        remember(self);
        if (round < ROUNDS - 2) /* the last changes are only in the tail */
            rig_flush(&self->rig);
        rig_publish(&self->rig);
    }
    return self;
}

static void check_item(struct mvcc_range *range, const struct moment *moment, unsigned key)
{
    const struct state *state = &moment->keys[key];
    char name[16];
    assert_true(bytes_equal(mvcc_range_key(range), bytes_str(key_of(key, name))));
    assert_int_equal(range->item.main, state->mod);
    if (!range->options.keys_only)
        return;
    assert_int_equal(range->item.create, state->create);
    assert_int_equal(range->item.version, state->version);
    assert_int_equal(range->item.lease, state->lease);
}

/* Returns the units of budget that the walk has taken. */
static unsigned check_walk(struct rig *rig, const struct moment *moment,
                           struct mvcc_range_options options)
{
    unsigned live[KEYS], count = 0, given = 0, spent = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        unsigned key = options.order == MVCC_ORDER_DESCEND ? KEYS - 1 - i : i;
        if (moment->keys[key].version)
            live[count++] = key;
    }
    const struct mvcc_view *view = mvcc_store_view(rig->store);
    struct mvcc_range range;
    options.span = mvcc_span_of(BYTES_LIT("k"), BYTES_LIT("l"));
    mvcc_range_init(&range, &options, moment->seq);
    for (enum mvcc_range_step step = MVCC_RANGE_MORE; step != MVCC_RANGE_END;) {
        unsigned budget = 300;
        step = MVCC_RANGE_MORE;
        IN_SLICE(rig, &budget, mvcc_range_run(&range, view, &budget, &step));
        spent += 300 - budget;
        if (step == MVCC_RANGE_ITEM) {
            assert_true(given < count);
            check_item(&range, moment, live[given++]);
        }
    }
    bool is_cut = options.limit > 0 && options.limit < count;
    assert_int_equal(range.count, count);
    assert_int_equal(given, options.count_only ? 0 : is_cut ? options.limit : count);
    assert_int_equal(range.more, is_cut);
    mvcc_range_done(&range);
    return spent;
}

static void check_history(uint64_t seed, unsigned cold_one_in)
{
    static const struct mvcc_range_options walks[] = {
        {.count_only = true},
        {.limit = 0},
        {.limit = 10},
        {.keys_only = true},
        {.keys_only = true, .limit = 200, .order = MVCC_ORDER_DESCEND},
    };
    struct history *self = history_new(seed);
    rig_cache_set(cold_one_in, seed);
    for (unsigned i = 0; i < self->count; i++)
        for (size_t w = 0; w < sizeof(walks) / sizeof(walks[0]); w++)
            check_walk(&self->rig, &self->moments[i], walks[w]);
    assert_int_equal(rig_cache.fetches > 0, cold_one_in > 0);
    rig_cache_set(0, 0);
    rig_done(&self->rig);
    free(self);
}

static void long_walks_see_each_moment(void **state)
{
    check_history(1, 0);
    check_history(2, 0);
}

static void long_walks_see_each_moment_though_pages_are_cold(void **state)
{
    check_history(3, 50);
}

static void a_count_does_not_go_back_for_keys_that_are_older_than_its_revision(void **state)
{
    struct rig rig;
    struct moment moment = {0};
    char name[16];
    rig_init(&rig, 64 << 10);
    for (unsigned i = 0; i < 10 * KEYS; i++) {
        rig_put(&rig, key_of(i % KEYS, name), "v");
        moment.keys[i % KEYS].version = 1;
        if (i == KEYS)
            moment.seq = mvcc_store_seq(rig.store);
    }
    rig_flush(&rig);
    rig_publish(&rig);
    assert_int_equal(check_walk(&rig, &moment, (struct mvcc_range_options){.count_only = true}),
                     KEYS);
    rig_done(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_walks_see_each_moment),
        cmocka_unit_test(long_walks_see_each_moment_though_pages_are_cold),
        cmocka_unit_test(a_count_does_not_go_back_for_keys_that_are_older_than_its_revision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
