#include "tool/unreachable.h"

#include <stdio.h>
#include <unistd.h>

#define LOOK_MS 500
/* A member that restarts at once is not worth a line. */
#define FAILED_LOOKS_MIN 2

/* "dial tcp 10.0.0.1:2379: connect: connection refused" becomes "connection refused". */
static const char *reason_of(const char *failure)
{
    bool is_dialing = bytes_has_prefix(bytes_str(failure), BYTES_LIT("dial "));
    const char *colon = is_dialing ? strrchr(failure, ':') : NULL;
    return colon && colon[1] == ' ' ? colon + 2 : failure;
}

/* NULL if one of the endpoints is connected, or has not failed yet. */
static const char *failures_text(const struct client *client, int endpoint, struct arena *arena)
{
    const char *text = NULL;
    for (unsigned i = 0; i < client_endpoint_count(client); i++) {
        const char *failure = client_endpoint_failure(client, i);
        if (endpoint != CLIENT_ANY_ENDPOINT && i != (unsigned)endpoint)
            continue;
        if (!*failure)
            return NULL;
        text = arena_printf(arena, "%s%s%s: %s", text ? text : "", text ? "; " : "connect to ",
                            client_endpoint(client, i), reason_of(failure));
    }
    return text;
}

const char *unreachable_text(const struct client *client, int endpoint,
                             const struct client_result *result, struct arena *arena)
{
    /* A write that may have taken effect needs its warning, and TLS has texts of its own. */
    if (!result->local || result->status != GRPC_DEADLINE_EXCEEDED ||
        result->fate == CLIENT_FATE_OPEN || result->tls_failed || !isatty(STDERR_FILENO))
        return NULL;
    const char *text = failures_text(client, endpoint, arena);
    return text ? arena_printf(arena, "cannot %s", text) : NULL;
}

static void look(void *ctx)
{
    struct unreachable_notice *self = ctx;
    struct arena arena;
    arena_init(&arena, 1024);
    const char *text = failures_text(self->client, CLIENT_ANY_ENDPOINT, &arena);
    if (!text) {
        if (self->failed_looks >= FAILED_LOOKS_MIN)
            (void)fputs("Connected.\n", stderr);
        self->failed_looks = 0;
    } else if (++self->failed_looks == FAILED_LOOKS_MIN) {
        (void)fprintf(stderr, "Cannot %s. Still trying.\n", text);
    }
    arena_done(&arena);
    io_loop_timer_after(self->loop, &self->timer, LOOK_MS);
}

void unreachable_notice_start(struct unreachable_notice *self, struct io_loop *loop,
                              const struct client *client)
{
    if (!isatty(STDERR_FILENO))
        return;
    *self = (struct unreachable_notice){.loop = loop, .client = client};
    io_timer_init(&self->timer, look, self);
    io_loop_timer_after(loop, &self->timer, LOOK_MS);
}

void unreachable_notice_stop(struct unreachable_notice *self)
{
    if (self->loop)
        io_loop_timer_stop(TAKE(self->loop), &self->timer);
}
