#include "objects/keyring.h"

#include "base/check.h"
#include "io/text_file.h"
#include "objects/secret_file.h"

#include <sodium.h>
#include <stdio.h>

#define KDF_CONTEXT "coracle1"

enum subkey { SUBKEY_ID = 1, SUBKEY_SECRET = 2 };

static bool derive(struct bytes hex, struct keyring_key *ret_key)
{
    uint8_t master[crypto_kdf_KEYBYTES], id[crypto_kdf_BYTES_MIN];
    bool is_key = hex.len == 2 * sizeof master &&
                  sodium_hex2bin(master, sizeof master, (const char *)hex.data, hex.len, NULL, NULL,
                                 NULL) == 0;
    if (is_key) {
        CHECK(crypto_kdf_derive_from_key(id, sizeof id, SUBKEY_ID, KDF_CONTEXT, master) == 0);
        CHECK(crypto_kdf_derive_from_key(ret_key->secret, sizeof ret_key->secret, SUBKEY_SECRET,
                                         KDF_CONTEXT, master) == 0);
        memcpy(ret_key->id, id, sizeof ret_key->id);
    }
    sodium_memzero(master, sizeof master);
    return is_key;
}

/* Returns what is wrong with the entry, or NULL. */
static const char *add_entry(struct keyring *self, struct bytes entry)
{
    if (bytes_equal(entry, BYTES_LIT("unencrypted"))) {
        self->writes_plain |= self->count == 0;
        self->reads_plain = true;
        return NULL;
    }
    if (self->count == KEYRING_KEYS_MAX)
        return "there are too many keys";
    if (!derive(entry, &self->keys[self->count]))
        return "expected a key as `openssl rand -hex 32` prints it, or the word unencrypted";
    self->count++;
    return NULL;
}

err keyring_parse(struct keyring *self, const char *path, struct bytes text)
{
    CHECK(sodium_init() >= 0);
    *self = (struct keyring){.path = path};
    for (unsigned number = 1; text.len; number++) {
        struct bytes line = secret_file_take_until(&text, '\n');
        struct bytes entry = secret_file_trim(secret_file_take_until(&line, '#'));
        const char *wrong = entry.len ? add_entry(self, entry) : NULL;
        if (wrong) {
            snprintf(self->reason, sizeof self->reason, "%s:%u: %s", path, number, wrong);
            return ERR_USAGE;
        }
    }
    if (self->count)
        return OK;
    /* The command that should have written the key has failed. That must not turn encryption off.
     */
    snprintf(self->reason, sizeof self->reason, "%s holds no key, or is no plain file", path);
    return ERR_USAGE;
}

err keyring_load(struct keyring *self, const char *path)
{
    *self = (struct keyring){.writes_plain = !path, .reads_plain = !path};
    if (!path)
        return OK;
    AUTO(secret_arena_done) struct arena arena;
    struct bytes text;
    arena_init(&arena, 0);
    err result = io_text_read(path, &arena, &text);
    if (err_ok(result))
        return keyring_parse(self, path, text);
    /* The variable may hold the key itself. */
    snprintf(self->reason, sizeof self->reason,
             "cannot read the key file that " KEYRING_VARIABLE " names: %s", err_text(result));
    return ERR_USAGE;
}

void keyring_done(struct keyring *self)
{
    sodium_memzero(self->keys, self->count * sizeof *self->keys);
}

const struct keyring_key *keyring_find(const struct keyring *self,
                                       const uint8_t id[KEYRING_ID_BYTES])
{
    for (size_t i = 0; i < self->count; i++)
        if (memcmp(self->keys[i].id, id, KEYRING_ID_BYTES) == 0)
            return &self->keys[i];
    return NULL;
}
