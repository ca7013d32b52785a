/* The rules of recover/plan.h, on every cluster of three hosts. */
#include "recover/advice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HOSTS       3
#define STATE(name) RECOVERPB__STATE__##name
/* The advice takes longer than the plan, so only some cases get one. */
#define ADVICE_STRIDE 41

/* A log's index is also its revision. */
static const struct condition {
    Recoverpb__State state;
    uint64_t history_id, index;
    bool has_leader, is_gone;
} conditions[] = {
    {STATE(RUNS), 1, 10, true},
    {STATE(RUNS), 1, 20, true},
    {STATE(RUNS), 2, 15, true},
    {STATE(RUNS), 1, 10},
    {STATE(RUNS), 1, 20},
    {STATE(RUNS), 2, 15},
    {STATE(STOPPED), 1, 10},
    {STATE(STOPPED), 1, 20},
    {STATE(STOPPED), 2, 15},
    {STATE(DAMAGED), 1, 25},
    {STATE(DAMAGED)},
    {STATE(FORCED_OUT), 1, 20},
    {STATE(EMPTY)},
    {STATE(SILENT)},
    {STATE(SILENT), .is_gone = true},
};
#define CONDITIONS (sizeof(conditions) / sizeof(conditions[0]))

enum backup { NO_BACKUP, OLD_BACKUP, NEW_BACKUP, UNREAD_BACKUP, BACKUPS };

struct world {
    struct arena arena;
    Recoverpb__Facts *facts;
    struct sides sides;
    struct plan plan;
};

static Recoverpb__Host *entry_new(unsigned number, struct arena *arena)
{
    Recoverpb__Host *host = RECOVER_NEW(arena, Host, host);
    host->name = arena_printf(arena, "etcd%u; reboot", number);
    host->member_id = 1 + number;
    REPORT_ADD(arena, host, peer_urls, arena_printf(arena, "http://10.0.0.%u:2380", number));
    return host;
}

static void add_source(struct world *self, Recoverpb__Source__Kind kind, char *host,
                       int64_t revision)
{
    Recoverpb__Source *source = RECOVER_NEW(&self->arena, Source, source);
    source->kind = kind;
    source->host = host;
    source->revision = revision;
    source->is_wanted = revision != 0;
    REPORT_ADD(&self->arena, self->facts, sources, source);
}

static void add_host(struct world *self, unsigned number, const struct condition *condition,
                     bool is_here)
{
    Recoverpb__Host *host = entry_new(number, &self->arena);
    host->state = condition->state;
    host->is_gone = condition->is_gone;
    host->has_leader = condition->has_leader;
    host->is_here = host->is_visited = is_here && !HOST_IS(host, SILENT);
    host->cluster_id = condition->index != 0;
    host->history_id = condition->history_id;
    host->index = condition->index;
    host->revision = (int64_t)condition->index;
    bool shows_list = HOST_IS(host, RUNS) || (is_here && host->index && !HOST_IS(host, DAMAGED));
    for (unsigned i = 0; shows_list && i < HOSTS; i++)
        REPORT_ADD(&self->arena, host, members, entry_new(i, &self->arena));
    REPORT_ADD(&self->arena, self->facts, hosts, host);
    if (host->index && !HOST_IS(host, RUNS))
        add_source(self, RECOVERPB__SOURCE__KIND__STORE, host->name, host->revision);
}

/* Returns false once the number is beyond the last world. */
static bool world_make(struct world *self, size_t number)
{
    static const int64_t revisions[] = {[OLD_BACKUP] = 5, [NEW_BACKUP] = 30, [UNREAD_BACKUP] = 0};
    arena_reset(&self->arena);
    self->facts = RECOVER_NEW(&self->arena, Facts, facts);
    const size_t here = number % (HOSTS + 1), backup = number / (HOSTS + 1) % BACKUPS;
    number /= (size_t)(HOSTS + 1) * BACKUPS;
    for (unsigned i = 0; i < HOSTS; i++, number /= CONDITIONS)
        add_host(self, i, &conditions[number % CONDITIONS], i == here);
    if (backup != NO_BACKUP)
        add_source(self, RECOVERPB__SOURCE__KIND__ARCHIVE, report_text(&self->arena, "admin"),
                   revisions[backup]);
    if (number == 1)
        self->facts->keep = self->facts->hosts[0]->name;
    sides_find(&self->sides, self->facts);
    self->plan = plan_make(self->facts, &self->sides);
    return number <= 1;
}

static bool can_run(const Recoverpb__Host *host)
{
    return HOST_IS(host, RUNS) || HOST_IS(host, STOPPED);
}

static bool replaces_data(const struct plan *plan)
{
    return plan->kind == PLAN_FORCE || plan->kind == PLAN_RESTORE || plan->kind == PLAN_REJOIN;
}

static void check_pair(const struct world *self, const Recoverpb__Host *a, const Recoverpb__Host *b)
{
    const struct plan *plan = &self->plan;
    bool are_rivals = a->history_id && b->history_id && a->history_id != b->history_id &&
                      !HOST_IS(a, FORCED_OUT) && !HOST_IS(b, FORCED_OUT);
    if (are_rivals && !self->facts->keep[0])
        assert_int_equal(plan->kind, PLAN_SPLIT);
    if (plan->kind != PLAN_FORCE || self->facts->hosts[plan->subject] != a ||
        b->history_id != a->history_id || !can_run(b))
        return;
    assert_true(can_run(a) && a->index >= b->index && !b->has_leader);
    assert_ptr_equal(a, b); /* two that can run are a quorum */
}

static void check_plan(const struct world *self)
{
    const Recoverpb__Facts *facts = self->facts;
    const struct plan *plan = &self->plan;
    for (size_t i = 0; i < HOSTS; i++) {
        const Recoverpb__Host *host = facts->hosts[i];
        for (size_t j = 0; j < HOSTS; j++)
            check_pair(self, host, facts->hosts[j]);
        if (HOST_IS(host, SILENT) && !host->is_gone)
            assert_true(plan->kind != PLAN_FORCE && plan->kind != PLAN_RESTORE);
        if (plan->kind == PLAN_RESTORE && !facts->keep[0])
            assert_false(can_run(host));
        if (plan->kind == PLAN_HEALTHY)
            assert_true(HOST_IS(host, RUNS) && host->has_leader &&
                        host->history_id == facts->hosts[0]->history_id);
        if (replaces_data(plan) && facts->keep[0])
            assert_true(plan->side->hosts & HOST_BIT(0));
    }
    for (size_t i = 0; plan->kind == PLAN_RESTORE && !facts->keep[0] && i < facts->n_sources; i++)
        assert_true(facts->sources[i]->revision &&
                    facts->sources[i]->revision <= plan->source->revision);
    if (plan->kind == PLAN_REJOIN)
        assert_true(plan->side->has_leader && facts->hosts[plan->subject]->is_here);
    if (plan->kind == PLAN_VISIT) /* or the operator would go in a circle */
        assert_false(facts->hosts[plan->subject]->is_here || facts->hosts[plan->subject]->is_gone);
}

/* The hosts' names are commands, and must stay words. */
static void check_advice(struct world *self)
{
    AUTO(buf_done) struct buf text = {0};
    const struct invocation invocation = {report_text(&self->arena, "admin"), "", "", ""};
    const Recoverpb__Advice *advice = advice_make(self->facts, &invocation, &self->arena);
    const enum plan_kind kind = self->plan.kind;
    assert_true(err_ok(advice_put_text(advice, &self->arena, &text)) && advice->happened[0]);
    if (kind == PLAN_VISIT && self->facts->keep[0] && !self->plan.side) /* others may serve */
        assert_non_null(strstr(advice->happened, "No host that was seen with data is named"));
    if (kind != PLAN_HEALTHY && kind != PLAN_CANNOT_TELL)
        assert_true(advice->n_steps || advice->n_answers);
    for (size_t i = 0; i < advice->n_steps; i++) {
        bool is_quoted = false;
        for (const char *at = advice->steps[i]->command; *at; at++) {
            is_quoted ^= *at == '\'';
            assert_true(*at != ';' || is_quoted);
        }
    }
    if (!advice->n_steps)
        return;
    const char *seen = strstr(advice->steps[advice->n_steps - 1]->command, " --seen ");
    Recoverpb__Facts *handed_on;
    assert_non_null(seen);
    assert_true(err_ok(facts_parse(seen + strlen(" --seen "), 0, &self->arena, &handed_on)));
    assert_int_equal(handed_on->n_hosts, HOSTS);
}

static void test_all_small_clusters(void **state)
{
    static struct world world;
    unsigned kinds = 0;
    arena_init(&world.arena, 1 << 16);
    for (size_t number = 0; world_make(&world, number); number++) {
        check_plan(&world);
        kinds |= 1U << world.plan.kind;
        if (number % ADVICE_STRIDE == 0)
            check_advice(&world);
    }
    arena_done(&world.arena);
    static const enum plan_kind reached[] = {
        PLAN_HEALTHY, PLAN_BEHIND_BACKUP, PLAN_WAIT,   PLAN_NOBODY, PLAN_VISIT,   PLAN_SPLIT,
        PLAN_START,   PLAN_FORCE,         PLAN_REJOIN, PLAN_GROW,   PLAN_RESTORE, PLAN_CANNOT_TELL};
    for (size_t i = 0; i < sizeof(reached) / sizeof(reached[0]); i++)
        assert_true(kinds & 1U << reached[i]);
}

static void test_what_was_seen_long_ago_is_asked_again(void **state)
{
    static struct world world;
    Recoverpb__Facts *facts;
    arena_init(&world.arena, 1 << 16);
    world.facts = RECOVER_NEW(&world.arena, Facts, facts);
    add_host(&world, 0, &(struct condition){STATE(EMPTY)}, true);
    const char *seen =
        facts_format(facts_to_hand_on(world.facts, false, &world.arena), &world.arena);
    assert_true(err_ok(facts_parse(seen, FACTS_LIFE_S, &world.arena, &facts)));
    assert_true(HOST_IS(facts->hosts[0], EMPTY) && !facts->hosts[0]->is_here);
    assert_true(err_ok(facts_parse(seen, FACTS_LIFE_S + 1, &world.arena, &facts)));
    assert_true(HOST_IS(facts->hosts[0], SILENT));
    arena_done(&world.arena);
}

/* All three hosts are empty, and the archive has revision 30. */
static void world_of_lost_data(struct world *self)
{
    arena_init(&self->arena, 1 << 16);
    self->facts = RECOVER_NEW(&self->arena, Facts, facts);
    for (unsigned i = 0; i < HOSTS; i++)
        add_host(self, i, &(struct condition){STATE(EMPTY)}, i == 0);
    add_source(self, RECOVERPB__SOURCE__KIND__ARCHIVE, report_text(&self->arena, "admin"), 30);
    self->facts->sources[0]->place = report_text(&self->arena, "/archive");
    self->facts->sources[0]->timeline = 2;
}

static const Recoverpb__Advice *advise(struct world *self)
{
    const struct invocation invocation = {report_text(&self->arena, "admin"), "", "", ""};
    return advice_make(self->facts, &invocation, &self->arena);
}

/* Either could hide a backup, or make an older survivor the newest. */
static void test_cut_or_mistyped_facts_are_refused(void **state)
{
    static struct world world;
    Recoverpb__Facts *facts;
    world_of_lost_data(&world);
    const char *seen =
        facts_format(facts_to_hand_on(world.facts, false, &world.arena), &world.arena);
    /* The last letter may have bits that mean nothing. */
    for (size_t at = 0; at + 1 < strcspn(seen, "="); at++) {
        char *text = report_text(&world.arena, seen);
        text[at] = text[at] == 'A' ? 'B' : 'A';
        assert_false(err_ok(facts_parse(text, 0, &world.arena, &facts)));
        text[at] = seen[at];
        text[at + 1] = 0;
        assert_false(err_ok(facts_parse(text, 0, &world.arena, &facts)));
    }
    assert_true(err_ok(facts_parse(seen, 0, &world.arena, &facts)) && facts->n_sources == 1);
    assert_true(err_ok(facts_parse("", 0, &world.arena, &facts)) && facts->n_hosts == 0);
    arena_done(&world.arena);
}

static void test_restore_takes_what_the_archive_has_got_since_it_was_seen(void **state)
{
    static struct world world;
    world_of_lost_data(&world);
    assert_string_equal(advise(&world)->steps[0]->command,
                        "etcd-backup snapshot /archive ~/etcd-recover-30.db --timeline 2");
    world.facts->wish = RECOVER_NEW(&world.arena, Wish, wish);
    world.facts->wish->revision = 30;
    assert_string_equal(advise(&world)->steps[0]->command,
                        "etcd-backup snapshot /archive ~/etcd-recover-30.db --rev 30 --timeline 2");
    arena_done(&world.arena);
}

/* The steps end by deleting their own file. */
static void test_file_of_an_earlier_attempt_is_kept(void **state)
{
    static struct world world;
    world_of_lost_data(&world);
    world.facts->sources[0]->kind = RECOVERPB__SOURCE__KIND__FILE;
    world.facts->sources[0]->place = report_text(&world.arena, "/root/etcd-recover-30.db");
    const Recoverpb__Advice *advice = advise(&world);
    assert_string_equal(advice->situation, "lost-data");
    for (size_t i = 0; i < advice->n_steps; i++)
        assert_null(strstr(advice->steps[i]->command, "~/etcd-recover-30.db"));
    arena_done(&world.arena);
}

/* Without --keys, the answer would lead to a restore of the whole cluster. */
static void test_another_moment_is_offered_for_the_same_keys(void **state)
{
    static struct world world;
    world_of_lost_data(&world);
    world.facts->n_hosts = 0;
    for (unsigned i = 0; i < HOSTS; i++)
        add_host(&world, i, &conditions[0], false);
    world.facts->sources[0]->is_wanted = false;
    world.facts->wish = RECOVER_NEW(&world.arena, Wish, wish);
    world.facts->wish->time = report_text(&world.arena, "9h ago");
    world.facts->wish->has_keys = true;
    world.facts->wish->keys =
        (ProtobufCBinaryData){4, (uint8_t *)report_text(&world.arena, "/a b")};
    const Recoverpb__Advice *advice = advise(&world);
    assert_int_equal(advice->n_answers, 1);
    assert_non_null(strstr(advice->answers[0]->step->command, " --keys='/a b' "));
    arena_done(&world.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_small_clusters),
        cmocka_unit_test(test_what_was_seen_long_ago_is_asked_again),
        cmocka_unit_test(test_cut_or_mistyped_facts_are_refused),
        cmocka_unit_test(test_restore_takes_what_the_archive_has_got_since_it_was_seen),
        cmocka_unit_test(test_file_of_an_earlier_attempt_is_kept),
        cmocka_unit_test(test_another_moment_is_offered_for_the_same_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
