/* A member's fronts. Either one front shares the core's loop, or each has a loop and thread of its
 * own. They start and stop in one order, and each step may follow a failure of an earlier one:
 *
 *     fronts_init, fronts_open   nothing runs yet
 *     fronts_start               from here on a front is touched only by tasks on its own loop
 *       fronts_leave_store       for a received snapshot: the threads end as in fronts_stop,
 *       fronts_enter_store       the connections stay, and fronts_start follows again
 *     fronts_stop                streams end; each thread runs all tasks posted so far, and is joined
 *     fronts_close               connections close. No task that uses a front is posted any more
 *     fronts_free                after replica and log have released the last entry
 *     fronts_loops_free          after the last worker that posts to the loops has ended
 *
 * Thread: the core's. */
#pragma once

#include "config/config.h"
#include "front/front.h"

#include <pthread.h>

#define FRONTS_MAX CONFIG_CLIENT_THREADS_MAX

struct fronts {
    struct io_loop *loops[FRONTS_MAX]; /* the core's where they share it */
    pthread_t threads[FRONTS_MAX];
    struct front *items[FRONTS_MAX];
    struct front_inbox *inboxes[FRONTS_MAX];
    unsigned count;
    bool apart;
    unsigned thread_count; /* started and not yet joined */
    bool stopped;
    struct io_workers *readers;  /* fetch cold values for all fronts */
    struct trace_export *traces; /* NULL: tracing is off */
    const char **cors, **hosts, **own_hosts;
    struct bounds bounds;
    struct mvcc_sort_budget sort_budget;
};

/* What all of them share; borrowed until fronts_free. */
struct fronts_config {
    const struct config *config;
    const struct identity_config *identity;
    struct io_loop *loop; /* the core's */
    struct front_store
        store; /* the first; epoch_slot is that of the core's loop, readers is unused */
    struct request_ids *ids;
    uint64_t cluster_id, member_id;
    uint64_t seed;
};

/* Chooses how many there will be, where, and how much memory their clients get. */
void fronts_init(struct fronts *self, const struct config *config);
/* Fails: ERR_LIMIT. */
err fronts_open(struct fronts *self, const struct fronts_config *config);
/* Starts the threads. Fails: ERR_LIMIT. */
err fronts_start(struct fronts *self);
/* Hands a socket to the front with the fewest connections. */
void fronts_accept(struct fronts *self, int fd, struct tls_session *session, enum front_kind kind);
void fronts_wake(struct fronts *self);
void fronts_view_changed(struct fronts *self, const struct replica_view *view);
/* Runs `what` for each front, on that front's thread. */
void fronts_notify(struct fronts *self, void (*what)(struct front *front));
/* As front_is_drained, for all. */
bool fronts_are_drained(const struct fronts *self);

void fronts_leave_store(struct fronts *self);
/* `store` is as in fronts_config. Fails: ERR_LIMIT. */
err fronts_enter_store(struct fronts *self, const struct front_store *store);

void fronts_stop(struct fronts *self);
void fronts_close(struct fronts *self);
void fronts_free(struct fronts *self);
void fronts_loops_free(struct fronts *self);
