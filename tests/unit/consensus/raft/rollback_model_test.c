/* Every state of a small model of raft/rollback.c, and of two weaker rules, which must fail.
 *
 * A request and its answer are one step, and any step may never happen. Candidates keep the votes
 * that they have got, and leaders their matches, for any time. A rollback takes a member to any
 * earlier term and any prefix of its log, and erases its vote. A candidate asks only once, so a
 * request from before a rollback does not arrive after it. Voters are fixed.
 *
 * Assumed: the member knows of its rollback, and some member still holds the last committed entry.
 *
 * Checked: no term has two leaders, and no leader commits a log that lacks a committed entry.
 * With any argument, the bounds are wider. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define MEMBERS_MAX 5
#define ENTRIES_MAX 3
#define BIT(member) ((uint8_t)(1u << (member)))

enum rule {
    UNANIMOUS_UNTIL_PROOF,     /* raft/rollback.c */
    UNANIMOUS_UNTIL_CAUGHT_UP, /* until it has the log of a leader that has committed */
    NO_SHORTER_LOG,            /* it counts in full, but supports no log below the commit index */
};
enum fault { TWO_LEADERS = 1, LOST_ENTRY = 2 };
enum role { FOLLOWER, CANDIDATE, LEADER };

struct log {
    uint8_t count, terms[ENTRIES_MAX];
};

struct member {
    struct log log;
    uint8_t term, has_voted, role, is_rolled_back, floor;
    uint8_t votes, agreed; /* of a candidate, as sets; the second includes consents */
    uint8_t missed;        /* those whose rollback has taken its request along */
    /* Of a leader, for each entry of its term: who has acknowledged it, who holds it, and who has
     * proposed it after a rollback. */
    uint8_t acked[ENTRIES_MAX], held[ENTRIES_MAX], proves[ENTRIES_MAX];
    uint8_t consenters; /* since their last rollback, which breaks the connection */
    uint8_t commit;
};

struct state {
    struct member members[MEMBERS_MAX];
    struct log committed;
    uint8_t rollbacks;
};

struct search {
    enum rule rule;
    unsigned members, terms, entries, rollbacks;
    uint64_t *seen; /* fingerprints */
    size_t slots, count;
    struct state *stack;
    size_t depth;
    unsigned faults, returns;
};

#define STACK_MAX 100000

/* ── States ─────────────────────────────────────────────────────────────────────────────────── */

static uint64_t mix(uint64_t hash, const void *data, size_t len)
{
    for (size_t at = 0; at < len; at += 8) {
        uint64_t word = 0;
        memcpy(&word, (const uint8_t *)data + at, len - at < 8 ? len - at : 8);
        hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
        hash = (hash ^ hash >> 32) * UINT64_C(0xbf58476d1ce4e5b9);
        hash ^= hash >> 29;
    }
    return hash;
}

static void reach(struct search *self, const struct state *state)
{
    uint64_t print = mix(1, state, sizeof(*state)) | 1;
    size_t at = (print >> 1) % self->slots;
    for (; self->seen[at]; at = (at + 1) % self->slots)
        if (self->seen[at] == print)
            return;
    self->seen[at] = print;
    assert_true(++self->count < self->slots / 10 * 9 && self->depth < STACK_MAX);
    self->stack[self->depth++] = *state;
}

static unsigned rank(const struct log *log)
{
    return log->count ? log->terms[log->count - 1] * 16u + log->count : 0;
}

static bool contains(const struct log *log, const struct log *part)
{
    return memcmp(log->terms, part->terms, part->count) == 0;
}

static struct log prefix(struct log log, unsigned count)
{
    while (log.count > count)
        log.terms[--log.count] = 0;
    return log;
}

static void follow(struct member *m, uint8_t term)
{
    *m = (struct member){.log = m->log,
                         .term = term,
                         .has_voted = m->has_voted && m->term == term,
                         .is_rolled_back = m->is_rolled_back,
                         .floor = m->floor};
}

static bool decides(const struct search *self, uint8_t in_full, uint8_t at_all)
{
    return (unsigned)__builtin_popcount(in_full) > self->members / 2 ||
           at_all == BIT(self->members) - 1;
}

/* ── Steps ──────────────────────────────────────────────────────────────────────────────────── */

static void vote(struct search *self, struct state s, unsigned from, unsigned to)
{
    struct member *candidate = &s.members[from], *voter = &s.members[to];
    if (candidate->missed & BIT(to))
        return;
    if (voter->term < candidate->term)
        follow(voter, candidate->term);
    if (!voter->has_voted && rank(&candidate->log) >= rank(&voter->log) &&
        candidate->log.count >= voter->floor) {
        voter->has_voted = true;
        candidate->agreed |= BIT(to);
        if (!voter->is_rolled_back)
            candidate->votes |= BIT(to);
    }
    if (decides(self, candidate->votes, candidate->agreed)) {
        for (unsigned i = 0; i < self->members; i++)
            if (s.members[i].role == LEADER && s.members[i].term == candidate->term)
                self->faults |= TWO_LEADERS;
        candidate->role = LEADER;
        candidate->votes = candidate->agreed = candidate->missed = 0;
    }
    reach(self, &s);
}

static void campaign(struct search *self, struct state s, unsigned at)
{
    follow(&s.members[at], (uint8_t)(s.members[at].term + 1));
    s.members[at].role = CANDIDATE;
    vote(self, s, at, at);
}

static void commit(struct search *self, struct state *s, struct member *leader, unsigned count)
{
    struct log log = prefix(leader->log, count);
    if (contains(&log, &s->committed))
        s->committed = log;
    else if (!contains(&s->committed, &log))
        self->faults |= LOST_ENTRY;
    leader->commit = (uint8_t)count;
    memset(leader->acked, 0, count);
    memset(leader->held, 0, count);
}

static void replicate(struct search *self, struct state s, unsigned from, unsigned to)
{
    struct member *leader = &s.members[from], *m = &s.members[to];
    if (from != to)
        follow(m, leader->term);
    if (!contains(&m->log, &leader->log))
        m->log = leader->log;
    for (unsigned i = 0; i < leader->commit && m->is_rolled_back; i++)
        if ((leader->proves[i] & BIT(to)) || self->rule == UNANIMOUS_UNTIL_CAUGHT_UP) {
            m->is_rolled_back = false;
            self->returns++;
        }
    for (unsigned i = leader->commit; i < leader->log.count; i++) {
        if (leader->log.terms[i] != leader->term)
            continue;
        if (m->is_rolled_back && !(leader->consenters & BIT(to))) {
            leader->consenters |= BIT(to);
            for (unsigned j = 0; j < ENTRIES_MAX; j++)
                leader->held[j] &= (uint8_t)(leader->acked[j] | BIT(from));
        }
        leader->held[i] |= BIT(to);
        if (!m->is_rolled_back)
            leader->acked[i] |= BIT(to);
        if (decides(self, leader->acked[i], leader->held[i]))
            commit(self, &s, leader, i + 1);
    }
    reach(self, &s);
}

/* One entry serves as the proof of every member that needs one. */
static void propose(struct search *self, struct state s, unsigned at)
{
    struct member *leader = &s.members[at];
    for (unsigned i = 0; i < self->members; i++)
        if (s.members[i].is_rolled_back)
            leader->proves[leader->log.count] |= BIT(i);
    leader->log.terms[leader->log.count++] = leader->term;
    replicate(self, s, at, at);
}

static void roll_back(struct search *self, struct state s, unsigned at, unsigned count,
                      unsigned term)
{
    bool has_floor = self->rule == NO_SHORTER_LOG, survives = false;
    s.members[at] = (struct member){.log = prefix(s.members[at].log, count),
                                    .term = (uint8_t)term,
                                    .is_rolled_back = !has_floor,
                                    .floor = has_floor ? s.committed.count : 0};
    s.rollbacks++;
    for (unsigned i = 0; i < self->members; i++) {
        survives |= contains(&s.members[i].log, &s.committed);
        s.members[i].consenters &= (uint8_t)~BIT(at);
        if (s.members[i].role == CANDIDATE)
            s.members[i].missed |= BIT(at);
        for (unsigned j = 0; j < ENTRIES_MAX; j++)
            s.members[i].proves[j] &= (uint8_t)~BIT(at);
    }
    if (survives)
        reach(self, &s);
}

/* Members that have done nothing are alike, so only the first of them needs to begin. */
static bool is_redundant(const struct state *s, unsigned at)
{
    return at && !s->rollbacks && !s->members[at - 1].term;
}

static void take_steps(struct search *self, const struct state *s, unsigned at)
{
    const struct member *m = &s->members[at];
    if (m->term < self->terms && m->log.count >= m->floor && !is_redundant(s, at))
        campaign(self, *s, at);
    if (m->role == LEADER && m->log.count < self->entries)
        propose(self, *s, at);
    for (unsigned to = 0; to < self->members && m->role != FOLLOWER; to++)
        if (s->members[to].term <= m->term && !is_redundant(s, to))
            (m->role == LEADER ? replicate : vote)(self, *s, at, to);
    for (unsigned count = 0; s->rollbacks < self->rollbacks && m->term && count <= m->log.count;
         count++)
        for (unsigned term = count ? m->log.terms[count - 1] : 0; term <= m->term; term++)
            roll_back(self, *s, at, count, term);
}

/* ── Searches ───────────────────────────────────────────────────────────────────────────────── */

static bool is_wide;

static unsigned faults_of(struct search self)
{
    self.slots = (size_t)1 << (is_wide ? 25 : 22);
    self.seen = calloc(self.slots, sizeof(*self.seen));
    self.stack = calloc(STACK_MAX, sizeof(*self.stack));
    if (!self.seen || !self.stack)
        abort();
    reach(&self, &(struct state){0});
    while (self.depth) {
        struct state state = self.stack[--self.depth];
        for (unsigned at = 0; at < self.members; at++)
            take_steps(&self, &state, at);
    }
    free(self.seen);
    free(self.stack);
    print_message("%u members, %u terms, %u entries, %u rollbacks: %zu states\n", self.members,
                  self.terms, self.entries, self.rollbacks, self.count);
    assert_true(self.returns || self.rule == NO_SHORTER_LOG);
    return self.faults;
}

static void the_rules_are_safe(void **state)
{
    /* Members, terms, entries, rollbacks. */
    static const unsigned bounds[2][3][4] = {{{2, 3, 3, 3}, {3, 2, 2, 2}, {4, 2, 1, 1}},
                                             {{3, 3, 2, 2}, {3, 2, 3, 3}, {5, 2, 1, 1}}};
    for (unsigned i = 0; i < 3; i++) {
        const unsigned *b = bounds[is_wide][i];
        assert_int_equal(faults_of((struct search){UNANIMOUS_UNTIL_PROOF, b[0], b[1], b[2], b[3]}),
                         0);
    }
}

static void refusing_shorter_logs_is_not_enough(void **state)
{
    assert_int_equal(faults_of((struct search){NO_SHORTER_LOG, 3, 2, 2, 1}),
                     TWO_LEADERS | LOST_ENTRY);
}

static void catching_up_is_not_enough(void **state)
{
    assert_int_equal(faults_of((struct search){UNANIMOUS_UNTIL_CAUGHT_UP, 3, 2, 2, 1}),
                     TWO_LEADERS | LOST_ENTRY);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_rules_are_safe),
                                       cmocka_unit_test(refusing_shorter_logs_is_not_enough),
                                       cmocka_unit_test(catching_up_is_not_enough)};
    is_wide = argc > 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
