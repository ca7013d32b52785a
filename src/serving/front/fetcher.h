/* A fetcher: a reader of the revision log (revlog/slice.h) whose cold pages a worker brings in.
 *
 * A page fault on a loop would stop all of its clients, and on the core's loop the heartbeats too.
 *
 *     slice: a miss ──> worker: requests, touches, checks ──> loop: wake ──> the next slice
 *
 * A list reads in the order of keys, and the log is in the order of time. A disk that allows 500
 * requests a second would thus give 500 values. So a fetch of many values reads the whole pieces
 * around them (base/pages.h), but only in as much of the newest log as the page cache can keep.
 *
 * Nothing locks the pages. If the kernel drops one again before it is read, it is fetched again.
 * Thread: the loop's.  Owns: nothing of the store; the job needs its own pin. */
#pragma once

#include "io/worker.h"
#include "revlog/revlog.h"

/* The workers must be freed before the store, because a cancelled fetch may still read it. */
struct fetcher_config {
    struct io_loop *loop;
    struct epoch *epoch;
    struct io_workers *workers;
};

struct fetcher {
    struct revlog_reader reader;
    const struct fetcher_config *config;
    void (*wake)(struct fetcher *self);
    struct fetch *fetch; /* under way, or NULL */
};

/* config is borrowed, and is read at each fetch. The end of a fetch causes a pass of the loop, and
 * calls wake unless that is NULL. */
void fetcher_init(struct fetcher *self, const struct fetcher_config *config,
                  void (*wake)(struct fetcher *self));
/* Forgets the fetch under way and all outcomes. Afterwards the fetcher may be freed or used again.
 * Harmless on a zeroed struct. */
void fetcher_cancel(struct fetcher *self);
