#include "front/pace.h"

#include "base/check.h"

#include <sys/param.h>

enum {
    BATCH_MS = 250,
    BATCHES = 3, /* a slow disk syncs one batch while a second waits; the third lets them grow */
    /* A follower gets batches on narrow links too: the commit index queues behind the entries.
     * So does a disk of little throughput, where longer syncs would count as stalls. */
    LATENCY_MS_MAX = 1500,
    ROOM_BYTES_MIN = 2 << 20,
    SYNCS_LEFT_MIN = 16, /* twice what a burst of two windows takes */
};

struct pace_loan pace_take(struct pace *self, size_t bytes, uint64_t now_ms)
{
    self->taken_bytes += bytes;
    return (struct pace_loan){.bytes = bytes, .all_bytes = self->taken_bytes, .taken_ms = now_ms};
}

void pace_give_back(struct pace *self, struct pace_loan *loan, uint64_t now_ms)
{
    CHECK(loan->bytes <= self->taken_bytes);
    self->taken_bytes -= loan->bytes;
    if (now_ms >= self->batch_ms + BATCH_MS) {
        self->batch_ms = now_ms;
        self->last_batch_bytes = self->batch_bytes;
        self->batch_bytes = 0;
    }
    self->batch_bytes += loan->bytes;
    size_t batch_bytes = MAX(self->batch_bytes, self->last_batch_bytes);
    uint64_t latency_ms = MAX(now_ms, loan->taken_ms + 1) - loan->taken_ms;
    self->room_bytes = MIN(BATCHES * batch_bytes, loan->all_bytes * LATENCY_MS_MAX / latency_ms);
    loan->bytes = 0;
}

bool pace_has_room(const struct pace *self, size_t equal_part_bytes)
{
    return self->taken_bytes < MAX(equal_part_bytes, ROOM_BYTES_MIN) ||
           self->taken_bytes < self->room_bytes;
}

/* Slow syncs leave a loan too few round trips to grow in. */
uint64_t pace_notice_ms(uint64_t sync_ms, uint64_t timeout_ms)
{
    return MIN(SYNCS_LEFT_MIN * sync_ms, timeout_ms);
}
