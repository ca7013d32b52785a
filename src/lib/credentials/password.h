/* Hashes and checks passwords with bcrypt, in the form that etcd stores: `$2a$10$` and 53 letters.
 * A call takes about 50 ms at cost 10, and twice as long for each step of the cost. Code on a loop
 * therefore uses credentials/password_pool.h.
 * Thread: any. Takes no lock, allocates nothing and leaves no copy of the password behind. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define PASSWORD_BYTES_MAX    72 /* bcrypt reads no more */
#define PASSWORD_HASH_BYTES   60
#define PASSWORD_SALT_BYTES   16
#define PASSWORD_COST_MIN     4
#define PASSWORD_COST_DEFAULT 10
#define PASSWORD_COST_MAX     31

struct password_hash {
    char text[PASSWORD_HASH_BYTES + 1];
};

/* `salt` holds PASSWORD_SALT_BYTES, or is NULL for a random salt.
 * Fails: ERR_LIMIT if the password is longer than PASSWORD_BYTES_MAX; ERR_SYNTAX if it holds a
 * zero byte; ERR_UNSUPPORTED if the cost is out of range or the system's libcrypt lacks bcrypt. */
err password_hash(struct bytes password, unsigned cost, const uint8_t *salt,
                  struct password_hash *ret_hash);
/* Bytes after the 72nd are ignored, as in etcd. A hash that is not bcrypt's matches no password. */
bool password_matches(struct bytes password, struct bytes hash);
