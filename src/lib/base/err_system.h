/* What a failed system call says about a file. This is the one place that decides it.
 *
 *     error            says                          follows
 *     ERR_NOT_FOUND    the file is missing           whatever its absence means
 *     ERR_IO           the device cannot read it     damage, unless a later read succeeds
 *     err_may_pass     nothing                       a retry, or an exit with err_text
 *
 * An error that may pass must not erase a mark, count as a missing or damaged file, or lead to the
 * advice to replace a member. A failed sync is never retried, whatever its error (io/file.h).
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/err.h"

/* An errno that has no row in err_table.h, and keeps the system's text. */
bool err_is_system(err e);
/* The system has refused a call for a cause outside the file's bytes: a lack of memory, descriptors
 * or space, a permission, a stale handle or a lost server. */
bool err_may_pass(err e);
/* EMFILE or ENFILE. */
bool err_lacks_descriptor(err e);
/* For a thread or memory without which the program cannot go on. Unless `number` is 0, prints
 * "cannot WHAT" with that errno's text, and exits with 1. A failed CHECK would blame our code. */
void err_exit_if(int number, const char *what);
