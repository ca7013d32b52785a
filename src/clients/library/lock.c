/* Locks as etcd's clients take them. Each contender puts the key NAME/LEASE. The oldest key holds
 * the lock, and every other contender watches the key just before its own.
 *
 * Each lock has its own lease. So every step can be repeated safely, and a key whose fate is
 * unknown after a failure disappears with that lease instead of blocking the queue. */
#include "library/library_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "client/key_monitor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

/* A waiting contender checks this often that its own key still exists. */
#define RECHECK_MS 5000

static const struct timespec retry_pause = {.tv_nsec = 100000000};

struct contender {
    const char *name;
    struct coracle_bytes value;
    int64_t ttl_s;
    uint64_t deadline_ms;
};

static void free_result(struct coracle_result **result)
{
    coracle_result_free(*result);
}

/* With up_to 0, reads the oldest key. Otherwise reads the two newest keys up to that revision. */
static enum coracle_status read_queue(struct coracle *client, const char *name, int64_t up_to,
                                      struct coracle_result **ret_result)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    library_span(&arena, coracle_text(arena_printf(&arena, "%s/", name)), CORACLE_PREFIX,
                 &request.key, &request.range_end);
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = up_to ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND
                               : ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    request.max_create_revision = up_to;
    request.limit = up_to ? 2 : 1;
    return library_range(client, &request, ret_result);
}

static enum coracle_status key_is_gone(const struct coracle_lock *self)
{
    return library_fail(CORACLE_LEASE_LOST, "the key %s is gone", self->key.data);
}

static enum coracle_status join_queue(struct coracle_lock *self, const struct contender *contender)
{
    if (!self->lease) {
        LIBRARY_TRY(coracle_lease_open(self->client, contender->ttl_s, &self->lease));
        self->key = coracle_text(arena_printf(&self->arena, "%s/%" PRIx64, contender->name,
                                              coracle_lease_id(self->lease)));
    }
    /* An earlier put that seemed to fail may have created the key. */
    return library_put_created(self->client, self->key, contender->value,
                               coracle_lease_id(self->lease), &self->create_revision);
}

/* CORACLE_OK means that the queue should be read again. */
static enum coracle_status wait_for_change(struct coracle *client, struct coracle_bytes key,
                                           int64_t after, uint64_t timeout_ms)
{
    struct coracle_watch *watch;
    struct coracle_result *change AUTO(free_result) = NULL;
    LIBRARY_TRY(coracle_watch_open(client, key, CORACLE_EXACT, after + 1, &watch));
    enum coracle_status status = coracle_watch_next(
        watch, (int64_t)(timeout_ms < RECHECK_MS ? timeout_ms : RECHECK_MS), &change);
    coracle_watch_close(watch);
    return status == CORACLE_TIMEOUT || status == CORACLE_COMPACTED ? CORACLE_OK : status;
}

static enum coracle_status contend(struct coracle_lock *self, const struct contender *contender)
{
    if (!self->create_revision)
        LIBRARY_TRY(join_queue(self, contender));
    for (;;) {
        struct coracle_result *queue AUTO(free_result) = NULL;
        LIBRARY_TRY(read_queue(self->client, contender->name, self->create_revision, &queue));
        LIBRARY_TRY(coracle_lease_hold(self->lease, 0));
        if (queue->count == 0 || queue->entries[0].create_revision != self->create_revision)
            return key_is_gone(self);
        if (queue->count == 1)
            return CORACLE_OK;
        uint64_t now_ms = clock_mono_ms();
        if (now_ms >= contender->deadline_ms)
            return library_fail(CORACLE_TIMEOUT, "the lock %s is taken", contender->name);
        LIBRARY_TRY(wait_for_change(self->client, queue->entries[1].key, queue->revision,
                                    contender->deadline_ms - now_ms));
    }
}

static void on_key_gone(void *ctx)
{
    const struct coracle_lock *self = ctx;
    library_lease_mark_lost(self->lease);
}

static void start_monitoring(void *ctx)
{
    struct coracle_lock *self = ctx;
    const struct client_key_monitor_request request = {bytes_of(self->key.data, self->key.size),
                                                       self->create_revision, on_key_gone, self};
    self->key_monitor = client_key_monitor_new(self->client->client, &request);
}

static void stop_monitoring(void *ctx)
{
    struct coracle_lock *self = ctx;
    client_key_monitor_free(TAKE(self->key_monitor));
}

enum coracle_status coracle_lock_acquire(struct coracle *client, const char *name,
                                         struct coracle_bytes value, int64_t ttl_s,
                                         int64_t timeout_ms, struct coracle_lock **ret_lock)
{
    const struct contender contender = {name, value, ttl_s, monitor_deadline(timeout_ms)};
    struct coracle_lock *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->client = client;
    arena_init(&self->arena, LIBRARY_ARENA_BYTES);
    enum coracle_status status = contend(self, &contender);
    while ((status == CORACLE_TIMEOUT || status == CORACLE_UNAVAILABLE) &&
           clock_mono_ms() < contender.deadline_ms) {
        (void)nanosleep(&retry_pause, NULL);
        status = contend(self, &contender);
    }
    if (status != CORACLE_OK) {
        coracle_lock_release(self);
        return status;
    }
    library_run(client, start_monitoring, self);
    *ret_lock = self;
    return CORACLE_OK;
}

int64_t coracle_lock_token(const struct coracle_lock *lock)
{
    return lock->create_revision;
}

enum coracle_status coracle_lock_hold(struct coracle_lock *lock, int64_t timeout_ms)
{
    if (coracle_lease_hold(lock->lease, timeout_ms) == CORACLE_OK)
        return CORACLE_OK;
    return library_fail(CORACLE_LEASE_LOST,
                        "the lock is lost: %s was deleted, or its lease has expired or was revoked",
                        lock->key.data);
}

void coracle_lock_release(struct coracle_lock *lock)
{
    if (!lock)
        return;
    if (lock->key_monitor)
        library_run(lock->client, stop_monitoring, lock);
    coracle_lease_close(lock->lease);
    arena_done(&lock->arena);
    free(lock);
}

enum coracle_status coracle_lock_holder(struct coracle *client, const char *name,
                                        struct coracle_result **ret_result)
{
    return read_queue(client, name, 0, ret_result);
}
