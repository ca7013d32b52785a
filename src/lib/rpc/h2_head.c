/* Turns a request's header block into a call, or refuses it before the handler sees it.
 *
 * nghttp2's own validation is off (no_http_messaging), because it rejects calls that etcd
 * serves. */
#include "rpc/conn_internal.h"

#include <strings.h>

static enum head_field head_field_of(struct bytes name)
{
    /* Comparisons with literals are compiled inline. A table would cost a call for each. */
#define KNOWN(text, field)                  \
    if (bytes_equal(name, BYTES_LIT(text))) \
    return field
    KNOWN(":path", HEAD_PATH);
    KNOWN("token", HEAD_TOKEN);
    KNOWN(":method", HEAD_METHOD);
    KNOWN("hasleader", HEAD_HASLEADER);
    KNOWN(":authority", HEAD_AUTHORITY);
    KNOWN("user-agent", HEAD_USER_AGENT);
    KNOWN("traceparent", HEAD_TRACEPARENT);
    KNOWN("content-type", HEAD_CONTENT_TYPE);
    KNOWN("grpc-timeout", HEAD_TIMEOUT);
    KNOWN("authorization", HEAD_AUTHORIZATION);
    KNOWN("grpc-encoding", HEAD_ENCODING);
    KNOWN("client-api-version", HEAD_CLIENT_API_VERSION);
    KNOWN("grpcgateway-accept", HEAD_GATEWAY_ACCEPT);
#undef KNOWN
    return HEAD_OTHER;
}

static void call_keep_field(struct rpc_call *call, nghttp2_rcbuf *name, nghttp2_rcbuf *value)
{
    struct rpc_pool *pool = call->conn->pool;
    if (call->field_count == pool->limits.headers_max) {
        call->head_too_long = true;
        return;
    }
    if (call->field_count == call->field_cap) {
        call->field_cap = call->field_cap ? call->field_cap * 2 : 16;
        call->fields = pool_realloc(pool, call->fields, call->field_cap * sizeof(struct h2_field));
    }
    nghttp2_rcbuf_incref(name);
    nghttp2_rcbuf_incref(value);
    call->fields[call->field_count++] = (struct h2_field){name, value};
    call->stream.head_bytes += rcbuf_bytes(name).len + rcbuf_bytes(value).len;
}

static bool is_connection_specific(struct bytes name)
{
    return bytes_equal(name, BYTES_LIT("connection")) ||
           bytes_equal(name, BYTES_LIT("keep-alive")) ||
           bytes_equal(name, BYTES_LIT("proxy-connection")) ||
           bytes_equal(name, BYTES_LIT("transfer-encoding")) ||
           bytes_equal(name, BYTES_LIT("upgrade"));
}

/* Passes over printable ASCII eight bytes at a time, where nghttp2 would look up each byte. */
static bool is_valid_value(struct bytes value)
{
    const uint64_t ones = UINT64_MAX / 0xff;
    for (; value.len >= 8; value = bytes_skip(value, 8)) {
        uint64_t word = bytes_get_le64(value.data);
        if (((word - ones * ' ') | (word + ones)) & ones * 0x80)
            break;
    }
    return nghttp2_check_header_value(value.data, value.len);
}

/* Checks a field by RFC 9113 (8.2, 8.3), with two exceptions: blanks around values are allowed, and
 * :authority may be any text, because etcdctl 3.4 sends "http://host:port". Returns false if the
 * field is to be ignored or makes the head malformed. */
static bool check_field(struct rpc_call *call, enum head_field field, struct bytes name,
                        struct bytes value)
{
    bool pseudo = name.len > 0 && name.data[0] == ':';
    bool valid = is_valid_value(value);
    if (pseudo) {
        bool known = field != HEAD_OTHER || bytes_equal(name, BYTES_LIT(":scheme"));
        call->head_malformed |= !known || !valid || call->head_regular ||
                                (field != HEAD_OTHER && call->head[field] != NULL);
        return !call->head_malformed;
    }
    call->head_regular = true;
    if (field != HEAD_OTHER) /* a name from our own table needs no check */
        return valid;
    bool is_token = nghttp2_check_header_name(name.data, name.len); /* false for capitals too */
    for (size_t i = 0; !is_token && i < name.len; i++)
        call->head_malformed |= name.data[i] >= 'A' && name.data[i] <= 'Z';
    call->head_malformed |= is_connection_specific(name);
    if (bytes_equal(name, BYTES_LIT("te")))
        call->head_malformed |=
            value.len != 8 || strncasecmp((const char *)value.data, "trailers", 8) != 0;
    return !call->head_malformed && valid && is_token;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t flags, void *user_data)
{
    struct h2_server *self = user_data;
    struct rpc_call *call = self->heading;
    if (!call || call->stream.id != frame->hd.stream_id || call->head_too_long ||
        call->head_malformed)
        return 0;
    struct bytes key = rcbuf_bytes(name), text = rcbuf_bytes(value);
    enum head_field field = head_field_of(key);
    if (!check_field(call, field, key, text))
        return 0;
    call->head_list_bytes += key.len + text.len + 32;
    if (call->head_list_bytes > self->conn->pool->limits.header_list_bytes_max) {
        call->head_too_long = true;
        return 0;
    }
    if (field != HEAD_OTHER && !call->head[field]) {
        nghttp2_rcbuf_incref(value);
        call->head[field] = value;
        call->stream.head_bytes += text.len;
    }
    if (self->conn->transport == RPC_TLS_HTTP2)
        call_keep_field(call, name, value);
    return 0;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2_server *self = user_data;
    struct rpc_conn *conn = self->conn;
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    const struct rpc_limits *limits = &conn->pool->limits;
    self->heading_since_ms = pool_now_ms(conn->pool);
    uint32_t most = limits->streams_announced < limits->streams_max ? limits->streams_announced
                                                                    : limits->streams_max;
    /* A stream after the final GOAWAY must not run, because the client will send it again. */
    if (conn->open_count >= most || h2_window_crowded(&self->link) || conn->closing ||
        self->goaway_final) {
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                         NGHTTP2_REFUSED_STREAM) == 0
                   ? 0
                   : NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    struct rpc_call *call = POOL_NEW(conn->pool, struct rpc_call);
    h2_stream_init(&call->stream, &self->link, frame->hd.stream_id);
    call->kind = H2_CALL;
    call->conn = conn;
    call->deadline_ms = UINT64_MAX;
    pool_timer_init(&call->deadline, NULL);
    list_init(&call->held);
    call->stream.awaits_message = true;
    h2_stream_count_arriving(&call->stream);
    conn->open_count++;
    self->heading = call;
    (void)nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, &call->stream);
    return 0;
}

void h2_head_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
}
