/* coraclepb.Inspect/Examine. The core owns the connections to the other members, so the question
 * goes to its loop as a task, and the answer comes back as one. */
#pragma once

#include "doctorpb.pb-c.h"
#include "front/service.h"

struct examine_question;

struct examine_desk {
    struct io_loop *loop;
    /* On that loop. examine_question_answer is due exactly once, now or later. */
    void (*take)(void *ctx, struct examine_question *question);
    void *ctx;
};

/* Call it before the fronts run. Without a desk the call is Unimplemented. */
void examine_use_desk(const struct examine_desk *desk);
/* The charts are borrowed for the call. Thread: the desk's. */
void examine_question_answer(struct examine_question *self, err error, Doctorpb__Chart **charts,
                             size_t chart_count);

/* The method's handler. Thread: the front's. */
void inspect_examine(struct request *request, const ProtobufCMessage *message);
