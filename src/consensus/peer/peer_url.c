#include "peer/peer_url.h"

#include "base/url.h"

#include <stdio.h>
#include <stdlib.h>

#define HTTP_PORT  80
#define HTTPS_PORT 443

static err parse_host_port(struct peer_url *self)
{
    struct bytes host, port;
    if (!url_split_host_port(bytes_str(self->authority), &host, &port) || host.len == 0)
        return ERR_SYNTAX;
    if (host.len >= sizeof(self->host))
        return ERR_LIMIT;
    memcpy(self->host, host.data, host.len);
    self->host[host.len] = 0;
    url_unescape_zone(self->host);
    self->port = self->is_secure ? HTTPS_PORT : HTTP_PORT;
    return !port.data || url_read_port(port, &self->port) ? OK : ERR_SYNTAX;
}

static err copy_authority(struct peer_url *self, struct bytes text)
{
    if (text.len >= sizeof(self->authority))
        return ERR_LIMIT;
    /* It goes into a Host header as it is. */
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return ERR_SYNTAX;
    memcpy(self->authority, text.data, text.len);
    self->authority[text.len] = 0;
    return OK;
}

static err parse_unix(struct peer_url *self, const char *text)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    struct url url;
    const char *unused;
    TRY(url_parse(&arena, bytes_str(text), &url, &unused));
    if (strlen(url.host) >= sizeof(self->host))
        return ERR_LIMIT;
    memcpy(self->host, url.host, strlen(url.host) + 1);
    self->is_unix = true;
    snprintf(self->authority, sizeof(self->authority), "localhost");
    return OK;
}

static err parse(struct peer_url *self, const char *text)
{
    struct bytes rest = bytes_str(text);
    enum url_scheme scheme;
    if (!url_take_scheme(&rest, &scheme))
        return ERR_SYNTAX;
    self->is_secure = scheme == URL_HTTPS || scheme == URL_UNIXS;
    if (scheme == URL_UNIX || scheme == URL_UNIXS)
        return parse_unix(self, text);
    if (!bytes_has_prefix(rest, BYTES_LIT("//")))
        return ERR_SYNTAX;
    TRY(copy_authority(self, url_host_port(bytes_skip(rest, 2))));
    return parse_host_port(self);
}

err peer_url_init(struct peer_url *self, const char *text)
{
    struct peer_url url = {0};
    TRY(parse(&url, text));
    url.text = strdup(text);
    if (!url.text)
        return ERR_LIMIT;
    *self = url;
    return OK;
}

void peer_url_done(struct peer_url *self)
{
    free(self->text);
    self->text = NULL;
}

bool peer_url_equal(const struct peer_url *a, const struct peer_url *b)
{
    return a->is_unix == b->is_unix && a->is_secure == b->is_secure && a->port == b->port &&
           strcmp(a->host, b->host) == 0;
}
