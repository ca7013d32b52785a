/* What becomes of requests that failed for their clients. A client that was told so looks what is
 * there, and asks again or does something else; what it asked for first must not come over that
 * much later.
 *
 *  1. a write that was refused before it was proposed never takes effect;
 *  2. a write that timed out enters a leader's log soon, or never. From there on it is raft's: it
 * may be committed as late as whoever holds it comes back and leads.
 *
 * Soon: as long as the member keeps it that was asked, wherever it waits, and its way to the
 * leader. While members stand still the time does not count: their sockets keep what was sent. */
#include "client_internal.h"

#include "base/array.h"
#include "base/check.h"

#include <stdlib.h>

#define TERMS_MAX 4096
#define KEPT_US   (5 * SECOND) /* and two elections: until the core gives a request up */
#define WAYS_MAX  3            /* to who led before, to who leads now, one more */
#define LATE_US   (5 * SECOND) /* a message that was reordered */

/* How far the log of a term's leader reached when. */
struct reach {
    uint64_t last_index, at_us;
};
struct life_logs {
    struct term_log {
        struct reach *items;
        size_t count, cap;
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
    op->refused =
        err_is(error, ERR_REQUEST_TOO_MANY_REQUESTS) || err_is(error, ERR_CONTEXT_DEADLINE);
    if (op->refused && model_result_of(self->sim->model, op->request_id))
        sim_fail(self->sim, "m%u refuses request %llx with %s, which is applied", member->at,
                 (unsigned long long)op->request_id, err_name(error));
}

void lives_log(struct clients *self, uint64_t term, uint64_t last_index)
{
    if (term >= TERMS_MAX)
        return;
    struct term_log *log = &self->logs->terms[term];
    if (log->count && log->items[log->count - 1].last_index >= last_index)
        return;
    log->items = array_grow(log->items, log->count, &log->cap, sizeof(log->items[0]));
    log->items[log->count++] = (struct reach){last_index, self->sim->now_us};
}

/* When the leader of its term took it; 0: nobody saw that. */
static uint64_t taken_us(const struct clients *self, const struct raft_entry *entry)
{
    uint64_t at_us = 0;
    if (entry->term >= TERMS_MAX)
        return 0;
    const struct term_log *log = &self->logs->terms[entry->term];
    for (size_t i = log->count; i-- > 0 && log->items[i].last_index >= entry->index;)
        at_us = log->items[i].at_us;
    return at_us;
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
    uint64_t us = taken_us(self, entry);
    if (!us)
        return;
    sim->counts->lives_checked++;
    if (us > op->asked_us + life_us(sim, op))
        sim_fail(
            sim, "request %llx, asked of m%u at %llu ms, enters the log at %llu ms as entry %llu",
            (unsigned long long)request_id, op->member, (unsigned long long)(op->asked_us / MS),
            (unsigned long long)(us / MS), (unsigned long long)entry->index);
}
