/* Keeps secrets that were put into a wrong place out of messages and logs.
 *
 * Two kinds can be told by their form: the credentials of a URL, as in http://root:PASSWORD@host or
 * root:PASSWORD@host:2379, and a private key in PEM. Other secrets are known by their setting.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

#include <stdarg.h>
#include <stdio.h>

#define SECRET_HIDDEN "(hidden)"
#define SECRET_SPLITS "a URL holds a password; remove that"
/* The end of a message about secret_is_swallowed, with the flag's name. */
#define SECRET_SWALLOWS "holds the setting %s; look for a missing value or quote"

/* The first secret in the text, as a part of it. Empty, at the text's end, if there is none. */
struct bytes secret_find(struct bytes text);
/* The text with SECRET_HIDDEN in place of each secret; the same pointer if it has none. */
const char *secret_hide(struct arena *arena, const char *text);
/* vfprintf, likewise. */
void secret_print(FILE *to, const char *format, va_list args) __attribute__((format(printf, 2, 0)));
/* Whether a secret in this list holds a "," or "=". A message about one item would then show a part
 * of the secret, which nothing could recognise. */
bool secret_is_split(struct bytes text);

/* Whether a value has swallowed the setting of this flag, as after a missing value or an unclosed
 * quote: "--FLAG=…", "--FLAG …", or its variable, "ETCD…_FLAG=…". */
bool secret_is_swallowed(const char *value, const char *flag);
/* A word that may be a misspelt flag, without what follows its first "=", ":" or blank. */
const char *secret_hide_value(struct arena *arena, const char *word);
