/* One raft and the read index: when a read is confirmed, and by whom. */
#include "node_fixture.h"

static struct raft_message heartbeat_answer(const struct fixture *f, uint64_t from,
                                            const struct raft_message *heartbeat)
{
    return (struct raft_message){.type = RAFT_MSG_HEARTBEAT_RESP,
                                 .from = from,
                                 .term = raft_term(f->raft),
                                 .context = heartbeat->context};
}

static const struct raft_message *last_heartbeat(const struct fixture *f)
{
    for (size_t i = f->sent_count; i > 0; i--)
        if (f->sent[i - 1].type == RAFT_MSG_HEARTBEAT)
            return &f->sent[i - 1];
    return NULL;
}

static void reads_wait_for_the_term_and_a_quorum(void **state)
{
    struct fixture f;
    fixture_init(&f, config_of(), 3);
    assert_err(raft_read_index(f.raft, BYTES_LIT("early")), ERR_NO_LEADER);
    elect(&f);
    assert_ok(raft_read_index(f.raft, BYTES_LIT("one")));
    assert_ok(raft_read_index(f.raft, BYTES_LIT("two")));
    work(&f);
    assert_null(last_heartbeat(&f));
    /* The commit in its own term starts one round for both. */
    acknowledge(&f, 2, FIRST + 1);
    work(&f);
    assert_int_equal(sent_of(&f, RAFT_MSG_HEARTBEAT), 2);
    assert_int_equal(f.read_count, 0);
    const struct raft_message *heartbeat = last_heartbeat(&f);
    assert_int_equal(heartbeat->context.len, 8);
    assert_int_equal(bytes_get_le64(heartbeat->context.data), 2);

    /* An echo that nobody asked for, of a position to come. */
    struct raft_message forged = heartbeat_answer(&f, 3, heartbeat);
    forged.context = BYTES_LIT("\xff\0\0\0\0\0\0\0");
    assert_ok(step(&f, forged));
    work(&f);
    assert_int_equal(f.read_count, 0);

    raft_tick(f.raft);
    work(&f);
    heartbeat = last_heartbeat(&f);
    assert_ok(step(&f, heartbeat_answer(&f, 3, heartbeat)));
    work(&f);
    assert_int_equal(f.read_count, 2);
    assert_int_equal(f.reads[0].index, FIRST + 1);
    assert_true(bytes_equal(f.reads[0].context, BYTES_LIT("one")));
    assert_true(bytes_equal(f.reads[1].context, BYTES_LIT("two")));

    /* Somebody else's read is answered to them, with their own id. */
    struct raft_entry id = {.data = BYTES_LIT("12345678")};
    assert_ok(
        step(&f, (struct raft_message){
                     .type = RAFT_MSG_READ_INDEX, .from = 2, .entries = &id, .entry_count = 1}));
    work(&f);
    assert_ok(step(&f, heartbeat_answer(&f, 2, last_heartbeat(&f))));
    work(&f);
    assert_int_equal(sent_of(&f, RAFT_MSG_READ_INDEX_RESP), 1);
    assert_int_equal(f.sent[0].to, 2);
    assert_int_equal(f.sent[0].index, FIRST + 1);
    assert_true(bytes_equal(f.sent[0].entries[0].data, BYTES_LIT("12345678")));
    fixture_done(&f);
}

static void ask_read_index(struct fixture *self, uint64_t from, uint64_t term)
{
    struct raft_entry id = {.data = BYTES_LIT("id")};
    assert_ok(step(self, (struct raft_message){.type = RAFT_MSG_READ_INDEX,
                                               .from = from,
                                               .log_term = term,
                                               .entries = &id,
                                               .entry_count = 1}));
    work(self);
}

static void a_follower_confirms_only_its_own_read(void **state)
{
    static const struct {
        uint64_t voters, from, term;
        bool committed, answered;
    } rows[] = {
        {3, 2, 2, true, true},   /* leader and follower are a quorum */
        {3, 2, 2, false, false}, /* the leader does not know the commit index yet */
        {3, 2, 0, true, false},  /* etcd names no term */
        {3, 2, 1, true, false},  /* an older term */
        {3, 2, 3, true, false},  /* a newer term */
        {3, 9, 2, true, false},  /* not a voter */
        {4, 2, 2, true, false},  /* two of four are no quorum */
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct fixture f;
        fixture_init(&f, config_of(), rows[i].voters);
        elect(&f);
        for (uint64_t id = 2; rows[i].committed && id <= rows[i].voters; id++)
            acknowledge(&f, id, FIRST + 1);
        assert_ok(raft_read_index(f.raft, BYTES_LIT("the leader's")));
        work(&f);
        ask_read_index(&f, rows[i].from, rows[i].term);
        assert_int_equal(sent_of(&f, RAFT_MSG_READ_INDEX_RESP), rows[i].answered);
        assert_int_equal(f.read_count, 0);
        if (rows[i].answered) {
            assert_int_equal(f.sent_count, 1);
            assert_int_equal(f.sent[0].index, FIRST + 1);
        }
        fixture_done(&f);
    }
}

static void a_follower_names_its_term_only_in_its_own_reads(void **state)
{
    struct raft_config config = config_of();
    config.term_in_reads = true;
    struct fixture f;
    fixture_init(&f, config, 3);
    assert_ok(step(&f, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 2, .term = 5}));
    work(&f);
    assert_ok(raft_read_index(f.raft, BYTES_LIT("id")));
    work(&f);
    assert_int_equal(f.sent[0].log_term, 5);
    ask_read_index(&f, 3, 4);
    assert_int_equal(f.sent[0].from, 3);
    assert_int_equal(f.sent[0].log_term, 0);
    fixture_done(&f);
}

static void a_single_member_reads_once_its_term_is_committed(void **state)
{
    struct fixture f;
    fixture_init(&f, config_of(), 1);
    raft_campaign(f.raft);
    work(&f);
    assert_int_equal(raft_role(f.raft), RAFT_LEADER);
    assert_ok(raft_read_index(f.raft, BYTES_LIT("r")));
    work(&f);
    assert_int_equal(f.read_count, 1);
    assert_int_equal(f.reads[0].index, FIRST + 1);
    fixture_done(&f);
}

static void too_many_reads_are_refused(void **state)
{
    struct fixture f;
    fixture_init(&f, config_of(), 3);
    elect(&f);
    unsigned accepted = 0;
    while (err_ok(raft_read_index(f.raft, BYTES_LIT("x"))))
        accepted++;
    assert_err(raft_read_index(f.raft, BYTES_LIT("x")), ERR_LIMIT);
    assert_int_equal(accepted, 16384);
    uint8_t overlong[RAFT_CONTEXT_BYTES_MAX + 1] = {0};
    assert_err(raft_read_index(f.raft, bytes_of(overlong, sizeof(overlong))), ERR_LIMIT);
    fixture_done(&f);
}

static void a_follower_echoes_any_context(void **state)
{
    struct fixture f;
    fixture_init(&f, config_of(), 3);
    static const char *const contexts[] = {"", "8 bytes.", "an id of some other style"};
    for (size_t i = 0; i < 3; i++) {
        assert_ok(step(&f, (struct raft_message){.type = RAFT_MSG_HEARTBEAT,
                                                 .from = 2,
                                                 .term = 2,
                                                 .commit = FIRST,
                                                 .context = bytes_str(contexts[i])}));
        work(&f);
        assert_int_equal(f.sent_count, 1);
        assert_int_equal(f.sent[0].type, RAFT_MSG_HEARTBEAT_RESP);
        assert_true(bytes_equal(f.sent[0].context, bytes_str(contexts[i])));
    }
    /* And sends its reads to the leader, whose answer it believes. */
    assert_ok(raft_read_index(f.raft, BYTES_LIT("id")));
    work(&f);
    assert_int_equal(sent_of(&f, RAFT_MSG_READ_INDEX), 1);
    assert_int_equal(f.sent[0].to, 2);
    struct raft_entry id = {.data = BYTES_LIT("id")};
    assert_ok(step(&f, (struct raft_message){.type = RAFT_MSG_READ_INDEX_RESP,
                                             .from = 2,
                                             .term = 2,
                                             .index = FIRST,
                                             .entries = &id,
                                             .entry_count = 1}));
    work(&f);
    assert_int_equal(f.read_count, 1);
    assert_int_equal(f.reads[0].index, FIRST);
    fixture_done(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_wait_for_the_term_and_a_quorum),
        cmocka_unit_test(a_follower_confirms_only_its_own_read),
        cmocka_unit_test(a_follower_names_its_term_only_in_its_own_reads),
        cmocka_unit_test(a_single_member_reads_once_its_term_is_committed),
        cmocka_unit_test(too_many_reads_are_refused),
        cmocka_unit_test(a_follower_echoes_any_context),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
