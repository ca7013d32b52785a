/* Many deadlines at the cost of one: a hierarchical timing wheel of milliseconds (Varghese and
 * Lauck 1987, scheme 7). A slot of level l spans 64^l ms; a deadline lies in the level of the first
 * group of six bits in which it differs from now, so that eleven levels hold every u64.
 *
 * 1. A deadline is never handed out before its time.
 * 2. A deadline in a slot is not due: a slot is emptied when the time reaches its beginning.
 * 3. A slot's bit is set exactly if its list is not empty.
 *
 * Thread: one at a time.  Owns: nothing; an owner cancels its deadline before freeing it. */
#pragma once

#include "base/list.h"

#include <stdint.h>

#define WHEEL_LEVELS 11
#define WHEEL_SLOTS  64
#define WHEEL_NEVER  UINT64_MAX

struct wheel_deadline {
    struct list node;
    uint64_t at_ms;
    uint8_t level; /* WHEEL_LEVELS: among the due */
    uint8_t slot;
    bool armed;
};

struct wheel {
    uint64_t now_ms;
    struct list slots[WHEEL_LEVELS][WHEEL_SLOTS];
    uint64_t used[WHEEL_LEVELS];
    struct list due;
    uint64_t count;
};

void wheel_init(struct wheel *self, uint64_t now_ms);
void wheel_deadline_init(struct wheel_deadline *self);
/* Arms, or moves what is armed. A time that has passed is due at once. */
void wheel_set(struct wheel *self, struct wheel_deadline *deadline, uint64_t at_ms);
/* Disarms; harmless if it is not armed. */
void wheel_cancel(struct wheel *self, struct wheel_deadline *deadline);
/* Disarms and returns one deadline that has passed at now_ms (never earlier than the now before),
 * in order of time up to the millisecond's slot; NULL if none has. Callers bound how many they
 * take in one slice. */
struct wheel_deadline *wheel_take(struct wheel *self, uint64_t now_ms);
/* When to look again: no armed deadline is earlier, though there may be none at it.
 * WHEEL_NEVER where none is armed. */
uint64_t wheel_next_ms(const struct wheel *self);
