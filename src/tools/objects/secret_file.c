#include "objects/secret_file.h"

#include <ctype.h>

struct bytes secret_file_trim(struct bytes text)
{
    while (text.len && isspace(text.data[0]))
        text = bytes_skip(text, 1);
    while (text.len && isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

struct bytes secret_file_take_until(struct bytes *text, char separator)
{
    const uint8_t *end = text->len ? memchr(text->data, separator, text->len) : NULL;
    struct bytes taken = bytes_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = bytes_skip(*text, taken.len + (end != NULL));
    return taken;
}

void secret_arena_done(struct arena *arena)
{
    arena_wipe(arena);
    arena_done(arena);
}
