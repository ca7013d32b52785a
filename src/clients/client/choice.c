/* Which endpoint a call goes to. */
#include "client/client_internal.h"

/* Whether some endpoint has yet to show if it can be reached. */
static bool has_untried_endpoint(const struct client *self)
{
    for (unsigned i = 0; i < self->conn_count; i++)
        if (self->conns[i]->state < ENDPOINT_CONN_UP && !self->conns[i]->failure[0])
            return true;
    return false;
}

struct endpoint_conn *client_pick(struct client *self, int endpoint)
{
    if (endpoint != CLIENT_ANY_ENDPOINT)
        return endpoint_conn_usable(self->conns[endpoint]) ? self->conns[endpoint] : NULL;
    struct endpoint_conn *best = NULL;
    for (unsigned i = 0; i < self->conn_count; i++) {
        struct endpoint_conn *conn = self->conns[(self->next + i) % self->conn_count];
        if (endpoint_conn_usable(conn) && (!best || conn->health.state < best->health.state))
            best = conn;
    }
    if (!best || (best->health.state != HEALTH_WELL && has_untried_endpoint(self)))
        return NULL;
    self->next = (best->number + 1) % self->conn_count;
    return best;
}

const struct endpoint_conn *client_failed_conn(const struct client *self, int endpoint)
{
    if (endpoint != CLIENT_ANY_ENDPOINT)
        return self->conns[endpoint];
    for (unsigned i = 0; i < self->conn_count; i++)
        if (self->conns[i]->tls_failed)
            return self->conns[i];
    for (unsigned i = 0; i < self->conn_count; i++)
        if (self->conns[i]->failure[0] && !self->conns[i]->bad)
            return self->conns[i];
    return self->conns[0];
}

const char *client_refusal(const struct client *self, int endpoint)
{
    const char *refusal = NULL;
    for (unsigned i = 0; i < self->conn_count; i++) {
        const struct endpoint_conn *conn = self->conns[i];
        if (endpoint != CLIENT_ANY_ENDPOINT && i != (unsigned)endpoint)
            continue;
        if (conn->is_barred)
            refusal = refusal ?: conn->failure;
        else if (self->fail_if_refused && !conn->was_ever_up && err_is(conn->failed, ERR_MISMATCH))
            refusal = "TLS handshake failed";
        else if (!conn->bad)
            return NULL;
    }
    return refusal;
}
