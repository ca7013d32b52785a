#include "front/front_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/pause.h"

void front_guard_enter(struct front *self)
{
    if (self->guard_depth++ == 0)
        epoch_enter(self->config.epoch, self->config.epoch_slot);
}

void front_guard_enter_fresh(struct front *self, uint64_t applied_index)
{
    CHECK(self->guard_depth == 0);
    if (applied_index > self->known_index)
        self->known_index = applied_index;
    front_guard_enter(self);
}

void front_guard_leave(struct front *self)
{
    CHECK(self->guard_depth > 0);
    if (--self->guard_depth > 0)
        return;
    self->guard_view = NULL;
    epoch_leave(self->config.epoch_slot);
}

const struct replica_view *front_view(struct front *self)
{
    CHECK(self->guard_depth > 0);
    if (!self->guard_view) {
        self->guard_view = replica_view_get(self->config.replica);
        CHECK(self->guard_view->applied_index >= self->known_index);
        self->known_index = self->guard_view->applied_index;
    }
    PAUSE_HERE("front view");
    return self->guard_view;
}

const struct replica_view *front_worker_guard_enter(const struct front *self)
{
    epoch_enter(self->config.epoch, epoch_thread_slot(self->config.epoch));
    return replica_view_get(self->config.replica);
}

void front_worker_guard_leave(const struct front *self)
{
    epoch_leave(epoch_thread_slot(self->config.epoch));
}

bool front_slice_over(struct front *self, uint64_t begin_ns)
{
    return clock_mono_ns() - begin_ns > FRONT_SLICE_NS;
}

bool front_is_late(struct front *self)
{
    return front_slice_over(self, self->stage_begin_ns);
}

void front_add_job(struct request *request, bool (*job)(struct request *))
{
    request->job = job;
    request->job_is_new = true;
    list_remove(&request->node);
    list_push(&request->front->jobs, &request->node);
}

static void request_fetched(struct fetcher *fetcher)
{
    struct request *request = LIST_ENTRY(fetcher, struct request, fetcher);
    struct front *front = request->front;
    if (request->job) {
        front_add_job(request, request->job);
    } else if (request->on_writable) {
        front_guard_enter(front);
        request->on_writable(request);
        front_guard_leave(front);
    }
}

struct revlog_reader *front_reader_of(struct request *request)
{
    if (!request->fetcher.config)
        fetcher_init(&request->fetcher, &request->front->fetching, request_fetched);
    return &request->fetcher.reader;
}

bool front_is_fetching_for(const struct request *request)
{
    return request->fetcher.reader.is_waiting;
}

void front_slice_begin(struct request *request, struct revlog_slice *slice, unsigned *budget)
{
    struct front *front = request->front;
    revlog_slice_begin(slice, front_reader_of(request), front_view(front)->mvcc->log, budget,
                       io_loop_now_ms(front->config.loop));
}
