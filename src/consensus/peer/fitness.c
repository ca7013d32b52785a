#include "peer/fitness.h"

#include "base/array.h"
#include "peer/peers_internal.h"

#include <pthread.h>

#define OTHER_CLUSTER_MS 15000 /* a member that runs calls again within this time */

static pthread_mutex_t summary_lock = PTHREAD_MUTEX_INITIALIZER;
static struct fitness_summary summary;

static const char *const files_texts[] = {
    [FILES_SOUND] = "sound",
    [FILES_DAMAGED] = "damaged",
    [FILES_WANT_STORE] = "want-store",
};

unsigned fitness_troubles(struct bytes condition, uint64_t lag_entries)
{
    return troubles_of_condition(condition) |
           (lag_entries > TROUBLE_LAG_ENTRIES ? TROUBLE_LAGS : 0);
}

struct bytes fitness_files_text(const struct replica_view *view)
{
    return bytes_str(files_texts[view->files]);
}

enum files_state fitness_files_parse(struct bytes text)
{
    for (unsigned i = 0; i < COUNT(files_texts); i++)
        if (bytes_equal(text, bytes_str(files_texts[i])))
            return (enum files_state)i;
    return text.len ? FILES_DAMAGED : FILES_UNREPORTED;
}

struct fitness_summary fitness_summary(void)
{
    pthread_mutex_lock(&summary_lock);
    struct fitness_summary copy = summary;
    pthread_mutex_unlock(&summary_lock);
    return copy;
}

void fitness_note_other_cluster(struct peers *peers, uint64_t cluster_id, struct bytes urls)
{
    struct other_cluster *other = &peers->other_cluster;
    *other = (struct other_cluster){.id = cluster_id};
    for (size_t i = 0; i < urls.len && i + 1 < sizeof(other->urls); i++)
        other->urls[i] = urls.data[i] > ' ' && urls.data[i] <= '~' ? (char)urls.data[i] : '?';
    peers->other_cluster_until_ms = io_loop_now_ms(peers->loop) + OTHER_CLUSTER_MS;
}

void fitness_update(struct peers *peers)
{
    if (!peers->handler.health)
        return;
    struct fitness_summary next = {.all_stream = true};
    peers->handler.health(peers->ctx, &next.cluster);
    if (io_loop_now_ms(peers->loop) < peers->other_cluster_until_ms)
        next.other_cluster = peers->other_cluster;
    LIST_FOREACH (node, &peers->peers) {
        const struct peer *peer = LIST_ENTRY(node, struct peer, node);
        for (size_t i = 0; i < next.cluster.count; i++) {
            if (next.cluster.members[i].id != peer->id)
                continue;
            next.cluster.members[i].troubles |= peer->has_other_history ? TROUBLE_SPLIT_BRAIN : 0;
            next.clock_offsets_ns[i] = metric_read(&peer->metrics->clock_offset).value;
        }
        next.all_stream &= peer->takes_stream;
        unsigned troubles = health_member_of(&next.cluster, peer->id).troubles;
        metric_set(&peer->metrics->disk_full, (troubles & TROUBLE_DISK_FULL) != 0);
        metric_set(&peer->metrics->disk_stalled, (troubles & TROUBLE_LOG_STALLED) != 0);
        metric_set(&peer->metrics->files_damaged, (troubles & TROUBLE_DAMAGED) != 0);
        metric_set(&peer->metrics->fit, !troubles_imply(troubles, NOT_HEALTHY));
    }
    peer_metrics_set_tolerance(health_margin(&next.cluster, NOT_HEALTHY, 0));
    pthread_mutex_lock(&summary_lock);
    summary = next;
    pthread_mutex_unlock(&summary_lock);
}
