#include "client/hub.h"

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

err hub_default_tls(struct hub *self, struct tls_context **ret_context)
{
    struct tls_refusal unused;
    if (!self->default_tls)
        TRY(tls_context_new(&(struct tls_settings){0}, &self->default_tls, &unused));
    *ret_context = self->default_tls;
    return OK;
}
