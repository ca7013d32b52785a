#include "cli/go_flags.h"

#include "base/secret.h"

struct bytes go_flag_name(const char *arg)
{
    const char *name = arg + 1 + (arg[1] == '-');
    return bytes_of(name, strcspn(name, "="));
}

bool go_flag_is_help(struct bytes name)
{
    return bytes_equal(name, BYTES_LIT("h")) || bytes_equal(name, BYTES_LIT("help"));
}

/* Returns why the flag is refused, or NULL. */
static const char *take_flag(struct go_flags *self, const char *arg)
{
    struct arena *arena = self->arena;
    const char *name = arena_copy_str(arena, go_flag_name(arg)), *equals = strchr(arg, '='), *why;
    if (!name[0] || name[0] == '-')
        return arena_printf(arena, "bad flag syntax: %s", secret_hide_value(arena, arg));
    enum go_flag_kind kind = self->kind_of(self->ctx, bytes_str(name));
    if (kind == GO_FLAG_UNKNOWN) {
        self->help = go_flag_is_help(bytes_str(name));
        return self->help ? NULL
                          : arena_printf(arena, "flag provided but not defined: -%s",
                                         secret_hide_value(arena, name));
    }
    if (kind == GO_FLAG_IGNORED) {
        self->at += !equals && self->at < self->count && self->args[self->at][0] != '-';
        return NULL;
    }
    if (kind == GO_FLAG_VALUE && !equals && self->at == self->count)
        return arena_printf(arena, "flag needs an argument: -%s", name);
    bool is_bool = kind == GO_FLAG_BOOL;
    const char *value = equals ? equals + 1 : is_bool ? "true" : self->args[self->at++];
    err e = self->set(self->ctx, bytes_str(name), value, &why);
    if (err_ok(e))
        return NULL;
    if (err_is(e, ERR_USAGE))
        return why;
    if (is_bool)
        return arena_printf(arena, "invalid boolean value \"%s\" for -%s: %s", value, name, why);
    return arena_printf(arena, "invalid value \"%s\" for flag -%s: %s", value, name, why);
}

err go_flags_parse(struct go_flags *self, const char **ret_why)
{
    while (!self->help && self->at < self->count && self->args[self->at][0] == '-' &&
           self->args[self->at][1]) {
        const char *arg = self->args[self->at++];
        if (strcmp(arg, "--") == 0)
            break;
        const char *why = take_flag(self, arg);
        if (why) {
            *ret_why = secret_hide(self->arena, why);
            return ERR_SYNTAX;
        }
    }
    return OK;
}
