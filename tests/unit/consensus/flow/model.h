/* Members that write to one log, on a virtual clock. The log syncs all that waits in one batch.
 * A member without flow control sends each write at once, as etcd does. */
#pragma once

#include "base/prng.h"
#include "flow/flow.h"

enum { MODEL_MEMBERS = 3, MODEL_CLIENTS = 6, MODEL_TIMEOUT_MS = 7000 };

struct outcome {
    unsigned good, refused, late;
    uint64_t longest_ms; /* of the good ones */
};

struct client {
    unsigned member, connection;
    size_t bytes;
    unsigned per_s;      /* writes at random moments */
    unsigned callers;    /* that each write again after an answer */
    unsigned burst;      /* writes in the next millisecond */
    unsigned timeout_ms; /* 0: five seconds */
    unsigned crowd;      /* so many open writes crowd its connection; 0: none do */
    bool spreads;        /* each write comes on a connection of its own */
    unsigned open;
    struct outcome outcome;
};

struct model {
    /* A test may change these between runs. */
    unsigned kb_per_s, sync_ms, link_ms;
    unsigned stall_ms, stall_percent; /* of syncs that take so much longer */
    size_t batch_bytes;               /* a narrow link delivers so much for each sync; 0: all */
    unsigned cancel_early_ms;         /* before the deadline that the member knows */
    bool loses;                       /* all that is sent */
    bool is_etcd[MODEL_MEMBERS];
    struct client clients[MODEL_CLIENTS];

    struct prng arrivals, stalls;
    uint64_t now_ms, synced_ms;
    struct flow flows[MODEL_MEMBERS];
    struct list open;                        /* writes without an outcome */
    struct list waiting, syncing, returning; /* writes on their way */
};

/* With a fast disk, after a few small writes at each member. */
void model_init(struct model *self, uint64_t seed);
void model_run(struct model *self, uint64_t ms);
void model_forget_outcomes(struct model *self);
/* Stops the clients, and runs until each write has an outcome. */
void model_finish(struct model *self);
