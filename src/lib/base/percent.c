#include "base/percent.h"

#include <ctype.h>
#include <stdlib.h>

int percent_escape(struct bytes text)
{
    if (text.len < 3 || text.data[0] != '%' || !isxdigit(text.data[1]) || !isxdigit(text.data[2]))
        return -1;
    return (int)strtol((const char[]){(char)text.data[1], (char)text.data[2], '\0'}, NULL, 16);
}

size_t percent_decode(struct bytes text, uint8_t *out)
{
    size_t n = 0;
    while (text.len) {
        int escaped = percent_escape(text);
        out[n++] = escaped < 0 ? text.data[0] : (uint8_t)escaped;
        text = bytes_skip(text, escaped < 0 ? 1 : 3);
    }
    return n;
}
