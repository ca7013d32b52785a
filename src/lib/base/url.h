/* URLs of members and clients as etcd takes them: scheme http, https, unix or unixs; host and
 * port; no path.  Thread: any.  Owns: nothing; texts live in the arena they were parsed into. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

enum url_scheme { URL_HTTP, URL_HTTPS, URL_UNIX, URL_UNIXS };

struct url {
    enum url_scheme scheme;
    const char *text;      /* scheme://host:port, as etcd prints it */
    const char *host;      /* without brackets; "" for every address; the path of a unix socket */
    uint16_t port;         /* 0 for unix sockets */
    const char *host_port; /* as written; the path of a unix socket */
};

struct url_list {
    struct url *items;
    size_t count;
};

/* One URL; space around it is dropped. Fails: ERR_SYNTAX, and *ret_reason says why in etcd's words
 * (arena). */
err url_parse(struct arena *arena, struct bytes text, struct url *ret_url, const char **ret_reason);
/* A comma list, sorted by text as etcd sorts them, and without repeats. */
err url_list_parse(struct arena *arena, struct bytes text, struct url_list *ret_list,
                   const char **ret_reason);
bool url_list_has(const struct url_list *self, const struct url *url);
/* The texts joined by commas. */
const char *url_list_join(struct arena *arena, const struct url_list *self);
/* https or unixs. */
bool url_is_secure(const struct url *self);
/* Whether a listener can bind there: an IP address, localhost, no host, or a unix socket. */
bool url_can_bind(const struct url *self);

/* ── Parts of the syntax, for addresses that are less strict than these URLs ── */

/* Takes a scheme, in any case, and its colon off the text. Returns false if there is none. */
bool url_take_scheme(struct bytes *text, enum url_scheme *ret_scheme);
/* The host and port in the text that follows "//": without a user, a path or a query. */
struct bytes url_host_port(struct bytes text);
/* Splits HOST, HOST:PORT, [IPV6] or [IPV6]:PORT. The host may be empty, and loses its brackets. The
 * port is not checked; its data is NULL if there is no colon. Returns false for other texts, such
 * as an IPv6 address without brackets, and leaves the outputs untouched. */
bool url_split_host_port(struct bytes text, struct bytes *ret_host, struct bytes *ret_port);
/* Returns false unless the text is a decimal number up to 65535. */
bool url_read_port(struct bytes text, uint16_t *ret_port);
/* Rewrites fe80::1%25eth0 as fe80::1%eth0 (RFC 6874). */
void url_unescape_zone(char *host);
