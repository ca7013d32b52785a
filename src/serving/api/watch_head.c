/* Encodes the fields of a WatchResponse that come before its events. */
#include "api/watch_internal.h"

#include "wire/encode.h"
#include "wire/numbers.h"

size_t watch_head_put(const struct request *request, const struct watch_head *head,
                      uint8_t out[WATCH_HEAD_BYTES_MAX])
{
    struct wire_header header = request_header(request, front_view(request->front), head->revision);
    uint8_t *at = wire_put_header_field(out, &header);
    at = wire_put_varint_field(at, WATCH_FIELD_ID, (uint64_t)head->watch_id);
    at = wire_put_varint_field(at, WATCH_FIELD_CREATED, head->created);
    at = wire_put_varint_field(at, WATCH_FIELD_CANCELED, head->canceled);
    at = wire_put_varint_field(at, WATCH_FIELD_COMPACT_REVISION, (uint64_t)head->compact_revision);
    if (head->reason)
        at = wire_put_bytes_field(at, WATCH_FIELD_CANCEL_REASON, bytes_str(head->reason));
    at = wire_put_varint_field(at, WATCH_FIELD_FRAGMENT, head->fragment);
    return (size_t)(at - out);
}
