/* The rule for names and the text of failures, which all kinds share. */
#include "objects/objects_internal.h"

#include <stdarg.h>
#include <stdio.h>

static bool is_control(char c)
{
    return (unsigned char)c < 0x20 || c == 0x7f;
}

bool objects_name_is_valid(const char *name)
{
    bool begins_part = true;
    for (const char *c = name; *c; c++) {
        if (is_control(*c) || (begins_part && (*c == '/' || *c == '.')))
            return false;
        begins_part = *c == '/';
    }
    return !begins_part && strlen(name) <= OBJECTS_NAME_BYTES_MAX;
}

err objects_fail(struct objects *self, err error, const char *verb, const char *name,
                 const char *reason, ...)
{
    char why[512];
    va_list args;
    va_start(args, reason);
    vsnprintf(why, sizeof why, reason, args);
    va_end(args);
    snprintf(self->failure, sizeof self->failure, "cannot %s %s%s%s: %s", verb, self->place,
             *name ? "/" : "", name, why);
    /* A server has written part of this text, and it goes to a terminal. */
    for (char *c = self->failure; *c; c++)
        if (is_control(*c))
            *c = ' ';
    return error;
}
