/* The syntax and the messages of Go's package `flag`, for any table of flags. "-name" and "--name"
 * are the same. The flags end at "--" or at the first other argument.
 * Thread: one at a time.  Owns: nothing; texts lie in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

enum go_flag_kind {
    GO_FLAG_UNKNOWN,
    GO_FLAG_BOOL,    /* takes a value only after an equals sign */
    GO_FLAG_VALUE,   /* needs a value, which may be the next argument */
    GO_FLAG_IGNORED, /* may have a value, but the next flag is not its value */
};

/* The caller fills in the first group. The rest begins as zeros. */
struct go_flags {
    const char *const *args;
    unsigned count;
    struct arena *arena;
    enum go_flag_kind (*kind_of)(void *ctx, struct bytes name);
    /* Fails: ERR_USAGE if *ret_why is the whole message, because the value must not be quoted. */
    err (*set)(void *ctx, struct bytes name, const char *value, const char **ret_why);
    void *ctx;

    unsigned at; /* the first argument that has not been read */
    bool help;   /* -h or -help has ended the reading */
};

/* Fails: ERR_SYNTAX, *ret_why in that package's words. */
err go_flags_parse(struct go_flags *self, const char **ret_why);
/* The name in "-name" or "--name=value". */
struct bytes go_flag_name(const char *arg);
bool go_flag_is_help(struct bytes name);
