/* How a member shares its passes between clients and compactions. All times are virtual. */
#include "world.h"

#define REQUEST_TIMEOUT_MS 7000

/* A lone member that applies 97 operations a pass, and sweeps one row a slice. */
static struct node *slow_member(struct world *w)
{
    world_begin(w, 1, 18);
    world_boot(w, 0);
    struct node *n = world_lead(w);
    replica_set_slices(n->replica, 97, 1);
    return n;
}

static uint64_t put(struct node *n)
{
    return node_put(n, "a", "1");
}

/* How long a physical compaction of `changes` takes while a client does something each millisecond.
 */
static uint64_t compaction_ms(unsigned changes, uint64_t (*client)(struct node *n))
{
    struct world w;
    struct node *n = slow_member(&w);
    int64_t revision = 0;
    for (unsigned i = 0; i < changes / 100; i++)
        revision = world_await(&w, node_put_many(n, 100), 1000)->result.revision;
    uint64_t begin_ms = w.now_ms, token = node_compact(n, revision);
    while (!world_answer(&w, token)) {
        assert_in_range(w.now_ms - begin_ms, 0, 60000);
        if (client)
            (void)client(n);
        world_step(&w);
    }
    assert_int_equal(world_answer(&w, token)->result.error.code, 0);
    assert_true(replica_is_swept(n->replica));
    uint64_t took_ms = w.now_ms - begin_ms;
    world_end(&w);
    return took_ms;
}

static void a_compaction_is_faster_than_the_writers_beside_it(void **ctx)
{
    assert_in_range(compaction_ms(2000, put), 1, 2000);
}

static void a_physical_compaction_beside_readers_outlasts_the_request_timeout(void **ctx)
{
    assert_true(compaction_ms(4000, node_read) > REQUEST_TIMEOUT_MS);
}

static void a_compaction_hurries_if_no_client_would_notice(void **ctx)
{
    assert_in_range(compaction_ms(4000, NULL), 1, REQUEST_TIMEOUT_MS / 2);
}

static void a_transaction_is_answered_before_the_queue_behind_it(void **ctx)
{
    struct world w;
    struct node *n = slow_member(&w);
    uint64_t first = node_put_many(n, 100), tenth = 0;
    for (int i = 1; i < 10; i++)
        tenth = node_put_many(n, 100);
    (void)world_await(&w, first, 1000);
    assert_null(world_answer(&w, tenth));
    (void)world_await(&w, tenth, 1000);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_compaction_is_faster_than_the_writers_beside_it),
        cmocka_unit_test(a_physical_compaction_beside_readers_outlasts_the_request_timeout),
        cmocka_unit_test(a_compaction_hurries_if_no_client_would_notice),
        cmocka_unit_test(a_transaction_is_answered_before_the_queue_behind_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
