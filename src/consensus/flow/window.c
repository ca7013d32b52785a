#include "flow/window.h"

#include <sys/param.h>

enum {
    PIPELINE_BYTES = 16 << 20, /* raft has no more in flight, and the log syncs half at once */
    SHARE_BYTES_MIN = PIPELINE_BYTES / 3,
    PERIOD_MS = 2000,
    TARGET_MS_MIN = 4000, /* an impatient client must not narrow the window for all */
    PATIENT_BYTES_MAX = PIPELINE_BYTES / 2, /* nor a patient one widen it until the others fail */
    STEP_BYTES = 128 << 10,                 /* evens out the limits of members */
    LIMIT_MS = 8000,
};

static uint64_t faded(const struct flow_window *self, uint64_t bytes, uint64_t now_ms)
{
    return bytes >> MIN(now_ms / PERIOD_MS - self->period, 63);
}

void flow_window_count(struct flow_window *self, size_t bytes, bool is_own, uint64_t now_ms)
{
    self->own_bytes = faded(self, self->own_bytes, now_ms) + (is_own ? bytes : 0);
    self->others_bytes = faded(self, self->others_bytes, now_ms) + (is_own ? 0 : bytes);
    self->period = now_ms / PERIOD_MS;
}

size_t flow_window_bytes(const struct flow_window *self, uint64_t now_ms)
{
    uint64_t others = faded(self, self->others_bytes, now_ms);
    uint64_t all = MAX(others + faded(self, self->own_bytes, now_ms), PIPELINE_BYTES);
    size_t share_bytes = MAX(PIPELINE_BYTES * (all - others) / all, SHARE_BYTES_MIN);
    return now_ms < self->limit_until_ms ? MIN(self->limit_bytes, share_bytes) : share_bytes;
}

void flow_window_measure(struct flow_window *self, const struct flow_write *write, uint64_t now_ms)
{
    uint64_t latency_ms = MAX(now_ms, write->sent_ms + 1) - write->sent_ms;
    if (latency_ms >= self->latency_ms || write->sent_ms >= self->measured_ms) {
        self->latency_ms = latency_ms;
        self->measured_ms = now_ms;
    }

    /* By Little's law, the latency of a busy cluster grows with the bytes in flight. */
    uint64_t target_ms = MAX(flow_write_time_ms(write) * 4 / 5, TARGET_MS_MIN);
    size_t patient_bytes = MIN(write->flight_bytes * target_ms / latency_ms, PATIENT_BYTES_MAX);
    size_t fitting_bytes =
        MAX(write->flight_bytes * TARGET_MS_MIN / latency_ms, patient_bytes) + STEP_BYTES;
    if (latency_ms <= target_ms) {
        self->limit_bytes = MAX(self->limit_bytes, fitting_bytes);
    } else if (now_ms >= write->due_ms || now_ms < self->limit_until_ms) {
        self->limit_bytes = fitting_bytes;
        self->limit_until_ms = now_ms + LIMIT_MS;
    }
}
