/* Bounds on the memory and time that clients can take (docs/reference/limits.md).
 *
 * The bounds on memory hold for the process, and shrink with a container's limit. Each stops one
 * kind of overload. Together they would exceed that limit, so most are sure of only a small part,
 * and draw the rest from one common share (bounds_rebalance). The fronts count together,
 * because one client may rightly need most of a bound at one front, and all fronts feed the same
 * core. Only caches and windows are divided among them. Thread: any, after bounds_init. */
#pragma once

#include "base/list.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Memory that all fronts count together. */
struct shared_bound {
    _Atomic size_t max_bytes; /* at present: from sure_bytes to alone_bytes */
    _Atomic size_t used_bytes;
    size_t sure_bytes;  /* whatever the other bounds hold */
    size_t alone_bytes; /* while they hold little */
};

/* The memory for large requests that have arrived only in part (large_messages.h). */
struct large_bound {
    pthread_mutex_t lock;
    struct shared_bound granted, aside;
    struct list waiting; /* connections of all loops, by large_node, in turn */
    uint64_t waiting_since_ms;
    atomic_bool is_paused; /* they wait because of bounds_are_congested; read without the lock */
};

/* Fronts that wait for more than their equal part of a bound. */
struct bound_line {
    pthread_mutex_t lock;
    struct list fronts;
    struct list *_Atomic first; /* or NULL; read without the lock */
};

struct bounds {
    unsigned front_count;
    size_t common_bytes; /* SIZE_MAX: no bound has to yield to another */
    size_t rest_bytes;   /* the part of bounds_total whose use the counters show */

    /* ── Caches of each front. More than FRONTS_FEW divide what those would get. ── */
    size_t spare_block_bytes;   /* freed memory of its connections, for reuse */
    size_t spare_request_bytes; /* freed requests, likewise */
    size_t token_cache_bytes;   /* JSON Web Tokens whose signature it has checked */
    /* Shares of REMEMBERING_WALK_BYTES, in which lists remember their items for sending. Further
     * lists walk the index again. All fronts divide these. */
    unsigned remembering_walks;

    /* ── Of each connection ── */
    /* Requests that wait or are worked on. At this limit the front stops reading from the
     * connection, so that one client cannot take all credit. */
    size_t conn_request_bytes;
    /* Answered requests whose answers the client has not read. Above this, its new calls wait. The
     * connection is still read, because its window updates let the answers out. */
    size_t conn_unread_bytes;
    /* Output that waits in the kernel. cgroup v2 counts it against the process's limit. */
    size_t socket_unsent_bytes;
    /* Output that a stream may queue while many clients do not read (rpc/limits.h). */
    size_t crowded_bytes;

    /* ── Of all fronts together. However small they are, one request of any size passes. ── */
    /* Requests being worked on, by size and by number. Further calls wait undecoded. */
    struct shared_bound requests, request_items;
    struct bound_line request_line;
    /* Those with small messages. Below this, further ones may pass `requests`. */
    struct shared_bound small_requests;
    /* The messages of those calls. Above this, only connections without any are read. */
    struct shared_bound waiting;
    /* Each stream may send one window's worth beyond `waiting`, up to the window of its connection.
     * So only as many connections get the usual windows as fit here, and the others borrow
     * (front/window_loans.h). The fronts divide both, because they have equally many. */
    size_t window_bytes;
    struct shared_bound loans;
    /* HTTP bodies that wait. Nothing holds back their clients, so above this, the newest fail. That
     * hurts more than waiting, so they may take all memory that the other bounds leave unused. */
    struct shared_bound waiting_bodies;
    /* Questions about leases at the core, by number. Above this, a stream asks one at a time. */
    struct shared_bound lease_items;
    struct large_bound large;
    /* Items that sorted ranges collect before they answer. Further ranges wait. */
    size_t sort_bytes;
    /* Unread answers that are rescued from a store that is replaced. */
    struct shared_bound copies;
    /* Streams and lock waiters, which may stay open for ever. Above this, new ones fail, except a
     * connection's first few, which fail above alone_bytes. */
    struct shared_bound resting;
    /* Watchers and their keys. Above this, new ones are refused; a stream's first few likewise. */
    struct shared_bound watchers;
    /* Output that waits for slow clients. Above this, those with the most are disconnected. */
    struct shared_bound unsent;
    /* The same memory, as far as HTTP/2 streams hold it. A connection that holds more than is left
     * begins no calls. It waits for its own client to read, so no front has to wake another. */
    struct shared_bound unread;
    /* Small partial messages and headers, and HTTP bodies (rpc/limits.h). */
    struct shared_bound arriving, bodies;
    /* Large HTTP bodies that are being worked on, in place of the two bounds on requests. Above
     * this, new ones fail. */
    struct shared_bound posted;
    /* The same for smaller bodies that have found no credit. Above this, they wait. */
    struct shared_bound passing_bodies;
    /* What all replies of the status page may keep between two slices. */
    struct shared_bound status;
    /* What connections take by themselves. None is refused, but work and queues yield to them. */
    struct shared_bound connections;
    /* Open calls of Maintenance.Snapshot. */
    atomic_uint snapshot_count;
};

/* memory_bytes: what the process may use; UINT64_MAX if it has no limit. */
void bounds_init(struct bounds *self, unsigned front_count, uint64_t memory_bytes);

/* Sets max_bytes of each bound that draws on the common share, from what all bounds hold. Each
 * front calls it when the digest has changed. A process that never does keeps every bound at
 * alone_bytes. */
void bounds_rebalance(struct bounds *self);
/* Changes when a bound's used_bytes do, which is seldom under a light load. */
uint64_t bounds_digest(const struct bounds *self);

/* One row of the table from which bounds_init takes the bounds on memory. No two rows overlap. */
struct bound_share {
    const char *purpose; /* as the manual names it */
    size_t bytes;        /* SIZE_MAX: no bound */
    size_t sure_bytes;   /* it draws the rest from the common share */
};
/* Rows are numbered from 0. Returns false after the last. */
bool bounds_share(unsigned number, uint64_t memory_bytes, struct bound_share *ret_share);
/* The sure bytes of all rows, the common share, and the connections. UINT64_MAX without a memory
 * limit. */
uint64_t bounds_total(uint64_t memory_bytes);

/* How much memory a bound holds, by the fronts' reports, and how much it may hold at present. */
struct bound_use {
    const char *name; /* as the metrics label it */
    size_t used_bytes, max_bytes;
};
/* Bounds are numbered from 0. Returns false after the last. */
bool bounds_use(const struct bounds *self, unsigned number, struct bound_use *ret_use);
/* Shrinks another bound of the process in the same proportion. */
size_t bounds_fit(size_t full_bytes, uint64_t memory_bytes);

/* A front now uses `bytes`. Returns what the other fronts use. Only large changes are reported, so
 * fronts seldom write to the counter. *reported_bytes is the front's note of its last report. */
size_t shared_bound_update(struct shared_bound *self, size_t *reported_bytes, size_t bytes);
/* Like shared_bound_update, but returns what this front must compare with max_bytes: the use of all
 * fronts, or less if its own is below the average. So a front always gets an equal part. Otherwise
 * a busy front, which is the first to see its own memory come back, could starve the others. The
 * sum stays below twice the bound, and returns to it as the busy front's requests end. */
size_t bounds_load(const struct bounds *self, struct shared_bound *bound, size_t *reported_bytes,
                   size_t bytes);
/* Takes a front's node out of the line, and puts it at the end if the front waits. */
void bound_line_move(struct bound_line *self, struct list *node, bool waits);
/* True if the requests in excess of `requests` fill `waiting`, by the fronts' reports. */
bool bounds_are_congested(const struct bounds *self);

/* A bound on a number counts this much for each item. */
#define BOUND_ITEM_BYTES ((size_t)1 << 10)
/* bounds.unsent before it shrinks. A client that is the only slow one may always hold this much. */
#define UNSENT_BYTES_FULL ((size_t)512 << 20)
/* Each front keeps spares, and has a heap. Up to this many fronts, that fits any container. */
#define FRONTS_FEW 8

/* As bounds.conn_request_bytes, but by number. */
#define CONN_REQUESTS_MAX 4096

/* How long one stage may run before the loop moves on. */
#define FRONT_SLICE_NS 1000000
/* The largest answer that is built in one buffer (answer_is_small in front/answer.h). */
#define ANSWER_SMALL_BYTES     ((size_t)32 << 10)
#define REMEMBERING_WALK_BYTES ((size_t)128 << 10)
/* The largest JSON answer that is built in one buffer. */
#define GATEWAY_ANSWER_BYTES_MAX ((size_t)64 << 20)
