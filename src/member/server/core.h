/* Runs the replica on its loop: feeds it what has arrived, and carries out its effects.
 *
 *     log's and store's completions ─┐                    ┌─> members: messages, first of all
 *     fronts' batches ───────────────┼─> replica_pass ────┼─> log: appends
 *     members' messages, ticks ──────┘                    ├─> store: flushes
 *                                                         └─> fronts: replies (the view is out)
 *
 * Thread: the loop's.  Owns: its mailboxes. All else is borrowed and outlives it. */
#pragma once

#include "front/core_queue.h"
#include "io/loop.h"
#include "server/repair.h"
#include "storage/storage.h"
#include "wal/log.h"

enum { CORE_STAGE = 30 };

struct core;

/* Events of the disk that the operator should know of. Each is reported once. */
enum core_notice {
    CORE_LOG_FULL,   /* no space for a further segment of the write-ahead log */
    CORE_LOG_SPACE,  /* there is again */
    CORE_STORE_FULL, /* no space for a further segment of the store */
    CORE_STORE_SPACE,
    CORE_STORE_FAULT, /* cleaning met bad bytes; fault says where. It goes no further */
};

struct core_config {
    struct io_loop *loop;
    struct replica *replica;
    struct wal_log *log;
    struct storage_store *store;
    struct revlog *revlog;
    struct mvcc_store *mvcc;
    struct front_inbox *const *fronts;
    unsigned front_count; /* the replica knows one more, for what members ask */
    /* Sends to members. Messages are borrowed for the call. */
    void (*send)(void *ctx, const struct raft_message *messages, size_t count);
    /* A MsgSnap with the state that the newest view shows; borrowed for the call. */
    void (*send_snapshot)(void *ctx, const struct raft_message *message);
    /* A received snapshot has replaced the log: this life must end (life.h). Called in every pass
     * until it does. */
    void (*installed)(void *ctx);
    /* The membership changed: peers are to be dialled or dropped. */
    void (*members_changed)(void *ctx);
    /* As effects.probe_peers. */
    void (*probe_peers)(void *ctx);
    /* Forward questions to the leader, and answer the questions of other members. replies are
     * borrowed for the call. */
    void (*ask_leader)(void *ctx, const struct replica_lease_forward *asks, size_t count);
    void (*ask_promotion)(void *ctx, const struct replica_promote_forward *asks, size_t count);
    void (*member_replies)(void *ctx, const struct replica_replies *replies);
    /* The outcome of a promotion that this leader decided. */
    void (*promoted)(void *ctx, err outcome);
    /* A new view is out. */
    void (*view_changed)(void *ctx);
    /* fault: of CORE_STORE_FAULT, else NULL. */
    void (*notice)(void *ctx, enum core_notice kind, const struct revlog_fault *fault);
    uint64_t scrub_interval_ms; /* 0: there is no scrub */
    struct repair_config repair;
    uint64_t warning_apply_ns; /* slower applying is logged; 0: never */
    /* replica_stop has done what it could. */
    void (*stopped)(void *ctx);
    /* The member cannot go on. file: the damaged one, or NULL. Must not return. */
    void (*fatal)(void *ctx, const char *what, const char *file, err e);
    void *ctx;
};

/* Makes the mailboxes, which log, store and fronts need before the core starts. With a NULL loop
 * the caller runs the passes itself (core_attach, core_collect, core_pass). */
struct core *core_new(struct io_loop *loop);
void core_free(struct core *self);
struct core_inbox *core_inbox(struct core *self);
struct mailbox *core_log_completions(struct core *self);
struct mailbox *core_store_completions(struct core *self);

/* From here on passes are run. */
void core_start(struct core *self, const struct core_config *config);
void core_stop(struct core *self);
/* Without a loop: what core_start does. */
void core_attach(struct core *self, const struct core_config *config, uint64_t now_ms);
/* Takes the fronts' requests for one pass. Read that pass's clock only afterwards. Otherwise a
 * leader that is paused in between would renew leases by the time before its pause. */
void core_collect(struct core *self);
/* True: call again without sleeping, else by *ret_deadline_ms or when something has arrived. */
bool core_pass(struct core *self, uint64_t now_ms, uint64_t *ret_deadline_ms);
/* Takes the remaining completions, after the threads of log and store have stopped. What fronts
 * have asked since the last pass is dropped. */
void core_drain(struct core *self, uint64_t now_ms);
/* The same if no pass ever ran. Only the store can have posted anything then. */
void core_settle_store(struct core *self, struct storage_store *store);
/* Something was stepped into the replica: run a pass soon. */
void core_wake(struct core *self);
