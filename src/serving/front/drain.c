/* Tells when a front that is shutting down can close its connections without failing a call. */
#include "front/front_internal.h"

/* A watch or a lock waiter may stay for ever, so nobody waits for it. Its client goes on at another
 * member. But a stream may also have been opened for a single renewal, which must not fail. */
static bool is_endless(const struct request *request)
{
    if (!request->method || !request->method->client_streams)
        return request->credit == CREDIT_RESTS && request->state != REQUEST_AT_CORE;
    bool awaits_handler = request->state == REQUEST_WAITING || request->serve_held;
    return request->state == REQUEST_ANSWERED || !(awaits_handler || request->owes_answer);
}

static bool is_drained(const struct front_conn *conn)
{
    const struct rpc_conn *rpc = conn->base.rpc;
    unsigned endless = 0;
    LIST_FOREACH (node, &conn->requests) {
        const struct request *request = LIST_ENTRY(node, struct request, conn_node);
        endless += (request->call || request->exchange) && is_endless(request);
    }
    return !rpc_conn_takes_calls(rpc) && rpc_conn_open_count(rpc) <= endless &&
           !rpc_conn_wants_write(rpc);
}

void front_check_drained(struct front *self)
{
    LIST_FOREACH (node, &self->conns.all)
        if (!is_drained(LIST_ENTRY(node, struct front_conn, base.node)))
            return;
    atomic_store(&self->drained, true);
}

bool front_is_drained(const struct front *self)
{
    return front_conn_count(self) == 0 || atomic_load(&self->drained);
}
