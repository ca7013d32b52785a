/* What the v2 API says: nodes, events, errors, and the heads of its answers. */
#include "v2/v2_internal.h"

#include "base/number.h"
#include "base/time_text.h"
#include "base/units.h"
#include "state/ids.h"
#include "wire/json.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <stdckdint.h>
#include <time.h>

/* ── Events as they are stored ──────────────────────────────────────────────────────────────── */

struct bytes v2_event_encode(struct arena *arena, const struct v2_event *event)
{
    struct v2_node told = event->node;
    told.modified = 0; /* the change's own */
    struct bytes node = v2_node_encode(arena, &told);
    struct v2_node was = event->before;
    was.created = v2_node_created(&was);
    was.own_created = false;
    struct bytes before = event->has_before ? v2_node_encode(arena, &was) : BYTES_NONE;
    size_t size =
        wire_varint_field_size(V2_EVENT_FIELD_ACTION, event->action) +
        wire_bytes_field_size(V2_EVENT_FIELD_PATH, event->path.len) +
        wire_message_field_size(V2_EVENT_FIELD_NODE, node.len) +
        (event->has_before ? wire_message_field_size(V2_EVENT_FIELD_BEFORE, before.len) : 0) +
        wire_varint_field_size(V2_EVENT_FIELD_HAS_VALUE, event->has_value) +
        wire_varint_field_size(V2_EVENT_FIELD_REFRESH, event->refresh);
    uint8_t *bytes = arena_alloc_bytes(arena, size);
    uint8_t *at = wire_put_varint_field(bytes, V2_EVENT_FIELD_ACTION, event->action);
    at = wire_put_bytes_field(at, V2_EVENT_FIELD_PATH, event->path);
    at = wire_put_message_field(at, V2_EVENT_FIELD_NODE, node);
    if (event->has_before)
        at = wire_put_message_field(at, V2_EVENT_FIELD_BEFORE, before);
    at = wire_put_varint_field(at, V2_EVENT_FIELD_HAS_VALUE, event->has_value);
    (void)wire_put_varint_field(at, V2_EVENT_FIELD_REFRESH, event->refresh);
    return bytes_of(bytes, size);
}

static err event_field(struct v2_event *event, const struct wire_field *field)
{
    bool is_bytes = field->number >= V2_EVENT_FIELD_PATH && field->number <= V2_EVENT_FIELD_BEFORE;
    if (field->type != (is_bytes ? WIRE_BYTES : WIRE_VARINT))
        return ERR_SYNTAX;
    switch (field->number) {
    case V2_EVENT_FIELD_ACTION:
        if (field->value >= V2_ACTION_COUNT)
            return ERR_SYNTAX;
        event->action = (enum v2_action)field->value;
        return OK;
    case V2_EVENT_FIELD_PATH:
        event->path = field->bytes;
        return OK;
    case V2_EVENT_FIELD_NODE:
        return v2_node_decode(field->bytes, &event->node);
    case V2_EVENT_FIELD_BEFORE:
        event->has_before = true;
        return v2_node_decode(field->bytes, &event->before);
    case V2_EVENT_FIELD_HAS_VALUE:
        event->has_value = field->value != 0;
        return OK;
    case V2_EVENT_FIELD_REFRESH:
        event->refresh = field->value != 0;
        return OK;
    default:
        return ERR_SYNTAX;
    }
}

err v2_event_decode(struct bytes stored, int64_t index, struct v2_event *ret_event)
{
    struct v2_event event = {.action = V2_GET};
    struct wire_field_iter iter = wire_field_iter_of(stored);
    struct wire_field field;
    while (wire_field_iter_next(&iter, &field))
        TRY(event_field(&event, &field));
    TRY(wire_field_iter_end(&iter));
    if (event.path.len == 0 || event.path.data[0] != '/')
        return ERR_SYNTAX;
    event.node.modified = index;
    *ret_event = event;
    return OK;
}

/* ── JSON ───────────────────────────────────────────────────────────────────────────────────── */

/* Room for all of a node but its path and value, so that its buffer seldom grows. */
#define NODE_BYTES 192

/* A long list goes out in pieces, so the buffer may be empty in the midst of an object. */
static bool is_first_field(const struct buf *out)
{
    return out->len && out->data[out->len - 1] == '{';
}

/* Begins a field of the open object. */
static err put_name(struct buf *out, struct bytes quoted)
{
    if (!is_first_field(out))
        TRY(buf_append(out, BYTES_LIT(",")));
    return buf_append(out, quoted);
}

err v2_put_number(struct buf *out, const char *name, int64_t number)
{
    struct bytes text = bytes_str(name);
    TRY(buf_reserve(out, text.len + sizeof(",\"\":-") + NUMBER_DECIMALS_MAX));
    char *at = (char *)out->data + out->len;
    if (!is_first_field(out))
        *at++ = ',';
    *at++ = '"';
    at = mempcpy(at, text.data, text.len);
    *at++ = '"';
    *at++ = ':';
    out->len = (size_t)(number_put_signed(at, number) - (char *)out->data);
    return OK;
}

/* Rounded up; negative for an expired node. A v3 client can store any number as the expiration. */
static int64_t seconds_left(int64_t expiration_ns, int64_t now_ns)
{
    int64_t left_ns;
    if (ckd_sub(&left_ns, expiration_ns, now_ns))
        left_ns = INT64_MIN;
    return left_ns / NS_PER_S + (left_ns % NS_PER_S > 0);
}

err v2_put_node_begin(struct buf *out, struct bytes path, const struct v2_node *node,
                      bool with_value, int64_t now_ns)
{
    TRY(buf_append(out, BYTES_LIT("{")));
    if (path.len > 1) {
        TRY(put_name(out, BYTES_LIT("\"key\":")));
        TRY(wire_json_write_string(path, WIRE_JSON_GO, out));
    }
    if (with_value && !node->dir) {
        TRY(put_name(out, BYTES_LIT("\"value\":")));
        TRY(wire_json_write_string(node->value, WIRE_JSON_GO, out));
    }
    if (node->dir)
        TRY(put_name(out, BYTES_LIT("\"dir\":true")));
    if (node->expiration_ns == 0)
        return OK;
    char time[TIME_TEXT_BYTES];
    (void)time_text_format((uint64_t)node->expiration_ns, time);
    TRY(put_name(out, BYTES_LIT("\"expiration\":")));
    TRY(wire_json_write_string(bytes_str(time), WIRE_JSON_GO, out));
    int64_t left_s = seconds_left(node->expiration_ns, now_ns);
    return left_s ? v2_put_number(out, "ttl", left_s) : OK;
}

err v2_put_node_end(struct buf *out, const struct v2_node *node)
{
    if (node->modified)
        TRY(v2_put_number(out, "modifiedIndex", node->modified));
    int64_t created = v2_node_created(node);
    if (created)
        TRY(v2_put_number(out, "createdIndex", created));
    return buf_append(out, BYTES_LIT("}"));
}

err v2_put_action(struct buf *out, enum v2_action action)
{
    return buf_printf(out, "{\"action\":\"%s\"}\n", v2_action_name(action));
}

err v2_put_event(struct buf *out, const struct v2_event *event, int64_t now_ns)
{
    TRY(buf_reserve(out, 2 * (NODE_BYTES + event->path.len) + event->node.value.len +
                             event->before.value.len));
    TRY(buf_append(out, BYTES_LIT("{\"action\":\"")));
    TRY(buf_append(out, bytes_str(v2_action_name(event->action))));
    TRY(buf_append(out, BYTES_LIT("\",\"node\":")));
    TRY(v2_put_node_begin(out, event->path, &event->node, event->has_value, now_ns));
    TRY(v2_put_node_end(out, &event->node));
    if (event->has_before) {
        TRY(buf_append(out, BYTES_LIT(",\"prevNode\":")));
        TRY(v2_put_node_begin(out, event->path, &event->before, true, now_ns));
        TRY(v2_put_node_end(out, &event->before));
    }
    return buf_append(out, BYTES_LIT("}\n"));
}

/* ── Answers ────────────────────────────────────────────────────────────────────────────────── */

static struct bytes number_text(uint64_t number, char text[NUMBER_DECIMALS_MAX])
{
    return bytes_of(text, (size_t)(number_put(text, number) - text));
}

static void begin(struct request *request, unsigned status, int64_t index, bool with_raft,
                  uint64_t length)
{
    const struct replica_view *view = front_view(request->front);
    char id[ID_TEXT_MAX], etcd_index[NUMBER_DECIMALS_MAX], raft_index[NUMBER_DECIMALS_MAX],
        term[NUMBER_DECIMALS_MAX];
    const struct http_header headers[] = {
        {BYTES_LIT("Content-Type"), BYTES_LIT("application/json")},
        {BYTES_LIT("X-Etcd-Cluster-Id"), bytes_str(id_text(request->front->config.cluster_id, id))},
        {BYTES_LIT("X-Etcd-Index"), number_text((uint64_t)index, etcd_index)},
        {BYTES_LIT("X-Raft-Index"), number_text(view->commit_index, raft_index)},
        {BYTES_LIT("X-Raft-Term"), number_text(view->term, term)}};
    http_response_begin(request->exchange, status, headers, with_raft ? 5 : 3, length);
}

void v2_answer_begin(struct request *request, unsigned status, int64_t index, uint64_t length)
{
    begin(request, status, index, true, length);
}

void v2_answer(struct request *request, unsigned status, int64_t index, const struct buf *body)
{
    begin(request, status, index, true, body->len);
    http_response_body(request->exchange, buf_bytes(body));
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
}

static const struct {
    uint16_t code, status;
    const char *text;
} errors[] = {[V2_OK] = {0, 200, ""},
#define X(name, code, status, text) [name] = {code, status, text},
              V2_ERRORS(X)
#undef X
};

static err put_error(struct buf *out, struct v2_refusal refusal, int64_t index)
{
    TRY(buf_printf(out, "{\"errorCode\":%u,\"message\":\"%s\"", errors[refusal.error].code,
                   errors[refusal.error].text));
    if (refusal.cause && refusal.cause[0]) {
        TRY(buf_append(out, BYTES_LIT(",\"cause\":")));
        TRY(wire_json_write_decoded_string(bytes_str(refusal.cause), WIRE_JSON_GO, out));
    }
    return buf_printf(out, ",\"index\":%lld}\n", (long long)index);
}

void v2_refuse(struct request *request, struct v2_refusal refusal, int64_t index)
{
    struct buf body;
    buf_init(&body, 0);
    if (put_error(&body, refusal, index).code)
        buf_clear(&body); /* out of memory alone, which ends the process before */
    begin(request, errors[refusal.error].status, index, false, body.len);
    http_response_body(request->exchange, buf_bytes(&body));
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
    buf_done(&body);
}

void v2_fail(struct request *request, err e)
{
    if (err_is(e, ERR_PERMISSION_DENIED))
        v2_refuse(request, (struct v2_refusal){V2_UNAUTHORIZED, "Insufficient credentials"}, 0);
    else
        v2_refuse(request, (struct v2_refusal){V2_INTERNAL, err_text(e)},
                  v2_index_of(front_view(request->front)));
}
