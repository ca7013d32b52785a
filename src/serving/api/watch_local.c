#include "api/watch_local.h"

#include "api/watch_internal.h"
#include "base/check.h"

#include <stdlib.h>

#define READ_BUDGET 4096

struct watch_follower {
    struct watch_owner owner; /* first */
    const struct watch_follower_ops *ops;
    void *ctx;
};

void watch_follower_free(struct watch_follower *self)
{
    watch_owner_done(&self->owner, self->owner.watch);
    free(self);
}

static void follower_end(struct watch_follower *self, err why)
{
    (void)self->ops->reported(self->ctx, NULL, why);
}

static bool follower_deliver(void *owner, const struct watch_delivery *delivery)
{
    struct watch_follower *self = owner;
    const struct mvcc_view *view = front_view(self->owner.watch->front)->mvcc;
    struct watch_reader reader = delivery->reader;
    while (reader.next <= reader.last) {
        unsigned budget = READ_BUDGET;
        struct watch_event event;
        bool found;
        err e = watch_reader_next(&reader, view, &budget, &event, &found);
        if (e.code) {
            follower_end(self, e);
            return true;
        }
        if (found && !self->ops->reported(self->ctx, &event, OK))
            return true;
    }
    if (self->ops->delivered)
        self->ops->delivered(self->ctx);
    return true;
}

static bool follower_compacted(void *owner, int64_t watch_id, int64_t compact_revision)
{
    (void)watch_id;
    (void)compact_revision;
    follower_end(owner, ERR_COMPACTED);
    return true;
}

static void follower_progress(void *owner, int64_t watch_id, int64_t revision)
{
    (void)owner;
    (void)watch_id;
    (void)revision;
}

static void follower_lost(struct watch_owner *owner, err why, bool was_behind)
{
    (void)was_behind;
    follower_end((struct watch_follower *)owner, err_is(why, ERR_CORRUPT) ? why : ERR_UNHEALTHY);
}

static const struct watch_ops follower_ops = {follower_deliver, follower_compacted,
                                              follower_progress};

err watch_follower_new(const struct request *request, const struct watch_local_spec *spec,
                       const struct watch_follower_ops *ops, void *ctx,
                       struct watch_follower **ret_follower)
{
    struct watch_front *watch = watch_front_of(request->front);
    struct watch_follower *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->ops = ops;
    self->ctx = ctx;
    self->owner.request = request;
    self->owner.ops = &follower_ops;
    self->owner.lost = follower_lost;
    self->owner.outlasts_stall = spec->outlasts_stall;
    watch_owner_init(&self->owner, watch);
    const struct watch_spec watcher = {.key = spec->key,
                                       .range_end = spec->range_end,
                                       .start_revision = spec->revision,
                                       .flags = spec->flags};
    int64_t id;
    err e = watch_create(watch->hub, self->owner.stream, &watcher, front_view(request->front)->mvcc,
                         &id);
    if (e.code)
        watch_follower_free(self);
    else
        *ret_follower = self;
    watch_front_wake(watch);
    return e;
}

void watch_follower_rename(struct watch_follower *self, const struct request *request)
{
    self->owner.request = request;
}

bool watch_follower_is_behind(const struct watch_follower *self)
{
    return !self->owner.stream || watch_stream_is_behind(self->owner.stream);
}

/* ── Of one request ─────────────────────────────────────────────────────────────────────────── */

struct watch_local {
    struct request_wait wait;
    struct watch_follower *follower;
    struct request *request;
    watch_local_fn *reported;
};

static void local_free(struct watch_local *self)
{
    self->request->wait = NULL;
    watch_follower_free(self->follower);
    free(self);
}

static void local_cancel(struct request_wait *wait)
{
    local_free(LIST_ENTRY(wait, struct watch_local, wait));
}

static bool local_sent(void *ctx, const struct watch_event *event, err why)
{
    struct watch_local *self = ctx;
    struct request *request = self->request;
    watch_local_fn *reported = self->reported;
    if (event && reported(request, event, OK))
        return true;
    local_free(self);
    if (!event)
        (void)reported(request, NULL, why);
    return false;
}

err watch_local_start(struct request *request, const struct watch_local_spec *spec,
                      watch_local_fn *reported)
{
    static const struct watch_follower_ops ops = {.reported = local_sent};
    CHECK(!request->wait);
    struct watch_local *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct watch_local){.wait = {local_cancel}, .request = request, .reported = reported};
    err e = watch_follower_new(request, spec, &ops, self, &self->follower);
    if (e.code)
        free(self);
    else
        request->wait = &self->wait;
    return e;
}
