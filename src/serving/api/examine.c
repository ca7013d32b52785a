#include "api/examine.h"

#include "base/check.h"
#include "wire/encode.h"

#include <stdlib.h>

#define ANSWER_BYTES_MAX ((size_t)16 << 20)

/* It is freed when it has come back, also if its request has ended meanwhile. */
struct examine_question {
    struct io_task task;
    struct io_loop *front_loop;
    struct request_wait wait;
    struct request *request; /* the front's alone; NULL: it has ended */
    err error;
    struct buf reports; /* a response without its header */
};

static struct examine_desk desk;

void examine_use_desk(const struct examine_desk *given)
{
    desk = *given;
}

Coraclepb__HealthResponse examine_health(const struct replica_view *view, struct arena *arena)
{
    Coraclepb__HealthResponse health = CORACLEPB__HEALTH_RESPONSE__INIT;
    health.learner_places = (int32_t)view->learner_places;
    health.is_read_replica = replica_view_is_read_replica(view);
    if (desk.report_health)
        desk.report_health(desk.ctx, view, arena, &health);
    return health;
}

static void answer(struct request *request, const struct examine_question *question)
{
    Coraclepb__ExamineResponse response = CORACLEPB__EXAMINE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    if (question->error.code) {
        request_fail(request, question->error);
        return;
    }
    request_set_header(request, &header, front_view(request->front)->mvcc->revision);
    response.header = &header;
    const struct bytes parts[] = {wire_encode_arena(&response.base, &request->arena),
                                  buf_bytes(&question->reports)};
    request_answer(request, parts, 2);
}

static void come_back(struct io_task *task)
{
    struct examine_question *self = LIST_ENTRY(task, struct examine_question, task);
    if (self->request) {
        struct front *front = self->request->front;
        self->request->wait = NULL;
        front_guard_enter(front);
        answer(self->request, self);
        front_guard_leave(front);
    }
    buf_done(&self->reports);
    free(self);
}

void examine_question_answer(struct examine_question *self, err error, Doctorpb__Chart **reports,
                             size_t report_count)
{
    Coraclepb__ExamineResponse response = CORACLEPB__EXAMINE_RESPONSE__INIT;
    response.charts = reports;
    response.n_charts = report_count;
    self->error = error.code ? error : wire_encode(&response.base, &self->reports);
    self->task.run = come_back;
    io_loop_post(self->front_loop, &self->task);
}

static void reach_desk(struct io_task *task)
{
    desk.take(desk.ctx, LIST_ENTRY(task, struct examine_question, task));
}

static void cancel(struct request_wait *wait)
{
    LIST_ENTRY(wait, struct examine_question, wait)->request = NULL;
}

void inspect_examine(struct request *request, const ProtobufCMessage *message)
{
    if (!desk.loop) {
        request_fail(request, ERR_UNSUPPORTED);
        return;
    }
    struct examine_question *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct examine_question){.task = {.run = reach_desk},
                                      .front_loop = request->front->config.loop,
                                      .wait = {cancel},
                                      .request = request,
                                      .reports = {.limit = ANSWER_BYTES_MAX}};
    request->wait = &self->wait;
    io_loop_post(desk.loop, &self->task);
}
