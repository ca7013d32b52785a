#include "datadir/log_metadata.h"

#include "base/prng.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#define BYTES_MAX (4 * (2 + VARINT_BYTES_MAX) + ORIGIN_TEXT_BYTES)

uint64_t log_id_new(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, ~seed); /* apart from the store's nonces, which come from the same seed */
    return prng_next(&prng) | 1;
}

struct bytes log_metadata_encode(const struct log_metadata *self, struct arena *arena)
{
    char text[ORIGIN_TEXT_BYTES];
    struct bytes origin = bytes_str(origin_format(self->origin, text));
    uint8_t *bytes = arena_alloc_bytes(arena, BYTES_MAX);
    uint8_t *at =
        varint_put(wire_put_tag(bytes, METADATA_FIELD_MEMBER_ID, WIRE_VARINT), self->member_id);
    at = varint_put(wire_put_tag(at, METADATA_FIELD_CLUSTER_ID, WIRE_VARINT), self->cluster_id);
    at = varint_put(wire_put_tag(at, METADATA_FIELD_LOG_ID, WIRE_VARINT), self->log_id);
    at = varint_put(wire_put_tag(at, METADATA_FIELD_ORIGIN, WIRE_BYTES), origin.len);
    memcpy(at, origin.data, origin.len);
    return bytes_of(bytes, (size_t)(at - bytes) + origin.len);
}

err log_metadata_decode(struct bytes bytes, struct log_metadata *ret_metadata)
{
    struct log_metadata self = {0};
    struct wire_field_iter iter = wire_field_iter_of(bytes);
    struct wire_field field;
    while (wire_field_iter_next(&iter, &field)) {
        if (field.number == METADATA_FIELD_MEMBER_ID && field.type == WIRE_VARINT)
            self.member_id = field.value;
        if (field.number == METADATA_FIELD_CLUSTER_ID && field.type == WIRE_VARINT)
            self.cluster_id = field.value;
        if (field.number == METADATA_FIELD_LOG_ID && field.type == WIRE_VARINT)
            self.log_id = field.value;
        if (field.number == METADATA_FIELD_ORIGIN && field.type == WIRE_BYTES)
            self.origin = origin_parse(field.bytes);
    }
    if (wire_field_iter_end(&iter).code || !self.member_id || !self.cluster_id)
        return ERR_CORRUPT;
    *ret_metadata = self;
    return OK;
}
