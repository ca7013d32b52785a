/* A profile: call stacks, each with a few values, and its two forms: pprof's and text.
 * Thread: one at a time. Writing takes milliseconds, so no loop does it. Owns: its samples. */
#pragma once

#include "base/buf.h"
#include "base/map.h"

#define PROFILE_FRAMES_MAX 48
#define PROFILE_VALUES_MAX 4
/* Further stacks are counted together as one stack without frames. */
#define PROFILE_STACKS_MAX 16384

struct profile_stack {
    char thread[16]; /* its name; may be empty */
    unsigned depth;
    uintptr_t frames[PROFILE_FRAMES_MAX]; /* the innermost first */
};

/* The calling thread's stack, from the frame that runs at `innermost` outwards. May be called in a
 * signal handler once it has been called outside of one: the first call loads the unwinder. */
void profile_stack_capture(struct profile_stack *self, const void *innermost);

struct profile_sample {
    struct profile_stack stack;
    int64_t values[PROFILE_VALUES_MAX];
};

struct profile_type {
    struct {
        const char *name, *unit;
    } values[PROFILE_VALUES_MAX];
    unsigned value_count;
    unsigned main_value; /* which of them tools show at first */
    int64_t period;      /* between two samples, in the main value's unit */
};

/* All zero is an empty profile. */
struct profile {
    struct map samples; /* by the stack's hash */
    uint64_t duration_ns;
};

void profile_done(struct profile *self);
/* The sample of this stack, made with zeros if it is new. It lives as long as the profile. */
struct profile_sample *profile_sample_of(struct profile *self, const struct profile_stack *stack);
/* Both append. Fail: ERR_LIMIT of out. */
err profile_write_pprof(const struct profile *self, const struct profile_type *type,
                        struct buf *out);
err profile_write_text(const struct profile *self, const struct profile_type *type,
                       struct buf *out);
