/* JSON Web Tokens (RFC 7519) with etcd's claims: `username`, `revision` and `exp`.
 * Methods: RS, PS, ES and HS, each with 256, 384 or 512 (RFC 7518), and EdDSA (RFC 8037).
 * Only the configured method is accepted, whatever a token's header asks for.
 *
 * Thread: a `struct jwt` never changes, and any thread may use it. Each loop has its own verifier.
 * Owns: the key; a verifier owns its cache. */
#pragma once

#include "credentials/token_options.h"

#define JWT_BYTES_MAX (16U << 10)

struct jwt;
struct jwt_verifier;

struct jwt_claims {
    struct bytes username;
    uint64_t revision; /* of the users and roles, when the token was issued */
};

/* Reads the key files. Fails: ERR_SYNTAX, with a message for the operator appended to `why`. */
err jwt_new(const struct token_options *options, struct buf *why, struct jwt **ret_jwt);
/* NULL is fine. */
void jwt_free(struct jwt *self);

/* As a token's header names it: "RS256". */
const char *jwt_method(const struct jwt *self);
/* Appends the public key in DER. False for a shared secret, which has none. */
bool jwt_put_public_key(const struct jwt *self, struct buf *out);

/* False if there is only a public key. */
bool jwt_can_sign(const struct jwt *self);
/* Appends a token, followed by a NUL that is not counted. `now_s` is Unix time. A large RSA key
 * takes several milliseconds, so call this on a worker.
 * Fails: ERR_UNSUPPORTED if there is only a public key; ERR_LIMIT. */
err jwt_sign(const struct jwt *self, const struct jwt_claims *claims, int64_t now_s,
             struct buf *out);

/* A verifier remembers up to cache_bytes of the tokens that it found valid, so that only a token's
 * first use pays for the signature. `jwt` must outlive the verifier. */
struct jwt_verifier *jwt_verifier_new(const struct jwt *jwt, size_t cache_bytes);
/* NULL is fine. */
void jwt_verifier_free(struct jwt_verifier *self);
/* True if jwt_verify will not have to check a signature, which takes up to a millisecond. */
bool jwt_is_known(const struct jwt_verifier *self, struct bytes token);
/* The user name is followed by a NUL and stays valid until the next call. The claims `exp` and
 * `nbf` are compared with `now_s` at each call. Fails: ERR_INVALID_AUTH_TOKEN. */
err jwt_verify(struct jwt_verifier *self, struct bytes token, int64_t now_s,
               struct jwt_claims *ret_claims);
