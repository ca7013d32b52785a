/* Turns --auth-token, --auth-token-ttl, --bcrypt-cost and --client-cert-auth into what the state
 * and the fronts need. Thread: the starting one. Owns: the JWT key and the password pool. */
#pragma once

#include "config/config.h"
#include "front/identity.h"
#include "replica/view.h"

struct auth_settings {
    struct identity_config identity;
    struct jwt *jwt;
    const char *root_password_reason; /* the config's, until a view has answered the question */
    bool is_strict;
    bool said_enabled, said_differs, said_refuses, said_disputed;
};

/* Reads the key files. Fails: ERR_SYNTAX, with *ret_reason (in the arena) for the operator. */
err auth_settings_open(struct auth_settings *self, const struct config *config, struct arena *arena,
                       const char **ret_reason);
/* After the fronts are closed and the workers have ended, while the loops still exist. */
void auth_settings_close(struct auth_settings *self);

/* Whether a variable that promises authentication is void. A store may lag behind its log, and a
 * member that joins has none, so the first view by which clients are served decides. Returns the
 * reason if the member must exit, or else NULL. Thread: the core's. */
const char *auth_settings_check_view(struct auth_settings *self, const struct replica_view *view);
/* Logs what the operator should know of a new view. Thread: the core's. */
void auth_settings_note_view(struct auth_settings *self, const struct replica_view *view);
