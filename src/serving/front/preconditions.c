/* Whether this member may serve a request at all: a learner serves few methods, a client may
 * require a leader, and its API version must be plain text. */
#include "front/front_internal.h"

static bool utf8_plain(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] >= 0x80)
            return false;
    return true;
}

bool request_requires_leader(const struct request *self)
{
    struct bytes wish = BYTES_NONE;
    if (self->call)
        wish = rpc_call_metadata(self->call, RPC_METADATA_HASLEADER);
    else if (self->exchange)
        wish = http_exchange_header(self->exchange, "grpc-metadata-hasleader");
    return bytes_equal(wish, BYTES_LIT("true"));
}

void request_note_leader_wish(struct request *self)
{
    if (!request_requires_leader(self))
        return;
    self->wants_leader = true;
    self->front->leader_wishes++;
    services_leader_wanted(self->front);
}

bool request_awaits_first_leader(const struct request *self, const struct replica_view *view)
{
    const struct method *method = self->method;
    if (view->leader_changes || !method || !request_requires_leader(self))
        return false;
    bool is_probe = method->rule == AUTH_RULE_OPEN && !method->logs_in;
    return !is_probe && (!method->server_streams || view->awaits_leader);
}

bool request_lacks_leader(const struct request *self, const struct replica_view *view)
{
    return view->leader_id == 0 && request_requires_leader(self) &&
           !request_awaits_first_leader(self, view);
}

err request_admissible(struct request *self, const struct replica_view *view)
{
    if (replica_view_awaits_promotion(view) && !(self->method && self->method->on_learner))
        return replica_view_learner_refusal(view);
    if (self->call && !utf8_plain(rpc_call_metadata(self->call, RPC_METADATA_CLIENT_API_VERSION)))
        return ERR_INVALID_CLIENT_API_VERSION;
    if (request_lacks_leader(self, view))
        return ERR_NO_LEADER;
    return OK;
}
