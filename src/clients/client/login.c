#include "client/login.h"

#include "base/check.h"
#include "client/client_internal.h"
#include "etcdserverpb.pb-c.h"

#include <stdlib.h>

#define ARENA_BYTES 1024

static char *copy_or_null(const char *text)
{
    if (!text || !text[0])
        return NULL;
    char *copy = strdup(text);
    CHECK(copy);
    return copy;
}

static void free_secret(char *text)
{
    if (text)
        explicit_bzero(text, strlen(text));
    free(text);
}

void login_init(struct login *self, const struct client_config *config)
{
    *self = (struct login){.token = copy_or_null(config->token)};
    list_init(&self->waiters);
    arena_init(&self->arena, ARENA_BYTES);
    if (self->token || !config->password || !config->password[0])
        return;
    self->user = copy_or_null(config->user);
    self->password = copy_or_null(config->password);
    self->needed = self->user != NULL;
}

void login_done(struct login *self)
{
    free(self->user);
    free_secret(self->password);
    free_secret(self->token);
    arena_done(&self->arena);
}

bool login_holds_back(const struct login *self, const struct client_call *call)
{
    return self->needed && call->request.method != &client_auth_authenticate;
}

/* A watch gets the text inside its cancel_reason, after "rpc error: code = ... desc = ". */
static bool says(struct bytes text, err e)
{
    struct bytes end = bytes_str(err_text(e));
    return text.len >= end.len && bytes_equal(bytes_skip(text, text.len - end.len), end);
}

bool login_note_refusal(struct login *self, uint64_t token_number, struct bytes text)
{
    bool old_revision = says(text, ERR_AUTH_OLD_REVISION);
    if (!self->user) /* a caller named by its certificate is checked anew at each attempt */
        return old_revision && !self->token;
    bool current = token_number == self->number;
    /* Authentication has been enabled since that login, so the server has found no user, or has
     * gone by the certificate. If a token was sent, these errors are about the request. */
    bool lacks_token = token_number <= self->tokenless_number &&
                       (says(text, ERR_USER_EMPTY) || says(text, ERR_PERMISSION_DENIED));
    if (!old_revision && !lacks_token && !says(text, ERR_INVALID_AUTH_TOKEN))
        return false;
    if (current)
        self->needed = true;
    return true;
}

bool login_take_result(struct login *self, const struct client_result *result)
{
    const Etcdserverpb__AuthenticateResponse *response =
        (const Etcdserverpb__AuthenticateResponse *)result->response;
    if (!response && !says(result->text, ERR_AUTH_NOT_ENABLED))
        return false;
    free_secret(self->token);
    self->token = response ? copy_or_null(response->token) : NULL;
    self->number++;
    if (!self->token)
        self->tokenless_number = self->number;
    self->needed = false;
    return true;
}
