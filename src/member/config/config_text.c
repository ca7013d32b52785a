/* Values as people's editors, word processors and systems leave them. */
#include "config/config.h"

#include "base/array.h"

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

static bool is_at_an_end(struct bytes text, struct bytes what)
{
    return bytes_has_prefix(text, what) ||
           (text.len >= what.len && bytes_equal(bytes_skip(text, text.len - what.len), what));
}

const char *config_text_fault(struct bytes text)
{
    static const struct {
        const char *text, *why;
    } faults[] = {
        {"\r",
         "it ends with a carriage return, as lines of Windows do; save the file with plain "
         "line ends"},
        {"\xe2\x80\x9c", "the quotes around it are typographic; write \" or none"},
        {"\xe2\x80\x9d", "the quotes around it are typographic; write \" or none"},
        {"\xe2\x80\x9e", "the quotes around it are typographic; write \" or none"},
        {"\xe2\x80\x98", "the quotes around it are typographic; write ' or none"},
        {"\xe2\x80\x99", "the quotes around it are typographic; write ' or none"},
        {"\xc2\xa0", "a no-break space stands beside it"},
        {"\xef\xbb\xbf", "a byte-order mark stands beside it"},
        {"\xe2\x80\x8b", "a space without a width stands beside it"},
    };
    for (size_t i = 0; i < COUNT(faults); i++)
        if (is_at_an_end(text, bytes_str(faults[i].text)))
            return faults[i].why;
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
