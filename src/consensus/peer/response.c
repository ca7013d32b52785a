/* Writes responses to other members' requests, with the headers that etcd expects. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/release.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <stdio.h>

#define HEADERS_OWN_MAX 13

static void respond(struct peers *self, struct http_exchange *exchange, unsigned status,
                    const char *content_type, struct bytes body, bool is_error,
                    const struct http_header *more)
{
    struct http_header headers[HEADERS_OWN_MAX];
    size_t n = 0;
    if (more)
        headers[n++] = *more;
    headers[n++] =
        (struct http_header){BYTES_LIT("X-Etcd-Cluster-ID"), bytes_str(self->cluster_text)};
    headers[n++] =
        (struct http_header){BYTES_LIT("X-Server-Version"), bytes_str(self->server_version_text)};
    headers[n++] = (struct http_header){BYTES_LIT(ORIGIN_HEADER), bytes_str(self->origin_text)};
    headers[n++] = (struct http_header){BYTES_LIT(SNAPSHOT_HEADER), BYTES_LIT(SNAPSHOT_STREAM)};
    if (status != 410) /* a removed member must believe it, also after a forcing */
        headers[n++] = peer_history_header(self);
    char report[AUTH_REPORT_TEXT_BYTES];
    if (bytes_equal(http_exchange_target(exchange), BYTES_LIT("/version")))
        headers[n++] =
            (struct http_header){BYTES_LIT(AUTH_REPORT_HEADER),
                                 auth_report_write(self->handler.view(self->ctx), report)};
    if (bytes_equal(http_exchange_target(exchange), BYTES_LIT("/members")))
        headers[n++] = (struct http_header){BYTES_LIT(TOKEN_HEADER), bytes_str(self->token_text)};
    char learners[LEARNER_REPORT_TEXT_BYTES];
    if (bytes_equal(http_exchange_target(exchange), BYTES_LIT("/raft/probing")) ||
        bytes_equal(http_exchange_target(exchange), BYTES_LIT("/members")))
        headers[n++] = (struct http_header){
            BYTES_LIT(LEARNER_REPORT_HEADER),
            learner_report_write(&self->handler.view(self->ctx)->learners, learners)};
    if (bytes_equal(http_exchange_target(exchange), BYTES_LIT("/raft/probing"))) {
        const struct replica_view *view = self->handler.view(self->ctx);
        headers[n++] = (struct http_header){BYTES_LIT(CONDITION_HEADER),
                                            bytes_str(troubles_condition(view->troubles))};
        headers[n++] = (struct http_header){BYTES_LIT(MEMBER_HEADER), bytes_str(self->id_text)};
        headers[n++] = (struct http_header){BYTES_LIT(FILES_HEADER), fitness_files_text(view)};
        headers[n++] =
            (struct http_header){BYTES_LIT(RELEASE_HEADER), bytes_str(release_version())};
    }
    if (content_type)
        headers[n++] = (struct http_header){BYTES_LIT("Content-Type"), bytes_str(content_type)};
    if (is_error)
        headers[n++] =
            (struct http_header){BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")};
    http_response_begin(exchange, status, headers, n, body.len);
    if (body.len)
        http_response_body(exchange, body);
    http_response_end(exchange);
}

void peer_serve_body(struct peers *self, struct http_exchange *exchange, unsigned status,
                     const char *content_type, struct bytes body)
{
    respond(self, exchange, status, content_type, body, false, NULL);
}

void peer_serve_body_with(struct peers *self, struct http_exchange *exchange, unsigned status,
                          const char *content_type, struct bytes body, struct http_header header)
{
    respond(self, exchange, status, content_type, body, status >= 400, &header);
}

void peer_serve_body_at(struct peers *self, struct http_exchange *exchange, uint64_t index,
                        const char *content_type, struct bytes body)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, index);
    const struct http_header header = {BYTES_LIT("X-Raft-Index"), bytes_str(text)};
    respond(self, exchange, 200, content_type, body, false, index ? &header : NULL);
}

void peer_serve_text(struct peers *self, struct http_exchange *exchange, unsigned status,
                     const char *text)
{
    char line[256];
    int n = snprintf(line, sizeof(line), "%s\n", text);
    CHECK(n > 0 && (size_t)n < sizeof(line));
    respond(self, exchange, status, TEXT_PLAIN, bytes_of(line, (size_t)n), true, NULL);
}

void peer_serve_method_not_allowed(struct http_exchange *exchange, const char *allow)
{
    const struct http_header headers[] = {
        {BYTES_LIT("Allow"), bytes_str(allow)},
        {BYTES_LIT("Content-Type"), BYTES_LIT(TEXT_PLAIN)},
        {BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")}};
    static const char text[] = "Method Not Allowed\n";
    http_response_begin(exchange, 405, headers, 3, sizeof(text) - 1);
    http_response_body(exchange, bytes_of(text, sizeof(text) - 1));
    http_response_end(exchange);
}

/* A forcing begins a new history, whose ID is drawn only once the member leads. A member that was
 * removed in the ordinary way has our history, and etcd tells none. */
static bool is_forced_out(struct peers *self, const struct http_exchange *exchange)
{
    struct history theirs;
    if (!self->handler.history ||
        history_parse(http_exchange_header(exchange, HISTORY_HEADER), &theirs).code)
        return false;
    const struct history *ours = self->handler.history(self->ctx);
    return histories_differ(ours, &theirs) || (ours->is_forced && (!ours->id || !theirs.id));
}

#define REMOVED_TEXT "cannot process message from removed member"

void peer_serve_removed(struct peers *self, struct http_exchange *exchange)
{
    AUTO(buf_done) struct buf body = {0};
    const char *text = is_forced_out(self, exchange) ? REMOVED_TEXT FORCED_OUT_TEXT : REMOVED_TEXT;
    CHECK(err_ok(json_write_pair("message", text, WIRE_JSON_GO, &body)));
    respond(self, exchange, 403, "application/json", buf_bytes(&body), true, NULL);
}

void peer_serve_gone(struct peers *self, struct http_exchange *exchange)
{
    peer_serve_text(self, exchange, 410,
                    is_forced_out(self, exchange) ? "removed member" FORCED_OUT_TEXT
                                                  : "removed member");
}

bool peer_serve_admits(struct peers *self, struct http_exchange *exchange, const char *method)
{
    if (!bytes_equal(http_exchange_method(exchange), bytes_str(method))) {
        peer_serve_method_not_allowed(exchange, method);
        return false;
    }
    const char *refusal = peer_request_incompatible(self, exchange);
    if (refusal)
        peer_serve_text(self, exchange, 412, refusal);
    return !refusal;
}
