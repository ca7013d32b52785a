/* A client's pings: when they are answered, and when they are too many.
 *
 * gRPC's clients measure bandwidth with a ping after each answer, unless one is outstanding. With
 * small calls that doubles the system calls of both ends. So if a ping follows our last answer to
 * one within HOLD_MS, its answer waits for that long. It leaves at once when HOLD_BYTES have been
 * sent, because the client may then want to widen its window. Pings that test the connection are
 * seconds apart, and wait only if they happen to follow another.
 *
 * Strikes follow grpc-go's rule. A ping is a strike if it comes within ping_min_ms of the previous
 * ping (two hours if no call is open) and we sent no HEADERS or DATA in between. The last condition
 * spares clients that measure bandwidth. The third strike ends the connection. There are no strikes
 * over TLS, because etcd counts none on an ordinary TLS port, and its clients are set up
 * accordingly. */
#include "rpc/conn_internal.h"

#define HOLD_MS              100
#define HOLD_BYTES           (32 << 10) /* half of the smallest window */
#define STRIKES_MAX          2
#define WITHOUT_CALLS_MIN_MS (2ULL * 3600 * 1000)

static void answer(struct h2_server *self, const uint8_t *payload)
{
    self->pings.held_until_ms = 0;
    self->pings.answered_ms = pool_now_ms(self->conn->pool);
    if (nghttp2_submit_ping(self->link.session, NGHTTP2_FLAG_ACK, payload) != 0)
        self->link.failed = true;
}

static bool is_allowed(struct h2_server *self, bool follows_output)
{
    struct h2_pings *pings = &self->pings;
    const struct rpc_limits *limits = &self->conn->pool->limits;
    if (!limits->ping_policing || self->conn->transport != RPC_PLAIN || self->conn->closing)
        return true;
    uint64_t now_ms = pool_now_ms(self->conn->pool), last_ms = pings->last_ms;
    uint64_t apart_ms = self->conn->open_count > 0 ? limits->ping_min_ms : WITHOUT_CALLS_MIN_MS;
    pings->last_ms = now_ms;
    if (follows_output)
        pings->strikes = 0;
    else if (last_ms != 0 && now_ms - last_ms < apart_ms)
        pings->strikes++;
    return pings->strikes <= STRIKES_MAX;
}

bool h2_pings_take(struct h2_server *self, const nghttp2_ping *ping)
{
    struct h2_pings *pings = &self->pings;
    uint64_t now_ms = pool_now_ms(self->conn->pool);
    bool follows_output = self->link.sent_headers_or_data;
    self->link.sent_headers_or_data = false;
    if (pings->held_until_ms) {
        answer(self, pings->held);
        answer(self, ping->opaque_data);
    } else if (follows_output && pings->answered_ms && now_ms - pings->answered_ms < HOLD_MS) {
        memcpy(pings->held, ping->opaque_data, sizeof(pings->held));
        pings->held_until_ms = now_ms + HOLD_MS;
        pings->held_until_bytes = self->link.data_sent_bytes + HOLD_BYTES;
    } else {
        answer(self, ping->opaque_data);
    }
    return is_allowed(self, follows_output);
}

bool h2_pings_release(struct h2_server *self)
{
    const struct h2_pings *pings = &self->pings;
    bool is_due = pings->held_until_ms && (pool_now_ms(self->conn->pool) >= pings->held_until_ms ||
                                           self->link.data_sent_bytes >= pings->held_until_bytes);
    if (is_due)
        answer(self, pings->held);
    return is_due;
}
