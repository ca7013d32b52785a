#include "server/isolation.h"

#include "base/arena.h"
#include "health/quorum.h"
#include "replica/view.h"

#include <stdio.h>

const char *isolation_refusal(enum peer_notice_kind kind)
{
    if (kind == PEER_NOTICE_ORIGIN_MISMATCH)
        return "members began with different data; to finish a restore, restore all of them from "
               "the same snapshot file; if the others still serve, run etcd doctor first "
               "[split-brain]";
    if (kind == PEER_NOTICE_HISTORY_MISMATCH)
        return "members hold different histories; do not wipe any, and run etcd doctor "
               "[split-brain]";
    if (kind == PEER_NOTICE_CLUSTER_REJECTED)
        return "cluster ID mismatch: members first started with different --initial-cluster or "
               "--initial-cluster-token; etcd doctor says which [cluster-id]";
    if (kind == PEER_NOTICE_ID_MISMATCH)
        return "the others expect another member at this peer URL; run etcd doctor [wrong-member]";
    if (kind == PEER_NOTICE_VERSION_MISMATCH)
        return "a peer's version is incompatible [version]";
    return NULL;
}

/* Their peer URLs, which show a mistyped address. NULL: all are connected. */
static const char *unreachable_voters(const struct replica *replica, struct arena *arena)
{
    struct health_cluster cluster;
    const char *urls = NULL;
    replica_health(replica, &cluster);
    for (const struct health_member *at = cluster.members; at < cluster.members + cluster.count;
         at++) {
        const struct member *member = membership_find(replica_view_get(replica)->members, at->id);
        if (at->is_voter && (at->troubles & TROUBLE_UNREACHABLE) && member &&
            member->peer_urls.count)
            urls = arena_printf(arena, "%.400s%s%.200s", urls ?: "", urls ? ", " : "",
                                member->peer_urls.items[0]);
    }
    return urls;
}

void isolation_describe(const struct replica *replica, const char *refusal, const char *tls_failure,
                        char ret_text[ISOLATION_TEXT_MAX])
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ISOLATION_TEXT_MAX);
    const char *urls = unreachable_voters(replica, &arena);
    ret_text[0] = '\0';
    if (refusal)
        (void)snprintf(ret_text, ISOLATION_TEXT_MAX, "%s", refusal);
    else if (tls_failure)
        (void)snprintf(ret_text, ISOLATION_TEXT_MAX, "TLS handshake failed with %.400s [tls]",
                       tls_failure);
    else if (urls)
        (void)snprintf(
            ret_text, ISOLATION_TEXT_MAX,
            "no connection to %.400s; start those members, or run etcd doctor [unreachable]", urls);
}

bool isolation_is_rejected(const struct replica *replica, const struct peers *peers,
                           uint64_t since_ms, bool is_name_withheld)
{
    struct health_cluster cluster;
    replica_health(replica, &cluster);
    for (struct health_member *at = cluster.members; at < cluster.members + cluster.count; at++) {
        struct peer_status status = {0};
        (void)peers_status(peers, at->id, &status);
        bool rejects = status.rejected_ms > since_ms;
        if (!is_name_withheld && (rejects || status.hung_up_ms > since_ms))
            return true;
        at->troubles = rejects ? TROUBLE_UNREACHABLE : 0;
    }
    return cluster.count > 0 && health_margin(&cluster, NOT_HEALTHY, 0) < 0;
}
