/* What may go of the log: never what the store does not hold durably (the world checks that at each
 * release), nor what a member that is heard of still lacks, but for the bound in bytes. */
#include "world.h"

#include "wire/encode.h"

#include <stdio.h>

static void begin(struct world *w, uint64_t seed)
{
    world_begin(w, 3, seed);
    w->snapshot_entries = 50;
    w->kept_entries = 20;
    for (unsigned i = 0; i < 3; i++)
        world_boot(w, i);
}

static void put_many(struct world *w, struct node *n, unsigned count, size_t value_bytes)
{
    char value[4096];
    memset(value, 'v', sizeof(value));
    value[value_bytes] = 0;
    for (unsigned i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%u", i % 7);
        assert_int_equal(world_await(w, node_put(n, key, value), 2000)->result.error.code, 0);
    }
}

static struct node *follower_of(struct world *w, const struct node *leader)
{
    return &w->nodes[(leader->at + 1) % 3];
}

static void old_entries_go_and_the_newest_stay(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 1);
    put_many(&w, world_lead(&w), 200, 5);
    world_run(&w, 1000);
    for (unsigned i = 0; i < 3; i++) {
        const struct disk *d = &w.nodes[i].disk;
        assert_in_range(d->snapshot_index, d->entry_count - 60, d->entry_count);
        assert_int_equal(d->released, d->snapshot_index - 20);
    }
    /* A start goes on from there, and writes no record for what has one. */
    uint64_t recorded = w.nodes[0].disk.snapshot_index;
    for (unsigned i = 0; i < 3; i++)
        world_kill(&w, i);
    for (unsigned i = 0; i < 3; i++)
        world_boot(&w, i);
    put_many(&w, world_lead(&w), 1, 5);
    assert_int_equal(w.nodes[0].disk.snapshot_index, recorded);
    world_end(&w);
}

static void who_has_no_space_makes_some_in_its_log(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 7);
    struct node *leader = world_lead(&w), *full = follower_of(&w, leader);
    leader->is_etcd = true; /* or the entries would be gone before */
    world_kill(&w, full->at);
    w.snapshot_entries = w.kept_entries = 100000;
    w.kept_bytes_max = 400000;
    world_boot(&w, full->at);
    world_run(&w, 500);
    put_many(&w, leader, 100, 1000);
    world_run(&w, 500);
    uint64_t released = full->disk.released;
    full->disk_full = true;
    world_run(&w, 1000);
    assert_true(full->disk.released > released + 50);
    world_end(&w);
}

static void a_slow_member_is_waited_for(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 2);
    struct node *leader = world_lead(&w);
    put_many(&w, leader, 10, 5);
    struct node *slow = follower_of(&w, leader);
    slow->hold_log = true; /* it answers heartbeats, and acknowledges nothing */
    uint64_t has = slow->disk.entry_count;
    put_many(&w, leader, 200, 5);
    assert_true(leader->disk.snapshot_index > has);
    assert_true(leader->disk.released <= has);
    slow->hold_log = false;
    put_many(&w, leader, 60, 5);
    world_run(&w, 1000);
    assert_int_equal(node_hash(slow), node_hash(leader));
    assert_true(leader->disk.released > has);
    world_end(&w);
}

static void a_silent_member_is_not_waited_for(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 3);
    struct node *leader = world_lead(&w);
    put_many(&w, leader, 10, 5);
    struct node *dead = follower_of(&w, leader);
    uint64_t has = dead->disk.entry_count;
    world_kill(&w, dead->at);
    world_run(&w, 1000);
    put_many(&w, leader, 200, 5);
    assert_true(leader->disk.released > has);
    world_end(&w);
}

static void fall_silent_at_install(struct world *w, struct node *leader, struct node *behind)
{
    unsigned installs = behind->installs;
    world_kill(w, behind->at);
    world_run(w, 1000);
    put_many(w, leader, 200, 5);
    world_boot(w, behind->at);
    for (unsigned i = 0; i < 5000 && behind->installs == installs; i++)
        world_step(w);
    assert_int_equal(behind->installs, installs + 1);
    world_kill(w, behind->at);
}

/* Otherwise a member that needs seconds to open a large store would get snapshots for ever. */
static void a_member_that_installs_a_snapshot_is_waited_for(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 5);
    struct node *leader = world_lead(&w), *behind = follower_of(&w, leader);
    fall_silent_at_install(&w, leader, behind);
    world_run(&w, 1000);
    put_many(&w, leader, 200, 5);
    assert_true(leader->disk.released <= behind->disk.entry_count);
    world_boot(&w, behind->at);
    world_run(&w, 1000);
    assert_int_equal(node_hash(behind), node_hash(leader));
    assert_int_equal(behind->installs, 1);
    /* A member that has died there is not waited for for ever. */
    fall_silent_at_install(&w, leader, behind);
    world_run(&w, (RAFT_INSTALL_ELECTIONS + 2) * WORLD_ELECTION * WORLD_TICK_MS);
    put_many(&w, leader, 200, 5);
    assert_true(leader->disk.released > behind->disk.entry_count);
    world_end(&w);
}

static void nobody_is_waited_for_beyond_the_bound_in_bytes(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 4);
    for (unsigned i = 0; i < 3; i++)
        world_kill(&w, i);
    w.kept_bytes_max = 40000;
    for (unsigned i = 0; i < 3; i++)
        world_boot(&w, i);
    struct node *leader = world_lead(&w);
    put_many(&w, leader, 10, 5);
    struct node *slow = follower_of(&w, leader);
    slow->hold_log = true;
    uint64_t has = slow->disk.entry_count;
    put_many(&w, leader, 40, 3000); /* fewer than snapshot_entries: the bytes ask for the record */
    world_run(&w, 500);
    put_many(&w, leader, 3, 5);
    world_run(&w, 500);
    assert_true(leader->disk.released > has);
    assert_true(leader->disk.released + 30 > leader->disk.entry_count);
    world_end(&w);
}

static void outgrow_the_bound(struct world *w, struct node *leader)
{
    put_many(w, leader, 40, 3000);
    world_run(w, 500);
    put_many(w, leader, 3, 5);
    world_run(w, 500);
}

/* A follower's disk pauses while three times the bound is written. Returns the leader. */
static struct node *begin_far_ahead(struct world *w, uint64_t free_bytes, unsigned paused_elections)
{
    world_begin(w, 3, 4);
    w->kept_bytes_max = 40000;
    w->snapshot_entries = 100000;
    w->kept_entries = 5;
    w->log_free_bytes = free_bytes;
    world_boot_all(w);
    struct node *leader = world_lead(w);
    leader->more_in_use_bytes = 200000;
    put_many(w, leader, 10, 5);
    world_run(w, 500);
    follower_of(w, leader)->hold_log = true;
    world_run(w, paused_elections * WORLD_ELECTION * WORLD_TICK_MS);
    outgrow_the_bound(w, leader);
    return leader;
}

static bool is_waited_for(uint64_t free_bytes, unsigned paused_elections)
{
    struct world w;
    struct node *leader = begin_far_ahead(&w, free_bytes, paused_elections);
    bool is_kept = leader->disk.released <= follower_of(&w, leader)->disk.entry_count;
    world_end(&w);
    return is_kept;
}

static bool is_within_the_bound(const struct node *n)
{
    return n->disk.entry_count - n->disk.released < 20;
}

static void a_long_log_outlasts_its_followers_restart(void **ctx)
{
    struct world w;
    struct node *leader = begin_far_ahead(&w, 1 << 20, 0), *slow = follower_of(&w, leader);
    world_kill(&w, slow->at);
    world_run(&w, 5 * WORLD_ELECTION * WORLD_TICK_MS);
    put_many(&w, leader, 10, 3000);
    world_run(&w, 500);
    assert_true(leader->disk.released <= slow->disk.entry_count);
    world_run(&w, RAFT_ADVANCE_ELECTIONS * WORLD_ELECTION * WORLD_TICK_MS);
    assert_true(is_within_the_bound(leader));
    world_end(&w);
}

static void a_long_log_goes_without_further_writes(void **ctx)
{
    struct world w;
    struct node *leader = begin_far_ahead(&w, 1 << 20, 0);
    follower_of(&w, leader)->hold_log = false;
    world_run(&w, 1000);
    assert_true(is_within_the_bound(leader));
    world_end(&w);
}

static void no_long_log_stays_for_a_follower_that_it_cannot_serve(void **ctx)
{
    struct world w;
    struct node *leader = begin_far_ahead(&w, 1 << 17, 0);
    assert_true(is_within_the_bound(leader));
    world_end(&w);
}

static void progress_and_free_space_stretch_the_bound(void **ctx)
{
    assert_true(is_waited_for(1 << 20, 0));
    assert_false(is_waited_for(50000, 0));
    assert_false(is_waited_for(1 << 20, RAFT_ADVANCE_ELECTIONS + 2));
}

static void cold_entries_delay_only_their_follower(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 5);
    w.snapshot_entries = w.kept_entries = 100000;
    world_boot_all(&w);
    struct node *leader = world_lead(&w), *away = follower_of(&w, leader);
    world_kill(&w, away->at);
    put_many(&w, leader, 600, 4000); /* more than the cache of entries holds */
    w.log_is_cold = true;
    world_boot(&w, away->at);
    world_run(&w, 1000);
    put_many(&w, leader, 3, 5);
    assert_true(away->disk.entry_count < 600);
    w.log_is_cold = false;
    world_run(&w, 1000);
    assert_int_equal(node_hash(away), node_hash(leader));
    assert_int_equal(away->installs, 0);
    world_end(&w);
}

/* A segment holds about ten of these values. Neither the bound in entries nor that in bytes is
 * reached. */
#define SEGMENT_VALUE_BYTES 1000

static struct node *begin_with_segments(struct world *w, uint64_t seed)
{
    world_begin(w, 3, seed);
    w->snapshot_entries = w->kept_entries = 100000;
    w->kept_bytes_max = 400000;
    world_boot_all(w);
    return world_lead(w);
}

static void segments_that_all_hold_go(void **ctx)
{
    struct world w;
    put_many(&w, begin_with_segments(&w, 8), 150, SEGMENT_VALUE_BYTES);
    for (unsigned i = 0; i < 3; i++) {
        const struct disk *d = &w.nodes[i].disk;
        assert_in_range(d->released, d->entry_count - 50, d->entry_count - 10);
    }
    world_end(&w);
}

/* Followers keep them too, because one of them may lead when the member is back. */
static void segments_stay_while_a_member_is_away(void **ctx)
{
    struct world w;
    struct node *leader = begin_with_segments(&w, 9), *away = follower_of(&w, leader);
    put_many(&w, leader, 50, SEGMENT_VALUE_BYTES);
    world_kill(&w, away->at);
    uint64_t has = away->disk.entry_count;
    world_run(&w, 1000);
    put_many(&w, leader, 150, SEGMENT_VALUE_BYTES);
    for (unsigned i = 0; i < 3; i++)
        assert_in_range(w.nodes[i].disk.released, 1, has);
    world_boot(&w, away->at);
    world_run(&w, 1000);
    assert_int_equal(node_hash(away), node_hash(leader));
    assert_int_equal(away->installs, 0);
    put_many(&w, leader, 50, SEGMENT_VALUE_BYTES);
    for (unsigned i = 0; i < 3; i++)
        assert_true(w.nodes[i].disk.released > has + 150);
    world_end(&w);
}

static void segments_stay_under_a_leader_that_says_nothing(void **ctx)
{
    struct world w;
    struct node *leader = begin_with_segments(&w, 10), *follower = follower_of(&w, leader);
    leader->is_etcd = true;
    put_many(&w, leader, 150, SEGMENT_VALUE_BYTES);
    assert_true(follower->disk.snapshot_index > 100);
    assert_int_equal(follower->disk.released, 0);
    world_end(&w);
}

/* Returns a reference to the bytes of the entry. The logs of all members refer to the same. */
static struct raft_blob *put_shared(struct node *n)
{
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    uint8_t key = 'k';
    header.id = request_ids_take(&n->ids, 1);
    put.key = (ProtobufCBinaryData){1, &key};
    request.header = &header;
    request.put = &put;
    struct arena arena;
    arena_init(&arena, 256);
    struct replica_proposal p = {.token = TOKEN_NONE, .request_id = header.id};
    p.blob = raft_blob_copy(wire_encode_arena(&request.base, &arena), &p.data);
    replica_propose(n->replica, &p, 1, n->world->now_ms);
    arena_done(&arena);
    return p.blob;
}

static void only_the_leader_keeps_older_entries_for_a_member(void **ctx)
{
    (void)ctx;
    struct world w;
    begin(&w, 10);
    struct node *leader = world_lead(&w), *away = follower_of(&w, leader);
    away->cut = true;
    struct raft_blob *blob = put_shared(leader);
    put_many(&w, leader, 3, 5);
    world_run(&w, 50);
    assert_int_equal(blob->refs, 3); /* the follower might lead next */
    put_many(&w, leader, 10, 5);
    world_run(&w, 50);
    assert_int_equal(blob->refs, 2);
    away->cut = false;
    world_run(&w, 1000);
    assert_int_equal(node_applied(away), node_applied(leader));
    assert_int_equal(blob->refs, 1);
    raft_blob_unref(blob);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_entries_go_and_the_newest_stay),
        cmocka_unit_test(who_has_no_space_makes_some_in_its_log),
        cmocka_unit_test(a_slow_member_is_waited_for),
        cmocka_unit_test(a_silent_member_is_not_waited_for),
        cmocka_unit_test(a_member_that_installs_a_snapshot_is_waited_for),
        cmocka_unit_test(nobody_is_waited_for_beyond_the_bound_in_bytes),
        cmocka_unit_test(progress_and_free_space_stretch_the_bound),
        cmocka_unit_test(a_long_log_outlasts_its_followers_restart),
        cmocka_unit_test(a_long_log_goes_without_further_writes),
        cmocka_unit_test(no_long_log_stays_for_a_follower_that_it_cannot_serve),
        cmocka_unit_test(cold_entries_delay_only_their_follower),
        cmocka_unit_test(segments_that_all_hold_go),
        cmocka_unit_test(segments_stay_while_a_member_is_away),
        cmocka_unit_test(segments_stay_under_a_leader_that_says_nothing),
        cmocka_unit_test(only_the_leader_keeps_older_entries_for_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
