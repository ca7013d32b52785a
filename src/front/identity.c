#include "front/identity.h"

#include "state/auth_tokens.h"

#include <time.h>

void identity_init(struct identity *self, const struct identity_config *config)
{
    self->token_kind = config->token_kind;
    self->verifier = config->jwt ? jwt_verifier_new(config->jwt) : NULL;
}

void identity_done(struct identity *self)
{
    jwt_verifier_free(TAKE(self->verifier));
}

struct bytes identity_token(struct bytes value)
{
    const struct bytes bearer = BYTES_LIT("Bearer ");
    return bytes_has_prefix(value, bearer) ? bytes_skip(value, bearer.len) : value;
}

err identity_of_token(struct identity *self, struct jwt_sender *sender,
                      const struct auth_view *view, struct bytes token, uint64_t now_ms,
                      struct auth_caller *ret_caller)
{
    struct jwt_claims claims;
    switch (self->token_kind) {
    case TOKEN_KIND_SIMPLE:
        TRY(auth_token_use(view, token, now_ms, &ret_caller->name));
        ret_caller->revision = view->revision;
        return OK;
    case TOKEN_KIND_JWT:
        TRY(jwt_verify(self->verifier, sender, token, time(NULL), &claims));
        *ret_caller = (struct auth_caller){claims.username, claims.revision};
        return OK;
    case TOKEN_KIND_NONE:
        break;
    }
    return ERR_INVALID_AUTH_TOKEN;
}
