/* coraclepb.Inspect/Examine. The core owns the connections to the other members, so the question
 * goes to its loop as a task, and the answer comes back as one. */
#pragma once

#include "coraclepb.pb-c.h"
#include "front/service.h"

struct examine_question;

struct examine_desk {
    struct io_loop *loop;
    /* On that loop. examine_question_answer is due exactly once, now or later. */
    void (*take)(void *ctx, struct examine_question *question);
    /* Adds the problems and the connected peers. Thread: any, under the view's guard. */
    void (*report_health)(void *ctx, const struct replica_view *view, struct arena *arena,
                          Coraclepb__HealthResponse *health);
    void *ctx;
};

/* Call it before the fronts run. Without a desk the call is Unimplemented. */
void examine_use_desk(const struct examine_desk *desk);
/* The reports are borrowed for the call. Thread: the desk's. */
void examine_question_answer(struct examine_question *self, err error, Doctorpb__Chart **reports,
                             size_t report_count);

/* The answer to Inspect/Health, without its header. It does not wait for the core. */
Coraclepb__HealthResponse examine_health(const struct replica_view *view, struct arena *arena);

/* The method's handler. Thread: the front's. */
void inspect_examine(struct request *request, const ProtobufCMessage *message);
