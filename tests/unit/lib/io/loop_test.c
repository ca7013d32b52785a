/* Loops, workers and lookups. */
#include "base/clock.h"
#include "io/lookup.h"
#include "io/socket.h"
#include "loop_fixture.h"

#include <errno.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- passes ------------------------------------------------------------------------------------
 */

static char order[16];
static unsigned order_len;

struct stage_fixture {
    struct io_stage stage;
    char name;
    unsigned more; /* how many passes it still asks for */
};

static bool stage_note(void *ctx)
{
    struct stage_fixture *self = ctx;
    if (order_len < sizeof(order))
        order[order_len++] = self->name;
    return self->more && self->more--;
}

static void stages_run_by_their_order_while_there_is_more(void **state)
{
    struct stage_fixture stages[3] = {{.name = 'c', .stage.order = 30},
                                      {.name = 'a', .stage.order = 10, .more = 1},
                                      {.name = 'b', .stage.order = 20}};
    order_len = 0;
    for (unsigned i = 0; i < 3; i++) {
        stages[i].stage.run = stage_note;
        stages[i].stage.ctx = &stages[i];
        io_loop_stage_add(loop, &stages[i].stage);
    }
    io_loop_run_once(loop, 0);
    assert_int_equal(order_len, 3);
    uint64_t from_ms = clock_mono_ms();
    io_loop_run_once(loop, 2 * DEADLINE_MS); /* a said "more": no wait */
    assert_true(clock_mono_ms() - from_ms < DEADLINE_MS);
    assert_int_equal(order_len, 6);
    assert_memory_equal(order, "abcabc", 6);
    for (unsigned i = 0; i < 3; i++)
        io_loop_stage_remove(loop, &stages[i].stage);
}

/* As when a tool starts a call. The loop does not sleep yet, so the wake-up writes nothing. */
static void a_wake_up_before_the_wait_is_not_lost(void **state)
{
    uint64_t from_ms = clock_mono_ms();
    io_loop_wake(loop);
    io_loop_run_once(loop, 2 * DEADLINE_MS);
    assert_true(clock_mono_ms() - from_ms < DEADLINE_MS);
}

static void count_up(void *ctx)
{
    ++*(unsigned *)ctx;
}

static void timers_fire_when_their_time_has_come(void **state)
{
    struct io_timer timers[3];
    unsigned fired = 0;
    for (unsigned i = 0; i < 3; i++)
        io_timer_init(&timers[i], count_up, &fired);
    uint64_t from_ms = io_loop_now_ms(loop); /* timers count from the start of the pass */
    io_loop_timer_after(loop, &timers[0], 20);
    io_loop_timer_after(loop, &timers[1], 40);
    io_loop_timer_after(loop, &timers[2], 30);
    io_loop_timer_stop(loop, &timers[2]);
    RUN_UNTIL(fired >= 1); /* both, where this thread was held up */
    assert_true(clock_mono_ms() - from_ms >= 19);
    RUN_UNTIL(fired == 2);
    assert_true(clock_mono_ms() - from_ms >= 39);
}

static void a_lazy_timer_shares_a_wake_up_and_does_not_wait_for_ever(void **state)
{
    struct io_timer lazy, exact;
    unsigned fired = 0;
    io_timer_init(&lazy, count_up, &fired);
    io_timer_init(&exact, count_up, &fired);
    uint64_t from_ms = io_loop_now_ms(loop);
    io_loop_timer_lazy(loop, &lazy, 2 * IO_LAZY_MS);
    io_loop_timer_after(loop, &exact, 2 * IO_LAZY_MS + 100);
    while (!fired)
        io_loop_run_once(loop, 60000);
    assert_true(io_loop_now_ms(loop) - from_ms >= 2 * IO_LAZY_MS + 90);
    RUN_UNTIL(fired == 2);

    from_ms = io_loop_now_ms(loop);
    io_loop_timer_lazy(loop, &lazy, 2 * IO_LAZY_MS);
    while (fired == 2)
        io_loop_run_once(loop, 60000);
    assert_in_range(io_loop_now_ms(loop) - from_ms, 2 * IO_LAZY_MS, 30000);
}

struct note {
    struct io_task task;
    pthread_t ran_on;
    bool ran;
};

static void note_run(struct io_task *task)
{
    struct note *self = (struct note *)task;
    self->ran_on = pthread_self();
    self->ran = true;
}

static void *post_from_afar(void *ctx)
{
    io_loop_post(loop, &((struct note *)ctx)->task);
    return NULL;
}

static void a_task_from_another_thread_wakes_the_loop(void **state)
{
    for (unsigned i = 0; i < 200; i++) {
        struct note note = {.task.run = note_run};
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, NULL, post_from_afar, &note), 0);
        RUN_UNTIL(note.ran);
        assert_true(pthread_equal(note.ran_on, pthread_self()));
        assert_int_equal(pthread_join(thread, NULL), 0);
    }
}

#define LETTERS 200

/* A stage that reads the last of its inboxes, between two stages that may post to it. */
static struct {
    struct io_stage before, reader, after;
    struct mailbox boxes[IO_STAGE_INBOXES];
    struct mailbox_node letter;
    const struct io_stage *poster; /* in the next pass */
    atomic_uint taken;
} office;

static void *letter_post(void *unused)
{
    mailbox_post(&office.boxes[IO_STAGE_INBOXES - 1], &office.letter);
    return NULL;
}

static bool stage_post(void *stage)
{
    if (office.poster == stage)
        office.poster = letter_post(NULL);
    return false;
}

static bool stage_take(void *unused)
{
    office.taken += mailbox_take(&office.boxes[IO_STAGE_INBOXES - 1]) != NULL;
    return false;
}

static void *post_one_by_one(void *unused)
{
    for (unsigned i = 0; i < LETTERS; i++) {
        while (office.taken < 2 + i)
            (void)usleep(i % 16);
        letter_post(NULL);
    }
    return NULL;
}

static void the_loop_sleeps_only_on_empty_inboxes(void **state)
{
    office.before = (struct io_stage){.order = 1, .run = stage_post, .ctx = &office.before};
    office.reader = (struct io_stage){.order = 2, .run = stage_take};
    office.after = (struct io_stage){.order = 3, .run = stage_post, .ctx = &office.after};
    for (unsigned i = 0; i < IO_STAGE_INBOXES; i++) {
        mailbox_init(&office.boxes[i], io_loop_wake_fn, loop);
        office.reader.inboxes[i] = &office.boxes[i];
    }
    struct io_stage *stages[] = {&office.before, &office.reader, &office.after};
    for (unsigned i = 0; i < 3; i++)
        io_loop_stage_add(loop, stages[i]);

    office.poster = &office.before;
    io_loop_run_once(loop, 0);
    assert_int_equal(office.taken, 1);
    uint64_t from_ms = clock_mono_ms();
    office.poster = &office.after;
    io_loop_run_once(loop, 50); /* no empty pass comes first */
    assert_true(clock_mono_ms() - from_ms >= 45);

    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, post_one_by_one, NULL), 0);
    while (office.taken < 2 + LETTERS) /* a lost wake-up ends in the test's timeout */
        io_loop_run_once(loop, 100 * DEADLINE_MS);
    assert_int_equal(pthread_join(thread, NULL), 0);
    for (unsigned i = 0; i < 3; i++)
        io_loop_stage_remove(loop, stages[i]);
}

static void *stop_from_afar(void *ctx)
{
    io_loop_stop(loop);
    return NULL;
}

static void another_thread_stops_the_loop(void **state)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, stop_from_afar, NULL), 0);
    io_loop_run(loop);
    assert_int_equal(pthread_join(thread, NULL), 0);
}

static unsigned last_tasks_run;

static void count_last_task(struct io_task *task)
{
    last_tasks_run++;
}

/* As another thread may, while the loop is busy with its stages. */
static bool post_and_stop(void *task)
{
    io_loop_post(loop, task);
    io_loop_stop(loop);
    return false;
}

static void a_task_posted_before_the_stop_is_run(void **state)
{
    struct io_task task = {.run = count_last_task};
    struct io_stage stage = {.run = post_and_stop, .ctx = &task};
    io_loop_stage_add(loop, &stage);
    io_loop_run(loop);
    io_loop_stage_remove(loop, &stage);
    assert_int_equal(last_tasks_run, 1);
}

static void on_signal(void *ctx, int number)
{
    *(int *)ctx = number;
}

static void a_signal_is_a_call_in_the_loop(void **state)
{
    static int seen;
    seen = 0;
    assert_ok(io_loop_signal_add(loop, SIGUSR1, on_signal, &seen));
    assert_int_equal(raise(SIGUSR1), 0);
    RUN_UNTIL(seen == SIGUSR1);
}

struct square {
    struct io_job job;
    pthread_t worked_on;
    unsigned in, out;
    bool done;
};

static void square_work(struct io_job *job)
{
    struct square *self = (struct square *)job;
    self->out = self->in * self->in;
    self->worked_on = pthread_self();
}

static void square_done(struct io_job *job)
{
    ((struct square *)job)->done = true;
}

static void workers_work_elsewhere_and_come_back(void **state)
{
    struct io_workers *workers;
    struct square squares[50] = {0};
    assert_ok(io_workers_new(2, &workers));
    for (unsigned i = 0; i < 50; i++) {
        squares[i].job = (struct io_job){.work = square_work, .done = square_done, .loop = loop};
        squares[i].in = i;
        io_workers_post(workers, &squares[i].job);
    }
    for (unsigned i = 0; i < 50; i++) {
        RUN_UNTIL(squares[i].done);
        assert_int_equal(squares[i].out, i * i);
        assert_false(pthread_equal(squares[i].worked_on, pthread_self()));
    }
    io_workers_free(workers);
}

static void on_found(struct io_lookup *lookup)
{
    *(bool *)lookup->ctx = true;
}

static void localhost_is_found(void **state)
{
    struct io_workers *workers;
    static struct io_lookup lookup;
    bool found = false;
    assert_ok(io_workers_new(1, &workers));
    assert_ok(io_lookup_start(&lookup, workers, loop, "localhost", 2379, on_found, &found));
    assert_false(found);
    RUN_UNTIL(found);
    assert_ok(lookup.result);
    assert_true(lookup.count >= 1);
    assert_int_equal(io_address_port(&lookup.addresses[0]), 2379);
    char long_host[300];
    memset(long_host, 'x', sizeof(long_host));
    long_host[299] = 0;
    assert_err(io_lookup_start(&lookup, workers, loop, long_host, 1, on_found, &found), ERR_LIMIT);
    io_workers_free(workers);
}

int main(void)
{
    (void)signal(SIGPIPE, SIG_DFL); /* a write to a closed peer must not kill us */
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(stages_run_by_their_order_while_there_is_more),
        T(timers_fire_when_their_time_has_come),
        T(a_lazy_timer_shares_a_wake_up_and_does_not_wait_for_ever),
        T(a_wake_up_before_the_wait_is_not_lost),
        T(a_task_from_another_thread_wakes_the_loop),
        T(the_loop_sleeps_only_on_empty_inboxes),
        T(another_thread_stops_the_loop),
        T(a_task_posted_before_the_stop_is_run),
        T(a_signal_is_a_call_in_the_loop),
        T(workers_work_elsewhere_and_come_back),
        T(localhost_is_found),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
