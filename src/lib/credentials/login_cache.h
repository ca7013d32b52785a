/* Remembers which passwords have lately matched, so that a repeated login costs no bcrypt. etcd's
 * Go client logs in again for each new stream.
 *
 * An entry is an HMAC of the stored hash and the password, under a random key. A new password has a
 * new hash, so it finds no entry of the old one. Using an entry does not prolong it.
 *
 * Thread: one at a time.  Owns: nothing; zeros are an empty cache. */
#pragma once

#include "credentials/password.h"

#define LOGIN_CACHE_ENTRIES 1024 /* a further one displaces the oldest */
#define LOGIN_CACHE_MS      (UINT64_C(5) * 60 * 1000)

struct login_digest {
    uint8_t bytes[32];
};

struct login_cache {
    uint8_t key[32];
    bool has_key;
    unsigned first, count; /* a ring, oldest first */
    struct {
        struct login_digest digest;
        uint64_t end_ms;
    } entries[LOGIN_CACHE_ENTRIES];
};

/* The password has at most PASSWORD_BYTES_MAX + 1 bytes. Returns false if OpenSSL fails. */
bool login_cache_digest(struct login_cache *self, const struct password_hash *hash,
                        struct bytes password, struct login_digest *ret_digest);
bool login_cache_has(struct login_cache *self, const struct login_digest *digest, uint64_t now_ms);
void login_cache_add(struct login_cache *self, const struct login_digest *digest, uint64_t now_ms);
/* Wipes the entries whose time is over. Returns when the next one ends, or UINT64_MAX. */
uint64_t login_cache_expire(struct login_cache *self, uint64_t now_ms);
