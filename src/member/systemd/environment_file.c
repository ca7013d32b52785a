#include "systemd/environment_file.h"

#include <ctype.h>

#define BLANKS             " \t"
#define LINE_ENDS          "\r\n"
#define SETTING_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define NAME_CHARACTERS    SETTING_CHARACTERS "abcdefghijklmnopqrstuvwxyz"

struct parser {
    const char *from;
    char *to; /* names and values lie one behind the other */
    unsigned number;
    bool is_lenient;
};

static bool is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

static char take(struct parser *self)
{
    self->number += *self->from == '\n';
    return *self->from++;
}

static char peek(struct parser *self)
{
    while (self->is_lenient &&
           (strncmp(self->from, "\\\n", 2) == 0 || strncmp(self->from, "\\\r\n", 3) == 0)) {
        self->from = strchr(self->from, '\n');
        (void)take(self);
    }
    return *self->from;
}

static bool is_at_line_end(struct parser *self)
{
    return strchr(LINE_ENDS, peek(self)) != NULL;
}

static void skip(struct parser *self, const char *set)
{
    while (is_one_of(peek(self), set))
        (void)take(self);
}

static void end_text(struct parser *self, char *end)
{
    *end = '\0';
    self->to = end + 1;
}

/* Returns false if the closing quote is missing. */
static bool copy_quoted(struct parser *self)
{
    char quote = take(self);
    while (peek(self)) {
        char c = take(self);
        if (c == quote)
            return true;
        bool is_escape = c == '\\' && quote == '"' && is_one_of(*self->from, "\"\\`$\n");
        if (is_escape)
            c = take(self);
        if (!is_escape || c != '\n')
            *self->to++ = c;
    }
    return false;
}

/* Looks ahead, in a copy of the parser. */
static bool only_blanks_follow(struct parser ahead)
{
    if (*ahead.from == '\\')
        return false;
    skip(&ahead, BLANKS);
    return is_at_line_end(&ahead);
}

/* To the end of the line, without the blanks there. Quotes mean nothing here. */
static void copy_bare(struct parser *self, struct environment_line *line)
{
    char *end = self->to;
    while (!is_at_line_end(self)) {
        char c = take(self);
        bool is_escape = c == '\\' && !(self->is_lenient && only_blanks_follow(*self));
        if (is_escape && !*self->from)
            break;
        if (is_escape)
            c = take(self);
        if (!is_one_of(c, LINE_ENDS))
            *self->to++ = c;
        if (is_escape || !is_one_of(c, BLANKS))
            end = self->to;
        line->is_ambiguous |= is_one_of(c, BLANKS) && peek(self) == '#';
    }
    end_text(self, end);
}

static void take_value(struct parser *self, struct environment_line *line)
{
    line->value = self->to;
    skip(self, BLANKS);
    while (is_one_of(peek(self), "\"'")) {
        bool is_closed = copy_quoted(self);
        skip(self, BLANKS);
        line->is_ambiguous |= !is_closed || !is_at_line_end(self);
    }
    copy_bare(self, line);
}

static const char *take_name(struct parser *self)
{
    char *name = self->to, *end = name;
    while (!is_at_line_end(self) && peek(self) != '=') {
        *self->to++ = take(self);
        if (!is_one_of(self->to[-1], BLANKS))
            end = self->to;
    }
    end_text(self, end);
    size_t len = strlen("export");
    if (self->is_lenient && strncmp(name, "export", len) == 0 && is_one_of(name[len], BLANKS))
        name += len + strspn(name + len, BLANKS);
    return name;
}

static void take_line(struct parser *self, struct environment_line *line)
{
    line->number = self->number;
    const char *name = line->name = take_name(self);
    if (peek(self) == '=') {
        (void)take(self);
        take_value(self, line);
    }
    line->is_dropped = !line->value || !name[0] || isdigit((unsigned char)name[0]) ||
                       name[strspn(name, NAME_CHARACTERS)];
}

const struct environment_line *
environment_file_parse(struct bytes text, enum environment_syntax syntax, struct arena *arena)
{
    /* Each NUL takes the place of an "=" or of a line's end, except the last one. */
    struct parser parser = {.from = arena_copy_str(arena, text),
                            .to = arena_alloc(arena, text.len + 1),
                            .number = 1,
                            .is_lenient = syntax == ENVIRONMENT_LENIENT};
    const struct environment_line *first = NULL, **link = &first;
    unsigned continued = 0; /* the number of a line after a comment that ends with a backslash */
    for (;;) {
        skip(&parser, BLANKS LINE_ENDS);
        if (!*parser.from)
            return first;
        if (is_one_of(*parser.from, "#;")) {
            parser.from += strcspn(parser.from, LINE_ENDS);
            if (strncmp(parser.from - 1, "\\\n", 2) == 0)
                continued = parser.number + 1;
            continue;
        }
        struct environment_line *line = ARENA_NEW(arena, struct environment_line);
        take_line(&parser, line);
        line->may_be_comment = line->number == continued;
        *link = line;
        link = &line->next;
    }
}

bool environment_file_is_text(struct bytes text)
{
    return !text.len || !memchr(text.data, '\0', text.len);
}

const char *environment_file_value(const struct environment_line *lines, const char *name,
                                   const char *otherwise)
{
    const char *value = "";
    for (; lines; lines = lines->next)
        if (!lines->is_dropped && strcmp(lines->name, name) == 0)
            value = lines->value;
    return value[0] ? value : otherwise;
}

const char *environment_line_setting(const struct environment_line *self, struct arena *arena)
{
    const char *name = strstr(self->name, "ETCD_");
    if (!name || name > self->name + strcspn(self->name, "#;$"))
        return NULL;
    if (name > self->name && is_one_of(name[-1], NAME_CHARACTERS))
        return NULL; /* another program's variable, such as MY_ETCD_HOST */
    return arena_copy_str(arena, bytes_of(name, strspn(name, SETTING_CHARACTERS)));
}

const char *environment_file_fault(const char *path, struct bytes text, struct arena *arena)
{
    if (!environment_file_is_text(text))
        return arena_printf(
            arena, "%s, line 1: systemd cannot read this file; save it as UTF-8, not as UTF-16",
            path);
    const struct environment_line *line = environment_file_parse(text, ENVIRONMENT_SYSTEMD, arena);
    for (; line; line = line->next) {
        const char *name = environment_line_setting(line, arena);
        if (name && (line->is_dropped || strcmp(name, line->name) != 0))
            return arena_printf(arena,
                                "%s, line %u: systemd ignores this line; it must begin with %s= "
                                "and nothing else (no export, byte-order mark or no-break space)",
                                path, line->number, name);
    }
    return NULL;
}
