/* The user, role and auth commands: their options and entries. */
#pragma once

#include "etcdctl/print.h"
#include "tool/command.h"

struct user_add_options {
    const char *password;
    bool interactive, no_password;
};
struct user_get_options {
    bool detail;
};
struct user_passwd_options {
    bool interactive;
};
struct role_permission_options {
    bool prefix, from_key;
};

extern const struct flag user_add_flags[], user_get_flags[], user_passwd_flags[];
extern const struct flag role_permission_flags[];

int command_run_user_add(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_delete(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_get(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_list(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_passwd(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_grant_role(struct ctl *ctl, const void *options, struct strings args);
int command_run_user_revoke_role(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_add(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_delete(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_get(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_list(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_grant(struct ctl *ctl, const void *options, struct strings args);
int command_run_role_revoke(struct ctl *ctl, const void *options, struct strings args);
int command_run_auth_check(struct ctl *ctl, const void *options, struct strings args);
int command_run_auth_enable(struct ctl *ctl, const void *options, struct strings args);
int command_run_auth_disable(struct ctl *ctl, const void *options, struct strings args);
int command_run_auth_status(struct ctl *ctl, const void *options, struct strings args);

/* The range that `key [endkey]` and the options name. Returns an exit code. */
int permission_range(struct ctl *ctl, const struct role_permission_options *options,
                     struct strings args, ProtobufCBinaryData *ret_key,
                     ProtobufCBinaryData *ret_end);
/* Asks for the role and prints it. */
int role_show(struct ctl *ctl, const char *name);
/* Prompts twice, without echo where stdin is a terminal. Returns an exit code. */
int password_ask(struct ctl *ctl, const char *user, const char **ret_password);
/* The first line of stdin, without its end; "" if there is none. Refuses a blank.
 * Returns an exit code. */
int password_read(struct ctl *ctl, const char **ret_password);
