/* Values as Go's etcdctl prints them.  Thread: any.  Owns: nothing. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

#include <stdio.h>

/* As Go's %q: quoted, what is not printable escaped, what is no UTF-8 as \xNN. */
void text_quote(FILE *to, struct bytes what);
/* The same as a string. */
const char *text_quoted(struct bytes what, struct arena *arena);
/* As one word of a command that people paste into a shell. What is not printable is escaped, so
 * that the text cannot command the terminal either. */
const char *text_shell_word(const char *text, struct arena *arena);
/* Each byte as \xNN. */
void text_hex(FILE *to, struct bytes what);
