/* Automatic compaction. It follows etcd's rules, so that a mixed cluster behaves the same under any
 * leader.
 *
 * By time: let the interval be the period or an hour, whichever is shorter. Every member samples
 * the revision ten times an interval and keeps one period of samples. The leader compacts to the
 * oldest sample, first one period after its start and then once an interval. A failed compaction is
 * tried again at the next sample.
 * By number: every five minutes the leader compacts to the current revision minus the number kept.
 *
 * These proposals get no reply; the compactor sees their success in the state. */
#include "replica/replica_internal.h"

#include <stdlib.h>

#define HOUR_MS              UINT64_C(3600000)
#define REVISION_INTERVAL_MS UINT64_C(300000)
#define SAMPLES_AN_INTERVAL  10

static uint64_t compaction_interval_ms(const struct replica *self)
{
    return self->settings.compaction.period_ms < HOUR_MS ? self->settings.compaction.period_ms
                                                         : HOUR_MS;
}

void compactor_init(struct replica *self)
{
    self->compactor.interval_ms = self->settings.compaction.period_ms
                                      ? compaction_interval_ms(self) / SAMPLES_AN_INTERVAL
                                      : REVISION_INTERVAL_MS;
    if (self->compactor.interval_ms == 0)
        self->compactor.interval_ms = 1;
    self->compactor.success_ms = self->compactor.next_ms = self->now_ms;
    if (!self->settings.compaction.period_ms)
        self->compactor.next_ms += self->compactor.interval_ms;
}

void compactor_free(struct replica *self)
{
    free(self->compactor.samples);
}

static void sample(struct replica *self)
{
    size_t kept = (size_t)(self->settings.compaction.period_ms / self->compactor.interval_ms) + 1;
    if (self->compactor.count == kept)
        memmove(self->compactor.samples, self->compactor.samples + 1,
                --self->compactor.count * sizeof(self->compactor.samples[0]));
    self->compactor.samples = array_grow(self->compactor.samples, self->compactor.count,
                                         &self->compactor.cap, sizeof(int64_t));
    self->compactor.samples[self->compactor.count++] =
        mvcc_store_revision(state_store(self->state));
}

static void compact(struct replica *self, int64_t revision)
{
    if (revision <= 0 || revision == self->compactor.done || !leases_may_propose(self))
        return;
    struct arena arena;
    arena_init(&arena, 256);
    self->compactor.asked = revision;
    if (revision > mvcc_store_compact_revision(state_store(self->state)))
        (void)cluster_propose_own(
            self, request_compaction(&arena, request_ids_take(self->ids, 1), revision))
            .code; /* lost: tried again */
    arena_done(&arena);
}

static void watch_outcome(struct replica *self)
{
    if (!self->compactor.asked ||
        mvcc_store_compact_revision(state_store(self->state)) < self->compactor.asked)
        return;
    self->compactor.done = self->compactor.asked;
    self->compactor.asked = 0;
    self->compactor.success_ms = self->now_ms;
}

static void compact_by_time(struct replica *self)
{
    uint64_t pause_ms =
        self->compactor.began ? compaction_interval_ms(self) : self->settings.compaction.period_ms;
    if (self->compactor.count && self->leading &&
        self->now_ms >= self->compactor.success_ms + pause_ms) {
        self->compactor.began = true;
        compact(self, self->compactor.samples[0]);
    }
    sample(self);
}

void compactor_tick(struct replica *self)
{
    if (!self->settings.compaction.period_ms && !self->settings.compaction.revisions)
        return;
    watch_outcome(self);
    if (self->now_ms < self->compactor.next_ms)
        return;
    self->compactor.next_ms += self->compactor.interval_ms;
    if (self->compactor.next_ms <= self->now_ms) /* the process was paused */
        self->compactor.next_ms = self->now_ms + self->compactor.interval_ms;
    if (self->settings.compaction.period_ms)
        compact_by_time(self);
    else if (self->leading)
        compact(self, mvcc_store_revision(state_store(self->state)) -
                          self->settings.compaction.revisions);
}
