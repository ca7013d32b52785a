#include "revlog/key_value.h"

#include "wire/numbers.h"

/* Unknown fields are passed over. */
err mvcc_kv_decode(struct bytes blob, struct wire_kv *ret_kv)
{
    struct wire_kv kv = {0};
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
