#include "peer/fitness.h"

#include "peer/peers_internal.h"

static const char *const files_texts[] = {
    [FILES_SOUND] = "sound",
    [FILES_DAMAGED] = "damaged",
    [FILES_WANT_STORE] = "want-store",
};

unsigned fitness_troubles(struct bytes condition, uint64_t lag_entries)
{
    return troubles_of_condition(condition) |
           (lag_entries > TROUBLE_LAG_ENTRIES ? TROUBLE_BEHIND : 0);
}

struct bytes fitness_files_text(const struct replica_view *view)
{
    return bytes_str(files_texts[view->files]);
}

enum files_state fitness_files_parse(struct bytes text)
{
    for (unsigned i = 0; i < sizeof(files_texts) / sizeof(files_texts[0]); i++)
        if (bytes_equal(text, bytes_str(files_texts[i])))
            return (enum files_state)i;
    return text.len ? FILES_DAMAGED : FILES_UNTOLD;
}

bool fitness_peer_lags(struct peers *peers, uint64_t id)
{
    const struct peer *peer = peers_find(peers, id);
    return peer && metric_read(&peer->metrics->lag).value > TROUBLE_LAG_ENTRIES;
}

void fitness_update(struct peers *peers)
{
    if (!peers->handler.health)
        return;
    struct health_cluster cluster;
    peers->handler.health(peers->ctx, &cluster);
    LIST_FOREACH (node, &peers->peers) {
        const struct peer *peer = LIST_ENTRY(node, struct peer, node);
        unsigned troubles = health_member_of(&cluster, peer->id).troubles;
        metric_set(&peer->metrics->disk_full, (troubles & TROUBLE_DISK_FULL) != 0);
        metric_set(&peer->metrics->disk_stalled, (troubles & TROUBLE_LOG_STALLED) != 0);
        metric_set(&peer->metrics->files_damaged, (troubles & TROUBLE_DAMAGED) != 0);
        metric_set(&peer->metrics->fit, !troubles_imply(troubles, NOT_HEALTHY));
    }
    peer_metrics_set_tolerance(health_margin(&cluster, NOT_HEALTHY, 0));
}
