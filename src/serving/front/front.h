/* The front serves the clients of one loop. It turns their calls into requests, hands these to the
 * registered services (service.h), and carries writes to the core and back.
 *
 *     accept ─> client_conn ─ bytes ─> rpc ─ call ─> request ─┬─ read: barrier? ─> view ─> answer
 *                                                             ├─ write: propose ─> reply ─> answer
 *                                                             └─ page: view ─> text
 *
 * A request counts against the limits of bounds.h from its admission until its answer is written or
 * dropped; cancelling it frees nothing early. A connection above its own limit is not read. Above
 * the front's limit, new calls wait undecoded.
 *
 * The stages of a pass, by order: clients' input for 1 ms and its batch to the core (5), the core's
 * replies (40), watchers (50), calls that waited and long reads for 1 ms each (60), one write for
 * each connection (90).
 * Thread: the loop's; any thread may post to the inbox. Owns: connections, requests. */
#pragma once

#include "conns/bounds.h"
#include "front/core_queue.h"
#include "front/identity.h"
#include "io/address.h"
#include "io/worker.h"
#include "mvcc/range.h"
#include "observe/span.h"
#include "revlog/revlog.h"

/* Requests are read before the core's stage (30), so that on a shared loop one pass takes a request
 * to the log, to the leader or to its answer. */
enum {
    FRONT_STAGE_INPUT = 5,
    FRONT_STAGE_REPLIES = 40,
    FRONT_STAGE_WATCH = 50,
    FRONT_STAGE_JOBS = 60,
    FRONT_STAGE_OUTPUT = 90
};

/* What a listener serves. */
enum front_kind {
    FRONT_CLIENTS, /* everything */
    FRONT_GRPC,    /* gRPC alone */
    FRONT_HTTP,    /* everything except gRPC */
    FRONT_METRICS, /* metrics and health alone */
};

struct front;
struct tls_session;

/* A unary call that took longer than warning_unary_ns, from its head to its answer. */
struct front_slow_call {
    const char *service, *method;
    const struct io_address *remote; /* NULL: gone */
    uint64_t took_ns;
    size_t request_bytes;
    unsigned code; /* gRPC's */
};

struct front_config {
    unsigned index; /* in tokens */
    struct io_loop *loop;
    struct epoch *epoch;
    struct epoch_slot *epoch_slot; /* the loop's; shared by all roles of one loop */
    const struct replica *replica; /* for views */
    struct mvcc_pins *pins;
    struct core_inbox *core;
    struct request_ids *ids;
    struct bounds *bounds;                /* shared by all fronts */
    struct mvcc_sort_budget *sort_budget; /* likewise */
    uint64_t cluster_id, member_id;
    uint64_t max_request_bytes;
    uint64_t max_txn_ops;
    uint32_t max_concurrent_streams;
    uint64_t keepalive_min_ms, keepalive_interval_ms, keepalive_timeout_ms;
    uint64_t election_timeout_ms;
    uint64_t warning_unary_ns; /* slower unary calls are notified of; 0: none */
    void (*slow)(const struct front_slow_call *call);
    /* A snapshot's first bytes are about to be sent; version of the storage, "" where unknown. */
    void (*snapshot)(uint64_t bytes, const char *version);
    struct io_workers *workers; /* for what reads long */
    struct io_workers *readers; /* for cold pages (fetcher.h) */
    int64_t quota_bytes;        /* shown by Status */
    bool waits_for_space;       /* as the replica has it (replica/relief.h) */
    uint64_t watch_progress_ms; /* between two timed progress reports */
    uint64_t seed;              /* of hashes over what clients choose; secret */
    struct identity_config identity;
    struct tracer *tracer; /* NULL: no call is traced */
    /* Begins the span of what a traced call's message asks for; returns NULL if there is none. */
    struct span *(*trace_operation)(const struct span *call, const char *method,
                                    const ProtobufCMessage *message);
    bool gateway;
    const char *const *cors;           /* NULL-terminated; "*" allows all */
    const char *const *host_whitelist; /* the same */
    const char *const *own_hosts;      /* web_policy's `hosts` */
};

/* The fields of front_config that a received snapshot replaces. */
struct front_store {
    struct epoch *epoch;
    struct epoch_slot *epoch_slot;
    const struct replica *replica;
    struct mvcc_pins *pins;
    struct core_inbox *core;
    struct io_workers *workers, *readers;
};

/* Fails: ERR_LIMIT. */
err front_new(const struct front_config *config, struct front **ret_front);
/* Closes all connections, drops all requests and posts the core's replies back to it. The core must
 * take them before it is freed. NULL is legal. */
void front_close(struct front *self);
/* After front_close, and after replica and log have let go of the last entry. NULL is legal. */
void front_free(struct front *self);
struct front_inbox *front_inbox(struct front *self);

/* Counts a connection that is on its way to front_accept. Thread: any. */
void front_expect(struct front *self);
/* After front_expect. Takes descriptor and session (NULL: a plain connection).
 * Thread: the front's. */
void front_accept(struct front *self, int fd, struct tls_session *session, enum front_kind kind);
/* Connections that are open or expected. Thread: any. */
unsigned front_conn_count(const struct front *self);
/* Grows whenever a client sends something or leaves. Thread: any. */
uint64_t front_read_count(const struct front *self);
/* Frees the objects and buffers that are kept for reuse. */
void front_free_spares(struct front *self);
/* Tells the services of a new view. Thread: the core's. */
void front_view_changed(struct front *front, const struct replica_view *view);
/* Lets go of everything in front_store, without waiting for any client (store_switch.c). Call it
 * after the core's last pass. The front's loop must not run again until front_enter_store. */
void front_leave_store(struct front *self);
void front_enter_store(struct front *self, const struct front_store *store);
/* GOAWAY to all; calls in flight go on. */
void front_shutdown(struct front *self);
/* After front_shutdown, again and again: looks whether no call can arrive any more, and all are
 * answered except streams and lock waiters. */
void front_check_drained(struct front *self);
/* Whether it has found that. Thread: any. */
bool front_is_drained(const struct front *self);
/* Ends every open stream with Unavailable `server stopped`, so that watches and the like resume
 * elsewhere. */
void front_end_streams(struct front *self);
