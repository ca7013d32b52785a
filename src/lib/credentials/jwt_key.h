/* The key and the signature method of JSON Web Tokens (RFC 7518, section 3; RFC 8037).
 * Thread: any, after jwt_key_init. Internal to src/lib/credentials. */
#pragma once

#include "credentials/token_options.h"

#include <openssl/types.h>

#define JWT_SIGNATURE_BYTES_MAX 2048 /* RSA with 16,384 bits, the most that OpenSSL verifies */

struct jwt_key {
    const struct jwt_method *method;
    EVP_PKEY *key;
    bool can_sign;
};

struct jwt_signature {
    uint8_t data[JWT_SIGNATURE_BYTES_MAX];
    size_t len;
};

/* Fails: ERR_SYNTAX, with a message appended to `why`. */
err jwt_key_init(struct jwt_key *self, const struct token_options *options, struct buf *why);
void jwt_key_done(struct jwt_key *self);
/* As a token's header names it: "RS256". */
const char *jwt_key_method(const struct jwt_key *self);
/* Appends the public key in DER. False for a shared secret, which has none. */
bool jwt_key_put_public(const struct jwt_key *self, struct buf *out);
bool jwt_key_sign(const struct jwt_key *self, struct bytes text, struct jwt_signature *signature);
bool jwt_key_verify(const struct jwt_key *self, struct bytes text, struct bytes signature);
