#include "api/watch_local.h"

#include "api/watch_internal.h"
#include "base/check.h"

#include <stdlib.h>

#define READ_BUDGET 4096

struct watch_local {
    struct watch_owner owner; /* first */
    struct request_wait wait;
    struct request *request;
    watch_local_fn *told;
};

static void local_free(struct watch_local *self)
{
    struct request *request = self->request;
    request->wait = NULL;
    watch_owner_done(&self->owner, watch_front_of(request->front));
    free(self);
}

static void local_cancel(struct request_wait *wait)
{
    local_free(LIST_ENTRY(wait, struct watch_local, wait));
}

static void local_end(struct watch_local *self, err why)
{
    struct request *request = self->request;
    watch_local_fn *told = self->told;
    local_free(self);
    (void)told(request, NULL, why);
}

static bool local_deliver(void *owner, const struct watch_delivery *delivery)
{
    struct watch_local *self = owner;
    struct request *request = self->request;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct watch_reader reader = delivery->reader;
    while (reader.next <= reader.last) {
        unsigned budget = READ_BUDGET;
        struct watch_event event;
        bool found;
        err e = watch_reader_next(&reader, view, &budget, &event, &found);
        if (e.code) {
            local_end(self, e);
            return true;
        }
        if (found && !self->told(request, &event, OK)) {
            local_free(self);
            return true;
        }
    }
    return true;
}

static bool local_compacted(void *owner, int64_t watch_id, int64_t compact_revision)
{
    (void)watch_id;
    (void)compact_revision;
    local_end(owner, ERR_COMPACTED);
    return true;
}

static void local_progress(void *owner, int64_t watch_id, int64_t revision)
{
    (void)owner;
    (void)watch_id;
    (void)revision;
}

static void local_lost(struct watch_owner *owner, err why, bool was_behind)
{
    (void)was_behind;
    local_end((struct watch_local *)owner, err_is(why, ERR_CORRUPT) ? why : ERR_UNHEALTHY);
}

static const struct watch_ops local_ops = {local_deliver, local_compacted, local_progress};

err watch_local_start(struct request *request, const struct watch_local_spec *spec,
                      watch_local_fn *told)
{
    struct watch_front *watch = watch_front_of(request->front);
    CHECK(!request->wait);
    struct watch_local *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->request = request;
    self->told = told;
    self->owner.request = request;
    self->owner.ops = &local_ops;
    self->owner.lost = local_lost;
    self->owner.outlasts_stall = spec->outlasts_stall;
    watch_owner_init(&self->owner, watch);
    self->wait.cancel = local_cancel;
    request->wait = &self->wait;
    const struct watch_spec watcher = {.key = spec->key,
                                       .range_end = spec->range_end,
                                       .start_revision = spec->revision,
                                       .flags = spec->flags};
    int64_t id;
    err e = watch_create(watch->hub, self->owner.stream, &watcher, front_view(request->front)->mvcc,
                         &id);
    if (e.code)
        local_free(self);
    watch_front_wake(watch);
    return e;
}
