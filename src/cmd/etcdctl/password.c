#include "etcdctl/auth.h"
#include "tool/prompt.h"

#include <stdlib.h>
#include <string.h>

#define PASSWORD_BYTES_MAX 4096

int password_ask(struct ctl *ctl, const char *user, const char **ret_password)
{
    struct arena *arena = &ctl->arena;
    const char *first = prompt_secret(arena, arena_printf(arena, "Password of %s: ", user));
    if (!first[0])
        return ctl_fail(CTL_BAD_ARGS, "empty password");
    const char *again = prompt_secret(
        arena, arena_printf(arena, "Type password of %s again for confirmation: ", user));
    if (strcmp(first, again) != 0)
        return ctl_fail(CTL_BAD_ARGS, "given passwords are different");
    *ret_password = first;
    return CTL_OK;
}

int password_read(struct ctl *ctl, const char **ret_password)
{
    char line[PASSWORD_BYTES_MAX];
    size_t len = 0;
    for (int c; (c = getchar()) != EOF && c != '\n';) {
        if (c == '\0' || len == sizeof(line))
            return ctl_fail(CTL_BAD_ARGS, "the password is too long, or holds a zero byte");
        line[len++] = (char)c;
    }
    len -= len > 0 && line[len - 1] == '\r';
    const char *password = arena_copy_str(&ctl->arena, bytes_of(line, len));
    /* A script for etcd may log in with the first word, or with the whole line. */
    if (strpbrk(password, " \t\r\v\f"))
        return ctl_fail(CTL_BAD_ARGS,
                        "the password has a blank, at which etcd's --interactive=false cuts it; "
                        "leave that flag out, and give the password on two lines");
    *ret_password = password;
    return CTL_OK;
}
