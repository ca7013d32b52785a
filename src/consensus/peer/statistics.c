#include "peer/statistics.h"

#include "base/units.h"
#include "state/members.h"

#include <math.h>
#include <pthread.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct appends {
    uint64_t count;
    struct second {
        uint64_t number, count, bytes;
    } seconds[2]; /* the last even one and the last odd one that had appends */
} appends[APPEND_DIRECTIONS];

static struct record {
    uint64_t peer; /* 0: free */
    uint64_t probes;
    double squares; /* of the distances from the average, summed by Welford's method */
    struct peer_statistics figures;
} records[MEMBERS_MAX];

static struct record *find(uint64_t peer)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (records[i].peer == peer)
            return &records[i];
    return NULL;
}

/* NULL if the table is full. */
static struct record *find_or_add(uint64_t peer)
{
    struct record *record = find(peer) ?: find(0);
    if (record)
        record->peer = peer;
    return record;
}

void statistics_note_message(enum append_direction direction, const struct raft_message *message,
                             uint64_t now_ms)
{
    if (message->type != RAFT_MSG_APP)
        return;
    uint64_t now_s = now_ms / MS_PER_S;
    pthread_mutex_lock(&lock);
    struct second *second = &appends[direction].seconds[now_s % 2];
    if (second->number != now_s)
        *second = (struct second){.number = now_s};
    appends[direction].count++;
    second->count++;
    for (size_t i = 0; i < message->entry_count; i++)
        second->bytes += message->entries[i].data.len;
    struct record *record = direction == APPENDS_SENT ? find_or_add(message->to) : NULL;
    if (record)
        record->figures.appends_sent++;
    pthread_mutex_unlock(&lock);
}

static void add_round_trip(struct record *record, double took_ms)
{
    struct peer_statistics *figures = &record->figures;
    double distance_ms = took_ms - figures->average_ms;
    record->probes++;
    figures->current_ms = took_ms;
    figures->average_ms += distance_ms / (double)record->probes;
    record->squares += distance_ms * (took_ms - figures->average_ms);
    figures->deviation_ms = sqrt(record->squares / (double)record->probes);
    if (record->probes == 1 || took_ms < figures->minimum_ms)
        figures->minimum_ms = took_ms;
    if (took_ms > figures->maximum_ms)
        figures->maximum_ms = took_ms;
}

void statistics_note_round_trip(uint64_t peer, uint64_t took_ns)
{
    pthread_mutex_lock(&lock);
    struct record *record = find_or_add(peer);
    if (record)
        add_round_trip(record, (double)took_ns / 1e6);
    pthread_mutex_unlock(&lock);
}

void statistics_forget(uint64_t peer)
{
    pthread_mutex_lock(&lock);
    struct record *record = find(peer);
    if (record)
        *record = (struct record){0};
    pthread_mutex_unlock(&lock);
}

struct append_statistics statistics_of_appends(enum append_direction direction, uint64_t now_ms)
{
    uint64_t last_s = now_ms / MS_PER_S - 1;
    pthread_mutex_lock(&lock);
    const struct appends copy = appends[direction];
    pthread_mutex_unlock(&lock);
    const struct second *last = &copy.seconds[last_s % 2];
    if (last->number != last_s)
        return (struct append_statistics){.count = copy.count};
    return (struct append_statistics){copy.count, last->count, last->bytes};
}

struct peer_statistics statistics_of_peer(uint64_t peer)
{
    pthread_mutex_lock(&lock);
    const struct record *record = find(peer);
    const struct peer_statistics figures = record ? record->figures : (struct peer_statistics){0};
    pthread_mutex_unlock(&lock);
    return figures;
}
