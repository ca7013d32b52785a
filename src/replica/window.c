#include "replica/replica_internal.h"

/* Lost writes must not keep the window shut until they time out. So it forgets what it holds in
 * each new term, and once in an election timeout. */
bool window_admits(struct replica *self, uint64_t since_ms)
{
    struct window *window = &self->window;
    uint64_t term = raft_term(self->raft);
    if (window->term != term || self->now_ms >= window->since_ms + election_ms(self))
        *window =
            (struct window){.number = window->number + 1, .term = term, .since_ms = self->now_ms};
    return window->bytes < WINDOW_BYTES || self->now_ms >= since_ms + WINDOW_WAIT_MS;
}

uint64_t window_take(struct replica *self, size_t bytes)
{
    self->window.bytes += bytes;
    return self->window.number + 1;
}

void window_give_back(struct replica *self, uint64_t number, size_t bytes)
{
    struct window *window = &self->window;
    if (number != window->number + 1)
        return;
    window->reopened |= window->bytes >= WINDOW_BYTES && window->bytes - bytes < WINDOW_BYTES;
    window->bytes -= bytes;
}
