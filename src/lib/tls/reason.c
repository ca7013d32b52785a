#include "tls/reason.h"

#include <openssl/err.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 3, 0))) static void write_at(struct tls_reason *self, size_t offset,
                                                           const char *format, va_list args)
{
    (void)vsnprintf(self->text + offset, sizeof(self->text) - offset, format, args);
    for (unsigned char *at = (unsigned char *)self->text + offset; *at; at++) {
        if (at[0] == 0xc2 && at[1] >= 0x80 && at[1] <= 0x9f) /* U+0080 to U+009F */
            at[0] = at[1] = '?';
        else if (*at < ' ' || *at == 0x7f)
            *at = '?';
    }
}

void tls_reason_set(struct tls_reason *self, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    write_at(self, 0, format, args);
    va_end(args);
}

void tls_reason_add(struct tls_reason *self, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    write_at(self, strlen(self->text), format, args);
    va_end(args);
}

const char *tls_library_error(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return text ? text : "unknown error";
}
