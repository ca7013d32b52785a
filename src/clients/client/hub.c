#include "client/hub.h"

#define LOOKUP_THREADS_MAX 8

void hub_touch(struct hub *self)
{
    self->changed = true;
    io_loop_wake(self->loop);
}

void hub_wake_at(struct hub *self, uint64_t at_ms)
{
    if (at_ms < self->wake_ms)
        self->wake_ms = at_ms;
}

err hub_workers(struct hub *self, struct io_workers **ret_workers)
{
    if (!self->workers) {
        /* One for each endpoint, so that a name that gets no answer holds up no other. */
        unsigned threads = 0;
        LIST_FOREACH (node, &self->conns)
            threads += threads < LOOKUP_THREADS_MAX;
        TRY(io_workers_new(threads, &self->workers));
    }
    *ret_workers = self->workers;
    return OK;
}

err hub_default_tls(struct hub *self, struct tls_context **ret_context)
{
    struct tls_refusal unused;
    if (!self->default_tls)
        TRY(tls_context_new(&(struct tls_settings){0}, &self->default_tls, &unused));
    *ret_context = self->default_tls;
    return OK;
}
