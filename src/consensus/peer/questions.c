/* Questions that a member puts to this one, or this one to the leader, beside leases:
 *
 *     peers_ask_promotions ── POST /members/promote/ID ──> leader
 *                               └─ answer ─> promotion_answered, in the next input stage
 *     POST /members/promote/ID ──> promotion_asked ─┐
 *     GET /downgrade/enabled ────> read_asked ──────┴─ … ─> peers_question_reply ──> 200, 404, …
 *
 * They are rare: each has a connection of its own, and what is beyond the bounds fails at once. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ASKED_MAX       16u
#define SERVED_MAX      256u
#define PATH_BYTES      64
#define PROMOTE_PATH    "/members/promote/"
#define SERVER_FAILED   "{\"message\":\"Internal Server Error\"}"
#define NOT_LEARNER     "can only promote a learner member"
#define NOT_READY       NOT_LEARNER " which is in sync with leader"
#define IS_REPLICA      NOT_LEARNER " which is not a read replica"
#define NO_MEMBER       "ID not found"
#define MEMBERSHIP_TEXT "membership: "

/* A question for the leader. */
struct asked {
    struct list node; /* peer_questions.asked, then .finished */
    struct peer_questions *questions;
    struct replica_promote_forward what;
    struct peer_request request;
    size_t url_at; /* among the leader's */
    err error;
};

/* A question from another member. */
struct question_served {
    struct served served; /* first */
    bool is_promotion;    /* else: is a downgrade under way */
};

struct peer_questions {
    struct peers *peers;
    struct list asked;
    unsigned asked_count;
    struct list finished; /* for the next input stage */
    struct served_list served;
};

/* ---- To the leader ---------------------------------------------------------------------- */

static void asked_free(struct asked *self)
{
    list_remove(&self->node);
    peer_request_done(&self->request);
    free(self);
}

static void finish(struct asked *self, err error)
{
    struct peer_questions *questions = self->questions;
    self->error = error;
    list_remove(&self->node);
    questions->asked_count--;
    list_push(&questions->finished, &self->node);
    peers_reports_later(questions->peers);
}

static err read_answer(unsigned status, struct bytes text)
{
    if (status == 200)
        return OK;
    if (status == 404 && peer_text_holds(text, NO_MEMBER))
        return ERR_MEMBER_NOT_FOUND;
    if (status == 412 && peer_text_holds(text, NOT_READY))
        return ERR_LEARNER_NOT_READY;
    if (status == 412 && peer_text_holds(text, IS_REPLICA))
        return ERR_LEARNER_IS_REPLICA;
    if (status == 412 && peer_text_holds(text, NOT_LEARNER))
        return ERR_MEMBER_NOT_LEARNER;
    return ERR_REFUSED;
}

static void answered(void *ctx, err error, const struct peer_conn *answer)
{
    struct asked *self = ctx;
    struct peer *leader = peers_find(self->questions->peers, self->what.leader_id);
    if (err_ok(error) && leader && !peer_is_answering(leader, answer))
        error = ERR_UNREACHABLE;
    if (err_ok(error))
        error = read_answer(peer_conn_status(answer), peer_conn_body(answer));
    else if (leader)
        peer_url_failed(leader, self->url_at);
    finish(self, error);
}

/* Only one URL is asked, because a request that got no answer may have had its effect. */
static void ask(struct asked *self, const struct peer *leader, struct bytes token)
{
    struct peers *peers = self->questions->peers;
    struct http_header headers[REQUEST_HEADERS_MAX + 1];
    size_t count = peer_request_headers(peers, NULL, NULL, headers);
    if (token.len)
        headers[count++] = (struct http_header){BYTES_LIT("Authorization"), token};
    char path[PATH_BYTES];
    snprintf(path, sizeof(path), PROMOTE_PATH "%" PRIu64, self->what.member_id);
    self->url_at = leader->url_at;
    const char *url = leader->urls[self->url_at].text;
    const struct peer_request_config request = {
        .urls = &url,
        .url_count = 1,
        .http = {.method = BYTES_LIT("POST"),
                 .target = bytes_str(path),
                 .headers = headers,
                 .header_count = count,
                 .timeout_ms = peers->dial_timeout_ms + peers->read_timeout_ms},
        .done = answered,
        .ctx = self};
    peers_request(peers, &self->request, request);
}

void peers_ask_promotions(struct peers *self, const struct replica_promote_forward *asks,
                          size_t count)
{
    struct peer_questions *questions = self->questions;
    for (size_t i = 0; i < count; i++) {
        struct asked *asked = calloc(1, sizeof(*asked));
        CHECK(asked);
        asked->questions = questions;
        asked->what = asks[i];
        list_push(&questions->asked, &asked->node);
        questions->asked_count++;
        struct peer *peer = peers_find(self, asks[i].leader_id);
        if (peer && peer->url_count && !self->shut_down && questions->asked_count <= ASKED_MAX)
            ask(asked, peer, asks[i].auth_token);
        else
            finish(asked, ERR_UNREACHABLE);
    }
}

void peer_questions_deliver(struct peer_questions *self)
{
    struct list *node;
    while ((node = list_pop(&self->finished))) {
        struct asked *asked = LIST_ENTRY(node, struct asked, node);
        self->peers->handler.promotion_answered(self->peers->ctx, asked->what.ask, asked->error);
        asked_free(asked);
    }
}

void peer_questions_close_outdated(struct peer_questions *self, const struct peer *peer)
{
    LIST_FOREACH_SAFE (node, after, &self->asked) {
        struct asked *asked = LIST_ENTRY(node, struct asked, node);
        if (asked->what.leader_id != peer->id || !peer_conn_is_outdated(peer, asked->request.conn))
            continue;
        peer_request_done(&asked->request);
        finish(asked, ERR_UNREACHABLE);
    }
}

/* ---- From others ------------------------------------------------------------------------ */

/* Keeps the request for a later answer and returns its number. Refuses and returns 0 if full. */
static uint64_t keep(struct peers *self, struct http_exchange *exchange, bool is_promotion)
{
    struct peer_questions *questions = self->questions;
    if (served_list_is_full(&questions->served)) {
        peer_serve_text(self, exchange, 500, "too many requests");
        return 0;
    }
    struct question_served *kept = calloc(1, sizeof(*kept));
    CHECK(kept);
    kept->is_promotion = is_promotion;
    served_keep(&questions->served, &kept->served, exchange);
    return kept->served.number;
}

static void serve_promotion(struct peers *self, const struct peer_conn *conn,
                            struct http_exchange *exchange, struct bytes rest)
{
    uint64_t id;
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("POST"))) {
        peer_serve_method_not_allowed(exchange, "POST");
        return;
    }
    if (!number_from_bytes(rest, 10, UINT64_MAX, &id)) {
        char text[160];
        int len = rest.len < 64 ? (int)rest.len : 64;
        snprintf(text, sizeof(text), "member %.*s not found in cluster", len,
                 (const char *)rest.data);
        peer_serve_text(self, exchange, 404, text);
        return;
    }
    uint64_t from = 0;
    (void)id_parse(http_exchange_header(exchange, "X-Server-From"), &from);
    uint64_t number = keep(self, exchange, true);
    if (number)
        self->handler.promotion_asked(self->ctx, number, id,
                                      http_exchange_header(exchange, "authorization"),
                                      from == id && peer_conn_is_certified(conn));
}

static void serve_downgrade(struct peers *self, struct http_exchange *exchange)
{
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("GET"))) {
        peer_serve_method_not_allowed(exchange, "GET");
        return;
    }
    uint64_t number = keep(self, exchange, false);
    if (number)
        self->handler.read_asked(self->ctx, number);
}

bool peer_questions_serve(struct peers *self, const struct peer_conn *conn,
                          struct http_exchange *exchange, struct bytes path)
{
    struct bytes promote = BYTES_LIT(PROMOTE_PATH);
    if (bytes_has_prefix(path, promote))
        serve_promotion(self, conn, exchange, bytes_skip(path, promote.len));
    else if (bytes_equal(path, BYTES_LIT("/downgrade/enabled")))
        serve_downgrade(self, exchange);
    else
        return false;
    return true;
}

static void answer_promotion(struct peers *self, struct http_exchange *exchange, err error)
{
    if (err_ok(error))
        peer_serve_members(self, exchange);
    else if (err_is(error, ERR_MEMBER_NOT_FOUND))
        peer_serve_text(self, exchange, 404, MEMBERSHIP_TEXT NO_MEMBER);
    else if (err_is(error, ERR_MEMBER_NOT_LEARNER))
        peer_serve_text(self, exchange, 412, MEMBERSHIP_TEXT NOT_LEARNER);
    else if (err_is(error, ERR_LEARNER_IS_REPLICA)) /* etcd reads the text above in this one */
        peer_serve_text(self, exchange, 412, MEMBERSHIP_TEXT IS_REPLICA);
    else if (err_is(error, ERR_LEARNER_NOT_READY))
        peer_serve_text(self, exchange, 412, err_text(error));
    else
        peer_serve_body(self, exchange, 500, "application/json", BYTES_LIT(SERVER_FAILED));
}

static void answer_downgrade(struct peers *self, struct http_exchange *exchange, err error)
{
    char text[160];
    /* A joining etcd that hears "true" insists on a cluster version above its own. Once the version
     * is the target, "true" would lock out the very members that the downgrade is for. */
    const struct membership *members = self->handler.view(self->ctx)->members;
    bool enabled = members->downgrade_to.major &&
                   cluster_version_compare(members->version, members->downgrade_to) != 0;
    if (err_ok(error)) {
        peer_serve_body(self, exchange, 200, "text/plain",
                        enabled ? BYTES_LIT("true") : BYTES_LIT("false"));
        return;
    }
    snprintf(text, sizeof(text), "failed linearized read: %s", err_text(error));
    peer_serve_text(self, exchange, 500, text);
}

void peers_question_reply(struct peers *self, uint64_t number, err error)
{
    if (peer_claims_reply(self, number, error))
        return;
    struct served *served = served_take(&self->questions->served, number);
    if (!served)
        return;
    const struct question_served *kept = (const void *)served;
    if (served->exchange && kept->is_promotion)
        answer_promotion(self, served->exchange, error);
    else if (served->exchange)
        answer_downgrade(self, served->exchange, error);
    free(served);
}

/* ---- Life ------------------------------------------------------------------------------- */

struct peer_questions *peer_questions_new(struct peers *peers)
{
    struct peer_questions *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->peers = peers;
    list_init(&self->asked);
    list_init(&self->finished);
    served_list_init(&self->served, SERVED_MAX);
    return self;
}

void peer_questions_free(struct peer_questions *self)
{
    struct list *lists[] = {&self->asked, &self->finished};
    for (size_t i = 0; i < 2; i++) {
        LIST_FOREACH_SAFE (node, after, lists[i])
            asked_free(LIST_ENTRY(node, struct asked, node));
    }
    served_list_done(&self->served);
    free(self);
}
