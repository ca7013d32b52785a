/* How a member shares its passes between clients and background work. All times are virtual. */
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

static void a_compaction_follows_the_previous_one_at_once(void **ctx)
{
    struct world w;
    struct node *n = slow_member(&w);
    int64_t revision = 0;
    for (unsigned i = 0; i < 10; i++)
        revision = world_await(&w, node_put_many(n, 100), 1000)->result.revision;
    uint64_t first = node_compact(n, revision - 1), second = node_compact(n, revision);
    const struct mvcc_view *view;
    do {
        world_step(&w);
        view = replica_view_get(n->replica)->mvcc;
    } while (view->hash_count == 0 || view->swept_seq == 0);
    for (uint64_t end_ms = w.now_ms + 400; !replica_is_swept(n->replica); world_step(&w))
        assert_true(w.now_ms < end_ms);
    assert_int_equal(world_await(&w, first, 1)->result.error.code, 0);
    assert_int_equal(world_await(&w, second, 1)->result.error.code, 0);
    world_end(&w);
}

/* A checkpoint waits for all changes that it has seen, and tombstones wait for checkpoints. */
static void the_end_of_a_compaction_is_flushed_in_a_quiet_store(void **ctx)
{
    struct world w;
    struct node *n = slow_member(&w);
    int64_t revision = world_await(&w, node_put_many(n, 100), 1000)->result.revision;
    assert_int_equal(world_await(&w, node_compact(n, revision), 5000)->result.error.code, 0);
    world_run(&w, 1000);
    assert_int_equal(n->disk.frame.seq, replica_view_get(n->replica)->mvcc->seq);
    world_end(&w);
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

static void a_compaction_is_faster_than_a_queue_of_long_transactions(void **ctx)
{
    struct world w;
    world_begin(&w, 1, 18);
    world_boot(&w, 0);
    struct node *n = world_lead(&w);
    int64_t revision = 0;
    for (int i = 0; i < 10; i++)
        revision = world_await(&w, node_put_many(n, 100), 1000)->result.revision;
    replica_set_slices(n->replica, 2, 4); /* in the same ratio as the defaults */
    uint64_t compaction = node_compact(n, revision), last = 0;
    for (int i = 0; i < 20; i++)
        last = node_put_many(n, 100);
    (void)world_await(&w, last, 5000);
    assert_non_null(world_answer(&w, compaction));
    world_end(&w);
}

static void leases_end_as_fast_as_they_are_granted(void **ctx)
{
    enum { A_MS = 12, TTL_MS = 1000 };
    struct world w;
    world_begin(&w, 2, 18);
    w.way_ms = 30;
    w.heartbeat_ms = 30;
    world_boot(&w, 0);
    world_boot(&w, 1);
    struct node *n = world_lead(&w);
    for (int64_t id = 1; id <= 2 * A_MS * TTL_MS; id++) {
        (void)node_grant(n, id, TTL_MS / 1000);
        if (id % A_MS == 0)
            world_step(&w);
    }
    assert_in_range(replica_view_get(n->replica)->lease_count, A_MS * TTL_MS,
                    A_MS * (TTL_MS + 200));
    world_end(&w);
}

static void expiry_and_automatic_compaction_go_on_beside_a_backlog(void **ctx)
{
    enum { CLIENTS = 90 };
    struct world w;
    world_begin(&w, 1, 18);
    w.backlog_max = 100;
    w.apply_ops_max = 1;
    w.compaction.period_ms = 1000;
    world_boot(&w, 0);
    struct node *n = world_lead(&w);
    assert_int_equal(world_await(&w, node_grant(n, 1, 1), 500)->result.error.code, 0);
    size_t asked = w.answer_count;
    for (int ms = 0; ms < 2000; ms++) {
        for (; asked < w.answer_count + CLIENTS; asked++)
            (void)put(n);
        world_step(&w);
    }
    assert_int_equal(replica_view_get(n->replica)->lease_count, 0);
    assert_true(replica_view_get(n->replica)->mvcc->compact_revision > 0);
    world_end(&w);
}

static void a_lease_is_kept_alive_while_apply_is_seconds_behind(void **ctx)
{
    struct world w;
    struct node *n = slow_member(&w);
    assert_int_equal(world_await(&w, node_grant(n, 1, 2), 500)->result.error.code, 0);
    replica_set_slices(n->replica, 1, 1);
    uint64_t last = 0;
    for (int i = 0; i < 150; i++)
        last = node_put_many(n, 100);
    for (int i = 0; i < 6; i++) {
        world_run(&w, 500);
        assert_int_equal(world_await(&w, node_ask(n, LEASE_KEEP_ALIVE, 1), 50)->lease.ttl_s, 2);
    }
    assert_null(world_answer(&w, last));
    world_end(&w);
}

static void a_lease_is_kept_alive_inside_long_entries_beside_a_sweep(void **ctx)
{
    enum { LEASES = 8, KEYS = 200, KEPT = 99 };
    struct world w;
    struct node *n = slow_member(&w);
    int64_t revision = 0;
    for (int id = 1; id <= LEASES; id++) {
        uint64_t last = node_grant(n, id, 60);
        for (int i = 1; i <= KEYS; i++)
            last = node_put_with(n, (char[]){(char)id, (char)i, 0}, id);
        (void)world_await(&w, last, 1000);
    }
    for (int i = 0; i < 100; i++)
        revision = world_await(&w, node_put_many(n, 100), 1000)->result.revision;
    (void)world_await(&w, node_grant(n, KEPT, 2), 500);
    (void)node_compact(n, revision);
    world_run(&w, 100);
    replica_set_slices(n->replica, 2, 1);
    for (int id = 1; id <= LEASES; id++) {
        Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
        Etcdserverpb__InternalRaftRequest r = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
        revoke.id = id;
        r.lease_revoke = &revoke;
        for (int i = 0; i < id; i++) /* so that each begins in another pass of its millisecond */
            (void)put(n);
        uint64_t token = node_propose(n, &r);
        while (!world_answer(&w, token))
            assert_int_equal(world_await(&w, node_ask(n, LEASE_KEEP_ALIVE, KEPT), 10)->lease.ttl_s,
                             2);
    }
    assert_false(replica_is_swept(n->replica));
    world_end(&w);
}

static void a_lease_is_kept_alive_while_transactions_wait_for_the_store(void **ctx)
{
    struct world w;
    world_begin(&w, 1, 18);
    w.tail_max_bytes = 4096;
    w.apply_ops_max = 90;
    world_boot(&w, 0);
    struct node *n = world_lead(&w);
    (void)world_await(&w, node_grant(n, 1, 2), 500);
    uint64_t last = 0;
    for (int i = 0; i < 20; i++) {
        (void)put(n);
        last = node_put_many(n, 100);
    }
    while (!world_answer(&w, last))
        assert_int_equal(world_await(&w, node_ask(n, LEASE_KEEP_ALIVE, 1), 10)->lease.ttl_s, 2);
    world_end(&w);
}

static void a_new_leader_counts_a_lease_from_when_it_can_renew_it(void **ctx)
{
    struct world w;
    world_begin(&w, 2, 18);
    world_boot(&w, 0);
    world_boot(&w, 1);
    struct node *old = world_lead(&w), *heir = &w.nodes[1 - old->at];
    assert_int_equal(world_await(&w, node_grant(old, 1, 2), 500)->result.error.code, 0);
    replica_set_slices(heir->replica, 1, 1);
    for (int i = 0; i < 150; i++)
        (void)node_put_many(old, 100);
    world_run(&w, 100);
    replica_transfer_leader(old->replica, TOKEN_NONE, heir->id, w.now_ms);
    world_run(&w, 100);
    assert_ptr_equal(world_leader(&w), heir);
    uint64_t renewal = node_ask(heir, LEASE_KEEP_ALIVE, 1);
    world_run(&w, 2500);
    assert_null(world_answer(&w, renewal));
    replica_set_slices(heir->replica, 97, 1);
    assert_int_equal(world_await(&w, renewal, 1000)->lease.ttl_s, 2);
    world_run(&w, 2500);
    assert_int_equal(replica_view_get(heir->replica)->lease_count, 0);
    world_end(&w);
}

static void a_revoke_that_waits_for_apply_does_not_end_the_next_lease_of_its_id(void **ctx)
{
    struct world w;
    struct node *n = slow_member(&w);
    assert_int_equal(world_await(&w, node_grant(n, 1, 1), 500)->result.error.code, 0);
    replica_set_slices(n->replica, 1, 1);
    for (int i = 0; i < 150; i++)
        (void)node_put_many(n, 100);
    world_run(&w, 2000);
    uint64_t again = node_grant(n, 1, 60);
    world_run(&w, 2500);
    assert_null(world_answer(&w, again));
    replica_set_slices(n->replica, 97, 1);
    assert_int_equal(world_await(&w, again, 1000)->result.error.code, 0);
    world_run(&w, 100);
    assert_int_equal(replica_view_get(n->replica)->lease_count, 1);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_compaction_is_faster_than_the_writers_beside_it),
        cmocka_unit_test(a_physical_compaction_beside_readers_outlasts_the_request_timeout),
        cmocka_unit_test(a_compaction_hurries_if_no_client_would_notice),
        cmocka_unit_test(a_compaction_follows_the_previous_one_at_once),
        cmocka_unit_test(the_end_of_a_compaction_is_flushed_in_a_quiet_store),
        cmocka_unit_test(a_transaction_is_answered_before_the_queue_behind_it),
        cmocka_unit_test(a_compaction_is_faster_than_a_queue_of_long_transactions),
        cmocka_unit_test(leases_end_as_fast_as_they_are_granted),
        cmocka_unit_test(expiry_and_automatic_compaction_go_on_beside_a_backlog),
        cmocka_unit_test(a_lease_is_kept_alive_while_apply_is_seconds_behind),
        cmocka_unit_test(a_lease_is_kept_alive_inside_long_entries_beside_a_sweep),
        cmocka_unit_test(a_lease_is_kept_alive_while_transactions_wait_for_the_store),
        cmocka_unit_test(a_new_leader_counts_a_lease_from_when_it_can_renew_it),
        cmocka_unit_test(a_revoke_that_waits_for_apply_does_not_end_the_next_lease_of_its_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
