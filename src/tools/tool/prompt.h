/* Asks the person at the terminal for a secret. */
#pragma once

#include "base/arena.h"

/* Prints the prompt and reads one line of stdin, without echo if stdin is a terminal. Returns the
 * line without its end, or "" at the end of the input. */
const char *prompt_secret(struct arena *arena, const char *prompt);
