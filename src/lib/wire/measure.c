#include "wire/measure.h"

#include "wire/field.h"
#include "wire/json_scan.h"

#include <sys/param.h>

/* One message that is being measured. */
struct level {
    const ProtobufCMessageDescriptor *descriptor;
    struct level *parent;
    struct wire_shape *shape;
    unsigned depth_left;
    size_t longest_list, broadest_item, singular_breadth;
};

static err level_enter(struct level *parent, const ProtobufCMessageDescriptor *descriptor,
                       struct level *ret_level)
{
    if (parent->depth_left == 0)
        return ERR_LIMIT;
    parent->shape->struct_bytes += descriptor->sizeof_message;
    *ret_level = (struct level){descriptor, parent, parent->shape, parent->depth_left - 1};
    return OK;
}

/* place: the message is the place-th of its list; 0 if it is in none. */
static void level_leave(const struct level *self, size_t place)
{
    struct level *parent = self->parent;
    size_t breadth = self->longest_list + self->broadest_item + self->singular_breadth;
    if (place == 0) {
        parent->singular_breadth += breadth;
        return;
    }
    parent->longest_list = MAX(parent->longest_list, place);
    parent->broadest_item = MAX(parent->broadest_item, breadth);
    self->shape->item_count++;
    self->shape->struct_bytes += sizeof(ProtobufCMessage *);
}

static err finish(const struct level *outside, size_t space_bytes, struct wire_shape *ret_shape)
{
    outside->shape->breadth = outside->singular_breadth;
    if (outside->shape->struct_bytes > space_bytes)
        return ERR_LIMIT;
    *ret_shape = *outside->shape;
    return OK;
}

/* ── Protobuf ───────────────────────────────────────────────────────────────────────────────── */

static err measure_bytes(struct level *parent, const ProtobufCMessageDescriptor *descriptor,
                         struct bytes in, size_t place)
{
    struct level self;
    TRY(level_enter(parent, descriptor, &self));
    size_t counts[MESSAGE_FIELDS_MAX];
    CHECK(descriptor->n_fields <= MESSAGE_FIELDS_MAX);
    memset(counts, 0, descriptor->n_fields * sizeof(counts[0]));
    struct wire_field found;
    for (struct wire_field_iter iter = wire_field_iter_of(in);
         wire_field_iter_next(&iter, &found);) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(descriptor, found.number);
        if (!field || field->type != PROTOBUF_C_TYPE_MESSAGE || found.type != WIRE_BYTES)
            continue;
        size_t count = field_is_repeated(field) ? ++counts[field - descriptor->fields] : 0;
        TRY(measure_bytes(&self, field->descriptor, found.bytes, count));
    }
    level_leave(&self, place);
    return OK;
}

err wire_measure(const ProtobufCMessageDescriptor *descriptor, struct bytes in,
                 const struct wire_decode_opts *opts, struct wire_shape *ret_shape)
{
    const struct builder bounds = builder_of(NULL, opts, in.len);
    struct wire_shape shape = {0};
    struct level outside = {.shape = &shape, .depth_left = bounds.depth_max};
    TRY(measure_bytes(&outside, descriptor, in, 0));
    return finish(&outside, bounds.space_bytes, ret_shape);
}

/* ── JSON ───────────────────────────────────────────────────────────────────────────────────── */

static err measure_member(struct json_scan *scan, struct bytes name, void *ctx);

static err measure_object(struct level *parent, const ProtobufCMessageDescriptor *descriptor,
                          struct json_scan *scan, size_t place)
{
    struct level self;
    TRY(level_enter(parent, descriptor, &self));
    err e = json_members(scan, measure_member, &self);
    level_leave(&self, place);
    return e;
}

static err measure_member(struct json_scan *scan, struct bytes name, void *ctx)
{
    struct level *self = ctx;
    const ProtobufCFieldDescriptor *field = field_of_json_name(self->descriptor, name);
    uint8_t next;
    TRY(json_peek(scan, &next));
    if (!field || field->type != PROTOBUF_C_TYPE_MESSAGE || next == 'n')
        return json_skip(scan, self->depth_left);
    if (!field_is_repeated(field))
        return measure_object(self, field->descriptor, scan, 0);
    bool more;
    TRY(json_take(scan, '['));
    TRY(json_first(scan, ']', &more));
    for (size_t place = 1; more; place++) {
        TRY(measure_object(self, field->descriptor, scan, place));
        TRY(json_more(scan, ']', &more));
    }
    return OK;
}

err wire_json_measure(const ProtobufCMessageDescriptor *descriptor, struct bytes text,
                      const struct wire_decode_opts *opts, struct wire_shape *ret_shape)
{
    AUTO(arena_done) struct arena unescaped;
    arena_init(&unescaped, 0);
    const struct builder bounds = builder_of(&unescaped, opts, text.len);
    struct builder builder = bounds;
    struct json_scan scan = {text.data, bytes_end(text), &builder};
    struct wire_shape shape = {0};
    struct level outside = {.shape = &shape, .depth_left = bounds.depth_max};
    if (err_is(measure_object(&outside, descriptor, &scan, 0), ERR_LIMIT))
        return ERR_LIMIT;
    return finish(&outside, bounds.space_bytes, ret_shape);
}
