/* What becomes of requests that failed for their clients. A client that was told so looks what is
 * there, and asks again or does something else; what it asked for first must not come over that
 * much later.
 *
 *  1. a write that was refused before it was proposed never takes effect;
 *  2. a write that timed out enters a leader's log soon, or never. From there on it is raft's: it
 * may be committed as late as whoever holds it comes back and leads;
 *  3. a write that was declined has never left its member, and never does;
 *  4. a member that knows that the caller has given up neither forwards the write nor takes it into
 * its own log, except if another member hands it back.
 *
 * That no write is applied twice is checked in model.c.
 *
 * Soon: as long as the member keeps it that was asked, wherever it waits, and its way to the
 * leader. While members stand still the time does not count: their sockets keep what was sent. */
#include "client_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "wire/decode.h"

#include <stdlib.h>

#define TERMS_MAX 4096
#define KEPT_US   (5 * SECOND) /* and two elections: until the core gives a request up */
#define WAYS_MAX  3            /* to who led before, to who leads now, one more */
#define LATE_US   (5 * SECOND) /* a message that was reordered */

/* How far the log of a term's leader reached when. */
struct reach {
    uint64_t last_index, at_us;
    uint64_t at_ms; /* by the leader's clock */
};
struct life_logs {
    struct term_log {
        struct reach *items;
        size_t count, cap;
        unsigned leader;
        uint64_t sent_index; /* its appends have been looked at up to here */
    } terms[TERMS_MAX];
};

void lives_init(struct clients *self)
{
    map_init(&self->lives);
    self->logs = calloc(1, sizeof(*self->logs));
    CHECK(self->logs);
}

void lives_free(struct clients *self)
{
    for (unsigned i = 0; i < TERMS_MAX; i++)
        free(self->logs->terms[i].items);
    free(self->logs);
    map_done(&self->lives);
}

void life_asked(struct clients *self, struct op *op)
{
    struct sim *sim = self->sim;
    op->stood_us = sim->stood_us;
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->members[i]->paused_until_us > sim->now_us)
            op->stood_us -= sim->members[i]->paused_until_us - sim->now_us;
    (void)map_put(&self->lives, op->request_id, (void *)(uintptr_t)(op - self->ops + 1));
}

void life_failed(struct clients *self, const struct node *member, struct op *op, err error)
{
    op->declined = err_is(error, ERR_DECLINED);
    op->refused = op->declined || err_is(error, ERR_REQUEST_TOO_MANY_REQUESTS) ||
                  err_is(error, ERR_CONTEXT_DEADLINE) || err_is(error, ERR_CONTEXT_CANCELED);
    self->sim->counts->writes_declined += op->declined;
    if (op->declined && op->has_left)
        sim_fail(self->sim, "m%u declines request %llx, which it has sent", member->at,
                 (unsigned long long)op->request_id);
    if (op->refused && model_result_of(self->sim->model, op->request_id))
        sim_fail(self->sim, "m%u refuses request %llx with %s, which is applied", member->at,
                 (unsigned long long)op->request_id, err_name(error));
}

/* NULL: the entry is no client's. */
static struct op *op_of_entry(struct clients *self, const struct raft_entry *entry)
{
    Etcdserverpb__InternalRaftRequest *request;
    struct arena arena;
    size_t at = 0;
    arena_init(&arena, 4096);
    if (entry->type == RAFT_ENTRY_NORMAL &&
        err_ok(wire_decode(&etcdserverpb__internal_raft_request__descriptor, entry->data, &arena,
                           NULL, WIRE_OUT(&request), NULL)) &&
        request->header)
        at = (size_t)(uintptr_t)map_get(&self->lives, request->header->id);
    arena_done(&arena);
    return at ? &self->ops[at - 1] : NULL;
}

static void check_wanted(struct clients *self, const struct op *op, uint64_t at_ms)
{
    if (op->given_up_ms && at_ms > op->given_up_ms && !op->is_loose)
        sim_fail(self->sim, "m%u sends request %llx %llu ms after its caller gave up", op->member,
                 (unsigned long long)op->request_id, (unsigned long long)(at_ms - op->given_up_ms));
}

static void entry_sent(struct clients *self, const struct node *from,
                       const struct raft_message *message, const struct raft_entry *entry)
{
    struct op *op = op_of_entry(self, entry);
    if (!op)
        return;
    if (op->declined)
        sim_fail(self->sim, "m%u sends request %llx, which was declined", from->at,
                 (unsigned long long)op->request_id);
    if (message->type == RAFT_MSG_PROP && from->at == op->member) {
        check_wanted(self, op, member_ms(from));
        self->sim->counts->writes_repeated += op->has_left && message->term;
        op->is_loose |= !message->term;
    }
    op->has_left = true;
}

void lives_sent(struct clients *self, const struct node *from, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_PROP) {
        for (size_t i = 0; i < message->entry_count; i++)
            entry_sent(self, from, message, &message->entries[i]);
    } else if (message->type == RAFT_MSG_APP && message->term < TERMS_MAX) {
        struct term_log *log = &self->logs->terms[message->term];
        for (size_t i = 0; i < message->entry_count; i++) {
            const struct raft_entry *entry = &message->entries[i];
            if (entry->term != message->term || entry->index <= log->sent_index)
                continue;
            log->sent_index = entry->index;
            entry_sent(self, from, message, entry);
        }
    }
}

void lives_log(struct clients *self, const struct node *leader, uint64_t term, uint64_t last_index)
{
    if (term >= TERMS_MAX)
        return;
    struct term_log *log = &self->logs->terms[term];
    if (log->count && log->items[log->count - 1].last_index >= last_index)
        return;
    log->items = array_grow(log->items, log->count, &log->cap, sizeof(log->items[0]));
    log->items[log->count++] = (struct reach){last_index, self->sim->now_us, member_ms(leader)};
    log->leader = leader->at;
}

/* When the leader of its term took it; NULL: nobody saw that. */
static const struct reach *taken(const struct clients *self, const struct raft_entry *entry)
{
    const struct reach *first = NULL;
    if (entry->term >= TERMS_MAX)
        return NULL;
    const struct term_log *log = &self->logs->terms[entry->term];
    for (size_t i = log->count; i-- > 0 && log->items[i].last_index >= entry->index;)
        first = &log->items[i];
    return first;
}

static uint64_t life_us(const struct sim *sim, const struct op *op)
{
    const struct sim_plan *plan = &sim->plan;
    uint64_t kept_us = KEPT_US + 2 * sim_election_us(sim);
    uint64_t way_us = plan->delay_us + plan->jitter_us + MS;
    way_us += plan->reorder_permille ? LATE_US : 0;
    /* A clock may be slow by 2 in 100, and looks once a heartbeat. */
    return kept_us + kept_us / 40 + plan->heartbeat_ms * MS + WAYS_MAX * way_us +
           (sim->stood_us - op->stood_us);
}

void lives_applied(struct clients *self, uint64_t request_id, const struct raft_entry *entry)
{
    struct sim *sim = self->sim;
    size_t at = (size_t)(uintptr_t)map_get(&self->lives, request_id);
    if (!at) /* a member's own */
        return;
    const struct op *op = &self->ops[at - 1];
    if (op->refused)
        sim_fail(sim, "request %llx was refused, and is applied as entry %llu",
                 (unsigned long long)request_id, (unsigned long long)entry->index);
    const struct reach *reach = taken(self, entry);
    if (!reach)
        return;
    uint64_t us = reach->at_us;
    if (self->logs->terms[entry->term].leader == op->member)
        check_wanted(self, op, reach->at_ms);
    sim->counts->lives_checked++;
    if (us > op->asked_us + life_us(sim, op))
        sim_fail(
            sim, "request %llx, asked of m%u at %llu ms, enters the log at %llu ms as entry %llu",
            (unsigned long long)request_id, op->member, (unsigned long long)(op->asked_us / MS),
            (unsigned long long)(us / MS), (unsigned long long)entry->index);
}
