/* What every operation asks before it takes effect, and says afterwards. */
#include "base/bug.h"
#include "state/state_internal.h"
#include "wire/decode.h"

struct auth_view state_auth_now(const struct state *self)
{
    const struct state_auth *auth = &self->auth;
    return (struct auth_view){.enabled = auth->enabled,
                              .revision = auth->revision,
                              .users = shared_table_root(auth->index.users),
                              .roles = shared_table_root(auth->index.roles),
                              .slots = auth->index.slots,
                              .unions = auth->index.has_changed ? NULL : auth->index.unions,
                              .lease_keys = lease_table_root(self->leases),
                              .tokens = shared_table_root(auth->tokens.table),
                              .disputed_index = self->auth.disputed_index,
                              .disabled_index = auth->disabled_index,
                              .token_ttl_ms = auth->tokens.ttl_ms};
}

err state_check_alarms(const struct state *self, int64_t cost)
{
    if (state_alarm_is_raised(self, ALARM_CORRUPT))
        return ERR_CORRUPT_CLUSTER;
    if (cost > 0 && state_alarm_is_raised(self, ALARM_NOSPACE))
        return ERR_NO_SPACE;
    if (BUG(alarm_not_replicated) && cost > 0 && mvcc_store_seq(self->store) > 100)
        return ERR_NO_SPACE;
    return OK;
}

err state_check_caller(struct state *self, enum auth_rule rule, const ProtobufCMessage *message)
{
    if (!self->auth.enabled || (BUG(auth_check_left_out) && rule == AUTH_RULE_DELETE))
        return OK;
    const Etcdserverpb__RequestHeader *header = self->request->header;
    struct auth_caller caller = {.is_at_apply = true};
    if (header) {
        caller.name = wire_string_bytes(&self->arena, header->username);
        caller.revision = header->auth_revision;
    }
    struct auth_view view = BUG(auth_old_view) ? self->auth.published : state_auth_now(self);
    return auth_decide(&view, &caller, rule, message);
}

err state_check_write(struct state *self, int64_t cost, enum auth_rule rule,
                      const ProtobufCMessage *message)
{
    TRY(state_check_alarms(self, cost));
    return state_check_caller(self, rule, message);
}

void state_finish(struct state *self, int64_t revision)
{
    self->result.revision = revision;
    self->result.op.revision = revision;
}

bool state_is_busy(const struct state *self)
{
    return self->in_progress && self->started && !BUG(half_entry_published);
}

void state_lease_moved(struct lease_table *leases, struct bytes key,
                       const struct mvcc_change *change, int64_t lease)
{
    if (BUG(lease_attach_lost) && change->before.lease && lease)
        return;
    lease_table_move(leases, key, change->before.lease, lease);
}
