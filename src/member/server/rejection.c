#include "server/rejection.h"

#include "health/quorum.h"
#include "io/address.h"

#include <stdio.h>
#include <string.h>

static bool uses_dockers_names(void)
{
    char text[4096] = "";
    FILE *file = fopen("/etc/resolv.conf", "re");
    if (!file)
        return false;
    (void)!fread(text, 1, sizeof(text) - 1, file);
    (void)fclose(file);
    return strstr(text, "nameserver 127.0.0.11") != NULL;
}

/* Swarm publishes a name only once the health check passes. */
static bool may_withhold_name(const struct url_list *peer_urls)
{
    for (size_t i = 0; i < peer_urls->count; i++) {
        struct io_address address;
        if (io_address_parse(peer_urls->items[i].host, 0, &address).code)
            return uses_dockers_names();
    }
    return false;
}

/* If the member's name is withheld, good peers hang up on it too. Then only those count that reject
 * it explicitly, and only if they leave it no quorum: one bad peer must not keep the name withheld.
 */
bool rejection_has_happened(const struct config *config, const struct member_tls *tls,
                            const struct peer_bridge *bridge, uint64_t since_ms)
{
    if (!bridge || !bridge->peers) /* it does not know the voters */
        return tls->dial_failed_ms > since_ms;
    bool is_name_withheld = may_withhold_name(&config->advertise_peer_urls);
    struct health_cluster cluster;
    replica_health(bridge->replica, &cluster);
    for (struct health_member *at = cluster.members; at < cluster.members + cluster.count; at++) {
        struct peer_status status = {0};
        (void)peers_status(bridge->peers, at->id, &status);
        bool rejects = status.rejected_ms > since_ms;
        if (!is_name_withheld && (rejects || status.hung_up_ms > since_ms))
            return true;
        at->troubles = rejects ? TROUBLE_UNREACHABLE : 0;
    }
    return cluster.count > 0 && health_margin(&cluster, NOT_HEALTHY, 0) < 0;
}
