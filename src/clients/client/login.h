/* A client's credentials and its current token.
 *
 * Calls wait while there is no token, and share one login. If a server refuses a token, the first
 * call that learns of it discards the token. Tokens are numbered, so that a late refusal of an old
 * token does not discard its successor.
 * Thread: the client's loop. Internal to src/clients/client. */
#pragma once

#include "base/list.h"
#include "client/client.h"

/* Asks for a login without a call. It is taken from its list, and learns once how the login ended:
 * `failure` is NULL after a success. */
struct login_waiter {
    struct list node;
    void (*done)(struct login_waiter *self, const struct client_result *failure);
};

struct login {
    char *user; /* NULL: the client never logs in */
    char *password;
    char *token;               /* NULL: calls carry no token */
    uint64_t number;           /* of the token */
    uint64_t tokenless_number; /* of the last login that found authentication disabled */
    bool needed;               /* calls must wait for a login */
    struct list waiters;
    struct client_call *call;
    struct arena arena; /* of `call` */
};

void login_init(struct login *self, const struct client_config *config);
void login_done(struct login *self);

/* Whether the call must wait for a login. */
bool login_holds_back(const struct login *self, const struct client_call *call);
/* `text` is the error that a call got with the token of this number. True if the server did nothing
 * because of the token, and another attempt can succeed. */
bool login_note_refusal(struct login *self, uint64_t token_number, struct bytes text);
/* Takes the result of an Authenticate call. False if the login has failed. */
bool login_take_result(struct login *self, const struct client_result *result);
