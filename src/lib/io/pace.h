/* Keeps a long job on workers to half of a processor, which leaves the rest to writers.
 *
 * Time that the job waits for the disk or for its receiver counts as rest. So does a timer's delay,
 * which may be longer than a step.
 * Thread: one at a time; begin and end of a step on the same one. */
#pragma once

#include <stdint.h>

/* Begins as zeros. */
struct io_pace {
    uint64_t due_ns; /* of the next step */
    uint64_t begin_cpu_ns;
};

void io_pace_begin(struct io_pace *self);
void io_pace_end(struct io_pace *self);
/* How long to wait before the next step; 0: not at all. */
uint64_t io_pace_rest_ms(const struct io_pace *self);
