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
    struct peer_conn *conn; /* of the call back */
    size_t url_at;          /* the next one to call */
    struct io_timer timer;  /* the replica takes no event while its replies are handed out */
    bool is_judged;         /* the barrier has passed */
};

static void claim_served_free(struct claim_served *self)
{
    io_loop_timer_stop(self->peers->loop, &self->timer);
    peer_conn_close(self->conn);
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

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct claim_served *self = ctx;
    const char *path = arena_printf(&self->arena, CLAIM_PATH "/%" PRIx64, self->claim.number);
    err e = peer_conn_fetch(conn,
                            &(struct http_fetch_start){.method = BYTES_LIT("GET"),
                                                       .target = bytes_str(path),
                                                       .timeout_ms = self->peers->dial_timeout_ms});
    CHECK(err_ok(e)); /* it has just been opened */
}

static void call_next(struct claim_served *self);

static void on_response(void *ctx, struct peer_conn *conn, unsigned status)
{
    struct claim_served *self = ctx;
    uint64_t id = 0;
    (void)id_parse(peer_conn_header(conn, "X-Server-From"), &id).code;
    self->claim.is_called_back = status == 200 && id == self->claim.old_id;
    peer_conn_close(TAKE(self->conn));
    if (self->claim.is_called_back)
        self->peers->handler.read_asked(self->peers->ctx, self->served.number);
    else /* another process has the address, whatever answers at the member's other URLs */
        finish(self, ERR_MEMBER_ELSEWHERE);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct claim_served *self = ctx;
    self->conn = NULL;
    call_next(self);
}

static const struct peer_conn_owner owner = {
    .opened = on_opened, .response = on_response, .closed = on_closed};

static void call_next(struct claim_served *self)
{
    struct peers *peers = self->peers;
    struct peer_url url;
    while (self->url_at < self->claim.peer_urls.count && self->served.exchange) {
        if (!err_ok(peer_url_init(&url, self->claim.peer_urls.items[self->url_at++])))
            continue;
        self->conn = peer_conn_dial(
            &peers->net, &(struct peer_conn_dial){.url = &url,
                                                  .dial_timeout_ms = peers->dial_timeout_ms,
                                                  .read_timeout_ms = peers->read_timeout_ms,
                                                  .owner = &owner,
                                                  .ctx = self});
        peer_url_done(&url);
        return;
    }
    finish(self, ERR_MEMBER_ELSEWHERE);
}

/* ---- Requests and replies --------------------------------------------------------------- */

static void judge(void *ctx)
{
    struct claim_served *self = ctx;
    self->is_judged = true;
    self->peers->handler.replacement_asked(self->peers->ctx, self->served.number, &self->claim);
}

static void begin(struct peers *peers, const struct peer_conn *conn, struct http_exchange *exchange)
{
    struct claim_served *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->peers = peers;
    arena_init(&self->arena, 1024);
    io_timer_init(&self->timer, judge, self);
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
        call_next(self);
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
        if (error.code || kept->is_judged || !kept->served.exchange)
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
}
