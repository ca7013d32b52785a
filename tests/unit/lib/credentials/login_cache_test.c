/* Remembered logins, and how often the pool runs bcrypt. The linker leads its checks here. */
#include "base/prng.h"
#include "credentials/login_cache.h"
#include "credentials/password_pool.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define HASH(salt) BYTES_LIT("$2a$05$" salt "CCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW")
#define USERS      1500

static atomic_uint hash_count, answer_count;
static atomic_bool workers_starve;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
bool __wrap_password_matches(struct bytes password, struct bytes hash);
bool __wrap_password_matches(struct bytes password, struct bytes hash)
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
{
    char thread[16] = "";
    hash_count++;
    (void)pthread_getname_np(pthread_self(), thread, sizeof(thread));
    if (workers_starve && strcmp(thread, "bcrypt") == 0)
        for (unsigned answers = answer_count; answers == answer_count && workers_starve;)
            (void)usleep(1000); /* until the dispatcher has done this job */
    return bytes_equal(password, BYTES_LIT("right")) && bytes_equal(hash, HASH("A"));
}

static void the_cache_equals_its_model(void **state)
{
    struct login_cache *cache = calloc(1, sizeof(*cache));
    static struct {
        uint64_t end_ms, number;
    } model[USERS];
    struct prng prng;
    uint64_t now_ms = 0, added = 0;
    prng_init(&prng, 1);
    for (unsigned step = 0; step < 20000; step++) {
        unsigned user = (unsigned)prng_below(&prng, USERS);
        struct login_digest digest = {{(uint8_t)user, (uint8_t)(user >> 8)}};
        now_ms += prng_below(&prng, step / 5000 % 2 ? 1000 : 10); /* time or space runs out */
        bool is_kept =
            now_ms < model[user].end_ms && added - model[user].number < LOGIN_CACHE_ENTRIES;
        assert_int_equal(login_cache_has(cache, &digest, now_ms), is_kept);
        login_cache_add(cache, &digest, now_ms);
        if (!is_kept) {
            model[user].end_ms = now_ms + LOGIN_CACHE_MS;
            model[user].number = ++added;
        }
    }
    assert_true(login_cache_expire(cache, now_ms + LOGIN_CACHE_MS) == UINT64_MAX);
    for (size_t i = 0; i < LOGIN_CACHE_ENTRIES; i++)
        assert_memory_equal(&cache->entries[i].digest, &(struct login_digest){0},
                            sizeof(struct login_digest));
    free(cache);
}

struct rig {
    struct io_loop *loop;
    struct password_pool *pool;
    char results[8]; /* in the order of the answers: + or - */
};

static void on_done(void *ctx, err result, const struct password_hash *hash, bool ran_bcrypt)
{
    struct rig *self = ctx;
    answer_count++;
    self->results[strlen(self->results)] = err_ok(result) ? '+' : '-';
}

static void post(struct rig *self, const char *password, struct bytes hash)
{
    (void)password_pool_check(self->pool,
                              &(struct password_request){.password = bytes_str(password),
                                                         .hash = hash,
                                                         .loop = self->loop,
                                                         .done = on_done,
                                                         .ctx = self});
}

static void expect(struct rig *self, const char *results)
{
    while (strlen(self->results) < strlen(results))
        io_loop_run_once(self->loop, 1000);
    assert_string_equal(self->results, results);
    memset(self->results, 0, sizeof(self->results));
}

static int set_up(void **state)
{
    struct rig *self = *state = calloc(1, sizeof(*self));
    self->pool = password_pool_new(1, 100);
    hash_count = 0;
    return io_loop_new(&self->loop).code;
}

static int tear_down(void **state)
{
    struct rig *self = *state;
    password_pool_free(self->pool);
    io_loop_run_tasks(self->loop);
    io_loop_free(self->loop);
    free(self);
    return 0;
}

/* A busy machine may starve the worker, which then hashes a job a second time. */
static void only_a_repeated_success_is_spared(void **state)
{
    for (unsigned i = 0; i < 100; i++) {
        post(*state, "right", HASH("A"));
        expect(*state, "+");
    }
    assert_in_range(hash_count, 1, 2);
    for (unsigned i = 0; i < 10; i++) {
        post(*state, "wrong", HASH("A"));
        post(*state, "right", HASH("B")); /* the password has been changed */
        post(*state, "right", HASH("A")); /* it does not overtake them */
        expect(*state, "--+");
    }
    assert_true(hash_count >= 21);
}

static void a_busy_host_hashes_a_password_once(void **state)
{
    struct rig *self = *state;
    workers_starve = true;
    for (unsigned i = 0; i < 10; i++) {
        post(self, "wrong", HASH("A"));
        expect(self, "-");
        io_loop_run_for(self->loop, 20); /* logins that come faster exceed the pool's share */
    }
    assert_in_range(hash_count, 10, 14); /* the first job, and late workers of other tests */
    workers_starve = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cache_equals_its_model),
        cmocka_unit_test_setup_teardown(only_a_repeated_success_is_spared, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_busy_host_hashes_a_password_once, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
