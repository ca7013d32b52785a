/* Encodes the fields of a WatchResponse that come before its events. */
#include "api/watch_internal.h"

#include "wire/encode.h"

/* Fields of WatchResponse behind its header. */
enum {
    FIELD_WATCH_ID = 2,
    FIELD_CREATED = 3,
    FIELD_CANCELED = 4,
    FIELD_COMPACT_REVISION = 5,
    FIELD_CANCEL_REASON = 6,
    FIELD_FRAGMENT = 7,
};

size_t watch_head_put(const struct request *request, const struct watch_head *head,
                      uint8_t out[WATCH_HEAD_BYTES_MAX])
{
    struct wire_header header = request_header(request, front_view(request->front), head->revision);
    uint8_t *at = wire_put_header_field(out, &header);
    at = wire_put_varint_field(at, FIELD_WATCH_ID, (uint64_t)head->watch_id);
    at = wire_put_varint_field(at, FIELD_CREATED, head->created);
    at = wire_put_varint_field(at, FIELD_CANCELED, head->canceled);
    at = wire_put_varint_field(at, FIELD_COMPACT_REVISION, (uint64_t)head->compact_revision);
    if (head->reason)
        at = wire_put_bytes_field(at, FIELD_CANCEL_REASON, bytes_str(head->reason));
    at = wire_put_varint_field(at, FIELD_FRAGMENT, head->fragment);
    return (size_t)(at - out);
}
