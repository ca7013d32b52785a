#include "status/parts.h"

#include "base/chronicle.h"
#include "base/units.h"

static const char *type_of(const struct chronicle_detail *detail)
{
    if (detail->kind == LOG_FIELD_HEX)
        return "id";
    return detail->kind == LOG_FIELD_INT || detail->kind == LOG_FIELD_UINT ? "number" : "text";
}

static void put_event(struct json_writer *json, const struct chronicle_event *event, bool is_root)
{
    const char *level = event->level >= LOG_ERROR  ? "error"
                        : event->level == LOG_WARN ? "warn"
                                                   : "info";
    json_begin_object(json, NULL);
    json_put_uint(json, "at_ms", event->wall_ns / NS_PER_MS);
    json_put_text(json, "kind", chronicle_kind_name(event->kind));
    json_put_text(json, "level", level);
    json_put_text(json, "message", event->message);
    if (event->problem)
        json_put_text(json, "problem", event->problem);
    json_begin_array(json, "details");
    for (unsigned i = 0; i < event->detail_count; i++) {
        const struct chronicle_detail *detail = &event->details[i];
        if (chronicle_detail_is_text(detail) && !is_root)
            continue;
        json_begin_object(json, NULL);
        json_put_text(json, "key", detail->key);
        json_put_string(json, "value", bytes_of(event->values + detail->at, detail->len));
        json_put_text(json, "type", type_of(detail));
        json_end_object(json);
    }
    json_end_array(json);
    json_end_object(json);
}

err status_events_put(struct status_reply *reply)
{
    bool is_root = status_reply_is_root(reply);
    uint64_t newest = chronicle_count(); /* so that a flood of events cannot keep the loop going */
    struct chronicle_event event = {0};
    json_begin_object(&reply->json, NULL);
    json_begin_array(&reply->json, "events");
    while (event.number < newest && chronicle_next(event.number, &event))
        put_event(&reply->json, &event, is_root);
    json_end_array(&reply->json);
    json_end_object(&reply->json);
    return OK;
}
