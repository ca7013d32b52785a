#include "etcdctl/print.h"

#include "wire/json_writer.h"

static const char *type_name(const Mvccpb__Event *event)
{
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? "DELETE" : "PUT";
}

static void simple_events(const struct ctl *ctl, ProtobufCBinaryData first,
                          const Etcdserverpb__WatchResponse *response)
{
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        if (event->kv && print_hides_key(ctl, first, event->kv->key))
            continue;
        (void)puts(type_name(event));
        if (event->prev_kv)
            print_kv_simple(ctl, event->prev_kv);
        if (event->kv)
            print_kv_simple(ctl, event->kv);
    }
}

static void fields_events(const struct ctl *ctl, const Etcdserverpb__WatchResponse *response)
{
    print_fields_header(ctl, response->header);
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        (void)printf("\"Type\" : %s\n", type_name(event));
        if (event->prev_kv)
            print_kv_fields(ctl, "Prev", event->prev_kv);
        if (event->kv)
            print_kv_fields(ctl, "", event->kv);
    }
}

/* Go's struct of an answer, which has all of its fields always. */
static int json_events(const Etcdserverpb__WatchResponse *response)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    const ProtobufCMessage *header = response->header ? &response->header->base : &none.base;
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_object(&json, NULL);
    json_put_message(&json, "Header", header);
    if (response->n_events) {
        json_begin_array(&json, "Events");
        for (size_t i = 0; i < response->n_events; i++)
            json_put_message(&json, NULL, &response->events[i]->base);
        json_end_array(&json);
    } else {
        json_put_null(&json, "Events");
    }
    json_put_int(&json, "CompactRevision", response->compact_revision);
    json_put_bool(&json, "Canceled", response->canceled);
    json_put_bool(&json, "Created", response->created);
    json_put_text(&json, "CancelReason", response->cancel_reason);
    json_end_object(&json);
    json_print_line(&json, stdout);
    return CTL_OK;
}

/* Without what Go's client keeps for itself: the watch's id, the reason, the fragments. */
static int protobuf_events(const Etcdserverpb__WatchResponse *response)
{
    Etcdserverpb__WatchResponse reported = *response;
    reported.watch_id = 0;
    reported.cancel_reason = (char *)(uintptr_t)protobuf_c_empty_string;
    reported.fragment = false;
    return print_protobuf(&reported.base);
}

int print_watch(const struct ctl *ctl, ProtobufCBinaryData first,
                const Etcdserverpb__WatchResponse *response)
{
    switch (ctl->format) {
    case FORMAT_SIMPLE:
        simple_events(ctl, first, response);
        return CTL_OK;
    case FORMAT_FIELDS:
        fields_events(ctl, response);
        return CTL_OK;
    case FORMAT_JSON:
        return json_events(response);
    case FORMAT_PROTOBUF:
        return protobuf_events(response);
    case FORMAT_TABLE:
        break;
    }
    return ctl_format_unsupported(ctl);
}
