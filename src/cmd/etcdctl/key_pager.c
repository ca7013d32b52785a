#include "etcdctl/key_pager.h"

#include "wire/binary.h"

#define PAGE_BYTES      (16 << 20)
#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MAX   50000

void key_pager_init(struct key_pager *self, struct ctl *ctl, ProtobufCBinaryData key,
                    ProtobufCBinaryData range_end, int64_t revision)
{
    *self = (struct key_pager){.ctl = ctl, .request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    self->request.key = key;
    self->request.range_end = range_end;
    self->request.revision = revision;
    self->request.limit = PAGE_KEYS_FIRST;
    arena_init(&self->arena, 0);
}

void key_pager_done(struct key_pager *self)
{
    arena_done(&self->arena);
}

static ProtobufCBinaryData key_after(struct ctl *ctl, struct bytes key)
{
    return field_of_bytes(bytes_of(arena_copy_str(&ctl->arena, key), key.len + 1));
}

static bool has_more(const struct key_pager *self)
{
    return !self->page || (self->page->more && self->page->n_kvs);
}

static void advance(struct key_pager *self)
{
    const Etcdserverpb__RangeResponse *page = self->page;
    self->request.key = key_after(self->ctl, bytes_of_field(page->kvs[page->n_kvs - 1]->key));
    size_t fitting = PAGE_BYTES * page->n_kvs / protobuf_c_message_get_packed_size(&page->base) + 1;
    size_t limit = fitting < 8 * page->n_kvs ? fitting : 8 * page->n_kvs;
    self->request.limit = limit < PAGE_KEYS_MAX ? (int64_t)limit : PAGE_KEYS_MAX;
}

static struct client_result call(struct ctl *ctl, const Etcdserverpb__RangeRequest *message,
                                 struct arena *arena)
{
    const struct client_request request = {.method = &client_kv_range,
                                           .message = &message->base,
                                           .timeout_ms = ctl_timeout_ms(ctl),
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = arena};
    return client_call_wait(ctl->client, &request);
}

static bool is_compacted(const struct client_result *result)
{
    return bytes_equal(result->text, bytes_str(err_text(ERR_COMPACTED)));
}

static int read_page(struct key_pager *self)
{
    if (self->page)
        advance(self);
    struct client_result result;
    do { /* values may be far larger than those of the page before */
        arena_reset(&self->arena);
        result = call(self->ctl, &self->request, &self->arena);
    } while (result.status == GRPC_RESOURCE_EXHAUSTED && (self->request.limit /= 2));
    self->page = (const void *)result.response;
    self->at = 0;
    if (self->page)
        return CTL_OK;
    return ctl_fail(CTL_ERROR, "%s%s", ctl_error_text(self->ctl, &result),
                    is_compacted(&result) ? "; name a snapshot with --from" : "");
}

int key_pager_peek(struct key_pager *self, const Mvccpb__KeyValue **ret_kv)
{
    bool is_used_up = !self->page || self->at == self->page->n_kvs;
    int code = is_used_up && has_more(self) ? read_page(self) : CTL_OK;
    if (!code)
        *ret_kv = self->page && self->at < self->page->n_kvs ? self->page->kvs[self->at] : NULL;
    return code;
}

int key_pager_take(struct key_pager *self, struct bytes key, struct key_state *ret_state)
{
    for (const Mvccpb__KeyValue *kv = NULL;; self->at++) {
        int code = key_pager_peek(self, &kv);
        int order = !code && kv ? bytes_compare(bytes_of_field(kv->key), key) : 1;
        if (order < 0)
            continue;
        *ret_state = order ? (struct key_state){0} : key_state_of(kv);
        self->at += !order;
        return code;
    }
}

struct key_state key_state_of(const Mvccpb__KeyValue *kv)
{
    return (struct key_state){true, bytes_of_field(kv->value), kv->lease, kv->create_revision,
                              kv->mod_revision};
}

int key_probe(struct ctl *ctl, ProtobufCBinaryData key, int64_t revision, int64_t *ret_present)
{
    Etcdserverpb__RangeRequest message = ETCDSERVERPB__RANGE_REQUEST__INIT;
    message.key = key;
    message.revision = revision;
    message.count_only = true;
    const struct client_result result = call(ctl, &message, &ctl->arena);
    const Etcdserverpb__RangeResponse *response = (const void *)result.response;
    if (!response && !is_compacted(&result))
        return ctl_fail(CTL_ERROR, "%s", ctl_error_text(ctl, &result));
    *ret_present = response && response->header ? response->header->revision : 0;
    return CTL_OK;
}
