/* A snapshot that arrives again, because the answer to its first copy was lost. */
#include "server/snapshot_receiver.h"

#include "../../consensus/replica/world.h"

/* The world runs the replica's passes, so there is no core. */
void core_wake(struct core *self)
{
}

static uint64_t now_ms(void *ctx)
{
    return ((struct world *)ctx)->now_ms;
}

static bool is_acknowledged(const struct world *w, const struct node *by, uint64_t index)
{
    for (const struct packet *packet = w->packets; packet; packet = packet->next) {
        const struct raft_message *m = packet->message;
        if (m->type == RAFT_MSG_APP_RESP && m->from == by->id && m->index == index && !m->reject)
            return true;
    }
    return false;
}

static void a_known_snapshot_is_acknowledged_without_a_transfer(void **ctx)
{
    struct world w;
    world_begin(&w, 3, 1);
    world_boot_all(&w);
    struct node *leader = world_lead(&w), *follower = &w.nodes[(leader->at + 1) % 3];
    world_run(&w, 1000);
    const struct raft_snapshot snapshot = {.index = node_applied(follower),
                                           .term = leader->disk.hard_state.term,
                                           .conf_state = leader->disk.frame.conf};
    const struct raft_message message = {.type = RAFT_MSG_SNAP,
                                         .from = leader->id,
                                         .to = follower->id,
                                         .term = snapshot.term,
                                         .snapshot = &snapshot};
    const struct snapshot_receiver_wire wire = {.now_ms = now_ms, .ctx = &w};
    struct snapshot_receiver *receiver = snapshot_receiver_new(&(struct snapshot_receiver_config){
        .wire = &wire, .replica = follower->replica, .build.parent = "/store"});

    assert_null(snapshot_receiver_begin(receiver, &message, ORIGIN_UNKNOWN,
                                        replica_history(leader->replica), NULL));
    w.way_ms = 2 * WORLD_TICK_MS; /* keeps the answer in the network */
    world_run(&w, WORLD_TICK_MS);
    assert_true(is_acknowledged(&w, follower, snapshot.index));
    snapshot_receiver_free(receiver);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_known_snapshot_is_acknowledged_without_a_transfer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
