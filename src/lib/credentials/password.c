#include "credentials/password.h"

#include <crypt.h>
#include <openssl/crypto.h>

/* The letter in `$2a$`. For `a`, libcrypt changes the hash of some passwords that contain the byte
 * FF. Go's bcrypt computes what libcrypt calls `b`, whatever the letter is. */
#define VARIANT_AT 2

static bool holds_zero_byte(struct bytes password)
{
    return password.len > 0 && memchr(password.data, 0, password.len);
}

/* `setting` begins with variant, cost and salt. */
static bool bcrypt(struct bytes password, const char *setting, struct password_hash *ret_hash)
{
    struct crypt_data scratch = {0};
    if (password.len > 0)
        memcpy(scratch.input, password.data, password.len);
    const char *text = crypt_rn(scratch.input, setting, &scratch, sizeof(scratch));
    bool ok = text && strlen(text) == PASSWORD_HASH_BYTES;
    if (ok)
        memcpy(ret_hash->text, text, sizeof(ret_hash->text));
    explicit_bzero(&scratch, sizeof(scratch));
    return ok;
}

err password_hash(struct bytes password, unsigned cost, const uint8_t *salt,
                  struct password_hash *ret_hash)
{
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    if (password.len > PASSWORD_BYTES_MAX)
        return ERR_LIMIT;
    if (holds_zero_byte(password))
        return ERR_SYNTAX;
    if (cost < PASSWORD_COST_MIN || cost > PASSWORD_COST_MAX ||
        !crypt_gensalt_rn("$2b$", cost, (const char *)salt, salt ? PASSWORD_SALT_BYTES : 0, setting,
                          sizeof(setting)) ||
        !bcrypt(password, setting, ret_hash))
        return ERR_UNSUPPORTED;
    ret_hash->text[VARIANT_AT] = 'a';
    return OK;
}

bool password_matches(struct bytes password, struct bytes hash)
{
    struct password_hash stored = {0};
    struct password_hash computed;
    if (password.len > PASSWORD_BYTES_MAX)
        password.len = PASSWORD_BYTES_MAX;
    /* The prefix keeps libcrypt from accepting its other, weaker methods. */
    if (hash.len != PASSWORD_HASH_BYTES || !bytes_has_prefix(hash, BYTES_LIT("$2")) ||
        holds_zero_byte(password))
        return false;
    memcpy(stored.text, hash.data, hash.len);
    stored.text[VARIANT_AT] = 'b';
    return bcrypt(password, stored.text, &computed) &&
           CRYPTO_memcmp(stored.text, computed.text, PASSWORD_HASH_BYTES) == 0;
}
