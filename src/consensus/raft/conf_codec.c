/* ConfChange, ConfChangeV2 and ConfChangeSingle of raftpb.
 * Varint fields are always written, zero or not; empty contexts are left out. */
#include "raft/conf_codec.h"

#include "wire/numbers.h"
#include "wire/splice.h"

static bool field_is(const struct wire_field *self, uint32_t number, enum wire_type type)
{
    return self->number == number && self->type == type;
}

static err type_of(uint64_t value, enum raft_conf_change_type *ret_type)
{
    if (value > RAFT_ADD_LEARNER)
        return ERR_SYNTAX;
    *ret_type = (enum raft_conf_change_type)value;
    return OK;
}

static err decode_v1(struct bytes data, struct raft_conf_change *change)
{
    change->count = 1;
    while (data.len > 0) {
        struct wire_field field;
        TRY(wire_field_take(&data, WIRE_VARINTS_WRAPPING, &field));
        if (field_is(&field, CHANGE_FIELD_ID, WIRE_VARINT))
            change->id = field.value;
        else if (field_is(&field, CHANGE_FIELD_TYPE, WIRE_VARINT))
            TRY(type_of(field.value, &change->changes[0].type));
        else if (field_is(&field, CHANGE_FIELD_NODE_ID, WIRE_VARINT))
            change->changes[0].node_id = field.value;
        else if (field_is(&field, CHANGE_FIELD_CONTEXT, WIRE_BYTES))
            change->context = field.bytes;
    }
    return OK;
}

static err decode_single(struct bytes data, struct raft_conf_single *single)
{
    while (data.len > 0) {
        struct wire_field field;
        TRY(wire_field_take(&data, WIRE_VARINTS_WRAPPING, &field));
        if (field_is(&field, CHANGE_SINGLE_FIELD_TYPE, WIRE_VARINT))
            TRY(type_of(field.value, &single->type));
        else if (field_is(&field, CHANGE_SINGLE_FIELD_NODE_ID, WIRE_VARINT))
            single->node_id = field.value;
    }
    return OK;
}

static err decode_v2(struct bytes data, struct raft_conf_change *change)
{
    while (data.len > 0) {
        struct wire_field field;
        TRY(wire_field_take(&data, WIRE_VARINTS_WRAPPING, &field));
        if (field_is(&field, CHANGE_V2_FIELD_TRANSITION, WIRE_VARINT)) {
            if (field.value > RAFT_TRANSITION_JOINT_EXPLICIT)
                return ERR_SYNTAX;
            change->transition = (enum raft_conf_transition)field.value;
        } else if (field_is(&field, CHANGE_V2_FIELD_CHANGES, WIRE_BYTES)) {
            if (change->count == RAFT_MEMBERS_MAX)
                return ERR_LIMIT;
            TRY(decode_single(field.bytes, &change->changes[change->count]));
            change->count++;
        } else if (field_is(&field, CHANGE_V2_FIELD_CONTEXT, WIRE_BYTES)) {
            change->context = field.bytes;
        }
    }
    return OK;
}

err raft_conf_change_decode(enum raft_entry_type type, struct bytes data,
                            struct raft_conf_change *ret_change)
{
    CHECK(type != RAFT_ENTRY_NORMAL);
    struct raft_conf_change change = {0};
    if (type == RAFT_ENTRY_CONF_CHANGE)
        TRY(decode_v1(data, &change));
    else
        TRY(decode_v2(data, &change));
    *ret_change = change;
    return OK;
}

static err put_number(struct buf *buf, uint32_t number, uint64_t value)
{
    uint8_t raw[2 * VARINT_BYTES_MAX];
    uint8_t *end = varint_put(wire_put_tag(raw, number, WIRE_VARINT), value);
    return buf_append(buf, bytes_of(raw, (size_t)(end - raw)));
}

static err put_bytes(struct buf *buf, uint32_t number, struct bytes bytes)
{
    size_t size = wire_message_field_size(number, bytes.len);
    TRY(buf_reserve(buf, size));
    wire_put_message_field(buf->data + buf->len, number, bytes);
    buf->len += size;
    return OK;
}

static err encode_single(struct buf *buf, const struct raft_conf_single *single)
{
    TRY(put_number(buf, CHANGE_SINGLE_FIELD_TYPE, single->type));
    return put_number(buf, CHANGE_SINGLE_FIELD_NODE_ID, single->node_id);
}

static err encode_v1(const struct raft_conf_change *change, struct buf *buf)
{
    if (change->count != 1 || change->transition != RAFT_TRANSITION_AUTO)
        return ERR_USAGE;
    TRY(put_number(buf, CHANGE_FIELD_ID, change->id));
    TRY(put_number(buf, CHANGE_FIELD_TYPE, change->changes[0].type));
    TRY(put_number(buf, CHANGE_FIELD_NODE_ID, change->changes[0].node_id));
    return change->context.len > 0 ? put_bytes(buf, CHANGE_FIELD_CONTEXT, change->context) : OK;
}

err raft_conf_change_encode(enum raft_entry_type type, const struct raft_conf_change *change,
                            struct buf *buf)
{
    if (type == RAFT_ENTRY_CONF_CHANGE)
        return encode_v1(change, buf);
    CHECK(type == RAFT_ENTRY_CONF_CHANGE_V2 && change->count <= RAFT_MEMBERS_MAX);
    TRY(put_number(buf, CHANGE_V2_FIELD_TRANSITION, change->transition));
    for (uint32_t i = 0; i < change->count; i++) {
        struct buf AUTO(buf_done) single;
        buf_init(&single, 32);
        TRY(encode_single(&single, &change->changes[i]));
        TRY(put_bytes(buf, CHANGE_V2_FIELD_CHANGES, buf_bytes(&single)));
    }
    return change->context.len > 0 ? put_bytes(buf, CHANGE_V2_FIELD_CONTEXT, change->context) : OK;
}
