#include "credentials/login_cache.h"

#include "base/check.h"

#include <openssl/hmac.h>
#include <openssl/rand.h>

bool login_cache_digest(struct login_cache *self, const struct password_hash *hash,
                        struct bytes password, struct login_digest *ret_digest)
{
    uint8_t text[PASSWORD_HASH_BYTES + PASSWORD_BYTES_MAX + 1];
    CHECK(password.len <= PASSWORD_BYTES_MAX + 1);
    self->has_key = self->has_key || RAND_priv_bytes(self->key, sizeof(self->key)) == 1;
    memcpy(text, hash->text, PASSWORD_HASH_BYTES);
    memcpy(text + PASSWORD_HASH_BYTES, password.data, password.len);
    bool is_made =
        self->has_key && HMAC(EVP_sha256(), self->key, sizeof(self->key), text,
                              PASSWORD_HASH_BYTES + password.len, ret_digest->bytes, NULL);
    explicit_bzero(text, sizeof(text));
    return is_made;
}

static void drop_oldest(struct login_cache *self)
{
    explicit_bzero(&self->entries[self->first], sizeof(self->entries[0]));
    self->first = (self->first + 1) % LOGIN_CACHE_ENTRIES;
    self->count--;
}

uint64_t login_cache_expire(struct login_cache *self, uint64_t now_ms)
{
    while (self->count && self->entries[self->first].end_ms <= now_ms)
        drop_oldest(self);
    return self->count ? self->entries[self->first].end_ms : UINT64_MAX;
}

/* A caller cannot compute a digest, so the time of a comparison tells it nothing. */
bool login_cache_has(struct login_cache *self, const struct login_digest *digest, uint64_t now_ms)
{
    (void)login_cache_expire(self, now_ms);
    for (unsigned i = 0; i < self->count; i++)
        if (!memcmp(&self->entries[(self->first + i) % LOGIN_CACHE_ENTRIES].digest, digest,
                    sizeof(*digest)))
            return true;
    return false;
}

void login_cache_add(struct login_cache *self, const struct login_digest *digest, uint64_t now_ms)
{
    if (login_cache_has(self, digest, now_ms))
        return;
    if (self->count == LOGIN_CACHE_ENTRIES)
        drop_oldest(self);
    unsigned at = (self->first + self->count++) % LOGIN_CACHE_ENTRIES;
    self->entries[at].digest = *digest;
    self->entries[at].end_ms = now_ms + LOGIN_CACHE_MS;
}
