#include "peer/fitness.h"

#include "peer/peers_internal.h"

/* The same threshold as in packaging/monitoring/alerts.yml. */
#define LAG_ENTRIES_MAX 1000

static const char *const condition_texts[] = {
    [CONDITION_SOUND] = "sound",
    [CONDITION_DISK_FULL] = "disk-full",
    [CONDITION_DISK_STALLED] = "disk-stalled",
    [CONDITION_DAMAGED] = "damaged",
    [CONDITION_BEHIND] = "behind",
};

static const char *const files_texts[] = {
    [FILES_SOUND] = "sound",
    [FILES_DAMAGED] = "damaged",
    [FILES_WANT_STORE] = "want-store",
};

static enum member_condition own_condition(const struct replica_view *view)
{
    if (view->disk_full)
        return CONDITION_DISK_FULL;
    if (view->disk_stalled)
        return CONDITION_DISK_STALLED;
    if (view->files != FILES_SOUND)
        return CONDITION_DAMAGED;
    return !view->leader_id || view->is_behind ? CONDITION_BEHIND : CONDITION_SOUND;
}

struct bytes fitness_condition_text(const struct replica_view *view)
{
    return bytes_str(condition_texts[own_condition(view)]);
}

enum member_condition fitness_condition_parse(struct bytes text)
{
    for (unsigned i = 0; i < sizeof(condition_texts) / sizeof(condition_texts[0]); i++)
        if (bytes_equal(text, bytes_str(condition_texts[i])))
            return (enum member_condition)i;
    return text.len ? CONDITION_BEHIND : CONDITION_SOUND;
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

static bool is_fit(const struct peer *peer)
{
    return peer && peer->active && peer->probe.condition == CONDITION_SOUND &&
           metric_read(&peer->metrics->lag).value <= LAG_ENTRIES_MAX;
}

void fitness_update(struct peers *peers)
{
    const struct replica_view *view = peers->handler.view(peers->ctx);
    LIST_FOREACH (node, &peers->peers) {
        const struct peer *peer = LIST_ENTRY(node, struct peer, node);
        enum member_condition condition = peer->active ? peer->probe.condition : CONDITION_SOUND;
        metric_set(&peer->metrics->disk_full, condition == CONDITION_DISK_FULL);
        metric_set(&peer->metrics->disk_stalled, condition == CONDITION_DISK_STALLED);
        metric_set(&peer->metrics->files_damaged, condition == CONDITION_DAMAGED);
        metric_set(&peer->metrics->fit, is_fit(peer));
    }
    int64_t fit = 0;
    for (size_t i = 0; i < view->members->count; i++) {
        const struct member *member = &view->members->members[i];
        if (member->learner)
            continue;
        fit += member->id == peers->member_id ? own_condition(view) == CONDITION_SOUND
                                              : is_fit(peers_find(peers, member->id));
    }
    peer_metrics_set_tolerance(fit - (int64_t)(membership_voter_count(view->members) / 2 + 1));
}
