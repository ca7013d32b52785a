/* Simple tokens: SECRET.NUMBER, where SECRET is 16 random letters that a login puts into the log.
 *
 * Every member that applies the login's entry keeps the token in memory, and forgets it once it has
 * not been used on that member for its lifetime. Tokens are not stored and are not part of a
 * snapshot. The outcome of an entry never depends on them, so members may differ in their tokens.
 *
 * NUMBER is the index of the login's entry up to etcd 3.5.2, and the index before it since. Both
 * are accepted. Tokens are found by the number, and the secret is compared in constant time.
 *
 * Thread: auth_tokens_*: the core's. auth_token_*: any, under the guard of the view. */
#pragma once

#include "auth/auth_view.h"
#include "auth/shared_table.h"
#include "base/list.h"

#define AUTH_TOKEN_SECRET_BYTES   16
#define AUTH_TOKEN_TTL_MS_DEFAULT 300000

struct auth_tokens {
    struct shared_table *table;
    struct list queue; /* in the order in which they are to be looked at for expiry */
    uint64_t ttl_ms;
};

/* `ttl_ms` 0: the default. */
void auth_tokens_init(struct auth_tokens *self, struct epoch *epoch, uint64_t ttl_ms);
void auth_tokens_done(struct auth_tokens *self);
/* `index` is that of the login's entry. `secret` holds AUTH_TOKEN_SECRET_BYTES. */
void auth_tokens_add(struct auth_tokens *self, uint64_t index, const char *secret,
                     struct bytes user, uint64_t now_ms);
/* Frees a bounded number of expired tokens. Returns whether it freed any. */
bool auth_tokens_sweep(struct auth_tokens *self, uint64_t now_ms);

/* Finds the token's user, and starts the token's lifetime again.
 * Fails: ERR_INVALID_AUTH_TOKEN if the token is unknown or expired, or if it was issued before its
 * user's password was last set or before authentication was last disabled. */
err auth_token_use(const struct auth_view *view, struct bytes text, uint64_t now_ms,
                   struct bytes *ret_user);
/* How many tokens the member holds, also void ones that have not expired. */
uint64_t auth_token_count(const struct auth_view *view);
/* Whether the token may come from an entry that this member has yet to apply. */
bool auth_token_is_ahead(struct bytes text, uint64_t applied_index);
