/* Tells the operator of damage in the files of a running member. Thread: any. */
#pragma once

#include "revlog/revlog.h"

/* What the operator is to do about a file that is damaged or cannot be written. NULL is legal. */
const char *damage_way_out(const char *file, err e);
/* Logs damaged bytes that a read found: once for each place, and at most one line a second. */
void damage_log(const struct revlog_fault *fault);
