/* Finds a peer by its ID. */
#include "peer/peers_internal.h"

static struct peer *find_in(const struct list *list, uint64_t id)
{
    LIST_FOREACH (node, list) {
        struct peer *peer = LIST_ENTRY(node, struct peer, node);
        if (peer->id == id)
            return peer;
    }
    return NULL;
}

struct peer *peers_find(const struct peers *self, uint64_t id)
{
    return find_in(&self->peers, id);
}

struct peer *peers_find_remote(const struct peers *self, uint64_t id)
{
    return find_in(&self->remotes, id);
}

struct peer *peers_find_any(const struct peers *self, uint64_t id)
{
    struct peer *peer = find_in(&self->peers, id);
    return peer ? peer : find_in(&self->remotes, id);
}

struct bytes peers_urls_of(const struct peers *self, uint64_t id)
{
    const struct peer *peer = peers_find_any(self, id);
    return peer ? bytes_str(peer->urls_text) : BYTES_NONE;
}
