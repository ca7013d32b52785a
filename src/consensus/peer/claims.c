/* Serves the claims of members that have lost their log (claim.h).
 *
 *     POST ─> calling back ─> read_asked ─> replacement_asked ─> the members, or a refusal
 *
 * A claim lives until its stage ends, even if the member that sent it has left by then. */
#include "peer/claim.h"
#include "peer/peers_internal.h"

#include "base/check.h"

#include <inttypes.h>
#include <stdlib.h>

#define SERVED_MAX 16u
/* Keeps these numbers apart from those of questions.c, whose replies come the same way. */
#define NUMBERS_FROM (UINT64_C(1) << 40)

struct claim_served {
    struct served served; /* first */
    struct peers *peers;
    struct replace_claim claim;
    struct arena arena;
    struct peer_request call_back;
    struct io_timer timer; /* the replica takes no event while its replies are handed out */
    bool is_checked;       /* the barrier has passed */
};

static void claim_served_free(struct claim_served *self)
{
    io_loop_timer_stop(self->peers->loop, &self->timer);
    peer_request_done(&self->call_back);
    arena_done(&self->arena);
    free(self);
}

static void finish(struct claim_served *self, err error)
{
    struct peers *peers = self->peers;
    CHECK(served_take(&peers->claims, self->served.number) == &self->served);
    if (self->served.exchange && err_ok(error))
        peer_serve_members(peers, self->served.exchange);
    else if (self->served.exchange)
        peer_serve_text(peers, self->served.exchange, 412, err_text(error));
    claim_served_free(self);
}

/* ---- The call back ---------------------------------------------------------------------- */

/* The first answer decides. If another process has the address, it does not matter what answers at
 * the member's other URLs. */
static void called_back(void *ctx, err error, const struct peer_conn *answer)
{
    struct claim_served *self = ctx;
    uint64_t id;
    self->claim.is_called_back = err_ok(error) && peer_conn_status(answer) == 200 &&
                                 err_ok(id_parse(peer_conn_header(answer, "X-Server-From"), &id)) &&
                                 id == self->claim.old_id;
    if (self->claim.is_called_back)
        self->peers->handler.read_asked(self->peers->ctx, self->served.number);
    else
        finish(self, ERR_MEMBER_ELSEWHERE);
}

static void call_back(struct claim_served *self)
{
    const char *path = arena_printf(&self->arena, CLAIM_PATH "/%" PRIx64, self->claim.number);
    const struct peer_request_config request = {
        .urls = self->claim.peer_urls.items,
        .url_count = self->claim.peer_urls.count,
        .http = {.method = BYTES_LIT("GET"),
                 .target = bytes_str(path),
                 .timeout_ms = self->peers->dial_timeout_ms},
        .head_only = true,
        .done = called_back,
        .ctx = self};
    peers_request(self->peers, &self->call_back, request);
}

/* ---- Requests and replies --------------------------------------------------------------- */

static void check(void *ctx)
{
    struct claim_served *self = ctx;
    self->is_checked = true;
    self->peers->handler.replacement_asked(self->peers->ctx, self->served.number, &self->claim);
}

static void begin(struct peers *peers, const struct peer_conn *conn, struct http_exchange *exchange)
{
    struct claim_served *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->peers = peers;
    arena_init(&self->arena, 1024);
    io_timer_init(&self->timer, check, self);
    served_keep(&peers->claims, &self->served, exchange);
    size_t count;
    const struct http_header *headers = http_exchange_headers(exchange, &count);
    err e = claim_read(headers, count, &self->arena, &self->claim);
    self->claim.is_certified = peer_conn_is_certified(conn);
    if (err_ok(e))
        e = replacing_admit(peers->handler.view(peers->ctx), &self->claim);
    if (e.code)
        finish(self, e);
    else
        call_back(self);
}

bool peer_claims_serve(struct peers *self, const struct peer_conn *conn,
                       struct http_exchange *exchange, struct bytes path)
{
    if (!self->handler.replacement_asked || !bytes_equal(path, BYTES_LIT(CLAIM_PATH)))
        return false;
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("POST")))
        peer_serve_method_not_allowed(exchange, "POST");
    else if (served_list_is_full(&self->claims))
        peer_serve_text(self, exchange, 412, err_text(ERR_AGAIN));
    else
        begin(self, conn, exchange);
    return true;
}

bool peer_claims_reply(struct peers *self, uint64_t number, err error)
{
    LIST_FOREACH (node, &self->claims.waiting) {
        struct claim_served *kept = LIST_ENTRY(node, struct claim_served, served.node);
        if (kept->served.number != number)
            continue;
        if (error.code || kept->is_checked || !kept->served.exchange)
            finish(kept, error);
        else
            io_loop_timer_after(self->loop, &kept->timer, 0);
        return true;
    }
    return false;
}

void peer_claims_init(struct peers *self)
{
    served_list_init(&self->claims, SERVED_MAX);
    self->claims.number = NUMBERS_FROM;
}

void peer_claims_done(struct peers *self)
{
    LIST_FOREACH_SAFE (node, after, &self->claims.waiting) {
        uint64_t number = LIST_ENTRY(node, struct served, node)->number;
        claim_served_free((struct claim_served *)(void *)served_take(&self->claims, number));
    }
    served_list_done(&self->claims);
}
