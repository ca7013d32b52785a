#include "config/cluster_list.h"

#include "base/clock.h"
#include "base/log.h"
#include "io/lookup.h"

#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME_WAIT_MS  30000
#define NAME_RETRY_MS 1000

static int compare_members(const void *a, const void *b)
{
    return strcmp(((const struct cluster_member *)a)->name,
                  ((const struct cluster_member *)b)->name);
}

static int compare_urls(const void *a, const void *b)
{
    return strcmp(((const struct url *)a)->text, ((const struct url *)b)->text);
}

static struct cluster_member *find_or_add(struct arena *arena, struct cluster_list *list,
                                          struct bytes name, size_t most)
{
    for (size_t i = 0; i < list->count; i++)
        if (bytes_equal(bytes_str(list->members[i].name), name))
            return &list->members[i];
    struct cluster_member *member = &list->members[list->count++];
    member->name = arena_copy_str(arena, name);
    member->peer_urls.items = ARENA_ARRAY(arena, struct url, most);
    return member;
}

err cluster_list_parse(struct arena *arena, const char *text, struct cluster_list *ret_list,
                       const char **ret_reason)
{
    struct bytes rest = bytes_str(text);
    size_t most = 1;
    for (size_t i = 0; i < rest.len; i++)
        most += rest.data[i] == ',';
    if (most > CLUSTER_MEMBERS_MAX) {
        *ret_reason = "--initial-cluster names more than 1024 URLs";
        return ERR_LIMIT;
    }
    struct cluster_list list = {ARENA_ARRAY(arena, struct cluster_member, most), 0};
    while (rest.len) {
        const uint8_t *comma = memchr(rest.data, ',', rest.len);
        struct bytes pair = comma ? bytes_of(rest.data, (size_t)(comma - rest.data)) : rest;
        rest = bytes_skip(rest, comma ? pair.len + 1 : pair.len);
        while (pair.len && pair.data[0] == ' ')
            pair = bytes_skip(pair, 1);
        const uint8_t *equals = pair.len ? memchr(pair.data, '=', pair.len) : NULL;
        if (!equals) { /* `member add` prints an empty name for one that has not started */
            *ret_reason =
                arena_printf(arena, "--initial-cluster: \"%.*s\" is not of the form NAME=URL",
                             (int)pair.len, (const char *)pair.data);
            return ERR_SYNTAX;
        }
        struct bytes name = bytes_of(pair.data, (size_t)(equals - pair.data));
        struct url url;
        TRY(url_parse(arena, bytes_skip(pair, name.len + 1), &url, ret_reason));
        struct cluster_member *member = find_or_add(arena, &list, name, most);
        member->peer_urls.items[member->peer_urls.count++] = url;
    }
    qsort(list.members, list.count, sizeof(list.members[0]), compare_members);
    for (size_t i = 0; i < list.count; i++)
        qsort(list.members[i].peer_urls.items, list.members[i].peer_urls.count, sizeof(struct url),
              compare_urls);
    *ret_list = list;
    return OK;
}

bool cluster_list_has_duplicate(const struct cluster_list *self)
{
    for (size_t a = 0; a < self->count; a++)
        for (size_t b = a; b < self->count; b++)
            for (size_t i = 0; i < self->members[a].peer_urls.count; i++)
                for (size_t j = a == b ? i + 1 : 0; j < self->members[b].peer_urls.count; j++)
                    if (strcmp(self->members[a].peer_urls.items[i].text,
                               self->members[b].peer_urls.items[j].text) == 0)
                        return true;
    return false;
}

const char *cluster_list_text(struct arena *arena, const struct cluster_list *self)
{
    const char *text = "";
    for (size_t m = 0; m < self->count; m++)
        for (size_t i = 0; i < self->members[m].peer_urls.count; i++)
            text = arena_printf(arena, "%s%s%s=%s", text, text[0] ? "," : "", self->members[m].name,
                                self->members[m].peer_urls.items[i].text);
    return text;
}

static const char *join_names(struct arena *arena, const struct cluster_list *self)
{
    const char *text = "";
    for (size_t m = 0; m < self->count; m++)
        text = arena_printf(arena, "%s%s%s", text, m ? ", " : "", self->members[m].name);
    return text;
}

static bool has_host(const struct url_list *self, const char *host)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->items[i].host, host) == 0)
            return true;
    return false;
}

/* Catches client URLs copied from another member's settings, which would send clients there. */
static err check_client_urls(struct arena *arena, const struct cluster_list *self,
                             const struct cluster_member *own, const struct config *config,
                             const char **ret_reason)
{
    for (size_t i = 0; i < config->advertise_client_urls.count; i++) {
        const struct url *url = &config->advertise_client_urls.items[i];
        if (has_host(&own->peer_urls, url->host) ||
            has_host(&config->listen_client_urls, url->host))
            continue;
        for (size_t m = 0; m < self->count; m++) {
            if (&self->members[m] == own || !has_host(&self->members[m].peer_urls, url->host))
                continue;
            *ret_reason = arena_printf(arena,
                                       "--advertise-client-urls has %s, which is on the host of "
                                       "member %s; expected an address of this host",
                                       url->text, self->members[m].name);
            return ERR_USAGE;
        }
    }
    return OK;
}

/* The URL with its host's first address, IPv4 before IPv6; `text` itself if the host has none. etcd
 * compares peer URLs in this form. */
static const char *resolved(struct arena *arena, const char *text)
{
    struct url url;
    const char *unused;
    char host[NI_MAXHOST];
    struct addrinfo *found = NULL;
    if (!err_ok(url_parse(arena, bytes_str(text), &url, &unused)) || url.port == 0 ||
        !err_ok(io_lookup_now(url.host, NULL, &found)) || !found)
        return text;
    const struct addrinfo *best = found;
    for (const struct addrinfo *at = found; at; at = at->ai_next)
        if (at->ai_family == AF_INET && best->ai_family != AF_INET)
            best = at;
    bool named = getnameinfo(best->ai_addr, best->ai_addrlen, host, sizeof(host), NULL, 0,
                             NI_NUMERICHOST) == 0;
    freeaddrinfo(found);
    const char *scheme = url.scheme == URL_HTTPS ? "https" : "http";
    return named ? arena_printf(arena, "%s://[%s]:%u", scheme, host, url.port) : text;
}

/* Names are only looked up if the texts differ. */
static bool has_address(struct arena *arena, const struct url_list *self, const struct url *url)
{
    if (url_list_has(self, url))
        return true;
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i].port == url->port &&
            strcmp(resolved(arena, self->items[i].text), resolved(arena, url->text)) == 0)
            return true;
    return false;
}

bool cluster_urls_have(struct arena *arena, struct text_list urls, const char *url)
{
    for (size_t i = 0; i < urls.count; i++)
        if (strcmp(urls.items[i], url) == 0)
            return true;
    url = resolved(arena, url);
    for (size_t i = 0; i < urls.count; i++)
        if (strcmp(resolved(arena, urls.items[i]), url) == 0)
            return true;
    return false;
}

/* A URL that `others` lacks and whose host has no address; NULL if there is none. */
static const char *find_unresolved(const struct url_list *urls, const struct url_list *others)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, 256);
    for (const struct url *url = urls->items; url < urls->items + urls->count; url++)
        if (url->port && !url_list_has(others, url) && resolved(&arena, url->text) == url->text)
            return url->text;
    return NULL;
}

static const struct cluster_member *find_member(const struct cluster_list *self, const char *name)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->members[i].name, name) == 0)
            return &self->members[i];
    return NULL;
}

static void await_names(const struct url_list *ours, const struct url_list *theirs)
{
    const uint64_t end_ms = clock_mono_ms() + NAME_WAIT_MS;
    while (clock_mono_ms() < end_ms) {
        const char *url = find_unresolved(ours, theirs) ?: find_unresolved(theirs, ours);
        if (!url)
            return;
        LOGW("failed to resolve URL Host", LOG_STR("url", url), LOG_PROBLEM("unreachable"));
        (void)poll(NULL, 0, NAME_RETRY_MS);
    }
}

void cluster_list_await_own_names(const struct cluster_list *self, const struct config *config)
{
    const struct cluster_member *own = find_member(self, config->name);
    if (own)
        await_names(&own->peer_urls, &config->advertise_peer_urls);
}

static void add_url(struct url_list *list, const char *text, struct arena *arena)
{
    const char *unused;
    if (list->count < CLUSTER_MEMBERS_MAX &&
        err_ok(url_parse(arena, bytes_str(text), &list->items[list->count], &unused)))
        list->count++;
}

void cluster_list_await_names(const struct cluster_list *self, const struct membership *members)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, 1024);
    struct url_list ours = {ARENA_ARRAY(&arena, struct url, CLUSTER_MEMBERS_MAX), 0};
    struct url_list theirs = {ARENA_ARRAY(&arena, struct url, CLUSTER_MEMBERS_MAX), 0};
    for (size_t m = 0; m < self->count && self->count == members->count; m++) {
        for (size_t i = 0; i < self->members[m].peer_urls.count; i++)
            add_url(&ours, self->members[m].peer_urls.items[i].text, &arena);
        for (size_t i = 0; i < members->members[m].peer_urls.count; i++)
            add_url(&theirs, members->members[m].peer_urls.items[i], &arena);
    }
    await_names(&ours, &theirs);
}

static err check_urls(struct arena *arena, const struct cluster_member *member,
                      const struct config *config, const char **ret_reason)
{
    const struct url_list *listed = &member->peer_urls, *reported = &config->advertise_peer_urls;
    const char *reported_text = url_list_join(arena, reported);
    for (size_t i = 0; i < listed->count; i++) {
        if (has_address(arena, reported, &listed->items[i]))
            continue;
        *ret_reason =
            arena_printf(arena,
                         "--initial-cluster has %s=%s but missing from "
                         "--initial-advertise-peer-urls=%s (resolved urls: \"%s\" != \"%s\")",
                         member->name, listed->items[i].text, reported_text, reported_text,
                         url_list_join(arena, listed));
        return ERR_USAGE;
    }
    for (size_t i = 0; i < reported->count; i++) {
        if (has_address(arena, listed, &reported->items[i]))
            continue;
        const char *pairs = "";
        for (size_t j = 0; j < listed->count; j++)
            pairs = arena_printf(arena, "%s%s%s=%s", pairs, j ? "," : "", member->name,
                                 listed->items[j].text);
        *ret_reason = arena_printf(arena,
                                   "--initial-advertise-peer-urls has %s but missing from "
                                   "--initial-cluster=%s",
                                   reported->items[i].text, pairs);
        return ERR_USAGE;
    }
    return OK;
}

static bool is_on_this_host(const struct url *url)
{
    struct io_address address;
    if (!url->port || io_lookup_first(url->host, 0, &address).code)
        return false;
    int fd = socket(address.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool is_here = bind(fd, (const struct sockaddr *)&address.storage, address.len) == 0;
    (void)close(fd);
    return is_here;
}

/* If the peer URL is this host's and is listed under another name, the likeliest mistake is a
 * copied --name. etcd's text blames the URL, and is right if that was left at its default. */
static const char *blame_name(struct arena *arena, const struct cluster_list *self,
                              const struct config *config, const char *reason)
{
    const struct url *url = config->advertise_peer_urls.items;
    if (!config->advertise_peer_urls.count || strcmp(url->text, "http://localhost:2380") == 0)
        return reason;
    for (size_t i = 0; i < self->count; i++) {
        const char *name = self->members[i].name;
        if (name[0] && strcmp(name, config->name) != 0 &&
            has_address(arena, &self->members[i].peer_urls, url) && is_on_this_host(url))
            return arena_printf(arena,
                                "--name (ETCD_NAME) is %s, but --initial-cluster calls this host "
                                "%s; set the name to %s. If the name is right: %s",
                                config->name, name, name, reason);
    }
    return reason;
}

err cluster_list_check(struct arena *arena, const struct cluster_list *self,
                       const struct config *config, bool must_match, const char **ret_reason)
{
    const struct cluster_member *own = find_member(self, config->name);
    if (!own) {
        *ret_reason = arena_printf(arena,
                                   "couldn't find local name \"%s\" in the initial cluster "
                                   "configuration (--name is to be one of %s)",
                                   config->name, join_names(arena, self));
        return ERR_USAGE;
    }
    if (cluster_list_has_duplicate(self)) {
        *ret_reason = arena_printf(arena, "initial cluster %s has duplicate url",
                                   cluster_list_text(arena, self));
        return ERR_USAGE;
    }
    err e = must_match ? check_urls(arena, own, config, ret_reason) : OK;
    if (err_ok(e))
        e = check_client_urls(arena, self, own, config, ret_reason);
    if (e.code)
        *ret_reason = blame_name(arena, self, config, *ret_reason);
    return e;
}
