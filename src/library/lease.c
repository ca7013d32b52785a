/* A lease that the background thread keeps alive. */
#include "library/library_internal.h"

#include "base/check.h"
#include "client/keepalive.h"

#include <inttypes.h>
#include <stdlib.h>

struct coracle_lease {
    struct coracle *client;
    struct client_keepalive_request request;
    struct client_keepalive *keepalive; /* the background thread's */
    struct monitor monitor;             /* guards `lost` */
    bool lost;
};

static void on_lost(void *ctx)
{
    struct coracle_lease *self = ctx;
    monitor_enter(&self->monitor);
    self->lost = true;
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
    client_keepalive_free(self->keepalive);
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
    const void *answer;
    LIBRARY_TRY(library_call(client, &client_lease_grant, &request.base, &arena, &answer));
    const Etcdserverpb__LeaseGrantResponse *response = answer;

    struct coracle_lease *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->client = client;
    self->request = (struct client_keepalive_request){
        .lease = response->id, .patience_ms = (uint64_t)ttl_s * 1000, .lost = on_lost, .ctx = self};
    monitor_init(&self->monitor);
    library_run(client, start_renewing, self);
    *ret_lease = self;
    return CORACLE_OK;
}

int64_t coracle_lease_id(const struct coracle_lease *lease)
{
    return lease->request.lease;
}

enum coracle_status coracle_lease_hold(struct coracle_lease *lease, int64_t timeout_ms)
{
    uint64_t deadline_ms = monitor_deadline(timeout_ms);
    monitor_enter(&lease->monitor);
    while (!lease->lost && monitor_wait(&lease->monitor, deadline_ms)) {
    }
    bool lost = lease->lost;
    monitor_leave(&lease->monitor);
    if (!lost)
        return CORACLE_OK;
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
