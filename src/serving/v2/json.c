/* What the v2 API says: nodes, events, errors, and the heads of its answers. */
#include "v2/v2_internal.h"

#include "base/number.h"
#include "base/time_text.h"
#include "base/units.h"
#include "state/ids.h"
#include "wire/json_writer.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <stdckdint.h>
#include <time.h>

/* ── Events as they are stored ──────────────────────────────────────────────────────────────── */

struct bytes v2_event_encode(struct arena *arena, const struct v2_event *event)
{
    struct v2_node reported = event->node;
    reported.modified = 0; /* the change's own */
    struct bytes node = v2_node_encode(arena, &reported);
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

/* Space for all of a node but its path and value, so that its buffer seldom grows. */
#define NODE_BYTES 192

/* Rounded up; negative for an expired node. A v3 client can store any number as the expiration. */
static int64_t seconds_left(int64_t expiration_ns, int64_t now_ns)
{
    int64_t left_ns;
    if (ckd_sub(&left_ns, expiration_ns, now_ns))
        left_ns = INT64_MIN;
    return left_ns / NS_PER_S + (left_ns % NS_PER_S > 0);
}

void v2_put_node_begin(struct json_writer *json, const char *name, struct bytes path,
                       const struct v2_node *node, bool with_value, int64_t now_ns)
{
    json_begin_object(json, name);
    if (path.len > 1)
        json_put_string(json, "key", path);
    if (with_value && !node->dir)
        json_put_string(json, "value", node->value);
    if (node->dir)
        json_put_bool(json, "dir", true);
    if (node->expiration_ns == 0)
        return;
    char time[TIME_TEXT_BYTES];
    (void)time_text_format((uint64_t)node->expiration_ns, time);
    json_put_text(json, "expiration", time);
    int64_t left_s = seconds_left(node->expiration_ns, now_ns);
    if (left_s)
        json_put_int(json, "ttl", left_s);
}

void v2_put_node_end(struct json_writer *json, const struct v2_node *node)
{
    if (node->modified)
        json_put_int(json, "modifiedIndex", node->modified);
    int64_t created = v2_node_created(node);
    if (created)
        json_put_int(json, "createdIndex", created);
    json_end_object(json);
}

struct json_writer v2_begin_event(struct buf *out, enum v2_action action)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "action", v2_action_name(action));
    return json;
}

err v2_end_event(struct json_writer *json)
{
    json_end_object(json);
    return json_end_line(json);
}

err v2_put_action(struct buf *out, enum v2_action action)
{
    struct json_writer json = v2_begin_event(out, action);
    return v2_end_event(&json);
}

err v2_put_event(struct buf *out, const struct v2_event *event, int64_t now_ns)
{
    TRY(buf_reserve(out, 2 * (NODE_BYTES + event->path.len) + event->node.value.len +
                             event->before.value.len));
    struct json_writer json = v2_begin_event(out, event->action);
    v2_put_node_begin(&json, "node", event->path, &event->node, event->has_value, now_ns);
    v2_put_node_end(&json, &event->node);
    if (event->has_before) {
        v2_put_node_begin(&json, "prevNode", event->path, &event->before, true, now_ns);
        v2_put_node_end(&json, &event->before);
    }
    return v2_end_event(&json);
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
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_uint(&json, "errorCode", errors[refusal.error].code);
    json_put_text(&json, "message", errors[refusal.error].text);
    if (refusal.cause && refusal.cause[0])
        json_put_decoded(&json, "cause", bytes_str(refusal.cause));
    json_put_int(&json, "index", index);
    json_end_object(&json);
    return json_end_line(&json);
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
