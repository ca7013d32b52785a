/* What a handler finds behind request->front: settings, one view, and time on the loop.
 * Thread: the front's. */
#pragma once

#include "conns/client_conns.h"
#include "front/fetcher.h"
#include "front/front.h"
#include "front/to_core.h"
#include "front/top.h"
#include "front/turns.h"
#include "front/v2_fence.h"
#include "front/window_loans.h"
#include "health/retries.h"
#include "mvcc/range.h"
#include "mvcc/view.h"
#include "mvcc/view_pin.h"

#define SERVICES_MAX 32

/* A client's connection, with the front's accounts of it. */
struct front_conn {
    struct client_conn base; /* first */
    struct front *front;
    enum front_kind kind;
    struct list requests; /* by conn_node */
    const struct method *last_method;
    char *audit_address; /* NULL without an audit log */
    struct top_host host;
    struct retries retries;
    struct fetcher fetcher; /* for the messages that it sends from the store */
    unsigned request_count; /* CREDIT_WAITS or CREDIT_TAKEN */
    size_t request_bytes;
    size_t unread_bytes;  /* CREDIT_UNREAD */
    size_t resting_bytes; /* CREDIT_RESTS */
    size_t loan_bytes;    /* asked of window_loans.h */
    unsigned queued_loan_count;
    struct turns_conn turns;
    bool has_tls;
    bool is_http1; /* so it has one request at a time */
};

/* Finds a request by the token in the core's reply (request.c). */
struct request_table {
    struct request_slot {
        struct request *request; /* NULL: free */
        uint32_t generation;     /* grows with each use */
        uint32_t next_free;      /* as first_free */
    } *slots;
    size_t slot_count, slot_cap;
    uint32_t first_free;            /* a slot's number plus 1; 0: none */
    struct request *spare_requests; /* linked by data */
    unsigned spare_request_count;
};

/* The last time that a front with waiting requests has seen an entry applied (calls.c). */
struct admission_progress {
    uint64_t at_ms, applied_index;
    uint64_t failures; /* of writes and reads at the core, until then */
};

/* The credit in use (admission.c). */
struct admission {
    struct turns turns;     /* requests with CREDIT_WAITS */
    struct list bodies;     /* the HTTP bodies among them, oldest first */
    unsigned request_count; /* CREDIT_TAKEN */
    size_t request_bytes;
    size_t small_bytes; /* the part of that for small messages */
    size_t waiting_bytes, waiting_body_bytes, resting_bytes;
    struct {
        size_t requests, small_requests, request_items, waiting, waiting_bodies, resting, loans,
            connections;
    } reported_bytes;       /* to the bounds of these names */
    uint64_t bounds_digest; /* at this front's last bounds_rebalance */
    unsigned tls_conn_count;
    struct window_loans loans;
    struct admission_progress progress;
    struct list line_node; /* in bounds.request_line, under its lock */
    bool is_in_line;
    bool held_back; /* some connections are not read, because of waiting_bytes */
    bool ready;     /* replica_view_is_ready has been true */
};

struct front {
    struct front_config config;
    struct fetcher_config fetching;
    struct request_table requests;
    struct admission admission;
    struct to_core to_core;
    struct list jobs;
    struct list awaiting_leader; /* held requests (dispatch.c) */
    struct list store_sources;   /* store_source.c */
    uint64_t entered_ms;         /* when it took up a new store */
    struct io_stage input_stage, replies_stage, jobs_stage, output_stage;
    struct io_timer ready_timer;
    uint64_t stage_begin_ns; /* when the running stage began */
    unsigned guard_depth;
    const struct replica_view *guard_view; /* NULL: the guard has not needed it yet */
    uint64_t known_index;                  /* no view of this front may have applied less */
    struct identity identity;
    struct v2_fence v2_fence;
    struct top *top;
    unsigned leader_wishes;   /* requests with wants_leader */
    bool lacked_sort_budget;  /* the running job */
    struct list sort_waiters; /* jobs that rest until sort_timer fires */
    struct io_timer sort_timer;
    unsigned remembering_walks;
    struct buf scratch;                 /* for small answers */
    void *service_states[SERVICES_MAX]; /* in the order of registration */
    atomic_uint conn_count;             /* open or expected; for any thread */
    atomic_bool drained;                /* drain.c; for any thread */
    bool ends;                          /* the core takes no more work */
    struct client_conns conns;
};

/* A guard is one moment of the member: it has exactly one view, and keeps that view from being
 * freed. Guards nest, and an inner one shares the view of the outermost. Handlers, replies and jobs
 * run inside a guard; a service's own timers and stages enter one themselves.
 *
 * The view must not be older than the event that the code handles. Otherwise a read could miss a
 * write that its client has seen acknowledged. So take the event first (read the socket, empty the
 * mailbox), and enter the guard afterwards. */
void front_guard_enter(struct front *self);
/* The same for an event from another thread or from a client. Checks that no older guard is open,
 * and that the view has the entry at applied_index (0: the event names none). */
void front_guard_enter_fresh(struct front *self, uint64_t applied_index);
void front_guard_leave(struct front *self);
/* The guard's view, however often it is asked for. Valid until the outermost guard is left. */
const struct replica_view *front_view(struct front *self);
/* A guard and its view for a job on a worker. These guards do not nest. Thread: a worker's. */
const struct replica_view *front_worker_guard_enter(const struct front *self);
void front_worker_guard_leave(const struct front *self);

/* True if more than FRONT_SLICE_NS have passed since begin_ns. */
bool front_slice_over(struct front *self, uint64_t begin_ns);
/* True if the running stage has used its slice. Work that may take long must then become a job. */
bool front_is_late(struct front *self);
/* Calls job, in turn with other requests' jobs, for as long as it returns true. If the request's
 * running job calls this, the new job replaces it, whatever the running job returns. */
void front_add_job(struct request *request, bool (*job)(struct request *));
/* Begins a slice in which the request reads the guard's view; revlog_slice_end ends it. If it needs
 * a fetch, the request's job is not called until that has ended. Send nothing inside the slice. */
void front_slice_begin(struct request *request, struct revlog_slice *slice, unsigned *budget);
/* The request's reader, for code that begins its own slices. */
struct revlog_reader *front_reader_of(struct request *request);
bool front_is_fetching_for(const struct request *request);
