/* A store's directory from its files to a replicated state that can be read and applied to: the
 * storage, the revision log, the tail, the index and what lies in the small buckets. A start opens
 * one, and so does a received snapshot beside the one in use.
 *
 * Thread: open and close, any one; of what it opened, as each part says.
 * Owns: all of it, until parts are taken. */
#pragma once

#include "base/arena.h"
#include "datadir/store_settings.h"
#include "mvcc/store.h"
#include "mvcc/store_checkpoint.h"
#include "revlog/tail.h"
#include "state/state.h"
#include "storage/storage.h"

struct opened_store {
    struct storage_store *storage;
    struct storage_store_recovery recovery;
    struct revlog_fault fault; /* of a failed opening */
    struct tail *tail;
    struct mvcc_store *mvcc;
    struct mvcc_checkpoint_source source;
    bool has_source;
    struct state *state; /* owns mvcc once it is there */
};

/* storage_config->dir is the directory; its load, if set, is given the mvcc_store; limits may be
 * NULL. *ret_reason, in the arena, is for people. Fails: as storage_store_open; ERR_CORRUPT; what
 * state_new fails with. To be closed whatever the outcome. */
err opened_store_open(struct opened_store *self, const struct storage_store_config *storage_config,
                      const struct tail_limits *limits, const struct store_settings *settings,
                      struct arena *arena, const char **ret_reason);
/* Warns of damage that the opening has repaired or skipped, because the disk may be failing. */
void opened_store_log_damage(const struct opened_store *self, const char *dir);
/* The replica has taken the state (and with it mvcc). */
void opened_store_state_taken(struct opened_store *self);
/* Frees everything except self->storage, which the caller frees after a last epoch_reclaim. The
 * store's thread must have stopped. Idempotent. */
void opened_store_close(struct opened_store *self);
