#include "etcdctl/key_pager.h"

#include "wire/binary.h"

#define PAGE_BYTES      (16 << 20)
#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MAX   50000

void key_pager_init(struct key_pager *self, struct ctl *ctl, ProtobufCBinaryData key,
                    ProtobufCBinaryData range_end, int64_t revision)
{
    *self = (struct key_pager){.ctl = ctl,
                               .request = ETCDSERVERPB__RANGE_REQUEST__INIT,
                               .if_compacted = "; name a snapshot with --from"};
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

ProtobufCBinaryData key_after(struct ctl *ctl, struct bytes key)
{
    return field_of_bytes(bytes_of(arena_copy_str(&ctl->arena, key), key.len + 1));
}

bool key_pager_has_more(const struct key_pager *self)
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

int key_pager_read(struct key_pager *self)
{
    if (self->page)
        advance(self);
    const struct client_request request = {.method = &client_kv_range,
                                           .message = &self->request.base,
                                           .timeout_ms = ctl_timeout_ms(self->ctl),
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = &self->arena};
    struct client_result result;
    do { /* values may be far larger than those of the page before */
        arena_reset(&self->arena);
        result = client_call_wait(self->ctl->client, &request);
    } while (result.status == GRPC_RESOURCE_EXHAUSTED && (self->request.limit /= 2));
    self->page = (const void *)result.response;
    self->at = 0;
    if (self->page)
        return CTL_OK;
    bool is_compacted = bytes_equal(result.text, bytes_str(err_text(ERR_COMPACTED)));
    return ctl_fail(CTL_ERROR, "%s%s", ctl_error_text(self->ctl, &result),
                    is_compacted ? self->if_compacted : "");
}

int key_pager_peek(struct key_pager *self, const Mvccpb__KeyValue **ret_kv)
{
    bool is_used_up = !self->page || self->at == self->page->n_kvs;
    int code = is_used_up && key_pager_has_more(self) ? key_pager_read(self) : CTL_OK;
    if (!code)
        *ret_kv = self->page && self->at < self->page->n_kvs ? self->page->kvs[self->at] : NULL;
    return code;
}
