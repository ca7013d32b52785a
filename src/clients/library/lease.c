/* A lease that the background thread keeps alive. */
#include "library/library_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "client/keepalive.h"

#include <inttypes.h>
#include <stdlib.h>

struct coracle_lease {
    struct coracle *client;
    struct client_keepalive_request request;
    struct client_keepalive *keepalive; /* the background thread's */
    struct monitor monitor;             /* guards the rest */
    uint64_t safe_until_ms;
    bool lost;
};

void library_lease_mark_lost(struct coracle_lease *self)
{
    monitor_enter(&self->monitor);
    self->lost = true;
    monitor_leave(&self->monitor);
}

static void on_lost(void *ctx)
{
    library_lease_mark_lost(ctx);
}

static void on_renewed(void *ctx, const Etcdserverpb__LeaseKeepAliveResponse *response)
{
    struct coracle_lease *self = ctx;
    monitor_enter(&self->monitor);
    self->safe_until_ms = client_keepalive_safe_until_ms(self->keepalive);
    monitor_leave(&self->monitor);
}

static void start_renewing(void *ctx)
{
    struct coracle_lease *self = ctx;
    self->keepalive = client_keepalive_new(self->client->client, &self->request);
}

static void stop_renewing(void *ctx)
{
    struct coracle_lease *self = ctx;
    client_keepalive_free(TAKE(self->keepalive));
}

/* The grant may have waited for a leader for most of the time to live. The first renewal then
 * shows whether the lease is alive. */
static void await_safe_time(struct coracle_lease *self)
{
    monitor_enter(&self->monitor);
    uint64_t granted_until_ms = self->safe_until_ms;
    bool slow = clock_mono_ms() + self->request.patience_ms / 2 > granted_until_ms;
    while (slow && !self->lost && self->safe_until_ms == granted_until_ms)
        monitor_wait(&self->monitor, UINT64_MAX);
    monitor_leave(&self->monitor);
}

enum coracle_status coracle_lease_open(struct coracle *client, int64_t ttl_s,
                                       struct coracle_lease **ret_lease)
{
    if (ttl_s <= 0 || ttl_s > INT64_MAX / 1000)
        return library_fail(CORACLE_INVALID, "the time to live is out of range");
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl_s;
    uint64_t asked_ms = clock_mono_ms();
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_lease_grant, &request.base, &arena, &answer));
    const Etcdserverpb__LeaseGrantResponse *response = answer;

    struct coracle_lease *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->client = client;
    self->safe_until_ms = asked_ms + (uint64_t)ttl_s * 1000;
    self->request = (struct client_keepalive_request){.lease = response->id,
                                                      .patience_ms = (uint64_t)ttl_s * 1000,
                                                      .renewed = on_renewed,
                                                      .lost = on_lost,
                                                      .ctx = self};
    monitor_init(&self->monitor);
    library_run(client, start_renewing, self);
    await_safe_time(self);
    *ret_lease = self;
    return CORACLE_OK;
}

int64_t coracle_lease_id(const struct coracle_lease *lease)
{
    return lease->request.lease;
}

/* Inside the monitor. The caller reads the clock itself: after the process was paused, it may run
 * before the background thread has noticed anything. */
static bool lasts_until(struct coracle_lease *self, uint64_t deadline_ms)
{
    for (;;) {
        uint64_t now_ms = clock_mono_ms();
        self->lost |= now_ms >= self->safe_until_ms;
        if (self->lost || now_ms >= deadline_ms)
            return !self->lost;
        monitor_wait(&self->monitor,
                     deadline_ms < self->safe_until_ms ? deadline_ms : self->safe_until_ms);
    }
}

enum coracle_status coracle_lease_hold(struct coracle_lease *lease, int64_t timeout_ms)
{
    monitor_enter(&lease->monitor);
    bool held = lasts_until(lease, monitor_deadline(timeout_ms));
    monitor_leave(&lease->monitor);
    if (held)
        return CORACLE_OK;
    /* A lease that was reported as lost must end, even if a late renewal has succeeded. */
    library_run(lease->client, stop_renewing, lease);
    return library_fail(CORACLE_LEASE_LOST, "lease %" PRIx64 " has expired or was revoked",
                        coracle_lease_id(lease));
}

void coracle_lease_close(struct coracle_lease *lease)
{
    if (!lease)
        return;
    library_run(lease->client, stop_renewing, lease);
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = coracle_lease_id(lease);
    /* Cleaning up must not hide the error that led to it. */
    const char *earlier_error = arena_copy_str(&arena, bytes_str(coracle_error()));
    const void *answer;
    if (library_call(lease->client, &client_lease_revoke, &request.base, &arena, &answer))
        library_fail(CORACLE_FAILED, "%s", earlier_error);
    monitor_done(&lease->monitor);
    free(lease);
}
