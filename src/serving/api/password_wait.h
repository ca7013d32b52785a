/* A request waits for the password pool. It takes its turn as its host and its caller's name. If
 * the request ends first, the work is cancelled.
 * Thread: the front's. Uses request->wait until `then` is called, which happens inside a guard. */
#pragma once

#include "credentials/password_pool.h"
#include "front/service.h"

struct password_wait;

/* `result` and `hash` are as in struct password_request. */
typedef void password_wait_fn(struct password_wait *self, err result,
                              const struct password_hash *hash);

struct password_wait {
    struct request_wait base;
    struct request *request;
    struct password_job *job;
    password_wait_fn *then;
};

void password_wait_hash(struct password_wait *self, struct request *request, struct bytes password,
                        password_wait_fn *then);
void password_wait_check(struct password_wait *self, struct request *request, struct bytes password,
                         struct bytes hash, password_wait_fn *then);
