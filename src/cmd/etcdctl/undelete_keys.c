/* A revision has deleted the keys that exist one revision earlier and not in it. */
#include "etcdctl/undelete.h"

#include "base/array.h"
#include "wire/binary.h"

#define PAGE_BYTES      (16 << 20)
#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MAX   50000

/* Reads a range in pages of about PAGE_BYTES. */
struct pager {
    struct ctl *ctl;
    Etcdserverpb__RangeRequest request;
    struct arena arena; /* of the page */
    const Etcdserverpb__RangeResponse *page;
};

static void pager_init(struct pager *self, struct ctl *ctl, ProtobufCBinaryData key,
                       ProtobufCBinaryData range_end, int64_t revision)
{
    *self = (struct pager){.ctl = ctl, .request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    self->request.key = key;
    self->request.range_end = range_end;
    self->request.revision = revision;
    self->request.limit = PAGE_KEYS_FIRST;
    arena_init(&self->arena, 0);
}

static void pager_done(struct pager *self)
{
    arena_done(&self->arena);
}

static ProtobufCBinaryData key_after(struct ctl *ctl, struct bytes key)
{
    return field_of_bytes(bytes_of(arena_copy_str(&ctl->arena, key), key.len + 1));
}

static bool pager_has_more(const struct pager *self)
{
    return !self->page || (self->page->more && self->page->n_kvs);
}

static void pager_advance(struct pager *self)
{
    const Etcdserverpb__RangeResponse *page = self->page;
    self->request.key = key_after(self->ctl, bytes_of_field(page->kvs[page->n_kvs - 1]->key));
    size_t fitting = PAGE_BYTES * page->n_kvs / protobuf_c_message_get_packed_size(&page->base) + 1;
    size_t limit = fitting < 8 * page->n_kvs ? fitting : 8 * page->n_kvs;
    self->request.limit = limit < PAGE_KEYS_MAX ? (int64_t)limit : PAGE_KEYS_MAX;
}

static int pager_read(struct pager *self)
{
    if (self->page)
        pager_advance(self);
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
    if (self->page)
        return CTL_OK;
    bool is_compacted = bytes_equal(result.text, bytes_str(err_text(ERR_COMPACTED)));
    return ctl_fail(CTL_ERROR, "%s%s", ctl_error_text(self->ctl, &result),
                    is_compacted ? "; name a snapshot with --from" : "");
}

/* Marks those of the sorted keys that exist at a revision. Revision 0 is the present. */
static int mark_existing(struct ctl *ctl, struct undelete_key *keys, size_t count, int64_t revision)
{
    if (!count)
        return CTL_OK;
    AUTO(pager_done) struct pager pager;
    pager_init(&pager, ctl, field_of_bytes(keys[0].key),
               count > 1 ? key_after(ctl, keys[count - 1].key) : (ProtobufCBinaryData){0},
               revision);
    pager.request.keys_only = true;
    for (size_t at = 0; pager_has_more(&pager);) {
        int code = pager_read(&pager);
        if (code)
            return code;
        for (size_t i = 0; i < pager.page->n_kvs; i++) {
            struct bytes found = bytes_of_field(pager.page->kvs[i]->key);
            while (at < count && bytes_compare(keys[at].key, found) < 0)
                at++;
            if (at < count && bytes_equal(keys[at].key, found))
                keys[at].fate = UNDELETE_EXISTS;
        }
    }
    return CTL_OK;
}

int undelete_mark_existing(struct undelete *self)
{
    return mark_existing(self->ctl, self->keys, self->count, 0);
}

void undelete_add(struct undelete *self, struct undelete_key key)
{
    key.key = arena_copy(&self->ctl->arena, key.key);
    key.value = arena_copy(&self->ctl->arena, key.value);
    self->keys = array_grow(self->keys, self->count, &self->cap, sizeof *self->keys);
    self->keys[self->count++] = key;
}

int undelete_load_revision(struct undelete *self, int64_t revision)
{
    if (revision == 1) /* the empty store; a read of revision 0 would be one of the present */
        return CTL_OK;
    AUTO(pager_done) struct pager before;
    pager_init(&before, self->ctl, self->key, self->range_end, revision - 1);
    while (pager_has_more(&before)) {
        int code = pager_read(&before);
        if (code)
            return code;
        size_t count = before.page->n_kvs;
        struct undelete_key *keys = ARENA_ARRAY(&before.arena, struct undelete_key, count);
        for (size_t i = 0; i < count; i++) {
            const Mvccpb__KeyValue *kv = before.page->kvs[i];
            keys[i] = (struct undelete_key){bytes_of_field(kv->key), bytes_of_field(kv->value),
                                            kv->lease};
        }
        code = mark_existing(self->ctl, keys, count, revision);
        if (code)
            return code;
        for (size_t i = 0; i < count; i++)
            if (keys[i].fate == UNDELETE_ABSENT)
                undelete_add(self, keys[i]);
    }
    return CTL_OK;
}
