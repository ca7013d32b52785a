#include "io/dial.h"

#include "base/check.h"

#include <stdlib.h>

/* A lookup cannot be cancelled, so it may outlive its dials and its dialer. */
struct shared_lookup {
    struct io_lookup lookup;
    struct list node; /* in io_dialer.lookups */
    struct list dials;
};

/* ---- addresses -------------------------------------------------------------------------- */

static bool needs_longer_round(const struct io_dial *self, err why)
{
    return self->cut_short || (err_is(why, ERR_TIMED_OUT) && self->round_ms < self->timeout_ms);
}

bool io_dial_has_next(const struct io_dial *self, err why)
{
    return self->left > 0 || needs_longer_round(self, why);
}

void io_dial_rotate(struct io_dial *self)
{
    if (self->addresses.count > 0)
        self->addresses.at = (self->addresses.at + 1) % self->addresses.count;
}

static void begin_round(struct io_dial *self, uint64_t round_ms)
{
    self->left = self->addresses.count;
    self->round_ms = round_ms < self->timeout_ms ? round_ms : self->timeout_ms;
    self->cut_short = false;
}

static err attempt(struct io_dial *self)
{
    self->left--;
    self->deadline_ms = io_loop_now_ms(self->dialer->loop) + self->round_ms;
    return self->connect(self->ctx, &self->addresses.items[self->addresses.at], self->deadline_ms);
}

void io_dial_next(struct io_dial *self, err why)
{
    while (io_dial_has_next(self, why)) {
        self->cut_short = needs_longer_round(self, why);
        if (self->left == 0)
            begin_round(self, 2 * self->round_ms);
        io_dial_rotate(self);
        why = attempt(self);
        if (err_ok(why))
            return;
    }
    self->failed(self->ctx, why);
}

static void attempt_first(struct io_dial *self)
{
    bool has_rounds = self->first_round_ms && self->addresses.count > 1;
    begin_round(self, has_rounds ? self->first_round_ms : self->timeout_ms);
    err e = attempt(self);
    if (!err_ok(e))
        io_dial_next(self, e);
}

/* Name servers change the order, so the address that is next in turn is looked for. */
static void take_addresses(struct io_dial *self, const struct io_address *items, unsigned count)
{
    struct io_dial_addresses *known = &self->addresses;
    unsigned at = 0;
    for (unsigned i = 0; i < count && known->count > 0; i++)
        if (io_address_equal(&items[i], &known->items[known->at]))
            at = i;
    memcpy(known->items, items, count * sizeof(*items));
    known->count = count;
    known->at = at;
    attempt_first(self);
}

/* ---- names ------------------------------------------------------------------------------ */

static void looked_up(struct io_lookup *lookup)
{
    struct shared_lookup *shared = lookup->ctx;
    list_remove(&shared->node);
    for (struct list *node; (node = list_pop(&shared->dials));) {
        struct io_dial *dial = LIST_ENTRY(node, struct io_dial, node);
        dial->is_looking_up = false;
        if (err_ok(lookup->result))
            take_addresses(dial, lookup->addresses, lookup->count);
        else if (err_is(lookup->result, ERR_AGAIN) && dial->addresses.count > 0)
            attempt_first(dial);
        else
            dial->failed(dial->ctx, lookup->result);
    }
    free(shared);
}

/* Joins the lookup that is under way for this name, or begins one. */
static err look_up(struct io_dialer *self, const char *host, uint16_t port, struct io_dial *dial)
{
    LIST_FOREACH (node, &self->lookups) {
        struct shared_lookup *shared = LIST_ENTRY(node, struct shared_lookup, node);
        if (shared->lookup.port == port && strcmp(shared->lookup.host, host) == 0) {
            list_push(&shared->dials, &dial->node);
            return OK;
        }
    }
    if (!self->workers)
        TRY(io_workers_new(self->own_threads, &self->workers));
    struct shared_lookup *shared = calloc(1, sizeof(*shared));
    CHECK(shared);
    err e =
        io_lookup_start(&shared->lookup, self->workers, self->loop, host, port, looked_up, shared);
    if (!err_ok(e)) {
        free(shared);
        return e;
    }
    list_init(&shared->dials);
    list_push(&shared->dials, &dial->node);
    list_push(&self->lookups, &shared->node);
    return OK;
}

void io_dial_start(struct io_dial *self, const char *host, uint16_t port, bool is_unix)
{
    CHECK(!self->is_looking_up);
    struct io_address address;
    err e = is_unix ? io_address_unix(host, &address) : io_address_parse(host, port, &address);
    if (err_ok(e)) {
        take_addresses(self, &address, 1);
        return;
    }
    if (!is_unix)
        e = look_up(self->dialer, host, port, self);
    self->deadline_ms = io_loop_now_ms(self->dialer->loop) + self->timeout_ms;
    self->is_looking_up = err_ok(e);
    if (!err_ok(e))
        self->failed(self->ctx, e);
}

void io_dial_cancel(struct io_dial *self)
{
    if (self->is_looking_up)
        list_remove(&self->node);
    self->is_looking_up = false;
}

void io_dialer_init(struct io_dialer *self, struct io_loop *loop, struct io_workers *workers)
{
    *self = (struct io_dialer){.loop = loop, .workers = workers};
    list_init(&self->lookups);
}

static void drop_lookup(struct io_job *job)
{
    free(LIST_ENTRY(job, struct shared_lookup, lookup.job));
}

void io_dialer_done(struct io_dialer *self)
{
    for (struct list *node; (node = list_pop(&self->lookups));)
        CHECK(list_empty(&LIST_ENTRY(node, struct shared_lookup, node)->dials));
    if (self->own_threads)
        io_workers_abandon(self->workers, drop_lookup);
}
