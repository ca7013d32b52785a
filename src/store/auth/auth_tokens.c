#include "auth/auth_tokens.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/number.h"
#include "index/index.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#define NUMBER_DIGITS_MAX 19
#define SWEEP_TOKENS_MAX  512

struct token {
    struct list node; /* the core's, as is queued_ms */
    uint64_t queued_ms;
    _Atomic uint64_t used_ms;
    uint8_t key[8]; /* the index of its entry */
    uint8_t secret[AUTH_TOKEN_SECRET_BYTES];
    size_t user_len;
    uint8_t user[] __attribute__((counted_by(user_len)));
};

/* Each thread reads the clock for itself, so `since_ms` may lie a little ahead. */
static bool has_passed(uint64_t span_ms, uint64_t since_ms, uint64_t now_ms)
{
    return now_ms > since_ms && now_ms - since_ms >= span_ms;
}

/* ── The core ───────────────────────────────────────────────────────────────────────────────── */

void auth_tokens_init(struct auth_tokens *self, struct epoch *epoch, uint64_t ttl_ms)
{
    self->table = shared_table_new(epoch);
    self->ttl_ms = ttl_ms ? ttl_ms : AUTH_TOKEN_TTL_MS_DEFAULT;
    list_init(&self->queue);
}

void auth_tokens_done(struct auth_tokens *self)
{
    shared_table_free(self->table);
}

void auth_tokens_add(struct auth_tokens *self, uint64_t index, const char *secret,
                     struct bytes user, uint64_t now_ms)
{
    struct token *token = malloc(sizeof(*token) + user.len);
    CHECK(token);
    *token = (struct token){.queued_ms = now_ms, .used_ms = now_ms, .user_len = user.len};
    bytes_put_be64(token->key, index);
    memcpy(token->secret, secret, sizeof(token->secret));
    memcpy(token->user, user.data, user.len);
    struct bytes key = bytes_of(token->key, sizeof(token->key));
    CHECK(!shared_table_find(shared_table_root(self->table), key));
    list_push(&self->queue, &token->node);
    shared_table_set(self->table, key, token);
}

bool auth_tokens_sweep(struct auth_tokens *self, uint64_t now_ms)
{
    bool freed = false;
    for (unsigned i = 0; i < SWEEP_TOKENS_MAX && !list_empty(&self->queue); i++) {
        struct token *token = LIST_ENTRY(self->queue.next, struct token, node);
        if (!has_passed(self->ttl_ms, token->queued_ms, now_ms))
            break;
        list_remove(&token->node);
        if (has_passed(self->ttl_ms, token->used_ms, now_ms)) {
            shared_table_set(self->table, bytes_of(token->key, sizeof(token->key)), NULL);
            freed = true;
        } else {
            token->queued_ms = now_ms;
            list_push(&self->queue, &token->node);
        }
    }
    return freed;
}

/* ── Readers ────────────────────────────────────────────────────────────────────────────────── */

static bool parse_number(struct bytes text, uint64_t *ret_number)
{
    const size_t first = AUTH_TOKEN_SECRET_BYTES + 1;
    if (text.len <= first || text.len > first + NUMBER_DIGITS_MAX || text.data[first - 1] != '.')
        return false;
    return number_from_bytes(bytes_skip(text, first), 10, UINT64_MAX, ret_number);
}

static struct token *find_at(const struct auth_view *view, uint64_t index, const uint8_t *secret)
{
    uint8_t key[8];
    bytes_put_be64(key, index);
    struct token *token = shared_table_find(view->tokens, bytes_of(key, sizeof(key)));
    return token && CRYPTO_memcmp(token->secret, secret, sizeof(token->secret)) == 0 ? token : NULL;
}

static bool is_void(const struct auth_view *view, const struct token *token)
{
    const struct auth_user *user = auth_user_find(view, bytes_of(token->user, token->user_len));
    uint64_t index = bytes_get_be64(token->key);
    if (index < view->disabled_index)
        return true;
    return (!user || index < user->password_index) && !BUG(token_outlives_user);
}

err auth_token_use(const struct auth_view *view, struct bytes text, uint64_t now_ms,
                   struct bytes *ret_user)
{
    uint64_t number;
    if (!parse_number(text, &number))
        return ERR_INVALID_AUTH_TOKEN;
    struct token *token = find_at(view, number + 1, text.data);
    if (!token)
        token = find_at(view, number, text.data);
    if (!token || is_void(view, token))
        return ERR_INVALID_AUTH_TOKEN;
    uint64_t used_ms = atomic_load_explicit(&token->used_ms, memory_order_relaxed);
    if (has_passed(view->token_ttl_ms, used_ms, now_ms))
        return ERR_INVALID_AUTH_TOKEN;
    if (now_ms > used_ms)
        atomic_store_explicit(&token->used_ms, now_ms, memory_order_relaxed);
    *ret_user = bytes_of(token->user, token->user_len);
    return OK;
}

uint64_t auth_token_count(const struct auth_view *view)
{
    return mvcc_root_live(view->tokens);
}

bool auth_token_is_ahead(struct bytes text, uint64_t applied_index)
{
    uint64_t number;
    return parse_number(text, &number) && number >= applied_index;
}
