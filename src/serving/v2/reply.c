#include "v2/reply.h"

#include "state/ids.h"
#include "wire/json_writer.h"

void v2_reply(struct request *request, unsigned status, const char *type, struct bytes body)
{
    char id[ID_TEXT_MAX];
    struct http_header headers[] = {
        {BYTES_LIT("X-Etcd-Cluster-ID"), bytes_str(id_text(request->front->config.cluster_id, id))},
        {BYTES_LIT("Content-Type"), bytes_str(type)}};
    http_response_begin(request->exchange, status, headers, body.len ? 2 : 1, body.len);
    http_response_body(request->exchange, body);
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
}

void v2_reply_json(struct request *request, unsigned status, struct buf *body, err built)
{
    v2_reply(request, built.code ? 500 : status, "application/json", buf_bytes(body));
    buf_done(body);
}

void v2_reply_error(struct request *request, unsigned status, const char *text)
{
    struct buf body;
    buf_init(&body, (size_t)1 << 20);
    err e = json_write_pair("message", text, WIRE_JSON_GO, &body);
    v2_reply_json(request, status, &body, e);
}

void v2_reply_failure(struct request *request, err e)
{
    if (err_is(e, ERR_PERMISSION_DENIED))
        v2_reply_error(request, 401, "Insufficient credentials");
    else if (err_is(e, ERR_CORRUPT) || err_is(e, ERR_DECLINED))
        v2_reply_error(request, 500, err_text(e));
    else
        v2_reply_error(request, 500, "Internal Server Error");
}

bool v2_method_is(const struct request *request, const char *name)
{
    return bytes_equal(http_exchange_method(request->exchange), bytes_str(name));
}
