#include "health/retries.h"

#include <string.h>

enum {
    /* Returns count only after the client's pauses. A client with a better member has made about
     * twice as many tries by then, and so have equal calls that began at the same time. */
    STUCK_RETURNS = 6,
    PAUSE_MS = 20,
    QUIET_MS = 6000, /* a call after so long is likely to be one that has waited */
    RETURN_MS = 500, /* a backoff, and round trips to the other endpoints */
    FAR_RETURN_MS = 2500,
    JITTER_MS = 10,
    RETEST_MS_MIN = 1000,
    RETEST_MS_MAX = 30000,
};

enum retry_habit retry_habit_of(struct bytes user_agent, struct bytes api_version)
{
    const struct bytes ours = BYTES_LIT("coracle");
    if (bytes_equal(user_agent, BYTES_LIT("etcdctl (moves on)")))
        return RETRIES_UNTIL_DEADLINE;
    if (!api_version.len)
        return RETRIES_HARDLY;
    return user_agent.len && memmem(user_agent.data, user_agent.len, ours.data, ours.len)
               ? RETRIES_UNTIL_DEADLINE
               : RETRIES_UP_TO_A_COUNT;
}

/* Forgets a verdict whose sample has stayed away, or that dates from an earlier outage. */
static struct retry_trial *trial_of(struct retries *self, struct retry_call call, uint64_t now_ms)
{
    struct retry_trial *trial = call.deadline_ms == UINT64_MAX ? &self->untimed : &self->timed;
    if (now_ms <= (trial->due_ms ? trial->due_ms : trial->retest_ms + RETEST_MS_MAX))
        return trial;
    if (trial == &self->timed && now_ms > self->missed.counted_ms + FAR_RETURN_MS)
        self->missed = *trial;
    *trial = (struct retry_trial){0};
    return trial;
}

/* A repeat keeps its deadline, except for delays on its way. A new call's moves with the time.
 * An unpaced call must be known at once, even if its first try was the one that was delayed. */
static bool is_sample(const struct retry_trial *trial, struct retry_call call, uint64_t now_ms)
{
    uint64_t first_ms = trial->sample.deadline_ms;
    uint64_t shift_ms =
        call.deadline_ms > first_ms ? call.deadline_ms - first_ms : first_ms - call.deadline_ms;
    return trial->due_ms && call.digest == trial->sample.digest &&
           (shift_ms <= JITTER_MS + (now_ms - trial->sampled_ms) / 8 ||
            (call.is_unpaced && call.deadline_ms < first_ms));
}

static void await_sample(const struct retries *self, struct retry_trial *trial, uint64_t now_ms)
{
    bool is_far = trial == &self->timed && now_ms < self->far_until_ms;
    uint64_t due_ms = now_ms + (is_far ? FAR_RETURN_MS : RETURN_MS);
    trial->due_ms = due_ms < trial->sample.deadline_ms ? due_ms : trial->sample.deadline_ms;
}

/* Each test costs a call one of its tries, so they get rarer. */
static void plan_retest(struct retry_trial *trial, uint64_t now_ms)
{
    uint64_t pause_ms = RETEST_MS_MIN + (now_ms - trial->stuck_ms) / 4;
    trial->retest_ms = now_ms + (pause_ms < RETEST_MS_MAX ? pause_ms : RETEST_MS_MAX);
}

static void count_return(const struct retries *self, struct retry_trial *trial, uint64_t now_ms)
{
    if (trial->sample.is_unpaced || now_ms >= trial->counted_ms + PAUSE_MS) {
        trial->counted_ms = now_ms;
        if (++trial->returns == STUCK_RETURNS)
            trial->stuck_ms = now_ms;
    }
    if (trial->stuck_ms) {
        trial->due_ms = 0;
        plan_retest(trial, now_ms);
    } else {
        await_sample(self, trial, now_ms);
    }
}

bool retries_arrived(struct retries *self, struct retry_call call, uint64_t now_ms)
{
    struct retry_trial *trial = trial_of(self, call, now_ms);
    if (now_ms <= self->missed.counted_ms + FAR_RETURN_MS && is_sample(&self->missed, call, now_ms))
        self->far_until_ms = now_ms + RETEST_MS_MAX;
    if (is_sample(trial, call, now_ms))
        count_return(self, trial, now_ms);
    else if (trial->stuck_ms && now_ms > trial->arrived_ms + QUIET_MS)
        plan_retest(trial, now_ms);
    trial->arrived_ms = now_ms;
    return trial->stuck_ms && (trial->due_ms || now_ms < trial->retest_ms);
}

void retries_declined(struct retries *self, struct retry_call call, uint64_t now_ms)
{
    struct retry_trial *trial = trial_of(self, call, now_ms);
    bool ends_soon =
        !call.is_unpaced && call.deadline_ms < now_ms + (uint64_t)STUCK_RETURNS * PAUSE_MS;
    /* An unpaced call would come back a thousand times during the pauses of another sample. */
    bool takes_over = call.is_unpaced && !trial->sample.is_unpaced;
    if ((trial->due_ms && !takes_over) || ends_soon)
        return;
    if (!trial->stuck_ms)
        trial->returns = 0;
    trial->sample = call;
    trial->sampled_ms = trial->counted_ms = now_ms;
    await_sample(self, trial, now_ms);
}
