/* bcrypt, the queue in which callers take turns, and the pool of threads. */
#include "base/clock.h"
#include "credentials/fair_queue.h"
#include "credentials/password_pool.h"

#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* A test vector of bcrypt, for the password `U*U`. */
#define KNOWN(variant) \
    BYTES_LIT("$2" variant "$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW")
#define JOBS 24

static void passwords_match_their_hashes_only(void **state)
{
    assert_true(password_matches(BYTES_LIT("U*U"), KNOWN("a")));
    assert_true(password_matches(BYTES_LIT("U*U"), KNOWN("y")));
    assert_false(password_matches(BYTES_LIT("U*"), KNOWN("a")));
    assert_false(password_matches(BYTES_LIT("U*U\0more"), KNOWN("a")));
    assert_false(password_matches(BYTES_NONE, BYTES_NONE));

    uint8_t text[PASSWORD_BYTES_MAX + 1];
    struct password_hash hash, again;
    memset(text, 'p', sizeof(text));
    assert_true(err_is(password_hash(bytes_of(text, 73), 4, NULL, &hash), ERR_LIMIT));
    assert_true(err_ok(password_hash(bytes_of(text, 72), 4, NULL, &hash)));
    assert_true(err_ok(password_hash(bytes_of(text, 72), 4, NULL, &again)));
    assert_string_not_equal(hash.text, again.text);
    assert_memory_equal(hash.text, "$2a$04$", 7);
    assert_true(password_matches(bytes_of(text, 73), bytes_str(hash.text)));
    assert_false(password_matches(bytes_of(text, 71), bytes_str(hash.text)));
}

static void a_greedy_caller_waits_and_loses_first(void **state)
{
    struct fair_queue queue;
    struct fair_item greedy[5], modest;
    fair_queue_init(&queue, 4);
    for (unsigned i = 0; i < 4; i++)
        assert_null(fair_queue_push(&queue, 0, &greedy[i]));
    assert_ptr_equal(fair_queue_push(&queue, 0, &greedy[4]), &greedy[4]);
    assert_ptr_equal(fair_queue_push(&queue, 1, &modest), &greedy[3]);
    fair_queue_remove(&queue, &greedy[1]);
    assert_ptr_equal(fair_queue_pop(&queue), &greedy[0]);
    assert_ptr_equal(fair_queue_pop(&queue), &modest);
    assert_ptr_equal(fair_queue_pop(&queue), &greedy[2]);
    assert_null(fair_queue_pop(&queue));
    fair_queue_done(&queue);
    assert_int_equal(password_pool_caller("[::1]:1000", BYTES_LIT("u")),
                     password_pool_caller("[::1]:2000", BYTES_LIT("u")));
}

static void a_full_queue_finds_the_longest_of_many_lines(void **state)
{
    enum { CAPACITY = PASSWORD_POOL_JOBS_DEFAULT, GREEDY = 100 };
    static struct fair_item items[2 * CAPACITY];
    struct fair_queue queue;
    fair_queue_init(&queue, CAPACITY);
    for (unsigned i = 0; i < CAPACITY; i++)
        assert_null(fair_queue_push(&queue, i <= GREEDY ? 0 : i, &items[i]));
    for (unsigned i = 0; i < CAPACITY; i++) {
        struct fair_item *item = &items[CAPACITY + i];
        assert_ptr_equal(fair_queue_push(&queue, CAPACITY + i, item),
                         i < GREEDY ? &items[GREEDY - i] : item);
    }
    for (unsigned i = 0; i < CAPACITY; i++)
        assert_non_null(fair_queue_pop(&queue));
    fair_queue_done(&queue);
}

struct outcome {
    unsigned reports;
    err result;
    struct password_hash hash;
};

static void on_done(void *ctx, err result, const struct password_hash *hash, bool ran_bcrypt)
{
    struct outcome *outcome = ctx;
    *outcome = (struct outcome){outcome->reports + 1, result, *hash};
}

enum { RIGHT, WRONG, HASHED, CANCELLED, KINDS };

static void post_jobs(struct password_pool *pool, struct io_loop *loop, struct outcome *outcomes)
{
    for (unsigned i = 0; i < JOBS; i++) {
        const struct password_request request = {
            .password = bytes_str(i % KINDS == RIGHT ? "U*U" : "other"),
            .hash = KNOWN("a"),
            .cost = 4,
            .caller = i % 3,
            .loop = loop,
            .done = on_done,
            .ctx = &outcomes[i],
        };
        struct password_job *job = i % KINDS == HASHED ? password_pool_hash(pool, &request)
                                                       : password_pool_check(pool, &request);
        if (i % KINDS == CANCELLED)
            password_job_cancel(job);
    }
}

static void wait_for_jobs(struct io_loop *loop, const struct outcome *outcomes)
{
    for (unsigned i = 0; i < JOBS; i++)
        while (i % KINDS != CANCELLED && outcomes[i].reports == 0)
            io_loop_run_once(loop, 1000);
}

static void run_pool(unsigned jobs_max, bool wait, struct outcome *outcomes)
{
    struct io_loop *loop = NULL;
    assert_true(err_ok(io_loop_new(&loop)));
    struct password_pool *pool = password_pool_new(2, jobs_max);
    post_jobs(pool, loop, outcomes);
    if (wait)
        wait_for_jobs(loop, outcomes);
    password_pool_free(pool);
    io_loop_run_tasks(loop);
    io_loop_free(loop);
    for (unsigned i = 0; i < JOBS; i++)
        assert_int_equal(outcomes[i].reports, i % KINDS != CANCELLED);
}

static void each_job_gets_its_own_result(void **state)
{
    struct outcome outcomes[JOBS] = {0};
    run_pool(JOBS, true, outcomes);
    for (unsigned i = 0; i < JOBS; i += KINDS) {
        assert_true(err_ok(outcomes[i + RIGHT].result));
        assert_true(err_is(outcomes[i + WRONG].result, ERR_AUTH_FAILED));
        assert_true(
            password_matches(BYTES_LIT("other"), bytes_str(outcomes[i + HASHED].hash.text)));
    }
}

static void a_full_or_stopped_pool_lets_nobody_in(void **state)
{
    struct outcome full[JOBS] = {0};
    struct outcome stopped[JOBS] = {0};
    run_pool(0, true, full);
    run_pool(JOBS, false, stopped);
    for (unsigned i = 0; i < JOBS; i += KINDS) {
        assert_true(err_is(full[i + RIGHT].result, ERR_REQUEST_TOO_MANY_REQUESTS));
        assert_false(err_ok(stopped[i + WRONG].result));
    }
}

static unsigned worker_threads(void)
{
    glob_t files;
    unsigned count = 0;
    assert_int_equal(glob("/proc/self/task/*/comm", 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        char name[32];
        FILE *file = fopen(files.gl_pathv[i], "re");
        assert_non_null(file);
        count += fgets(name, sizeof(name), file) && strcmp(name, "bcrypt\n") == 0;
        (void)fclose(file);
    }
    globfree(&files);
    return count;
}

/* Must run before the other tests of the pool, because their workers may outlive them. */
static void the_last_worker_rests_for_a_second_after_a_write(void **state)
{
    struct io_loop *loop = NULL;
    assert_true(err_ok(io_loop_new(&loop)));
    struct password_pool *pool = password_pool_new(2, JOBS);
    uint64_t written_ms = clock_mono_ms();
    password_pool_note_revision(pool, 1);
    do {
        struct outcome outcomes[JOBS] = {0};
        password_pool_note_revision(pool, 2);
        post_jobs(pool, loop, outcomes);
        wait_for_jobs(loop, outcomes);
        assert_true(err_ok(outcomes[RIGHT].result));
    } while (worker_threads() < 2);
    assert_true(clock_mono_ms() - written_ms >= 1000); /* load can only make it longer */
    password_pool_free(pool);
    io_loop_run_tasks(loop);
    io_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(passwords_match_their_hashes_only),
        cmocka_unit_test(a_full_queue_finds_the_longest_of_many_lines),
        cmocka_unit_test(a_greedy_caller_waits_and_loses_first),
        cmocka_unit_test(the_last_worker_rests_for_a_second_after_a_write),
        cmocka_unit_test(each_job_gets_its_own_result),
        cmocka_unit_test(a_full_or_stopped_pool_lets_nobody_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
