/* Values as people's editors, word processors and systems leave them. */
#include "config/config.h"

#include "base/array.h"
#include "base/utf8.h"

/* ── Remarks ────────────────────────────────────────────────────────────────────────────────── */

static bool ends_word(char c)
{
    return c == ' ' || c == '\t' || (unsigned char)c >= 0x80;
}

const char *config_find_remark(const char *value)
{
    for (const char *at = value; *at; at++) {
        if (at[0] == ':' && at[1] == '/' && at[2] == '/') { /* the slashes of a URL */
            at += strspn(at + 1, "/");
            continue;
        }
        size_t len = at[0] == '#' ? 1 : at[0] == '/' && at[1] == '/' ? 2 : 0;
        if (len && ((at > value && ends_word(at[-1])) || ends_word(at[len])))
            return at;
    }
    return NULL;
}

/* ── What does not show ─────────────────────────────────────────────────────────────────────── */

/* A no-break space, a space without a width, a byte order mark, or a word processor's quote. */
static bool is_pasted(uint32_t rune)
{
    return rune == 0xa0 || rune == 0x200b || rune == 0xfeff || (rune >= 0x2018 && rune <= 0x201f);
}

/* It names only the character, because the value may be a secret. */
const char *config_text_fault(struct bytes text, struct arena *arena)
{
    for (struct bytes rest = text; rest.len; rest = bytes_skip(rest, 1)) {
        uint32_t rune = 0;
        if (utf8_next(rest, &rune) != rest.len && rest.len != text.len)
            continue;
        if (rune == '\r')
            return "it ends with a carriage return, as lines of Windows do; save the file with "
                   "plain line ends";
        if (is_pasted(rune))
            return arena_printf(arena, "it begins or ends with the character \\u%04x; remove it",
                                rune);
    }
    return NULL;
}

/* ── Lists ──────────────────────────────────────────────────────────────────────────────────── */

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

const char *config_list_text(struct arena *arena, const char *text)
{
    char *out = arena_copy_str(arena, bytes_str(text));
    size_t n = 0;
    for (const char *at = text; *at; at++) {
        bool begins = n == 0 || out[n - 1] == ',' || out[n - 1] == '=';
        while (n && (*at == ',' || *at == '=') && is_blank(out[n - 1]))
            n--;
        bool is_empty_item = *at == ',' && (n == 0 || out[n - 1] == ',');
        if (!is_empty_item && (!begins || !is_blank(*at)))
            out[n++] = *at;
    }
    while (n && (is_blank(out[n - 1]) || out[n - 1] == ','))
        n--;
    out[n] = '\0';
    return out;
}
