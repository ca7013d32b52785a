/* Which endpoint the TCP gateway sends a new connection to (RFC 2782, "Priority" and "Weight").
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "base/prng.h"

struct tcp_candidate {
    uint16_t priority, weight;
    bool usable;
};

struct tcp_choice {
    struct prng prng;
    unsigned turn;
};

/* Picks among the usable candidates of the lowest priority number, by chance in proportion to
 * their weights. Candidates of weight 0 take turns, and together get one pick in a hundred if
 * others have a weight. Returns the index, or -1 if none is usable. */
int tcp_choice_pick(struct tcp_choice *self, const struct tcp_candidate *candidates,
                    unsigned count);
