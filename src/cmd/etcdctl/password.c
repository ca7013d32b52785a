#include "etcdctl/auth.h"
#include "tool/prompt.h"

#include <ctype.h>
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

const char *password_word(struct ctl *ctl)
{
    char word[PASSWORD_BYTES_MAX];
    size_t len = 0;
    int c;
    do
        c = getchar();
    while (c == ' ' || c == '\t');
    for (; c != EOF && !isspace(c) && len < sizeof(word); c = getchar())
        word[len++] = (char)c;
    /* Without a look at what follows the blank, because that read could wait for ever. */
    if (c == ' ' || c == '\t')
        (void)fputs(
            "Warning: --interactive=false cuts the password at its first blank. To keep the whole "
            "line, leave the flag out and enter the password twice.\n",
            stderr);
    return arena_copy_str(&ctl->arena, bytes_of(word, len));
}
