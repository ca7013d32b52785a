#include "base/secret.h"

#include "base/check.h"
#include "base/err.h"

#include <ctype.h>
#include <stdlib.h>

#define PORT_DIGITS_MAX 5
#define BLANKS          " \t\r\n"
#define ENDS_OF_WORD    BLANKS "\"',;()=<>"

static bool is_one_of(uint8_t byte, const char *set)
{
    return byte && strchr(set, byte);
}

/* The length of the text before the first of these bytes. */
static size_t span_until(struct bytes text, const char *stops)
{
    size_t len = 0;
    while (len < text.len && !is_one_of(text.data[len], stops))
        len++;
    return len;
}

/* The length of the text before this part, or its whole length. */
static size_t offset_of(struct bytes text, const char *part)
{
    const uint8_t *at = text.len ? memmem(text.data, text.len, part, strlen(part)) : NULL;
    return at ? (size_t)(at - text.data) : text.len;
}

static bool begins_with_port(struct bytes text)
{
    size_t digits = 0;
    while (digits < text.len && isdigit(text.data[digits]))
        digits++;
    return digits > 0 && digits <= PORT_DIGITS_MAX &&
           (digits == text.len || is_one_of(text.data[digits], ENDS_OF_WORD "/?#:].\\"));
}

static size_t length_before_last_at(struct bytes text)
{
    const uint8_t *at = text.len ? memrchr(text.data, '@', text.len) : NULL;
    return at ? (size_t)(at - text.data) : 0;
}

/* `rest` follows a "://". People do not escape their passwords, so a password may hold any byte. It
 * reaches to the last "@" before the next URL or line. */
static size_t credentials_length(struct bytes rest)
{
    rest.len = offset_of(rest, "://");
    rest.len = span_until(rest, "\n");
    size_t user = span_until(rest, ENDS_OF_WORD ":/@[");
    if (user < rest.len && rest.data[user] == ':' && !begins_with_port(bytes_skip(rest, user + 1)))
        return length_before_last_at(rest);
    return length_before_last_at(bytes_of(rest.data, span_until(rest, BLANKS "\",/")));
}

static struct bytes find_in_url(struct bytes text)
{
    for (size_t at; (at = offset_of(text, "://")) < text.len;) {
        text = bytes_skip(text, at + 3);
        size_t len = credentials_length(text);
        if (len)
            return bytes_of(text.data, len);
    }
    return bytes_skip(text, text.len);
}

/* Without a scheme, only the port tells USER:PASSWORD@HOST:PORT from other text. */
static struct bytes find_before_address(struct bytes text)
{
    while (text.len) {
        struct bytes word = bytes_of(text.data, span_until(text, BLANKS "\",="));
        struct bytes user = bytes_of(word.data, length_before_last_at(word));
        struct bytes host = bytes_skip(word, user.len);
        size_t colon = span_until(host, ":/");
        if (span_until(user, ":") < span_until(user, "/") && offset_of(user, "://") == user.len &&
            colon < host.len && begins_with_port(bytes_skip(host, colon + 1)))
            return user;
        text = bytes_skip(text, word.len + (word.len < text.len));
    }
    return text;
}

static struct bytes find_private_key(struct bytes text)
{
    static const char label[] = "PRIVATE KEY-----";
    for (size_t at; (at = offset_of(text, label)) < text.len;) {
        size_t begin = offset_of(text, "-----BEGIN ");
        text = bytes_skip(text, at + strlen(label));
        size_t len = offset_of(text, "-----END ");
        if (begin < at && len)
            return bytes_of(text.data, len);
    }
    return bytes_skip(text, text.len);
}

static struct bytes earlier(struct bytes a, struct bytes b)
{
    return b.data < a.data ? b : a;
}

struct bytes secret_find(struct bytes text)
{
    if (text.len == 0)
        return text;
    struct bytes found = find_private_key(text);
    if (memchr(text.data, '@', text.len))
        found = earlier(earlier(found, find_in_url(text)), find_before_address(text));
    return found;
}

const char *secret_hide(struct arena *arena, const char *text)
{
    const char *shown = NULL;
    struct bytes rest = bytes_str(text);
    for (struct bytes secret; (secret = secret_find(rest)).len;) {
        size_t before = (size_t)(secret.data - rest.data);
        shown = arena_printf(arena, "%s%.*s" SECRET_HIDDEN, shown ?: "", (int)before,
                             (const char *)rest.data);
        rest = bytes_skip(rest, before + secret.len);
    }
    return shown ? arena_printf(arena, "%s%s", shown, (const char *)rest.data) : text;
}

bool secret_is_split(struct bytes text)
{
    for (struct bytes secret; (secret = secret_find(text)).len;) {
        if (memchr(secret.data, ',', secret.len) || memchr(secret.data, '=', secret.len))
            return true;
        text = bytes_skip(text, (size_t)(bytes_end(secret) - text.data));
    }
    return false;
}

void secret_print(FILE *to, const char *format, va_list args)
{
    AUTO(arena_done) struct arena arena;
    char *text;
    arena_init(&arena, 1024);
    CHECK(vasprintf(&text, format, args) >= 0);
    (void)fputs(secret_hide(&arena, text), to);
    free(text);
}

/* In any case, and with "_" for "-". */
static bool begins_with_name(const char *text, const char *flag)
{
    for (; *flag; text++, flag++)
        if ((*text == '_' ? '-' : tolower((unsigned char)*text)) != *flag)
            return false;
    return is_one_of((uint8_t)*text, "= \t");
}

bool secret_is_swallowed(const char *value, const char *flag)
{
    const char *word = value;
    for (const char *at = value; *at; at++) {
        if (is_one_of((uint8_t)*at, BLANKS "\"',"))
            word = at + 1;
        if (!begins_with_name(at, flag))
            continue;
        size_t before = (size_t)(at - word);
        bool is_flag = before > 0 && strspn(word, "-") == before;
        bool is_variable = strncmp(word, "ETCD", 4) == 0 && at[-1] == '_';
        if (is_flag || is_variable)
            return true;
    }
    return false;
}

const char *secret_hide_value(struct arena *arena, const char *word)
{
    size_t len = strcspn(word, "=:" BLANKS);
    bool has_name = strspn(word, "-") < len;
    return has_name && word[len] ? arena_printf(arena, "%.*s" SECRET_HIDDEN, (int)len + 1, word)
                                 : word;
}
