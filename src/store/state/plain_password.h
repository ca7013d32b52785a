/* A member of etcd 3.4 puts new passwords into the log in plain, and every member hashes them when
 * it applies the entry. bcrypt is too slow for a loop, so the state's owner may do that elsewhere.
 * The entry then waits, and has changed nothing, until the owner gives the hash.
 * Thread: the core's. */
#pragma once

#include "state/state.h"

struct state_plain_password {
    struct bytes text; /* valid until the hash is given */
    unsigned cost;
    uint8_t salt[STATE_SALT_BYTES];
};

typedef void state_hash_fn(void *ctx, const struct state_plain_password *password);

/* From now on state_run calls `begin`, once for each password, in place of hash_password. */
void state_hash_elsewhere(struct state *self, state_hash_fn *begin, void *ctx);
/* While this is true, state_run makes no progress. */
bool state_waits_for_hash(const struct state *self);
/* May be called from `begin`. Copies the hash. If it is empty, no password will match. */
void state_give_hash(struct state *self, struct bytes hash);
