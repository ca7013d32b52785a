#include "wal/snap_file.h"

#include "base/crc.h"
#include "raft/codec.h"
#include "wire/numbers.h"
#include "wire/splice.h"

err snap_file_encode(const struct raft_snapshot *snapshot, struct buf *out)
{
    AUTO(buf_done) struct buf data = {.limit = out->limit};
    TRY(raft_codec_snapshot_encode(snapshot, &data));
    uint8_t head[2 * (1 + VARINT_BYTES_MAX)];
    uint8_t *at = wire_put_tag(head, SNAP_FILE_FIELD_CRC, WIRE_VARINT);
    at = varint_put(at, crc32c(0, buf_bytes(&data)));
    at = wire_put_prefix(at, SNAP_FILE_FIELD_DATA, data.len);
    TRY(buf_append(out, bytes_of(head, (size_t)(at - head))));
    return buf_append(out, buf_bytes(&data));
}

err snap_file_decode(struct bytes file, struct raft_snapshot *ret_snapshot)
{
    struct wire_field_iter iter = wire_field_iter_of(file);
    struct wire_field field;
    struct bytes data = BYTES_NONE;
    uint64_t crc = 0;
    while (wire_field_iter_next(&iter, &field)) {
        if (field.number == SNAP_FILE_FIELD_CRC && field.type == WIRE_VARINT)
            crc = field.value;
        if (field.number == SNAP_FILE_FIELD_DATA && field.type == WIRE_BYTES)
            data = field.bytes;
    }
    TRY(wire_field_iter_end(&iter));
    if (data.len == 0 || crc != crc32c(0, data))
        return ERR_CORRUPT;
    return raft_codec_snapshot_decode(data, ret_snapshot);
}
