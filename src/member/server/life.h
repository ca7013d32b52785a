/* A life of a member: all that runs on one store. That is log, store, replica, core, the
 * connections to peers, and their threads. A received snapshot ends a life, and the next one opens
 * what was received. What lasts for the whole process is member.c's.
 *
 *     life_new ─┬─ startup_open (the first life) ─┬─> life_assemble ─> life_start
 *               └─ boot_reopen (each later one) ──┘
 *     life_stop ─> the fronts let go of the store ─> life_free
 *
 * Thread: the core's.  Owns: all in struct life. What life_config points to outlives it. */
#pragma once

#include "datadir/boot.h"
#include "front/fetcher.h"
#include "server/history_writer.h"
#include "server/life_settings.h"
#include "server/member_log.h"
#include "server/peer_bridge.h"
#include "server/plain_passwords.h"

struct life_config {
    const struct life_settings *settings;
    const struct io_fs *fs;
    struct io_loop *loop;
    const struct peer_dialer *dialer; /* without workers */
    struct io_workers *resolvers;     /* of peers' names; their jobs may come back after the life */
    const struct identity_config *identity;
    size_t token_cache_bytes; /* for tokens that peers pass on */
    struct request_ids *ids;
    unsigned front_count;
    /* As in core_config. */
    void (*view_changed)(void *ctx);
    void (*installed)(void *ctx);
    void (*stopped)(void *ctx);
    /* As in peer_bridge_config. */
    void (*removed)(void *ctx, bool by_force);
    err (*lost_entries)(void *ctx, enum replica_verdict verdict, struct bytes caller_urls);
    /* Stored bytes of the log are damaged. */
    void (*log_damaged)(void *ctx);
    /* As repair_config has it. */
    void (*reads_recovered)(void *ctx);
    void *ctx;
};

struct life {
    struct life_config config;
    struct epoch epoch;
    struct epoch_slot *slot; /* of the core's loop */
    struct io_workers *workers;
    struct io_workers *bulk; /* for what takes long, such as a client's snapshot */
    /* For snapshots between members. They restore redundancy, so they have the normal priority. */
    struct io_workers *transfers;
    struct fetcher_config
        fetching; /* with a worker of its own, so that apply waits for no client */
    struct fetcher apply_fetcher, sweep_fetcher, hash_fetcher;
    struct peer_dialer dialer;
    struct boot_config boot_config;
    struct boot boot;
    struct core *core;
    struct replica *replica;
    struct mvcc_pins *pins;
    struct peer_bridge bridge;
    struct history_writer history_writer;
    struct corruption *corruption;
    struct plain_passwords plain_passwords;
    struct member_log changes;
    bool started; /* the core runs passes */
};

/* Fails: ERR_LIMIT. */
err life_new(const struct life_config *config, struct life **ret_life);
/* Once self->boot is open: makes replica and peers, and starts the threads of log and store.
 * Fails: any; *ret_reason is for people. */
err life_assemble(struct life *self, const char **ret_reason);
/* From here on the core runs passes. `fronts` is borrowed. */
void life_start(struct life *self, struct front_inbox *const *fronts);
/* Ends the passes, and waits until log and store have finished their writes. NULL is legal. */
void life_stop(struct life *self);
/* After life_stop. Leaves only the resolvers' jobs to the loop. NULL is legal. */
void life_free(struct life *self);
