#include "status/parts.h"

#include "base/chronicle.h"
#include "base/units.h"

#include <inttypes.h>

static const char *type_of(const struct chronicle_detail *detail)
{
    if (detail->kind == LOG_FIELD_HEX)
        return "id";
    return detail->kind == LOG_FIELD_INT || detail->kind == LOG_FIELD_UINT ? "number" : "text";
}

static err put_event(struct buf *out, const struct chronicle_event *event, bool is_root)
{
    const char *level = event->level >= LOG_ERROR  ? "error"
                        : event->level == LOG_WARN ? "warn"
                                                   : "info";
    TRY(status_put_comma(out));
    TRY(buf_printf(out, "{\"at_ms\":%" PRIu64 ",\"kind\":\"%s\",\"level\":\"%s\"",
                   event->wall_ns / NS_PER_MS, chronicle_kind_name(event->kind), level));
    TRY(status_put_text(out, ",\"message\":", bytes_str(event->message)));
    if (event->problem)
        TRY(status_put_text(out, ",\"problem\":", bytes_str(event->problem)));
    TRY(buf_printf(out, ",\"details\":["));
    for (unsigned i = 0; i < event->detail_count; i++) {
        const struct chronicle_detail *detail = &event->details[i];
        if (chronicle_detail_is_text(detail) && !is_root)
            continue;
        TRY(status_put_comma(out));
        TRY(status_put_text(out, "{\"key\":", bytes_str(detail->key)));
        TRY(status_put_text(out, ",\"value\":", bytes_of(event->values + detail->at, detail->len)));
        TRY(buf_printf(out, ",\"type\":\"%s\"}", type_of(detail)));
    }
    return buf_printf(out, "]}");
}

err status_events_put(struct status_reply *reply)
{
    bool is_root = status_reply_is_root(reply);
    uint64_t newest = chronicle_count(); /* so that a flood of events cannot keep the loop going */
    struct chronicle_event event = {0};
    TRY(buf_printf(&reply->out, "{\"events\":["));
    while (event.number < newest && chronicle_next(event.number, &event))
        TRY(put_event(&reply->out, &event, is_root));
    return buf_printf(&reply->out, "]}");
}
