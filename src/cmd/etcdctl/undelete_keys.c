/* A revision has deleted the keys that exist one revision earlier and not in it. */
#include "etcdctl/undelete.h"

#include "base/array.h"
#include "etcdctl/key_pager.h"
#include "wire/binary.h"

/* Gives those of the sorted keys that exist at a revision their mod_revision. Revision 0 is the
 * present. */
static int mark_existing(struct ctl *ctl, struct key_edit *keys, size_t count, int64_t revision)
{
    if (!count)
        return CTL_OK;
    AUTO(key_pager_done) struct key_pager pager;
    key_pager_init(&pager, ctl, field_of_bytes(keys[0].key),
                   count > 1 ? key_after(ctl, keys[count - 1].key) : (ProtobufCBinaryData){0},
                   revision);
    pager.request.keys_only = true;
    for (size_t at = 0; key_pager_has_more(&pager);) {
        int code = key_pager_read(&pager);
        if (code)
            return code;
        for (size_t i = 0; i < pager.page->n_kvs; i++) {
            struct bytes found = bytes_of_field(pager.page->kvs[i]->key);
            while (at < count && bytes_compare(keys[at].key, found) < 0)
                at++;
            if (at < count && bytes_equal(keys[at].key, found))
                keys[at].mod_revision = pager.page->kvs[i]->mod_revision;
        }
    }
    return CTL_OK;
}

/* An undelete is a revert whose operator has seen each key deleted. */
int undelete_decide(struct undelete *self)
{
    int code = mark_existing(self->ctl, self->keys, self->count, 0);
    for (size_t i = 0; i < self->count && !code; i++) {
        struct key_edit *edit = &self->keys[i];
        struct key_case key = {
            .target = {.exists = true, .value = edit->value, .lease = edit->lease},
            .now = {.exists = edit->mod_revision != 0},
            .has_changed = edit->mod_revision != 0,
            .may_touch_leased = true};
        code = key_writer_decide(&self->writer, &key, &edit->action);
    }
    return code;
}

void undelete_add(struct undelete *self, struct key_edit key)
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
    AUTO(key_pager_done) struct key_pager before;
    key_pager_init(&before, self->ctl, self->key, self->range_end, revision - 1);
    while (key_pager_has_more(&before)) {
        int code = key_pager_read(&before);
        if (code)
            return code;
        size_t count = before.page->n_kvs;
        struct key_edit *keys = ARENA_ARRAY(&before.arena, struct key_edit, count);
        for (size_t i = 0; i < count; i++) {
            const Mvccpb__KeyValue *kv = before.page->kvs[i];
            keys[i] =
                (struct key_edit){bytes_of_field(kv->key), bytes_of_field(kv->value), kv->lease};
        }
        code = mark_existing(self->ctl, keys, count, revision);
        if (code)
            return code;
        for (size_t i = 0; i < count; i++)
            if (!keys[i].mod_revision)
                undelete_add(self, keys[i]);
    }
    return CTL_OK;
}
