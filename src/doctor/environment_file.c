#include "doctor/environment_file.h"

#include "base/buf.h"

#include <errno.h>
#include <stdio.h>

#define FILE_BYTES_MAX  ((size_t)1 << 20)
#define VARIABLES_MAX   1024
#define BLANKS          " \t"
#define LINE_ENDS       "\r\n"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* A value is never longer than its text, so it is written over the text. */
struct cursor {
    char *from, *to;
};

static void copy_quoted(struct cursor *self)
{
    char quote = *self->from++;
    while (*self->from && *self->from != quote) {
        if (quote == '"' && self->from[0] == '\\' && self->from[1] == '\n') {
            self->from += 2;
            continue;
        }
        if (quote == '"' && self->from[0] == '\\' && self->from[1] &&
            strchr("\"\\`$", self->from[1]))
            self->from++;
        *self->to++ = *self->from++;
    }
    self->from += *self->from != '\0';
}

/* To the end of the line, without the blanks there. Quotes mean nothing here. */
static void copy_bare(struct cursor *self)
{
    char *end = self->to;
    while (*self->from && !strchr(LINE_ENDS, *self->from)) {
        bool is_escaped = *self->from == '\\';
        self->from += is_escaped;
        if (!*self->from)
            break;
        char c = *self->from++;
        if (is_escaped && strchr(LINE_ENDS, c))
            continue;
        *self->to++ = c;
        if (is_escaped || !strchr(BLANKS, c))
            end = self->to;
    }
    self->to = end;
}

static struct bytes take_value(char **at)
{
    struct cursor cursor = {*at, *at};
    for (;;) {
        cursor.from += strspn(cursor.from, BLANKS);
        if (*cursor.from != '"' && *cursor.from != '\'')
            break;
        copy_quoted(&cursor);
    }
    copy_bare(&cursor);
    struct bytes value = bytes_of(*at, (size_t)(cursor.to - *at));
    *at = cursor.from;
    return value;
}

static bool has_name(const char *variable, struct bytes name)
{
    return bytes_has_prefix(bytes_of(variable, strnlen(variable, name.len)), name) &&
           variable[name.len] == '=';
}

char **environment_file_parse(struct bytes text, struct arena *arena)
{
    char **variables = ARENA_ARRAY(arena, char *, VARIABLES_MAX + 1);
    char *at = arena_copy_str(arena, text);
    while (*(at += strspn(at, BLANKS LINE_ENDS))) {
        char *equals = at + strcspn(at, "=" LINE_ENDS);
        if (*at == '#' || *at == ';' || *equals != '=') {
            at += strcspn(at, LINE_ENDS);
            continue;
        }
        struct bytes name = bytes_of(at, strspn(at, NAME_CHARACTERS));
        bool is_valid = name.len && at + name.len + strspn(at + name.len, BLANKS) == equals;
        at = equals + 1;
        struct bytes value = take_value(&at);
        size_t i = 0;
        while (variables[i] && !has_name(variables[i], name))
            i++;
        if (is_valid && i < VARIABLES_MAX)
            variables[i] = arena_printf(arena, "%.*s=%.*s", (int)name.len, (const char *)name.data,
                                        (int)value.len, (const char *)value.data);
    }
    return variables;
}

err environment_file_read(const char *path, struct arena *arena, char ***ret_variables)
{
    struct buf AUTO(buf_done) text = {0};
    TRY(buf_reserve(&text, FILE_BYTES_MAX));
    FILE *file = fopen(path, "re");
    if (!file)
        return err_from_errno(errno);
    text.len = fread(text.data, 1, FILE_BYTES_MAX, file);
    err e = ferror(file) ? ERR_IO : text.len == FILE_BYTES_MAX ? ERR_LIMIT : OK;
    (void)fclose(file);
    if (err_ok(e))
        *ret_variables = environment_file_parse(buf_bytes(&text), arena);
    return e;
}

const char *environment_file_value(char *const *variables, const char *name, const char *otherwise)
{
    for (; *variables; variables++)
        if (has_name(*variables, bytes_str(name)) && (*variables)[strlen(name) + 1])
            return *variables + strlen(name) + 1;
    return otherwise;
}
