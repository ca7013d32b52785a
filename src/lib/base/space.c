#include "base/space.h"

#include "base/array.h"

/* Those that Go trims and that editors and web pages leave: ASCII, U+0085, U+00A0 and U+3000. */
static const char *const spaces[] = {" ",  "\t",       "\n",       "\r",          "\v",
                                     "\f", "\xc2\x85", "\xc2\xa0", "\xe3\x80\x80"};

struct bytes space_trim(struct bytes text)
{
    for (size_t before = SIZE_MAX; text.len < before;) {
        before = text.len;
        for (size_t i = 0; i < COUNT(spaces); i++) {
            struct bytes space = bytes_str(spaces[i]);
            if (bytes_has_prefix(text, space))
                text = bytes_skip(text, space.len);
            if (text.len >= space.len && bytes_equal(bytes_skip(text, text.len - space.len), space))
                text.len -= space.len;
        }
    }
    return text;
}
