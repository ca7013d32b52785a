#include "front/identity.h"

#include "auth/auth_tokens.h"
#include "base/buf.h"
#include "base/check.h"

#include <openssl/crypto.h>
#include <time.h>

/* The simple token that was accepted last, because a connection's requests come in runs. It stays
 * valid for the same millisecond and revision: its lifetime has just begun again, and every change
 * that makes a token void raises the revision. */
struct last_token {
    struct buf text, user;
    uint64_t at_ms, revision;
};

void identity_init(struct identity *self, const struct identity_config *config, size_t cache_bytes)
{
    self->token_kind = config->token_kind;
    self->verifier = config->jwt ? jwt_verifier_new(config->jwt, cache_bytes) : NULL;
    self->last = calloc(1, sizeof(*self->last));
    CHECK(self->last);
}

void identity_done(struct identity *self)
{
    jwt_verifier_free(TAKE(self->verifier));
    if (!self->last)
        return;
    buf_done(&self->last->text);
    buf_done(&self->last->user);
    free(TAKE(self->last));
}

struct bytes identity_token(struct bytes value)
{
    const struct bytes bearer = BYTES_LIT("Bearer ");
    return bytes_has_prefix(value, bearer) ? bytes_skip(value, bearer.len) : value;
}

/* The secret is compared in constant time. The number behind it is public. */
static bool is_same_token(struct bytes a, struct bytes b)
{
    const size_t secret = AUTH_TOKEN_SECRET_BYTES;
    return a.len == b.len && a.len > secret &&
           bytes_equal(bytes_skip(a, secret), bytes_skip(b, secret)) &&
           CRYPTO_memcmp(a.data, b.data, secret) == 0;
}

static err use_simple_token(struct last_token *last, const struct auth_view *view,
                            struct bytes token, uint64_t now_ms, struct bytes *ret_user)
{
    if (last->at_ms != now_ms || last->revision != view->revision ||
        !is_same_token(buf_bytes(&last->text), token)) {
        struct bytes user;
        TRY(auth_token_use(view, token, now_ms, &user));
        buf_clear(&last->text);
        buf_clear(&last->user);
        CHECK(err_ok(buf_append(&last->text, token)) && err_ok(buf_append(&last->user, user)));
        last->at_ms = now_ms;
        last->revision = view->revision;
    }
    *ret_user = buf_bytes(&last->user);
    return OK;
}

bool identity_is_costly(const struct identity *self, struct bytes token)
{
    return self->verifier && token.len && !jwt_is_known(self->verifier, token);
}

err identity_of_token(struct identity *self, const struct auth_view *view, struct bytes token,
                      uint64_t now_ms, struct auth_caller *ret_caller)
{
    struct jwt_claims claims;
    switch (self->token_kind) {
    case TOKEN_KIND_SIMPLE:
        TRY(use_simple_token(self->last, view, token, now_ms, &ret_caller->name));
        ret_caller->revision = view->revision;
        return OK;
    case TOKEN_KIND_JWT:
        TRY(jwt_verify(self->verifier, token, time(NULL), &claims));
        *ret_caller = (struct auth_caller){.name = claims.username, .revision = claims.revision};
        return OK;
    case TOKEN_KIND_NONE:
        break;
    }
    return ERR_INVALID_AUTH_TOKEN;
}

err identity_check_current(const struct auth_view *view, const struct auth_caller *caller)
{
    return view->enabled && caller->revision < view->revision ? ERR_AUTH_OLD_REVISION : OK;
}
