/* When leadership may move. Each handover stops writes for a moment, and one that fails stops them
 * for an election timeout. So a member keeps to two rules:
 *
 *  1. A handover pauses those for the same reason and for all weaker reasons. If the reason comes
 *     back soon after its pause, the next pause is twice as long, up to a limit.
 *  2. Only an operator and a stop never wait, and only they replace a handover that is under way.
 *
 * Thread: one at a time. */
#pragma once

#include <stdint.h>

/* The weakest first. */
enum handover_reason {
    HANDOVER_LINKS,   /* the leader's links are cut or slow */
    HANDOVER_RESYNC,  /* the leader cannot send a store to a member that wants one */
    HANDOVER_TROUBLE, /* HANDS_OVER in trouble.h */
    HANDOVER_REMOVAL,
    HANDOVER_OPERATOR,
    HANDOVER_STOP,
    HANDOVER_REASON_COUNT
};

/* Begins as zeros. */
struct arbiter {
    struct arbiter_pause {
        uint64_t length_ms, end_ms;
    } pauses[HANDOVER_REASON_COUNT];
};

bool arbiter_allows(const struct arbiter *self, enum handover_reason reason, bool is_under_way,
                    uint64_t now_ms);
/* This member takes part in a handover. */
void arbiter_record(struct arbiter *self, enum handover_reason reason, uint64_t election_ms,
                    uint64_t now_ms);
