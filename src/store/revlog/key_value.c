/* Hand-written coding of mvccpb.KeyValue (proto/mvccpb.proto), which is encoded for every put and
 * decoded for every old revision. */
#include "revlog/key_value.h"

#include "wire/numbers.h"
#include "wire/splice.h"

size_t mvcc_kv_bytes(const struct mvcc_kv *self)
{
    return wire_bytes_field_size(KV_FIELD_KEY, self->key.len) +
           wire_varint_field_size(KV_FIELD_CREATE_REVISION, (uint64_t)self->create) +
           wire_varint_field_size(KV_FIELD_MOD_REVISION, (uint64_t)self->mod) +
           wire_varint_field_size(KV_FIELD_VERSION, (uint64_t)self->version) +
           wire_bytes_field_size(KV_FIELD_VALUE, self->value.len) +
           wire_varint_field_size(KV_FIELD_LEASE, (uint64_t)self->lease);
}

void mvcc_kv_encode(const struct mvcc_kv *self, uint8_t *out)
{
    out = wire_put_bytes_field(out, KV_FIELD_KEY, self->key);
    out = wire_put_varint_field(out, KV_FIELD_CREATE_REVISION, (uint64_t)self->create);
    out = wire_put_varint_field(out, KV_FIELD_MOD_REVISION, (uint64_t)self->mod);
    out = wire_put_varint_field(out, KV_FIELD_VERSION, (uint64_t)self->version);
    out = wire_put_bytes_field(out, KV_FIELD_VALUE, self->value);
    wire_put_varint_field(out, KV_FIELD_LEASE, (uint64_t)self->lease);
}

/* Unknown fields are passed over. */
err mvcc_kv_decode(struct bytes blob, struct mvcc_kv *ret_kv)
{
    struct mvcc_kv kv = {0};
    while (blob.len > 0) {
        struct wire_field field;
        if (!err_ok(wire_field_take(&blob, WIRE_VARINTS_WRAPPING, &field)))
            return ERR_CORRUPT;
        switch (field.number << 3 | field.type) {
        case KV_FIELD_KEY << 3 | WIRE_BYTES:
            kv.key = field.bytes;
            break;
        case KV_FIELD_CREATE_REVISION << 3 | WIRE_VARINT:
            kv.create = (int64_t)field.value;
            break;
        case KV_FIELD_MOD_REVISION << 3 | WIRE_VARINT:
            kv.mod = (int64_t)field.value;
            break;
        case KV_FIELD_VERSION << 3 | WIRE_VARINT:
            kv.version = (int64_t)field.value;
            break;
        case KV_FIELD_VALUE << 3 | WIRE_BYTES:
            kv.value = field.bytes;
            break;
        case KV_FIELD_LEASE << 3 | WIRE_VARINT:
            kv.lease = (int64_t)field.value;
            break;
        default:
            break;
        }
    }
    *ret_kv = kv;
    return OK;
}
