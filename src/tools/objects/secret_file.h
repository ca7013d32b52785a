/* Small text files that hold secrets: keys, profiles and tokens. Thread: any. */
#pragma once

#include "base/arena.h"

/* Without the white space at its ends. */
struct bytes secret_file_trim(struct bytes text);
/* Takes the text before a separator, and the separator if there is one. */
struct bytes secret_file_take_until(struct bytes *text, char separator);

/* Wipes the arena and frees it. */
void secret_arena_done(struct arena *arena);
