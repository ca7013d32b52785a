#include "proxy/tcp_choice.h"

#include <limits.h>

#define UNWEIGHTED_ONE_IN 100

int tcp_choice_pick(struct tcp_choice *self, const struct tcp_candidate *candidates, unsigned count)
{
    unsigned best = UINT_MAX, unweighted = 0;
    uint64_t weights = 0;
    for (const struct tcp_candidate *at = candidates; at < candidates + count; at++) {
        if (!at->usable || at->priority > best)
            continue;
        if (at->priority < best)
            weights = unweighted = 0;
        best = at->priority;
        weights += at->weight;
        unweighted += at->weight == 0;
    }
    if (weights == 0 && unweighted == 0)
        return -1;

    bool by_turn = unweighted && (!weights || prng_below(&self->prng, UNWEIGHTED_ONE_IN) == 0);
    uint64_t point = by_turn ? self->turn++ % unweighted : prng_below(&self->prng, weights);
    for (const struct tcp_candidate *at = candidates;; at++) {
        if (!at->usable || at->priority != best)
            continue;
        uint64_t share = by_turn ? at->weight == 0 : at->weight;
        if (point < share)
            return (int)(at - candidates);
        point -= share;
    }
}
