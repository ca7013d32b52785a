#include "client/endpoint.h"

#include "base/check.h"
#include "base/url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool take_prefix(struct bytes *text, const char *prefix)
{
    struct bytes p = bytes_str(prefix);
    if (!bytes_has_prefix(*text, p))
        return false;
    *text = bytes_skip(*text, p.len);
    return true;
}

/* Control characters, blanks and what ends an authority have no place in a host. */
static bool host_ok(struct bytes host)
{
    for (size_t i = 0; i < host.len; i++)
        if (host.data[i] <= ' ' || host.data[i] == 0x7f || strchr("/?#@[]", host.data[i]))
            return false;
    return host.len > 0;
}

static err authority_parse(struct bytes text, struct endpoint *self)
{
    size_t len = 0;
    while (len < text.len && text.data[len] != '/' && text.data[len] != '?')
        len++;
    text.len = len;
    struct bytes host, port;
    if (!url_split_host_port(text, &host, &port) || !url_read_port(port, &self->port) ||
        self->port == 0)
        return ERR_SYNTAX;
    if (text.data[0] == ':')
        host = BYTES_LIT("127.0.0.1");
    if (!host_ok(host))
        return ERR_SYNTAX;
    if (host.len >= sizeof(self->host))
        return ERR_LIMIT;
    memcpy(self->host, host.data, host.len);
    url_unescape_zone(self->host);
    (void)snprintf(self->authority, sizeof(self->authority),
                   text.data[0] == '[' ? "[%.*s]:%u" : "%.*s:%u", (int)host.len,
                   (const char *)host.data, self->port);
    return OK;
}

static err unix_parse(struct bytes path, struct endpoint *self)
{
    self->unix_socket = true;
    if (path.len == 0 || memchr(path.data, 0, path.len))
        return ERR_SYNTAX;
    if (path.len >= sizeof(self->host))
        return ERR_LIMIT;
    memcpy(self->host, path.data, path.len);
    memcpy(self->authority, "localhost", sizeof("localhost"));
    return OK;
}

err endpoint_parse(struct bytes text, struct endpoint *ret_endpoint)
{
    *ret_endpoint = (struct endpoint){.text = calloc(1, text.len + 1)};
    CHECK(ret_endpoint->text);
    if (text.len)
        memcpy(ret_endpoint->text, text.data, text.len);
    struct bytes rest = text;
    enum url_scheme scheme;
    if (!url_take_scheme(&rest, &scheme))
        return authority_parse(text, ret_endpoint);
    bool has_slashes = take_prefix(&rest, "//");
    bool is_unix = scheme == URL_UNIX || scheme == URL_UNIXS;
    if (!is_unix && !has_slashes) /* a host named http */
        return authority_parse(text, ret_endpoint);
    ret_endpoint->tls = scheme == URL_HTTPS || scheme == URL_UNIXS;
    ret_endpoint->plain = scheme == URL_HTTP;
    return is_unix ? unix_parse(rest, ret_endpoint)
                   : authority_parse(url_host_port(rest), ret_endpoint);
}

void endpoint_done(struct endpoint *self)
{
    free(self->text);
    self->text = NULL;
}
