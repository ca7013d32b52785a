/* Reads a file of NAME=VALUE lines as systemd reads a unit's EnvironmentFile (systemd.exec(5)).
 * That includes its surprises: a comment after a value is part of the value, and a line with
 * `export` is dropped. Nothing is expanded.
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "base/arena.h"

enum environment_syntax {
    ENVIRONMENT_SYSTEMD,
    /* For backup.conf, which systemd never reads. It also allows `export`,
     * and a backslash continues a line anywhere, also before CR LF. */
    ENVIRONMENT_LENIENT,
};

/* A line that is neither empty nor a comment, with the lines that continue it. */
struct environment_line {
    const struct environment_line *next;
    unsigned number;
    const char *name;    /* all that stands before the first "=" */
    const char *value;   /* NULL: there is no "=" */
    bool is_dropped;     /* it sets no variable */
    bool is_ambiguous;   /* a quote is not closed, or text or a comment follows the value */
    bool may_be_comment; /* systemd before 254 continues a comment that ends with a backslash */
};

/* False if the text holds a NUL, as UTF-16 does. systemd refuses such a file. */
bool environment_file_is_text(struct bytes text);
/* The first line, or NULL. */
const struct environment_line *
environment_file_parse(struct bytes text, enum environment_syntax syntax, struct arena *arena);
/* Of the last assignment; `otherwise` if the variable is absent or empty. */
const char *environment_file_value(const struct environment_line *lines, const char *name,
                                   const char *otherwise);
/* The ETCD_ variable that the line seems meant to set; NULL if there is none. If it differs from
 * the line's name, the setting has no effect. */
const char *environment_line_setting(const struct environment_line *self, struct arena *arena);
/* Says which ETCD_ setting of a member's file systemd would lose; NULL if it loses none. */
const char *environment_file_fault(const char *path, struct bytes text, struct arena *arena);
