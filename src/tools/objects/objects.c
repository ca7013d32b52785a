#include "base/check.h"
#include "base/clock.h"
#include "objects/objects_internal.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define DEFAULT_PATIENCE_MS 30000
#define LAG_STEP_MS         200
#define PUT_ATTEMPTS        3

bool objects_place_is_url(const char *place)
{
    return bytes_has_prefix(bytes_str(place + strcspn(place, ":/")), BYTES_LIT(":/"));
}

struct objects *objects_new(const char *place, const struct objects_settings *settings)
{
    struct objects *self = calloc(1, sizeof *self);
    CHECK(self);
    size_t len = strlen(place);
    while (len > 1 && place[len - 1] == '/')
        len--;
    self->place = strndup(place, len);
    CHECK(self->place);
    self->settings = *settings;
    if (!self->settings.patience_ms)
        self->settings.patience_ms = DEFAULT_PATIENCE_MS;
    /* A mistyped URL must not become a folder on the disk that the backup is meant to outlive. */
    if (!objects_place_is_url(place))
        self->kind = &objects_kind_folder;
    else if (bytes_has_prefix(bytes_str(self->place), BYTES_LIT("s3://")))
        self->kind = &objects_kind_s3;
    return self;
}

void objects_free(struct objects *self)
{
    if (!self)
        return;
    if (self->state)
        self->kind->close(self);
    free(self->place);
    free(self);
}

static const char *key_file(void)
{
    const char *path = getenv(KEYRING_VARIABLE);
    return path && *path ? path : NULL;
}

err objects_open(struct objects *self)
{
    if (!self->kind || !*self->place)
        return objects_fail(self, ERR_USAGE, "use", "", "expected a folder or s3://BUCKET/PATH");
    if (self->state)
        return OK;
    AUTO(keyring_done) struct keyring keyring;
    if (!err_ok(keyring_load(&keyring, key_file())))
        return objects_fail(self, ERR_USAGE, "use", "", "%s", keyring.reason);
    return self->kind->open(self);
}

const char *objects_failure(const struct objects *self)
{
    return self->failure;
}

bool objects_lacks_keys(const struct objects *self)
{
    return self->lacks_keys;
}

bool objects_heeds_conditions(const struct objects *self)
{
    return self->heeds_conditions;
}

const char *objects_place(const struct objects *self)
{
    return self->place;
}

bool objects_wait_until(const struct objects *self, uint64_t until_ms)
{
    do {
        if (self->settings.stop && *self->settings.stop)
            return false;
        poll(NULL, 0, LAG_STEP_MS);
    } while (clock_mono_ms() < until_ms);
    return true;
}

bool objects_await_listing(const struct objects *self, uint64_t since_ms)
{
    uint64_t waited_ms = clock_mono_ms() - since_ms;
    if (!objects_place_is_url(self->place) || waited_ms >= OBJECTS_LAG_MS)
        return false;
    return objects_wait_until(self, since_ms + MIN(2 * waited_ms, OBJECTS_LAG_MS));
}

static err begin_call(struct objects *self, const char *verb, const char *name)
{
    CHECK(self->state);
    if (!objects_name_is_valid(name))
        return objects_fail(self, ERR_SYNTAX, verb, name, "no object can have this name");
    return OK;
}

static err load_keys(struct objects *self, const char *verb, const char *name,
                     struct keyring *keyring)
{
    bool is_public = self->settings.is_public && self->settings.is_public(name);
    if (!err_ok(keyring_load(keyring, is_public ? NULL : key_file())))
        return objects_fail(self, ERR_ACCESS, verb, name, "%s", keyring->reason);
    return OK;
}

uint64_t objects_last_key(const struct objects *self)
{
    return self->last_key;
}

err objects_keys(struct objects *self, struct objects_keys *ret_keys)
{
    AUTO(keyring_done) struct keyring keyring;
    TRY(load_keys(self, "use", "", &keyring));
    *ret_keys = (struct objects_keys){
        .writing = keyring.writes_plain ? 0 : bytes_get_le64(keyring.keys[0].id),
        .reading = !keyring.reads_plain};
    for (size_t i = 0; i < keyring.count; i++)
        ret_keys->reading += bytes_get_le64(keyring.keys[i].id);
    return OK;
}

void objects_pin_key(struct objects *self, const uint64_t *id)
{
    self->pinned_key = id;
}

/* *ret_key is NULL if the object is not to be encrypted. */
static err choose_key(struct objects *self, const char *name, const struct keyring *keyring,
                      const struct keyring_key **ret_key)
{
    const struct keyring_key *key = keyring->writes_plain ? NULL : &keyring->keys[0];
    if (self->pinned_key && keyring->path) {
        uint8_t id[KEYRING_ID_BYTES];
        bytes_put_le64(id, *self->pinned_key);
        key = keyring_find(keyring, id);
        if (*self->pinned_key ? !key : !keyring->reads_plain)
            return objects_fail(self, ERR_ACCESS, "write", name, "its key was removed from %s",
                                keyring->path);
    }
    *ret_key = key;
    return OK;
}

static err store_piece(void *ctx, struct bytes piece)
{
    struct objects_upload *self = ctx;
    return piece.len ? self->objects->kind->upload_write(self, piece) : OK;
}

err objects_upload_new(struct objects *objects, const char *name,
                       struct objects_upload **ret_upload)
{
    TRY(begin_call(objects, "write", name));
    AUTO(keyring_done) struct keyring keyring;
    TRY(load_keys(objects, "write", name, &keyring));
    const struct keyring_key *key = NULL;
    TRY(choose_key(objects, name, &keyring, &key));
    AUTO(objects_upload_freep) struct objects_upload *self = calloc(1, objects->kind->upload_bytes);
    CHECK(self);
    self->objects = objects;
    snprintf(self->name, sizeof self->name, "%s", name);
    TRY(objects->kind->upload_begin(self));
    self->is_encrypted = key != NULL;
    if (self->is_encrypted)
        TRY(encryptor_begin(&self->encryptor, key, name, (struct cipher_sink){store_piece, self}));
    *ret_upload = TAKE(self);
    return OK;
}

err objects_upload_write(struct objects_upload *self, struct bytes piece)
{
    return self->is_encrypted ? encryptor_take(&self->encryptor, piece) : store_piece(self, piece);
}

err objects_upload_finish(struct objects_upload *self)
{
    if (self->is_encrypted)
        TRY(encryptor_end(&self->encryptor));
    return self->objects->kind->upload_finish(self);
}

void objects_upload_free(struct objects_upload *self)
{
    if (!self)
        return;
    self->objects->kind->upload_done(self);
    encryptor_done(&self->encryptor);
    free(self);
}

static err put_once(struct objects *self, const char *name, struct bytes content)
{
    AUTO(objects_upload_freep) struct objects_upload *upload = NULL;
    TRY(objects_upload_new(self, name, &upload));
    TRY(objects_upload_write(upload, content));
    return objects_upload_finish(upload);
}

err objects_put(struct objects *self, const char *name, struct bytes content)
{
    err result = ERR_AGAIN;
    for (int i = 0; i < PUT_ATTEMPTS && err_is(result, ERR_AGAIN); i++)
        result = put_once(self, name, content);
    return err_is(result, ERR_AGAIN) ? ERR_IO : result;
}

void objects_probe_conditions(struct objects *self, const char *name, struct bytes content)
{
    AUTO(objects_upload_freep) struct objects_upload *upload = NULL;
    if (!objects_place_is_url(self->place) || !err_ok(objects_upload_new(self, name, &upload)))
        return;
    upload->is_probe = true;
    self->heeds_conditions = err_ok(objects_upload_write(upload, content)) &&
                             err_is(objects_upload_finish(upload), ERR_EXISTS);
}

static err decrypt_piece(void *decryptor, struct bytes piece)
{
    return decryptor_take(decryptor, piece);
}

err objects_get(struct objects *self, const char *name, err (*take)(void *ctx, struct bytes piece),
                void *ctx)
{
    TRY(begin_call(self, "read", name));
    AUTO(keyring_done) struct keyring keyring;
    TRY(load_keys(self, "read", name, &keyring));
    AUTO(decryptor_done)
    struct decryptor decryptor = {&keyring, name, {take, ctx}, self->settings.plain_magic};
    err result = self->kind->get(self, name, decrypt_piece, &decryptor);
    if (err_ok(result))
        result = decryptor_end(&decryptor);
    self->last_key = decryptor.key ? bytes_get_le64(decryptor.key->id) : 0;
    self->lacks_keys |= !key_file() && decryptor.phase == DECRYPTOR_HEAD;
    return *decryptor.reason ? objects_fail(self, result, "read", name, "%s", decryptor.reason)
                             : result;
}

static err append(void *ctx, struct bytes piece)
{
    return buf_append(ctx, piece);
}

err objects_get_all(struct objects *self, const char *name, struct buf *content)
{
    err result = objects_get(self, name, append, content);
    if (err_is(result, ERR_LIMIT))
        return objects_fail(self, result, "read", name, "it is larger than expected");
    return result;
}

err objects_list(struct objects *self, const char *folder, const char *after,
                 err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx)
{
    CHECK(self->state);
    if (*folder)
        TRY(begin_call(self, "list", folder));
    return self->kind->list(self, folder, NULL, after, visit, ctx);
}

err objects_list_sparse(struct objects *self, const char *folder, const char *stem,
                        const char *after,
                        err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx)
{
    TRY(begin_call(self, "list", folder));
    return self->kind->list(self, folder, stem, after, visit, ctx);
}

err objects_delete(struct objects *self, const char *name)
{
    TRY(begin_call(self, "delete", name));
    return self->kind->delete(self, name);
}

/* Servers refuse a batch in many ways, and some only in part. Single deletions then either do the
 * work, or fail with the object's name and the true reason. */
err objects_delete_many(struct objects *self, const char *const *names, size_t count)
{
    CHECK(count <= OBJECTS_DELETE_MAX);
    for (size_t i = 0; i < count; i++)
        TRY(begin_call(self, "delete", names[i]));
    if (count > 1 && self->kind->delete_batch && self->kind->delete_batch(self, names, count))
        return OK;
    for (size_t i = 0; i < count; i++)
        TRY(objects_delete(self, names[i]));
    return OK;
}
