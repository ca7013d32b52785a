/* Threads for what may block or takes long: names, TLS handshakes, bcrypt, zeroing of files.
 * A job is done by one of a few workers, first come first served, and then comes back to its
 * loop as a task (or is simply over, where it names none).
 * Thread: post any; `work` on a worker, `done` on the loop.
 * Owns: its threads. A job lies inside its poster's object and must live until it has come back;
 * once it has begun, whoever loses interest marks the object and frees it in `done`. */
#pragma once

#include "io/loop.h"

struct io_workers;

struct io_job {
    struct io_task task; /* io's own */
    struct list node;    /* io's own */
    void (*work)(struct io_job *self);
    void (*done)(struct io_job *self); /* on `loop`; NULL: nothing comes back */
    struct io_loop *loop;
};

/* Fails: ERR_LIMIT if the system gives no thread. */
err io_workers_new(unsigned threads, struct io_workers **ret_workers);
/* The same with threads that let others go first (background.h). */
err io_workers_new_background(unsigned threads, struct io_workers **ret_workers);
/* For jobs that only wait, such as lookups: a job that finds no idle thread gets a new one, up to
 * 64. Only their owner's thread may post. */
err io_workers_new_growing(struct io_workers **ret_workers);
/* Finishes what was posted, then joins. The loops of its jobs must still exist. NULL is fine. */
void io_workers_free(struct io_workers *self);
/* Frees them without waiting, for jobs that touch nothing but themselves. A job that is not yet
 * posted to its loop is given to `drop` instead, on any thread. If 16 abandoned pools are
 * still busy in the process, it does wait. NULL is fine. */
void io_workers_abandon(struct io_workers *self, void (*drop)(struct io_job *job));
void io_workers_post(struct io_workers *self, struct io_job *job);
/* Returns true if no thread had taken the posted job yet. It is then neither done nor sent back. */
bool io_workers_withdraw(struct io_workers *self, struct io_job *job);
/* How many jobs wait for a thread. */
unsigned io_workers_queued(struct io_workers *self);
