#include "health/log_pace.h"

#include <sys/param.h>

enum {
    PATIENT_ELECTIONS = 2, /* after a slow sync, the next one is expected to be slow too */
    OVERDUE_ELECTIONS = 3,
    /* A disk that has only seemed to hang will do so again. Each handover prolongs all leases. */
    HICCUP_MEMORY_MS = 3600 * 1000,
    STAYS_SLOW_MS = 5000,
    STAYS_SLOW_APPENDS = 10, /* two unlucky writes of an idle member prove nothing */
};

/* Of the sync under way. An append may wait for two: that one, and its own. */
static uint64_t measure_ms(struct log_pace *self, uint64_t oldest_ms, uint64_t now_ms)
{
    uint64_t since_ms = oldest_ms > self->answered_ms ? oldest_ms : self->answered_ms;
    uint64_t silent_ms = now_ms > since_ms ? now_ms - since_ms : 0;
    if (self->sync_ms < silent_ms)
        self->sync_ms = silent_ms;
    return silent_ms;
}

void log_pace_answered(struct log_pace *self, uint64_t oldest_ms, uint64_t election_ms,
                       uint64_t now_ms)
{
    self->sync_ms = self->sync_ms * 3 / 4;
    uint64_t took_ms = measure_ms(self, oldest_ms, now_ms);
    uint64_t patience_ms = PATIENT_ELECTIONS * election_ms;
    if (took_ms > election_ms && took_ms <= patience_ms)
        self->patient_until_ms = now_ms + HICCUP_MEMORY_MS;
    else if (took_ms > election_ms / 2)
        self->patient_until_ms = MAX(self->patient_until_ms, now_ms + patience_ms);
    self->answered_ms = now_ms;
}

void log_pace_synced(struct log_pace *self, uint64_t issued_ms, uint64_t now_ms)
{
    uint64_t latency_ms = MAX(now_ms, issued_ms) - issued_ms;
    if (latency_ms <= LOG_PACE_SLOW_MS)
        self->slow_count = 0;
    else if (self->slow_count++ == 0)
        self->slow_since_ms = now_ms;
    self->is_slow =
        self->slow_count >= STAYS_SLOW_APPENDS && issued_ms >= self->slow_since_ms + STAYS_SLOW_MS;
}

void log_pace_tick(struct log_pace *self, uint64_t oldest_ms, uint64_t election_ms, uint64_t now_ms)
{
    unsigned elections = now_ms > self->patient_until_ms ? 1 : PATIENT_ELECTIONS;
    bool is_silent = measure_ms(self, oldest_ms, now_ms) > elections * election_ms;
    self->is_overdue = now_ms > oldest_ms + OVERDUE_ELECTIONS * election_ms;
    self->is_stalled = is_silent || self->is_overdue;
}
