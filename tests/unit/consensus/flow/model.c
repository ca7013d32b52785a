#include "model.h"

#include "base/check.h"

#include <stdlib.h>

enum { TICK_MS = 100 };

struct write {
    struct flow_write flow;
    struct client *client;
    struct list open, on_way; /* it is freed when it has left both */
    uint64_t back_ms;
    bool was_sent;
};

static struct flow *flow_of(struct model *self, const struct write *write)
{
    return &self->flows[write->client->member];
}

static void end(struct model *self, struct write *write, unsigned *count)
{
    (*count)++;
    write->client->open--;
    flow_failed(flow_of(self, write), &write->flow, self->now_ms);
    list_remove(&write->open);
    if (list_empty(&write->on_way))
        free(write);
}

static bool ends_unsent(struct model *self, struct write *write)
{
    if (self->now_ms + self->cancel_early_ms >= write->flow.due_ms)
        end(self, write, &write->client->outcome.late);
    else if (flow_refuses(flow_of(self, write), &write->flow, self->now_ms))
        end(self, write, &write->client->outcome.refused);
    else
        return false;
    return true;
}

static void send(struct model *self, struct write *write)
{
    write->was_sent = true;
    if (!self->loses)
        list_push(&self->waiting, &write->on_way);
}

static void arrive(struct model *self, struct client *client)
{
    struct write *write = calloc(1, sizeof(*write));
    CHECK(write);
    write->client = client;
    write->flow = (struct flow_write){
        .sender = client->spreads ? (uintptr_t)write : 1 + client->connection,
        .bytes = client->bytes,
        .arrived_ms = self->now_ms,
        .due_ms = self->now_ms + (client->timeout_ms ? client->timeout_ms : 5000),
        .crowds = client->crowd && client->open >= client->crowd,
    };
    client->open++;
    list_init(&write->on_way);
    list_push(&self->open, &write->open);
    if (self->is_etcd[client->member]) {
        send(self, write);
        return;
    }
    flow_add(flow_of(self, write), &write->flow);
    (void)ends_unsent(self, write);
}

static void run_client(struct model *self, struct client *client)
{
    if (!client->bytes)
        return;
    unsigned count = client->burst + client->per_s / 1000;
    count += client->per_s && prng_below(&self->arrivals, 1000) < client->per_s % 1000;
    count += client->callers > client->open ? client->callers - client->open : 0;
    for (client->burst = 0; count; count--)
        arrive(self, client);
}

static void run_member(struct model *self, struct flow *flow)
{
    if (list_empty(&flow->arrived) && !flow_holds_any(flow))
        return;
    struct flow_write *next;
    while ((next = flow_next(flow, self->now_ms))) {
        struct write *write = LIST_ENTRY(next, struct write, flow);
        if (ends_unsent(self, write))
            continue;
        flow_sent(flow, next, self->now_ms);
        send(self, write);
    }
}

static void run_log(struct model *self)
{
    if (self->now_ms < self->synced_ms)
        return;
    struct list *node;
    while ((node = list_pop(&self->syncing))) {
        LIST_ENTRY(node, struct write, on_way)->back_ms = self->now_ms + self->link_ms;
        list_push(&self->returning, node);
    }
    size_t bytes = 0;
    while ((!self->batch_bytes || bytes < self->batch_bytes) && (node = list_pop(&self->waiting))) {
        bytes += LIST_ENTRY(node, struct write, on_way)->flow.bytes;
        list_push(&self->syncing, node);
    }
    if (bytes == 0)
        return;
    self->synced_ms = self->now_ms + self->sync_ms + bytes / self->kb_per_s;
    if (prng_below(&self->stalls, 100) < self->stall_percent)
        self->synced_ms += self->stall_ms;
}

static void answer(struct model *self)
{
    LIST_FOREACH_SAFE (node, after, &self->returning) {
        struct write *write = LIST_ENTRY(node, struct write, on_way);
        if (self->now_ms < write->back_ms)
            return;
        list_remove(node);
        for (unsigned i = 0; i < MODEL_MEMBERS; i++) {
            bool is_own = i == write->client->member && !list_empty(&write->open);
            flow_window_count(&self->flows[i].window, write->flow.bytes, is_own, self->now_ms);
        }
        if (list_empty(&write->open)) {
            free(write);
            continue;
        }
        flow_answered(flow_of(self, write), &write->flow, self->now_ms);
        struct outcome *outcome = &write->client->outcome;
        bool is_good = self->now_ms < write->flow.due_ms;
        if (is_good && self->now_ms - write->flow.arrived_ms > outcome->longest_ms)
            outcome->longest_ms = self->now_ms - write->flow.arrived_ms;
        end(self, write, is_good ? &outcome->good : &outcome->late);
    }
}

static void expire(struct model *self)
{
    bool holds_any = false;
    for (unsigned i = 0; i < MODEL_MEMBERS; i++)
        holds_any |= flow_holds_any(&self->flows[i]);
    LIST_FOREACH_SAFE (node, after, &self->open) {
        struct write *write = LIST_ENTRY(node, struct write, open);
        if (!write->was_sent) {
            (void)ends_unsent(self, write);
        } else if (self->now_ms >= write->flow.arrived_ms + MODEL_TIMEOUT_MS) {
            end(self, write, &write->client->outcome.late);
        } else if (!holds_any) {
            return;
        }
    }
}

void model_run(struct model *self, uint64_t ms)
{
    for (; ms; ms--, self->now_ms++) {
        answer(self);
        if (self->now_ms % TICK_MS == 0)
            expire(self);
        for (unsigned i = 0; i < MODEL_CLIENTS; i++)
            run_client(self, &self->clients[i]);
        for (unsigned i = 0; i < MODEL_MEMBERS; i++)
            run_member(self, &self->flows[(self->now_ms + i) % MODEL_MEMBERS]);
        run_log(self);
    }
}

void model_init(struct model *self, uint64_t seed)
{
    *self = (struct model){.kb_per_s = 200000, .sync_ms = 2, .now_ms = 100000};
    prng_init(&self->arrivals, seed);
    prng_init(&self->stalls, ~seed);
    list_init(&self->open);
    list_init(&self->waiting);
    list_init(&self->syncing);
    list_init(&self->returning);
    for (unsigned i = 0; i < MODEL_MEMBERS; i++) {
        flow_init(&self->flows[i]);
        self->clients[i] = (struct client){.member = i, .bytes = 100, .burst = 3};
    }
    model_run(self, 100);
    model_forget_outcomes(self);
}

void model_forget_outcomes(struct model *self)
{
    for (unsigned i = 0; i < MODEL_CLIENTS; i++)
        self->clients[i].outcome = (struct outcome){0};
}

void model_finish(struct model *self)
{
    for (unsigned i = 0; i < MODEL_CLIENTS; i++)
        self->clients[i].per_s = self->clients[i].callers = 0;
    do
        model_run(self, TICK_MS);
    while (!list_empty(&self->open) || !list_empty(&self->syncing) ||
           !list_empty(&self->returning));
    for (unsigned i = 0; i < MODEL_MEMBERS; i++)
        flow_done(&self->flows[i]);
}
