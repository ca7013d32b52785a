/* Keeps refused peer requests from filling the log. A member of another cluster is not in the
 * membership, so no `struct peer` remembers that it was reported, and it dials many times a second.
 * Thread: the core's loop. */
#pragma once

#include "peer/peers.h"

#define REFUSALS_MAX      32
#define REFUSAL_REPEAT_MS (UINT64_C(10) * 60 * 1000)

/* All zero is the initial state. */
struct refusals {
    struct refusal {
        enum peer_notice_kind kind;
        uint32_t urls_crc;
        uint64_t id; /* of the other cluster for a cluster mismatch, otherwise of the member */
        uint64_t quiet_until_ms;
    } recent[REFUSALS_MAX];
};

/* False if the same refusal, or REFUSALS_MAX others, were logged within REFUSAL_REPEAT_MS. */
bool refusals_should_log(struct refusals *self, const struct peer_notice *notice, uint64_t now_ms);
