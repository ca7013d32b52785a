/* From a token to the user that it stands for.
 * Thread: one for each `struct identity`, under the guard of the view. */
#pragma once

#include "auth/auth_decide.h"
#include "credentials/jwt.h"

struct last_token;
struct password_pool;

/* The same for all threads of a member. The pointers are borrowed. */
struct identity_config {
    enum token_kind token_kind;
    const struct jwt *jwt; /* with TOKEN_KIND_JWT */
    struct password_pool *passwords;
    unsigned bcrypt_cost;
    bool certificates; /* --client-cert-auth: a certificate's common name is a user's name */
    bool serves_v2;    /* --enable-v2: there are clients that know nothing of these tokens */
    bool v2_is_unset;  /* so the cluster's origin decides (pages_serve_v2) */
};

struct identity {
    enum token_kind token_kind;
    struct jwt_verifier *verifier;
    struct last_token *last;
};

/* cache_bytes: as in jwt_verifier_new. */
void identity_init(struct identity *self, const struct identity_config *config, size_t cache_bytes);
void identity_done(struct identity *self);

/* The token in a header's value, which may begin with "Bearer ". */
struct bytes identity_token(struct bytes value);
/* True if this is a JWT whose signature identity_of_token would have to check. */
bool identity_is_costly(const struct identity *self, struct bytes token);
/* The caller's name is valid until the next call, or until the guard is left.
 * Fails: ERR_INVALID_AUTH_TOKEN. */
err identity_of_token(struct identity *self, const struct auth_view *view, struct bytes token,
                      uint64_t now_ms, struct auth_caller *ret_caller);
/* For administrative calls. A JWT cannot be withdrawn, so only its age shows that its password may
 * have changed. Never at apply, where etcd and our earlier releases do not ask.
 * Fails: ERR_AUTH_OLD_REVISION, at which clients log in again. */
err identity_check_current(const struct auth_view *view, const struct auth_caller *caller);
