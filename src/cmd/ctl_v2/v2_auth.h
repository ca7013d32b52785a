/* The v2 tool's user, role and auth commands, and its credentials. */
#pragma once

#include "ctl_v2/v2.h"

extern const struct v2_command v2_user_commands[7], v2_role_commands[6], v2_auth_commands[2];

/* The Authorization header for `username` (NAME[:PASSWORD]; if empty, ETCDCTL_USERNAME). Prompts
 * for a missing password. NULL if there is no name. */
const char *v2_authorization(const char *username, struct arena *arena);
