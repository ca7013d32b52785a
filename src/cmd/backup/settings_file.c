#include "backup/settings_file.h"

#include <ctype.h>

static char *skip_spaces(char *text)
{
    while (isspace((unsigned char)*text))
        text++;
    return text;
}

static void trim_end(char *text)
{
    for (size_t len = strlen(text); len && isspace((unsigned char)text[len - 1]);)
        text[--len] = '\0';
}

static bool ends_with_escape(const char *line)
{
    size_t len = strlen(line), count = 0;
    while (count < len && line[len - 1 - count] == '\\')
        count++;
    return count % 2 == 1;
}

/* Takes a line and those that continue it, and joins them in place. A comment never continues. */
static char *take_line(char **rest, unsigned *line_number)
{
    char *line = *rest, *end = line;
    for (;;) {
        char *piece = strsep(rest, "\n");
        size_t len = strlen(piece);
        len -= len && piece[len - 1] == '\r';
        ++*line_number;
        memmove(end, piece, len);
        end[len] = '\0';
        if (!*rest || !ends_with_escape(end) || strchr("#;", *skip_spaces(line)))
            return line;
        end += len - 1;
    }
}

/* Within double quotes a backslash escapes only " \ $ and `. */
static bool unquote_double(char *value)
{
    char *to = value;
    for (const char *at = value + 1; *at; at++) {
        if (*at == '"') {
            *to = '\0';
            return at[1] == '\0';
        }
        at += *at == '\\' && at[1] && strchr("\"\\$`", at[1]);
        *to++ = *at;
    }
    return false;
}

/* A comment behind a value would become a part of it, so it is refused. */
static bool unescape_bare(char *value)
{
    if (strstr(value, " #") || strstr(value, "\t#"))
        return false;
    char *to = value;
    for (const char *at = value; *at; at++) {
        at += *at == '\\' && at[1];
        *to++ = *at;
    }
    *to = '\0';
    return true;
}

static bool read_value(char *value, const char **ret_value)
{
    *ret_value = value;
    if (*value == '"')
        return unquote_double(value);
    if (*value != '\'')
        return unescape_bare(value);
    char *closing = strchr(value + 1, '\'');
    if (!closing || closing[1])
        return false;
    *closing = '\0';
    *ret_value = value + 1;
    return true;
}

static bool read_assignment(char *line, struct setting *setting)
{
    trim_end(line);
    for (const char *at = line; *at; at++)
        if ((unsigned char)*at < ' ' && *at != '\t')
            return false;
    if (strncmp(line, "export", 6) == 0 && isspace((unsigned char)line[6]))
        line = skip_spaces(line + 6);
    char *name = strsep(&line, "=");
    trim_end(name);
    if (!line || !*name || isdigit((unsigned char)*name))
        return false;
    for (const char *at = name; *at; at++)
        if (!isalnum((unsigned char)*at) && *at != '_')
            return false;
    setting->name = name;
    return read_value(skip_spaces(line), &setting->value);
}

static const char *check_text(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '\0')
            return " is not UTF-8 text";
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.data[i] == '\r' && !isspace(text.data[i + 1]))
            return ": lines must end with a line feed";
    return NULL;
}

err settings_file_parse(struct bytes text, struct arena *arena, const struct setting **ret_last,
                        const char **ret_reason)
{
    const struct bytes byte_order_mark = BYTES_LIT("\xef\xbb\xbf");
    const char *reason = check_text(text);
    if (bytes_has_prefix(text, byte_order_mark))
        text = bytes_skip(text, byte_order_mark.len);
    const struct setting *last = NULL;
    unsigned line_number = 0;
    for (char *rest = arena_copy_str(arena, text); rest && !reason;) {
        char *line = skip_spaces(take_line(&rest, &line_number));
        if (!*line || *line == '#' || *line == ';')
            continue;
        struct setting *setting = ARENA_NEW(arena, struct setting);
        if (!read_assignment(line, setting))
            reason = arena_printf(arena, ":%u: expected NAME=VALUE with nothing after the value",
                                  line_number);
        setting->earlier = last;
        last = setting;
    }
    if (reason) {
        *ret_reason = reason;
        return ERR_SYNTAX;
    }
    *ret_last = last;
    return OK;
}
