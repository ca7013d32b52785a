/* A power cut keeps the entries of an append, and loses the commit index behind them. Three rafts
 * run the history in which that would let a member lead with voters that are two changes old. */
#include "node_fixture.h"

#include "raft/conf_codec.h"

enum { A = 1, B, C };
enum { REMOVES_C = FIRST + 2, REMOVES_B, BEGINS_TERM_OF_B, WRITE, INDEX_END = 32 };
#define MESSAGES_MAX 1024

static struct fixture members[C + 1];
static uint64_t applied_terms[INDEX_END];
static struct raft_message *messages[MESSAGES_MAX];
static size_t sent, delivered;

static void apply(struct fixture *member, const struct raft_entry *entry)
{
    struct raft_conf_change change;
    struct raft_conf_state conf;
    assert_true(entry->index < INDEX_END);
    if (applied_terms[entry->index]) /* all members apply the same entries */
        assert_int_equal(entry->term, applied_terms[entry->index]);
    applied_terms[entry->index] = entry->term;
    if (entry->type == RAFT_ENTRY_NORMAL)
        return;
    assert_ok(raft_conf_change_decode(entry->type, entry->data, &change));
    assert_ok(raft_apply_conf_change(member->raft, &change, &conf));
}

static void run(struct fixture *member)
{
    while (raft_has_ready(member->raft)) {
        struct raft_ready ready;
        assert_ok(raft_ready_take(member->raft, &ready));
        assert_ok(raft_memory_storage_append(member->storage, ready.entries, ready.entry_count));
        if (ready.has_hard_state)
            raft_memory_storage_set_hard_state(member->storage, &ready.hard_state);
        assert_true(sent + ready.message_count <= MESSAGES_MAX);
        for (size_t i = 0; i < ready.message_count; i++)
            messages[sent++] = raft_message_copy(&ready.messages[i]);
        for (size_t i = 0; i < ready.committed_count; i++)
            apply(member, &ready.committed[i]);
        raft_advance(member->raft);
    }
}

static void settle(bool (*arrives)(struct raft_message *message))
{
    for (;;) {
        for (unsigned id = A; id <= C; id++)
            run(&members[id]);
        if (delivered == sent)
            return;
        struct raft_message message = *messages[delivered++];
        if (!arrives || arrives(&message))
            (void)raft_step(members[message.to].raft, &message);
    }
}

static bool c_gets_only_its_removal(struct raft_message *message)
{
    return message->to == A || (message->to == C && message->commit < REMOVES_C);
}

static bool only_votes_without_a(struct raft_message *message)
{
    return message->to != A && message->type != RAFT_MSG_APP;
}

static bool without_a(struct raft_message *message)
{
    return message->to != A;
}

/* As if the write were too large to share a message. */
static bool a_misses_the_write(struct raft_message *message)
{
    if (message->type != RAFT_MSG_APP || message->index + message->entry_count < WRITE)
        return true;
    if (message->index >= BEGINS_TERM_OF_B)
        return false;
    message->entry_count = BEGINS_TERM_OF_B - message->index;
    return true;
}

static void remove_member(uint64_t id)
{
    const uint8_t change[] = {0x10, RAFT_REMOVE_NODE, 0x18, (uint8_t)id}; /* raftpb.ConfChange */
    struct raft_entry entry = {.type = RAFT_ENTRY_CONF_CHANGE,
                               .data = bytes_of(change, sizeof(change))};
    assert_ok(raft_propose_entries(members[A].raft, &entry, 1));
    settle(c_gets_only_its_removal);
}

static void b_loses_power_during_an_append(void)
{
    struct raft_storage from = raft_memory_storage_table(members[A].storage);
    struct raft_storage to = raft_memory_storage_table(members[B].storage);
    struct raft_entry entries[2];
    size_t count;
    assert_ok(from.entries(from.ctx, REMOVES_C, REMOVES_B + 1, UINT64_MAX, 2, entries, &count));
    assert_true(count == 2 && entries[1].type == RAFT_ENTRY_CONF_CHANGE);
    raft_free(members[B].raft);
    assert_ok(raft_memory_storage_append(members[B].storage, entries, count));
    raft_entries_unref(entries, count);
    assert_ok(raft_new(&members[B].config, &to, &members[B].raft));
    run(&members[B]);
}

static void no_applied_write_is_replaced(void **state)
{
    for (unsigned id = A; id <= C; id++) {
        struct raft_config config = config_of();
        config.id = id;
        config.commit_in_votes = config.pre_vote = true;
        fixture_init(&members[id], config, C);
    }
    raft_campaign(members[A].raft);
    settle(NULL);
    remove_member(C);
    remove_member(B);
    b_loses_power_during_an_append();
    assert_int_equal(applied_terms[REMOVES_B], 0);

    raft_campaign(members[B].raft);
    settle(only_votes_without_a);
    (void)raft_propose(members[B].raft, BYTES_LIT("write"), NULL);
    raft_tick(members[B].raft);
    settle(without_a);
    raft_tick(members[B].raft);
    settle(a_misses_the_write);
    raft_tick(members[A].raft);
    settle(a_misses_the_write);
    raft_campaign(members[A].raft);
    settle(NULL);
    assert_int_equal(raft_role(members[A].raft), RAFT_LEADER);
    assert_int_not_equal(applied_terms[REMOVES_B], 0);

    for (unsigned id = A; id <= C; id++)
        fixture_done(&members[id]);
    while (sent)
        raft_message_free(messages[--sent]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_applied_write_is_replaced)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
