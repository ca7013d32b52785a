/* Writes the reasons of failures. A reason may quote a stranger's certificate and ends up on a
 * terminal, so control characters are replaced by '?'. A text that is too long is cut.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "tls/context.h"

/* Replaces the text. */
void tls_reason_set(struct tls_reason *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends to the text. */
void tls_reason_add(struct tls_reason *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The words for the first error in this thread's queue of OpenSSL. Empties the queue. */
const char *tls_library_error(void);

/* `return TLS_REFUSE(reason, "...")` sets the reason and fails with ERR_USAGE. */
#define TLS_REFUSE(reason, ...) (tls_reason_set((reason), __VA_ARGS__), ERR_USAGE)
