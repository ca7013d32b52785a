#include "client/follow.h"

#include "client/endpoint.h"

#include <strings.h>

/* A text that is no endpoint is never dialled, so only its scheme matters. */
static struct endpoint read_endpoint(const char *text)
{
    struct endpoint endpoint;
    (void)endpoint_parse(bytes_str(text), &endpoint);
    endpoint_done(&endpoint);
    return endpoint;
}

static struct endpoint named_endpoint(const struct client_config *named, unsigned index)
{
    const struct endpoint first = read_endpoint(named->endpoints[0]);
    struct endpoint endpoint = read_endpoint(named->endpoints[index]);
    endpoint.tls = endpoint_uses_tls(&endpoint, &first, named->tls != NULL);
    return endpoint;
}

bool client_uses_tls(const struct client_config *named)
{
    for (unsigned i = 0; i < named->endpoint_count; i++)
        if (named_endpoint(named, i).tls)
            return true;
    return false;
}

bool client_may_follow(const struct client_config *named, const char *url)
{
    const struct endpoint learned = read_endpoint(url);
    if (learned.tls || !client_uses_tls(named))
        return true;
    for (unsigned i = 0; i < named->endpoint_count; i++) {
        const struct endpoint own = named_endpoint(named, i);
        if (!own.tls && own.unix_socket == learned.unix_socket && own.port == learned.port &&
            strcasecmp(own.host, learned.host) == 0)
            return true;
    }
    return false;
}
