#include "status/reply.h"

#include "base/array.h"
#include "base/check.h"

#include <stdatomic.h>

#define REPLY_BYTES_MAX ((size_t)4 << 20)

/* The page shows bytes that users chose, and holds a token. So it may load nothing from elsewhere,
 * run no inline script or style, assign no HTML, and appear in no frame. */
#define SECURITY_POLICY                                                                            \
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                                \
    "require-trusted-types-for 'script'; trusted-types 'none'"

void status_reply_send(struct request *request, unsigned status, const char *header,
                       const char *value, struct bytes body)
{
    const struct http_header headers[] = {
        {bytes_str(header), bytes_str(value)},
        {BYTES_LIT("Content-Security-Policy"), BYTES_LIT(SECURITY_POLICY)},
        {BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")},
        {BYTES_LIT("Referrer-Policy"), BYTES_LIT("no-referrer")},
        {BYTES_LIT("Cache-Control"), BYTES_LIT("no-store")},
    };
    http_response_begin(request->exchange, status, headers, COUNT(headers), body.len);
    http_response_body(request->exchange, body);
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
}

static unsigned status_of(err e)
{
    if (err_is(e, ERR_USER_EMPTY) || err_is(e, ERR_INVALID_AUTH_TOKEN) ||
        err_is(e, ERR_AUTH_OLD_REVISION) || err_is(e, ERR_AUTH_STATE_INCOMPLETE))
        return 401;
    if (err_is(e, ERR_PERMISSION_DENIED) || err_is(e, ERR_USER_NOT_FOUND))
        return 403;
    if (err_is(e, ERR_SYNTAX) || err_is(e, ERR_COMPACTED) || err_is(e, ERR_FUTURE_REV))
        return 400;
    if (err_is(e, ERR_REQUEST_TOO_MANY_REQUESTS))
        return 429;
    return err_grpc_code(e) == GRPC_UNAVAILABLE ? 503 : 500;
}

void status_reply_fail(struct request *request, err e)
{
    unsigned status = status_of(e);
    const char *message = status == 401   ? "Sign in first"
                          : status == 503 ? "This member has not caught up with a majority"
                                          : err_text(e);
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = json_writer_of(&body);
    json_begin_object(&json, NULL);
    json_put_text(&json, "message", message);
    /* This tells a stranger no more than /metrics does, and explains why signing in will fail. */
    json_put_bool(&json, "has_leader", front_view(request->front)->leader_id != 0);
    json_end_object(&json);
    CHECK(err_ok(json_end_line(&json)));
    if (status == 401)
        status_reply_send(request, status, "WWW-Authenticate", "Bearer", buf_bytes(&body));
    else
        status_reply_send(request, status, "Content-Type", "application/json", buf_bytes(&body));
}

static err count_kept(struct status_reply *self)
{
    size_t growth = self->out.cap + self->cursor.cap + self->found.cap - self->kept_bytes;
    self->kept_bytes += growth;
    struct shared_bound *bound = &self->request->front->config.bounds->status;
    size_t all = atomic_fetch_add(&bound->used_bytes, growth) + growth;
    return all > bound->max_bytes ? ERR_REQUEST_TOO_MANY_REQUESTS : OK;
}

/* Idempotent. */
static void release(struct request *request)
{
    struct status_reply *self = request->data;
    buf_done(&self->out);
    buf_done(&self->cursor);
    buf_done(&self->found);
    atomic_fetch_sub(&request->front->config.bounds->status.used_bytes, self->kept_bytes);
    self->kept_bytes = 0;
}

static err identify(struct status_reply *self)
{
    const struct auth_view *auth = &self->view->auth;
    TRY(access_check(self->request, self->view, AUTH_RULE_USER, NULL));
    /* As for a range: the caller's JWT knows of a change that may have been a revocation. */
    return auth->enabled && self->caller->revision > auth->revision ? ERR_AUTH_OLD_REVISION : OK;
}

static bool run_slice(struct request *request)
{
    struct status_reply *self = request->data;
    self->view = front_view(request->front);
    self->more = false;
    err e = identify(self);
    if (err_ok(e))
        e = self->part(self);
    if (err_ok(e))
        e = self->json.failure;
    if (err_ok(e) && self->more)
        e = count_kept(self);
    if (e.code)
        request_fail(request, e);
    else if (self->more)
        return true;
    else
        status_reply_send(request, 200, "Content-Type", "application/json", buf_bytes(&self->out));
    release(request); /* now, because the request stays until its client has read the answer */
    return false;
}

void status_reply_start(struct request *request, status_part_fn *part)
{
    struct status_reply *self = ARENA_NEW(&request->arena, struct status_reply);
    self->request = request;
    self->caller = &request->access.caller;
    self->part = part;
    buf_init(&self->out, REPLY_BYTES_MAX);
    self->json = json_writer_of(&self->out);
    request->data = self;
    request->release = release;
    /* As a job, so that many requests in one read from a socket take turns with other clients. */
    front_add_job(request, run_slice);
}

bool status_reply_is_root(const struct status_reply *self)
{
    return err_ok(auth_decide(&self->view->auth, self->caller, AUTH_RULE_ROOT, NULL));
}

void status_put_key(struct json_writer *json, struct bytes key)
{
    bool is_cut = key.len >= STATUS_KEY_BYTES_MAX;
    json_put_base64(json, "key", is_cut ? bytes_of(key.data, STATUS_KEY_BYTES_MAX) : key);
    json_put_bool(json, "cut", is_cut);
}
