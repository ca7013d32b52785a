#include "server/isolation.h"

#include "base/arena.h"
#include "base/array.h"
#include "base/log.h"
#include "health/quorum.h"
#include "replica/view.h"
#include "server/event_log.h"

#include <stdio.h>

static const struct isolation_refusal {
    enum peer_notice_kind kind;
    const char *text;
} refusals[] = {
    {PEER_NOTICE_ORIGIN_MISMATCH,
     "members began with different data; to finish a restore, restore all of them from "
     "the same snapshot file; if the others still serve, run etcd doctor first"},
    {PEER_NOTICE_HISTORY_MISMATCH,
     "members hold different histories; do not wipe any, and run etcd doctor"},
    {PEER_NOTICE_CLUSTER_REJECTED,
     "cluster ID mismatch: members first started with different --initial-cluster or "
     "--initial-cluster-token, or only some were restored; etcd doctor says which"},
    {PEER_NOTICE_ID_MISMATCH, "the others expect another member at this peer URL; run etcd doctor"},
    {PEER_NOTICE_VERSION_MISMATCH, "a peer's version is incompatible"},
};

const struct isolation_refusal *isolation_refusal(enum peer_notice_kind kind)
{
    for (size_t i = 0; i < COUNT(refusals); i++)
        if (refusals[i].kind == kind)
            return &refusals[i];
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

void isolation_describe(const struct replica *replica, const struct isolation_refusal *refusal,
                        const char *tls_failure, char ret_text[ISOLATION_TEXT_MAX])
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ISOLATION_TEXT_MAX);
    const char *urls = unreachable_voters(replica, &arena);
    ret_text[0] = '\0';
    if (refusal)
        (void)snprintf(ret_text, ISOLATION_TEXT_MAX, "%s [%s]", refusal->text,
                       event_log_peer_problem(refusal->kind));
    else if (tls_failure)
        (void)snprintf(ret_text, ISOLATION_TEXT_MAX, "TLS handshake failed with %.400s [%s]",
                       tls_failure, PROBLEM_ID("tls"));
    else if (urls)
        (void)snprintf(ret_text, ISOLATION_TEXT_MAX,
                       "no connection to %.400s; start those members, or run etcd doctor [%s]",
                       urls, PROBLEM_ID("unreachable"));
}
