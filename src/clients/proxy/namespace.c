#include "proxy/namespace.h"

#include "etcdserverpb.pb-c.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"
#include "wire/binary.h"
#include "wire/decode.h"
#include "wire/encode.h"

/* As a range_end: no end. As a key: the first that can exist. */
#define ZERO_BYTE BYTES_LIT("\0")

struct walk {
    struct bytes prefix;
    struct arena *arena;
    void (*visit)(const struct walk *self, ProtobufCMessage *message);
};

/* Visits the message and all messages in it. The decoder has bounded their depth. */
static void walk_message(const struct walk *self, ProtobufCMessage *message)
{
    self->visit(self, message);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *value = (char *)message + field->offset;
        const void *quantifier = (char *)message + field->quantifier_offset;
        bool other_case = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) &&
                          *(const uint32_t *)quantifier != field->id;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE || other_case)
            continue;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage **items = repeated ? *(ProtobufCMessage ***)value : value;
        size_t count = repeated ? *(const size_t *)quantifier : items[0] != NULL;
        for (size_t j = 0; j < count; j++)
            walk_message(self, items[j]);
    }
}

/* NULL if the message has no such field. */
static ProtobufCBinaryData *field_named(ProtobufCMessage *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    if (!field || field->type != PROTOBUF_C_TYPE_BYTES)
        return NULL;
    return (void *)((char *)message + field->offset);
}

struct bytes namespace_end(struct bytes prefix, struct arena *arena)
{
    while (prefix.len > 0 && prefix.data[prefix.len - 1] == UINT8_MAX)
        prefix.len--;
    if (prefix.len == 0)
        return ZERO_BYTE;
    uint8_t *end = memcpy(arena_alloc_bytes(arena, prefix.len), prefix.data, prefix.len);
    end[prefix.len - 1]++;
    return bytes_of(end, prefix.len);
}

static void add_prefix(const struct walk *self, ProtobufCBinaryData *key)
{
    size_t len = self->prefix.len + key->len;
    uint8_t *whole = arena_alloc_bytes(self->arena, len);
    memcpy(whole, self->prefix.data, self->prefix.len);
    if (key->len)
        memcpy(whole + self->prefix.len, key->data, key->len);
    *key = field_of_bytes(bytes_of(whole, len));
}

static void enter(const struct walk *self, ProtobufCMessage *message)
{
    ProtobufCBinaryData *key = field_named(message, "key");
    ProtobufCBinaryData *end = field_named(message, "range_end");
    ProtobufCBinaryData *name = field_named(message, "name"); /* of a lock or an election */
    if (name)
        add_prefix(self, name);
    if (!key)
        return;
    /* A member refuses the empty key of a put or a get. Where it might not, the key must not stay
     * empty, because that lies outside the namespace. */
    bool is_watch = message->descriptor == &etcdserverpb__watch_create_request__descriptor;
    if (key->len == 0 && (is_watch || (end && end->len)))
        *key = field_of_bytes(ZERO_BYTE);
    if (key->len)
        add_prefix(self, key);
    if (end && bytes_equal(bytes_of_field(*end), ZERO_BYTE))
        *end = field_of_bytes(namespace_end(self->prefix, self->arena));
    else if (end && end->len)
        add_prefix(self, end);
}

/* Such a request is passed on as it is, so that the member refuses it. */
static bool lacks_key(ProtobufCMessage *request)
{
    const ProtobufCBinaryData *key = field_named(request, "key");
    return key && key->len == 0 &&
           request->descriptor != &etcdserverpb__watch_create_request__descriptor;
}

void namespace_enter(struct bytes prefix, ProtobufCMessage *request, struct arena *arena)
{
    if (prefix.len && !lacks_key(request))
        walk_message(&(struct walk){prefix, arena, enter}, request);
}

static bool cut_prefix(const struct walk *self, ProtobufCBinaryData *key)
{
    if (!bytes_has_prefix(bytes_of_field(*key), self->prefix))
        return false;
    *key = field_of_bytes(bytes_skip(bytes_of_field(*key), self->prefix.len));
    return true;
}

static void leave(const struct walk *self, ProtobufCMessage *message)
{
    if (message->descriptor == &mvccpb__key_value__descriptor) {
        (void)cut_prefix(self, &((Mvccpb__KeyValue *)message)->key);
    } else if (message->descriptor == &v3lockpb__lock_response__descriptor) {
        (void)cut_prefix(self, &((V3lockpb__LockResponse *)message)->key);
    } else if (message->descriptor == &v3electionpb__leader_key__descriptor) {
        (void)cut_prefix(self, &((V3electionpb__LeaderKey *)message)->name);
        (void)cut_prefix(self, &((V3electionpb__LeaderKey *)message)->key);
    } else if (message->descriptor == &etcdserverpb__lease_time_to_live_response__descriptor) {
        Etcdserverpb__LeaseTimeToLiveResponse *lease = (void *)message;
        size_t kept = 0;
        for (size_t i = 0; i < lease->n_keys; i++)
            if (cut_prefix(self, &lease->keys[i]))
                lease->keys[kept++] = lease->keys[i];
        lease->n_keys = kept;
    }
}

err namespace_leave(struct bytes prefix, const ProtobufCMessageDescriptor *descriptor,
                    struct arena *arena, struct bytes *response)
{
    ProtobufCMessage *message;
    if (prefix.len == 0)
        return OK;
    TRY(wire_decode(descriptor, *response, arena, NULL, &message, NULL));
    walk_message(&(struct walk){prefix, arena, leave}, message);
    *response = wire_encode_arena(message, arena);
    return OK;
}
