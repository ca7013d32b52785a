#include "base/check.h"
#include "state/state_internal.h"

#include <stdlib.h>

static void retire_replaced(struct state *self)
{
    while (self->replaced_members) {
        struct epoch_item *item = self->replaced_members;
        self->replaced_members = item->next;
        epoch_retire(self->epoch, item, membership_retire);
    }
    state_retire_alarms(self);
}

static void publish_tables(struct state *self)
{
    self->lease_keys = lease_table_publish(self->leases);
    auth_index_publish(&self->auth.index);
    shared_table_publish(self->auth.tokens.table);
    self->auth.published = state_auth_now(self);
}

static void retire_tables(struct state *self)
{
    lease_table_retire(self->leases);
    auth_index_retire(&self->auth.index);
    shared_table_retire(self->auth.tokens.table);
}

/* --- life -------------------------------------------------------------------------------- */

err state_new(const struct state_config *config, struct state **ret_state)
{
    struct state *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->store = config->store;
    self->epoch = config->epoch;
    self->member_id = config->member_id;
    self->learners_max = config->learners_max;
    self->lease_ttl_min_s = config->lease_ttl_min_s;
    self->store_checkpoints = config->store_checkpoints;
    self->leases = lease_table_new(config->epoch);
    self->auth.config = config->auth;
    auth_index_init(&self->auth.index, config->epoch);
    auth_tokens_init(&self->auth.tokens, config->epoch, config->auth.token_ttl_ms);
    buf_init(&self->revoke_key, 0);
    self->members = membership_new();
    self->alarms = calloc(1, sizeof(*self->alarms));
    CHECK(self->alarms);
    arena_init(&self->arena, 16 * 1024);
    err e = state_load_members(self);
    if (err_ok(e))
        e = state_load_alarms(self);
    if (err_ok(e))
        e = state_load_leases(self);
    if (err_ok(e))
        e = state_load_auth(self);
    if (!err_ok(e)) {
        state_free_keeping_store(self);
        return e;
    }
    arena_reset(&self->arena);
    publish_tables(self);
    retire_tables(self);
    *ret_state = self;
    return OK;
}

void state_free(struct state *self)
{
    if (!self)
        return;
    bool has_open_request = state_is_busy(self) && !self->v2;
    if (has_open_request && self->request->txn)
        txn_abandon(&self->txn);
    else if (has_open_request && self->request->delete_range)
        deletion_done(&self->deletion);
    retire_replaced(self);
    mvcc_store_free(self->store);
    membership_free(self->members);
    free(self->alarms);
    lease_table_free(self->leases);
    auth_index_done(&self->auth.index);
    auth_tokens_done(&self->auth.tokens);
    buf_done(&self->revoke_key);
    arena_done(&self->arena);
    free(self);
}

void state_free_keeping_store(struct state *self)
{
    self->store = NULL;
    state_free(self);
}

const struct mvcc_view *state_publish(struct state *self)
{
    CHECK(!state_is_busy(self));
    publish_tables(self);
    return mvcc_store_publish(self->store);
}

void state_retire(struct state *self)
{
    mvcc_store_retire(self->store);
    retire_tables(self);
    retire_replaced(self);
}

struct mvcc_store *state_store(struct state *self)
{
    return self->store;
}

unsigned state_learners_max(const struct state *self)
{
    return self->learners_max;
}

const struct membership *state_members(const struct state *self)
{
    return self->members;
}

struct lease_table *state_leases(const struct state *self)
{
    return self->leases;
}

void state_watch_leases(struct state *self, void (*on_removed)(void *ctx, struct lease *lease),
                        void *ctx)
{
    self->on_lease_removed = on_removed;
    self->lease_ctx = ctx;
}

const struct tree_node *state_lease_keys(const struct state *self)
{
    return self->lease_keys;
}

struct auth_view state_auth(const struct state *self)
{
    return self->auth.published;
}

struct state_authorship state_authorship_of(const struct state *self)
{
    return self->auth.authorship;
}

bool state_has_missed_users(const struct state *self)
{
    return self->auth.missed_users;
}

bool state_sweep_tokens(struct state *self, uint64_t now_ms)
{
    return !self->in_progress && auth_tokens_sweep(&self->auth.tokens, now_ms);
}
