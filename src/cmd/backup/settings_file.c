#include "backup/settings_file.h"

#include "systemd/environment_file.h"

#include <ctype.h>

/* A comment behind a value would become a part of it, and so would the lines behind an open quote.
 */
static bool is_clear(const struct environment_line *line)
{
    if (line->is_dropped || line->is_ambiguous)
        return false;
    for (const char *at = line->value; *at; at++)
        if ((unsigned char)*at < ' ' && *at != '\t')
            return false;
    return true;
}

static const char *check_text(struct bytes text)
{
    if (!environment_file_is_text(text))
        return " is not UTF-8 text";
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.data[i] == '\r' && !isspace(text.data[i + 1]))
            return ": lines must end with a line feed";
    return NULL;
}

err settings_file_parse(struct bytes text, struct arena *arena, const struct setting **ret_last,
                        const char **ret_reason)
{
    const char *reason = check_text(text);
    const struct setting *last = NULL;
    const struct environment_line *line = environment_file_parse(text, ENVIRONMENT_LENIENT, arena);
    for (; line && !reason; line = line->next) {
        if (!is_clear(line))
            reason = arena_printf(arena, ":%u: expected NAME=VALUE with nothing after the value",
                                  line->number);
        struct setting *setting = ARENA_NEW(arena, struct setting);
        *setting = (struct setting){line->name, line->value, line->number, last};
        last = setting;
    }
    if (reason) {
        *ret_reason = reason;
        return ERR_SYNTAX;
    }
    *ret_last = last;
    return OK;
}
