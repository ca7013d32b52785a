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

size_t percent_encode(struct bytes text, const char *kept, uint8_t *out)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    size_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool is_kept = c && c < 0x80 && (isalnum(c) || strchr("-._~", c) || strchr(kept, c));
        if (out && is_kept)
            out[n] = c;
        else if (out)
            memcpy(out + n, (const uint8_t[]){'%', digits[c >> 4], digits[c & 15]}, 3);
        n += is_kept ? 1 : 3;
    }
    return n;
}

char *percent_encoded(struct bytes text, const char *kept, struct arena *arena)
{
    uint8_t *encoded = arena_alloc(arena, percent_encode(text, kept, NULL) + 1);
    (void)percent_encode(text, kept, encoded);
    return (char *)encoded;
}
