/* The text of a URL is part of a member's ID, and members of etcd parse what we publish. So a URL
 * is read, and written again, as Go's net/url does it. */
#include "base/url.h"

#include "base/number.h"
#include "base/percent.h"
#include "base/secret.h"
#include "base/space.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

static const char *const scheme_names[] = {
    [URL_HTTP] = "http", [URL_HTTPS] = "https", [URL_UNIX] = "unix", [URL_UNIXS] = "unixs"};

/* Returns the length of the text before the first of these characters. */
static size_t span_until(struct bytes text, const char *stops)
{
    size_t len = 0;
    while (len < text.len && !(text.data[len] && strchr(stops, text.data[len])))
        len++;
    return len;
}

bool url_take_scheme(struct bytes *text, enum url_scheme *ret_scheme)
{
    size_t len = span_until(*text, ":");
    for (enum url_scheme scheme = URL_HTTP; len < text->len && scheme <= URL_UNIXS; scheme++) {
        if (strlen(scheme_names[scheme]) != len ||
            strncasecmp(scheme_names[scheme], (const char *)text->data, len) != 0)
            continue;
        *text = bytes_skip(*text, len + 1);
        *ret_scheme = scheme;
        return true;
    }
    return false;
}

struct bytes url_host_port(struct bytes text)
{
    text.len = span_until(text, "/?#");
    const uint8_t *at = text.len ? memrchr(text.data, '@', text.len) : NULL;
    return at ? bytes_skip(text, (size_t)(at - text.data) + 1) : text;
}

void url_unescape_zone(char *host)
{
    char *zone = strstr(host, "%25");
    if (zone && zone[3])
        memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
}

/* A % that begins no escape stays, and so does %00, which would end the text. */
static const char *unescape(struct arena *arena, struct bytes text)
{
    char *plain = ARENA_ARRAY(arena, char, text.len + 1), *to = plain;
    while (text.len) {
        int escaped = percent_escape(text);
        *to++ = (char)(escaped > 0 ? escaped : text.data[0]);
        text = bytes_skip(text, escaped > 0 ? 3 : 1);
    }
    return plain;
}

bool url_read_port(struct bytes text, uint16_t *ret_port)
{
    uint64_t port;
    if (!number_from_bytes(text, 10, UINT16_MAX, &port))
        return false;
    *ret_port = (uint16_t)port;
    return true;
}

bool url_split_host_port(struct bytes text, struct bytes *ret_host, struct bytes *ret_port)
{
    struct bytes host = bytes_of(text.data, span_until(text, ":"));
    struct bytes rest = bytes_skip(text, host.len);
    if (bytes_has_prefix(text, BYTES_LIT("["))) {
        const uint8_t *bracket = memrchr(text.data, ']', text.len);
        if (!bracket)
            return false;
        host = bytes_of(text.data + 1, (size_t)(bracket - text.data) - 1);
        rest = bytes_skip(text, host.len + 2);
    }
    if (rest.len && memrchr(rest.data, ':', rest.len) != rest.data)
        return false;
    *ret_host = host;
    *ret_port = rest.len ? bytes_skip(rest, 1) : BYTES_NONE;
    return true;
}

/* `rest` follows the scheme's colon, and ends before a query or a fragment. Returns the fault, or
 * NULL. */
static const char *read_address(struct arena *arena, struct bytes rest, struct url *url)
{
    static const char no_address[] = "URL address does not have the form \"host:port\"";
    if (!bytes_has_prefix(rest, BYTES_LIT("//")))
        return no_address;
    rest = bytes_skip(rest, 2);
    struct bytes address = url_host_port(rest), host, port;
    if (span_until(rest, " \\^`{|}") < rest.len) /* as a template leaves them: ${HOST} */
        return "URL holds a blank or one of \\^`{|}";
    if (!url_split_host_port(address, &host, &port) || !url_read_port(port, &url->port))
        return no_address;
    if (memchr(rest.data, '/', rest.len))
        return "URL must not contain a path";
    char *name = arena_copy_str(arena, host);
    url_unescape_zone(name);
    url->host = name;
    url->host_port = arena_copy_str(arena, address);
    return NULL;
}

static const char *read_socket(struct arena *arena, struct bytes rest, struct url *url)
{
    if (bytes_has_prefix(rest, BYTES_LIT("//")))
        rest = bytes_skip(rest, 2);
    url->host = url->host_port = unescape(arena, rest);
    return rest.len ? NULL : "URL names no socket";
}

static const char *read_url(struct arena *arena, struct bytes text, struct url *url)
{
    if (!url_take_scheme(&text, &url->scheme))
        return "URL scheme must be http, https, unix, or unixs";
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return "URL holds a control character";
    struct bytes rest = bytes_of(text.data, span_until(text, "?#"));
    struct bytes tail = bytes_skip(text, rest.len); /* it means nothing, but is part of the text */
    if (tail.len && span_until(tail, "#") == tail.len - 1)
        tail.len--;
    url->text = arena_printf(arena, "%s:%s%s", scheme_names[url->scheme],
                             percent_encoded(rest, "!\"#$%&'()*+,/:;<=>?@[]", arena),
                             arena_copy_str(arena, tail));
    return url->scheme == URL_UNIX || url->scheme == URL_UNIXS ? read_socket(arena, rest, url)
                                                               : read_address(arena, rest, url);
}

err url_parse(struct arena *arena, struct bytes text, struct url *ret_url, const char **ret_reason)
{
    struct url url = {0};
    text = space_trim(text);
    const char *fault = read_url(arena, text, &url);
    if (fault) {
        *ret_reason = arena_printf(arena, "%s: %s", fault, arena_copy_str(arena, text));
        return ERR_SYNTAX;
    }
    *ret_url = url;
    return OK;
}

static int compare_urls(const void *a, const void *b)
{
    return strcmp(((const struct url *)a)->text, ((const struct url *)b)->text);
}

err url_list_parse(struct arena *arena, struct bytes text, struct url_list *ret_list,
                   const char **ret_reason)
{
    if (secret_is_split(text)) {
        *ret_reason = SECRET_SPLITS;
        return ERR_SYNTAX;
    }
    size_t most = 1;
    for (size_t i = 0; i < text.len; i++)
        most += text.data[i] == ',';
    struct url_list list = {ARENA_ARRAY(arena, struct url, most), 0};
    while (true) {
        const uint8_t *comma = text.len ? memchr(text.data, ',', text.len) : NULL;
        struct bytes one = comma ? bytes_of(text.data, (size_t)(comma - text.data)) : text;
        struct url url;
        TRY(url_parse(arena, one, &url, ret_reason));
        if (!url_list_has(&list, &url))
            list.items[list.count++] = url;
        if (!comma)
            break;
        text = bytes_skip(text, one.len + 1);
    }
    qsort(list.items, list.count, sizeof(struct url), compare_urls);
    *ret_list = list;
    return OK;
}

bool url_list_has(const struct url_list *self, const struct url *url)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->items[i].text, url->text) == 0)
            return true;
    return false;
}

const char *url_list_join(struct arena *arena, const struct url_list *self)
{
    const char *text = "";
    for (size_t i = 0; i < self->count; i++)
        text = arena_printf(arena, "%s%s%s", text, i ? "," : "", self->items[i].text);
    return text;
}

bool url_is_secure(const struct url *self)
{
    return self->scheme == URL_HTTPS || self->scheme == URL_UNIXS;
}

bool url_can_bind(const struct url *self)
{
    struct in_addr v4;
    struct in6_addr v6;
    return self->scheme == URL_UNIX || self->scheme == URL_UNIXS || self->host[0] == '\0' ||
           strcmp(self->host, "localhost") == 0 || inet_pton(AF_INET, self->host, &v4) == 1 ||
           inet_pton(AF_INET6, self->host, &v6) == 1;
}
