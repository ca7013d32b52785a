/* A summary of the ranges that a hub watches, by which another thread can tell that a changed key
 * concerns none of them. The core then lets that hub's front sleep.
 *
 * All keys of a range begin with some prefix, perhaps the empty one. The summary counts ranges by
 * the hash of that prefix. A key may be watched if one of its own prefixes has a count.
 *
 *     "/pods/" … "/pods0"  ──> "/pods/"        "a" … "k" ──> ""        "/lock" alone ──> "/lock"
 *
 * Thread: add, remove and clear on the hub's; may_hold on any.  All zeros is the empty summary. */
#pragma once

#include "index/span.h"

#include <stdatomic.h>

#define WATCH_INTEREST_SLOTS   4096
#define WATCH_INTEREST_LENGTHS 64 /* longer prefixes are cut */

struct watch_interest {
    _Atomic uint64_t lengths; /* bit n: there is a prefix of n bytes */
    uint32_t by_length[WATCH_INTEREST_LENGTHS];
    _Atomic uint32_t by_hash[WATCH_INTEREST_SLOTS];
};

void watch_interest_add(struct watch_interest *self, const struct mvcc_span *span);
/* The span was added before. */
void watch_interest_remove(struct watch_interest *self, const struct mvcc_span *span);
void watch_interest_clear(struct watch_interest *self);
/* False only if no range holds the key. */
bool watch_interest_may_hold(const struct watch_interest *self, struct bytes key);
