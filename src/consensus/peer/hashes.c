/* Hashes by which members compare what they hold, either way:
 *
 *     peers_ask_hash ── GET /members/hashkv ──> member ── URL after URL ──> hash_answered, once
 *     GET /members/hashkv ──> hash_asked ─ … ─> peers_hash_reply ──> 200, 400
 *
 * Body and answer are JSON. A question has a connection of its own; both directions are bounded. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/number.h"
#include "wire/json_writer.h"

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
    struct peer_request request;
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
    peer_request_done(&self->request);
    free(self);
}

static struct peer_progress read_progress(struct bytes text)
{
    uint64_t index, revision;
    if (!number_take(&text, 10, UINT64_MAX, &index) || !bytes_has_prefix(text, BYTES_LIT(" ")) ||
        !number_from_bytes(bytes_skip(text, 1), 10, INT64_MAX, &revision) || !revision)
        return (struct peer_progress){0};
    return (struct peer_progress){index, (int64_t)revision};
}

static err read_answer(unsigned status, struct bytes text, struct peer_hash *ret_hash)
{
    if (status == 200)
        return peer_hash_parse(text, ret_hash);
    if (status != 400)
        return ERR_REFUSED;
    if (peer_text_holds(text, err_text(ERR_CORRUPT)))
        return ERR_CORRUPT;
    if (peer_text_holds(text, "has been compacted"))
        return ERR_COMPACTED;
    return peer_text_holds(text, "future revision") ? ERR_FUTURE_REV : ERR_REFUSED;
}

static void answered(void *ctx, err error, const struct peer_conn *answer)
{
    struct hash_question *self = ctx;
    struct peers *peers = self->hashes->peers;
    uint64_t number = self->number;
    struct peer_hash hash = {0};
    if (err_ok(error)) {
        error = read_answer(peer_conn_status(answer), peer_conn_body(answer), &hash);
        hash.progress = read_progress(peer_conn_header(answer, PROGRESS_HEADER));
    } else {
        error = ERR_UNREACHABLE;
    }
    question_free(self);
    peers->handler.hash_answered(peers->ctx, number, error, &hash);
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
    list_push(&hashes->asked, &question->node);
    hashes->asked_count++;
    struct http_header headers[REQUEST_HEADERS_MAX];
    AUTO(buf_done) struct buf body = {0};
    peer_hash_request_write(revision, &body);
    const struct peer_request_config request = {
        .urls = member->peer_urls.items,
        .url_count = member->peer_urls.count,
        .http = {.method = BYTES_LIT("GET"),
                 .target = BYTES_LIT(PATH),
                 .headers = headers,
                 .header_count = peer_request_headers(self, NULL, JSON, headers),
                 .body = buf_bytes(&body),
                 .timeout_ms = self->read_timeout_ms},
        .done = answered,
        .ctx = question};
    peers_request(self, &question->request, request);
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

static void put_field(struct json_writer *json, const char *name, int64_t value)
{
    if (value)
        json_put_int(json, name, value);
}

static void put_hash(struct buf *page, const struct peer_hash *hash)
{
    struct json_writer json = json_writer_of(page);
    json_begin_object(&json, NULL);
    json_begin_object(&json, "header");
    json_put_int(&json, "revision", hash->revision);
    json_end_object(&json);
    put_field(&json, "hash", hash->hash);
    put_field(&json, "compact_revision", hash->compact_revision);
    put_field(&json, "hash_revision", hash->hash_revision);
    json_end_object(&json);
    CHECK(err_ok(json.failure));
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
