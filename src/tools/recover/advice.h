/* Puts the plan for some facts into words and commands.
 * Thread: any.  Pure; all lies in the arena. */
#pragma once

#include "base/buf.h"
#include "recover/commands.h"

#define ADVICE_HEALTHY "healthy"

/* The present is facts->time_s. */
Recoverpb__Advice *advice_make(const Recoverpb__Facts *facts, const struct invocation *invocation,
                               struct arena *arena);
/* For people. The lines of commands, and the comments between them, can be pasted into a shell.
 * Fails: ERR_LIMIT. */
err advice_put_text(const Recoverpb__Advice *self, struct arena *arena, struct buf *out);
