#include "proxy/peek.h"

#include "base/check.h"
#include "wire/numbers.h"

struct wire_header peek_header(struct bytes response)
{
    struct bytes header = wire_field_find(response, ANSWER_FIELD_HEADER, WIRE_BYTES).bytes;
    struct wire_field_iter iter = wire_field_iter_of(header);
    struct wire_field field;
    uint64_t values[HEADER_FIELD_RAFT_TERM + 1] = {0};
    while (wire_field_iter_next(&iter, &field))
        if (field.type == WIRE_VARINT && field.number <= HEADER_FIELD_RAFT_TERM)
            values[field.number] = field.value;
    return (struct wire_header){.cluster_id = values[HEADER_FIELD_CLUSTER_ID],
                                .member_id = values[HEADER_FIELD_MEMBER_ID],
                                .revision = (int64_t)values[HEADER_FIELD_REVISION],
                                .raft_term = values[HEADER_FIELD_RAFT_TERM]};
}

static int64_t revision_of(struct bytes event)
{
    struct bytes kv = wire_field_find(event, EVENT_FIELD_KV, WIRE_BYTES).bytes;
    return (int64_t)wire_field_find(kv, KV_FIELD_MOD_REVISION, WIRE_VARINT).value;
}

static bool is_revision(int64_t revision)
{
    return revision >= 0 && revision < INT64_MAX;
}

static void take_field(struct watch_reply *reply, const struct wire_field *field)
{
    if (field->type == WIRE_BYTES && field->number == WATCH_FIELD_CANCEL_REASON)
        reply->cancel_reason = field->bytes;
    if (field->type != WIRE_VARINT)
        return;
    if (field->number == WATCH_FIELD_ID)
        reply->id = (int64_t)field->value;
    else if (field->number == WATCH_FIELD_CREATED)
        reply->created = field->value;
    else if (field->number == WATCH_FIELD_CANCELED)
        reply->canceled = field->value;
    else if (field->number == WATCH_FIELD_COMPACT_REVISION)
        reply->compact_revision = (int64_t)field->value;
}

err peek_watch_reply(struct bytes response, struct watch_reply *ret_reply)
{
    struct watch_reply reply = {.header = peek_header(response)};
    struct wire_field_iter iter = wire_field_iter_of(response);
    struct wire_field field;
    for (const uint8_t *begin = iter.at; wire_field_iter_next(&iter, &field); begin = iter.at) {
        if (field.number != WATCH_FIELD_EVENTS || field.type != WIRE_BYTES) {
            take_field(&reply, &field);
            continue;
        }
        int64_t revision = revision_of(field.bytes);
        if (reply.events.len == 0) {
            reply.events.data = begin;
            reply.first_revision = revision;
        }
        if (begin != bytes_end(reply.events) || revision < reply.last_revision)
            return ERR_SYNTAX;
        reply.events.len += (size_t)(iter.at - begin);
        reply.last_revision = revision;
    }
    if (!err_ok(wire_field_iter_end(&iter)) || !is_revision(reply.header.revision) ||
        !is_revision(reply.last_revision) || !is_revision(reply.compact_revision))
        return ERR_SYNTAX;
    *ret_reply = reply;
    return OK;
}

int64_t peek_event(struct bytes *events)
{
    struct wire_field_iter iter = wire_field_iter_of(*events);
    struct wire_field field;
    CHECK(wire_field_iter_next(&iter, &field));
    *events = bytes_skip(*events, (size_t)(iter.at - events->data));
    return revision_of(field.bytes);
}

struct bytes peek_events_from(struct bytes events, int64_t revision)
{
    for (struct bytes rest = events; rest.len > 0 && peek_event(&rest) < revision;)
        events = rest;
    return events;
}

struct bytes peek_events_within(struct bytes events, size_t bytes, int64_t *ret_last_revision)
{
    struct bytes rest = events;
    int64_t last = peek_event(&rest);
    size_t len = events.len - rest.len;
    while (rest.len > 0) {
        int64_t revision = peek_event(&rest);
        if (revision != last && events.len - rest.len > bytes)
            break;
        last = revision;
        len = events.len - rest.len;
    }
    *ret_last_revision = last;
    return bytes_of(events.data, len);
}

bool peek_lacks_previous(struct bytes events, int64_t revision)
{
    struct wire_field_iter iter = wire_field_iter_of(events);
    struct wire_field event;
    while (wire_field_iter_next(&iter, &event) && revision_of(event.bytes) == revision) {
        struct bytes kv = wire_field_find(event.bytes, EVENT_FIELD_KV, WIRE_BYTES).bytes;
        int64_t created = (int64_t)wire_field_find(kv, KV_FIELD_CREATE_REVISION, WIRE_VARINT).value;
        if (created != revision &&
            wire_field_find(event.bytes, EVENT_FIELD_PREV_KV, WIRE_BYTES).bytes.len == 0)
            return true;
    }
    return false;
}
