#include "v2/parking.h"

#include "base/check.h"
#include "base/clock.h"
#include "state/v2_tree.h"
#include "v2/home.h"
#include "v2/v2.h"

#include <stdlib.h>

#define TIMEOUT_CHECK_MS 500

struct parking {
    struct front *front;
    struct list parked; /* oldest first */
    struct io_stage stage;
    struct io_timer timer;
    /* Both threads exchange it. So either the front sees a new view, or the core sees the wish. */
    atomic_bool wants_views;
};

struct parked {
    struct request_wait wait;
    struct list node;
    struct request *request;
    bool (*job)(struct request *request);
    uint64_t index;
    enum v2_home home;
    uint64_t check_ms; /* it is resumed then in any case */
};

static void parked_free(struct request_wait *wait)
{
    struct parked *self = LIST_ENTRY(wait, struct parked, wait);
    self->request->wait = NULL;
    list_remove(&self->node);
    free(self);
}

void v2_park(struct request *request, bool (*job)(struct request *request))
{
    struct parking *parking = service_state(request->front, &v2_parking_service);
    struct io_loop *loop = request->front->config.loop;
    const struct replica_view *view = front_view(request->front);
    struct parked *self = malloc(sizeof(*self));
    CHECK(self && !request->wait);
    *self = (struct parked){.wait = {parked_free},
                            .request = request,
                            .job = job,
                            .index = v2_tree_index(view->mvcc),
                            .home = v2_home_of(view),
                            .check_ms = UINT64_MAX};
    if (self->home == V2_HOME_MOVING)
        self->check_ms = io_loop_now_ms(loop) + TIMEOUT_CHECK_MS;
    request->wait = &self->wait;
    list_push(&parking->parked, &self->node);
    io_loop_wake(loop); /* the stage may have had its turn in this pass */
}

void v2_park_for_move(struct request *request, bool (*job)(struct request *request))
{
    uint64_t waited_ms = (clock_mono_ns() - request->begin_ns) / NS_PER_MS;
    err e = waited_ms < replica_request_timeout_ms(request->front->config.election_timeout_ms)
                ? request_rest(request)
                : ERR_TIMEOUT;
    if (e.code)
        request_fail(request, e);
    else
        v2_park(request, job);
}

static bool resume_due(void *ctx)
{
    struct parking *self = ctx;
    if (list_empty(&self->parked))
        return false;
    struct io_loop *loop = self->front->config.loop;
    (void)atomic_exchange(&self->wants_views, true);
    front_guard_enter(self->front);
    uint64_t index = v2_tree_index(front_view(self->front)->mvcc);
    enum v2_home home = v2_home_of(front_view(self->front));
    front_guard_leave(self->front);
    LIST_FOREACH_SAFE (node, after, &self->parked) {
        struct parked *one = LIST_ENTRY(node, struct parked, node);
        if (one->index == index && one->home == home && io_loop_now_ms(loop) < one->check_ms) {
            if (home == V2_HOME_MOVING)
                io_loop_timer_at(loop, &self->timer, one->check_ms);
            break;
        }
        front_add_job(one->request, one->job);
        parked_free(&one->wait);
    }
    return false;
}

static void view_changed(void *state, const struct replica_view *view)
{
    struct parking *self = state;
    if (atomic_exchange(&self->wants_views, false))
        io_loop_wake(self->front->config.loop);
}

static void enter_store(void *state)
{
    struct parking *self = state;
    io_loop_stage_add(self->front->config.loop, &self->stage);
}

static void leave_store(void *state)
{
    struct parking *self = state;
    io_loop_timer_stop(self->front->config.loop, &self->timer);
    io_loop_stage_remove(self->front->config.loop, &self->stage);
}

static void *parking_new(struct front *front)
{
    struct parking *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->front = front;
    self->stage = (struct io_stage){.order = FRONT_STAGE_JOBS - 1, .run = resume_due, .ctx = self};
    list_init(&self->parked);
    io_timer_init(&self->timer, io_loop_wake_fn, front->config.loop);
    enter_store(self);
    return self;
}

static void parking_free(void *state)
{
    leave_store(state);
    free(state);
}

const struct service v2_parking_service = {
    .open = parking_new,
    .close = parking_free,
    .leave_store = leave_store,
    .enter_store = enter_store,
    .view_changed = view_changed,
};
