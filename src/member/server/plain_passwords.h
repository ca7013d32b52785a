/* Hashes the passwords that members of etcd 3.4 put into the log (state/plain_password.h). It does
 * not use the password pool: all later entries wait for the hash, so it must not wait for logins.
 * Thread: the core's. Owns: one worker, from the first password on. */
#pragma once

#include "io/worker.h"
#include "state/plain_password.h"

struct plain_passwords {
    struct state *state;
    struct io_workers *worker;
    struct io_job job;
    struct state_plain_password password;
    struct arena arena; /* of the hash */
    struct bytes hash;
};

/* From now on the state's passwords are hashed on the worker. */
void plain_passwords_start(struct plain_passwords *self, struct state *state, struct io_loop *loop);
/* Waits for the worker. The loop must then run its tasks once more, before the state is freed. */
void plain_passwords_stop(struct plain_passwords *self);
