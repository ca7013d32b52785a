/* Hashes by which members compare what they hold, either way:
 *
 *     peers_ask_hash ── GET /members/hashkv ──> member ── URL after URL ──> hash_answered, once
 *     GET /members/hashkv ──> hash_asked ─ … ─> peers_hash_reply ──> 200, 400
 *
 * Body and answer are JSON. A question has a connection of its own; both directions are bounded. */
#include "peer/peers_internal.h"

#include "base/check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PATH            "/members/hashkv"
#define PROGRESS_HEADER "X-Coracle-Progress" /* "INDEX REVISION" */
#define SERVED_MAX      16u
#define ASKED_MAX       (2u * MEMBERS_MAX)
#define BODY_BYTES_MAX  ((size_t)4 << 10)
#define JSON            "application/json"

/* A request for another member's hash. */
struct hash_question {
    struct list node;
    struct peer_hashes *hashes;
    uint64_t number;
    int64_t revision;
    char **urls;
    size_t url_count, url_at;
    struct peer_conn *conn;
    struct buf answer;
    struct peer_progress progress;
};

struct peer_hashes {
    struct peers *peers;
    struct list asked;
    unsigned asked_count;
    struct served_list served;
};

/* ---- To others -------------------------------------------------------------------------- */

static void question_free(struct hash_question *self)
{
    self->hashes->asked_count--;
    list_remove(&self->node);
    peer_conn_close(TAKE(self->conn));
    for (size_t i = 0; i < self->url_count; i++)
        free(self->urls[i]);
    free(self->urls);
    buf_done(&self->answer);
    free(self);
}

static void question_end(struct hash_question *self, err error, const struct peer_hash *hash)
{
    struct peers *peers = self->hashes->peers;
    uint64_t number = self->number;
    question_free(self);
    peers->handler.hash_answered(peers->ctx, number, error, hash);
}

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct hash_question *self = ctx;
    struct peers *peers = self->hashes->peers;
    struct http_header headers[REQUEST_HEADERS_MAX];
    char body[48];
    int n = snprintf(body, sizeof(body), "{\"revision\":%" PRId64 "}", self->revision);
    buf_clear(&self->answer);
    err e = peer_conn_fetch(conn, &(struct http_fetch_start){.method = BYTES_LIT("GET"),
                                                             .target = BYTES_LIT(PATH),
                                                             .headers = headers,
                                                             .header_count = peer_request_headers(
                                                                 peers, NULL, JSON, headers),
                                                             .body = bytes_of(body, (size_t)n),
                                                             .timeout_ms = peers->read_timeout_ms});
    CHECK(err_ok(e)); /* it has just been opened */
}

static void on_response(void *ctx, struct peer_conn *conn, unsigned status)
{
    struct hash_question *self = ctx;
    struct bytes text = peer_conn_header(conn, PROGRESS_HEADER);
    const uint8_t *space = text.len ? memchr(text.data, ' ', text.len) : NULL;
    size_t before = space ? (size_t)(space - text.data) : 0;
    uint64_t revision = space ? peer_index_parse(bytes_skip(text, before + 1)) : 0;
    self->progress = (struct peer_progress){0};
    if (revision && revision <= INT64_MAX)
        self->progress = (struct peer_progress){peer_index_parse(bytes_of(text.data, before)),
                                                (int64_t)revision};
}

static void on_body(void *ctx, struct peer_conn *conn, struct bytes piece)
{
    struct hash_question *self = ctx;
    if (self->conn == conn && !err_ok(buf_append(&self->answer, piece)))
        buf_clear(&self->answer); /* too long for an answer: what is left of it does not parse */
}

static bool contains(struct bytes text, struct bytes part)
{
    return text.len >= part.len && memmem(text.data, text.len, part.data, part.len);
}

static err read_answer(const struct hash_question *self, unsigned status,
                       struct peer_hash *ret_hash)
{
    struct bytes text = buf_bytes(&self->answer);
    if (status == 200)
        return peer_hash_parse(text, ret_hash);
    if (status != 400)
        return ERR_REFUSED;
    if (contains(text, bytes_str(err_text(ERR_CORRUPT))))
        return ERR_CORRUPT;
    if (contains(text, BYTES_LIT("has been compacted")))
        return ERR_COMPACTED;
    return contains(text, BYTES_LIT("future revision")) ? ERR_FUTURE_REV : ERR_REFUSED;
}

static void ask_next(struct hash_question *self);

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct hash_question *self = ctx;
    struct peer_hash hash = {0};
    if (self->conn != conn || !err_ok(result))
        return; /* closed comes next */
    err e = read_answer(self, peer_conn_status(conn), &hash);
    hash.progress = self->progress;
    question_end(self, e, &hash);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct hash_question *self = ctx;
    (void)why;
    if (self->conn != conn)
        return;
    self->conn = NULL;
    self->url_at++;
    ask_next(self);
}

static const struct peer_conn_owner owner = {.opened = on_opened,
                                             .response = on_response,
                                             .body = on_body,
                                             .fetched = on_fetched,
                                             .closed = on_closed};

/* May end the question. */
static void ask_next(struct hash_question *self)
{
    struct peers *peers = self->hashes->peers;
    for (; self->url_at < self->url_count; self->url_at++) {
        struct peer_url url;
        if (!err_ok(peer_url_init(&url, self->urls[self->url_at])))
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
    question_end(self, ERR_UNREACHABLE, &(struct peer_hash){0});
}

void peers_ask_hash(struct peers *self, const struct member *member, int64_t revision,
                    uint64_t number)
{
    struct peer_hashes *hashes = self->hashes;
    if (hashes->asked_count == ASKED_MAX) {
        self->handler.hash_answered(self->ctx, number, ERR_LIMIT, &(struct peer_hash){0});
        return;
    }
    struct hash_question *question = calloc(1, sizeof(*question));
    CHECK(question);
    question->hashes = hashes;
    question->number = number;
    question->revision = revision;
    question->url_count = member->peer_urls.count;
    question->urls = calloc(question->url_count + 1, sizeof(question->urls[0]));
    CHECK(question->urls);
    for (size_t i = 0; i < question->url_count; i++) {
        question->urls[i] = strdup(member->peer_urls.items[i]);
        CHECK(question->urls[i]);
    }
    buf_init(&question->answer, ANSWER_BYTES_MAX);
    list_push(&hashes->asked, &question->node);
    hashes->asked_count++;
    ask_next(question);
}

/* ---- From others ------------------------------------------------------------------------ */

bool peer_hashes_serve(struct peers *self, struct http_exchange *exchange, struct bytes path,
                       struct bytes body)
{
    struct peer_hashes *hashes = self->hashes;
    int64_t revision = 0;
    if (!bytes_equal(path, BYTES_LIT(PATH)))
        return false;
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("GET")))
        peer_serve_method_not_allowed(exchange, "GET");
    else if (peer_request_is_foreign(self, exchange))
        peer_serve_text(self, exchange, 412, "cluster ID mismatch");
    else if (body.len > BODY_BYTES_MAX || !err_ok(peer_hash_request_parse(body, &revision)))
        peer_serve_text(self, exchange, 400, "error unmarshalling request");
    else if (served_list_is_full(&hashes->served))
        peer_serve_text(self, exchange, 500, "too many requests");
    else {
        struct served *served = calloc(1, sizeof(*served));
        CHECK(served);
        served_keep(&hashes->served, served, exchange);
        self->handler.hash_asked(self->ctx, served->number, revision);
    }
    return true;
}

static void put_field(struct buf *out, const char *name, int64_t value)
{
    if (value == 0)
        return;
    err e = buf_printf(out, ",\"%s\":%" PRId64, name, value);
    CHECK(err_ok(e));
}

static void put_hash(struct buf *page, const struct peer_hash *hash)
{
    err e = buf_printf(page, "{\"header\":{\"revision\":%" PRId64 "}", hash->revision);
    CHECK(err_ok(e));
    put_field(page, "hash", hash->hash);
    put_field(page, "compact_revision", hash->compact_revision);
    put_field(page, "hash_revision", hash->hash_revision);
    e = buf_append(page, BYTES_LIT("}"));
    CHECK(err_ok(e));
}

/* Strips "etcdserver: ", which only the errors sent to clients carry. */
static const char *store_text(err error)
{
    const char *text = err_text(error);
    size_t prefix = strlen("etcdserver: ");
    return strncmp(text, "etcdserver: ", prefix) == 0 ? text + prefix : text;
}

static void serve_hash(struct peers *self, struct http_exchange *exchange, err error,
                       const struct peer_hash *hash)
{
    AUTO(buf_done) struct buf page = {0};
    char progress[48];
    (void)snprintf(progress, sizeof(progress), "%" PRIu64 " %" PRId64, hash->progress.index,
                   hash->progress.revision);
    if (err_ok(error))
        put_hash(&page, hash);
    else
        CHECK(err_ok(buf_printf(&page, "%s\n", store_text(error))));
    peer_serve_body_with(self, exchange, err_ok(error) ? 200 : 400,
                         err_ok(error) ? JSON : TEXT_PLAIN, buf_bytes(&page),
                         (struct http_header){BYTES_LIT(PROGRESS_HEADER), bytes_str(progress)});
}

void peers_hash_reply(struct peers *self, uint64_t number, err error, const struct peer_hash *hash)
{
    struct served *served = served_take(&self->hashes->served, number);
    if (!served)
        return;
    if (served->exchange)
        serve_hash(self, served->exchange, error, hash);
    free(served);
}

/* ---- Life ------------------------------------------------------------------------------- */

struct peer_hashes *peer_hashes_new(struct peers *peers)
{
    struct peer_hashes *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->peers = peers;
    list_init(&self->asked);
    served_list_init(&self->served, SERVED_MAX);
    return self;
}

void peer_hashes_free(struct peer_hashes *self)
{
    struct list *node;
    while ((node = list_pop(&self->asked)))
        question_free(LIST_ENTRY(node, struct hash_question, node));
    served_list_done(&self->served);
    free(self);
}
