#include "datadir/opened_store.h"

#include "base/chronicle.h"
#include "datadir/damage.h"
#include "datadir/remedy.h"

#include <string.h>

void opened_store_log_damage(const struct opened_store *self, const char *dir)
{
    const struct storage_store_recovery *recovery = &self->recovery;
    if (!recovery->damaged[0])
        return;
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN,
              "the store had damaged files; rebuilt their contents where possible",
              LOG_STR("dir", dir), LOG_STR("file", recovery->damaged),
              LOG_UINT("row-files-rebuilt", recovery->rows_rebuilt),
              LOG_UINT("checkpoints-passed-over", recovery->checkpoints_refused),
              LOG_UINT("dead-files-lost", recovery->marks_refused), LOG_PROBLEM("repaired"));
}

static const char *refusal_text(const struct storage_store_config *config, err e,
                                const struct revlog_fault *fault, struct arena *arena)
{
    const char *path =
        arena_printf(arena, "%s%s%s", config->dir, fault->file[0] ? "/" : "", fault->file);
    if (err_is(e, ERR_MISMATCH))
        return arena_printf(
            arena,
            "the store is another member's: %s was not written by member %llx of cluster %llx, "
            "whose write-ahead log this is; "
            "set --data-dir and --wal-dir to the directories of one member; after a restore, move "
            "both away and restore again with the member's --wal-dir",
            path, (unsigned long long)config->owner.member_id,
            (unsigned long long)config->owner.cluster_id);
    if (err_is(e, ERR_CORRUPT) && fault->offset == STORAGE_STORE_MISSING)
        return arena_printf(
            arena, "the store has lost a file: %s is missing; put it back, or " REMEDY_REPLACE,
            path);
    if (err_is(e, ERR_CORRUPT))
        return arena_printf(arena,
                            "the store is corrupt: %s at offset %llu, change %llu; check the disk, "
                            "and " REMEDY_REPLACE,
                            path, (unsigned long long)fault->offset,
                            (unsigned long long)fault->seq);
    return arena_printf(arena, "the store %s cannot be opened: %s; %s", path, err_text(e),
                        remedy_of(e));
}

static err checkpoint_load(void *mvcc, struct checkpoint_reader *checkpoint)
{
    return mvcc_store_load_checkpoint(mvcc, checkpoint);
}

static err stage_open(struct opened_store *self, const struct storage_store_config *config,
                      struct arena *arena, const char **ret_reason)
{
    self->mvcc = mvcc_store_new(&(struct mvcc_store_config){.epoch = config->epoch});
    struct storage_store_config loading = *config;
    loading.load = config->load ? config->load : checkpoint_load;
    loading.load_ctx = self->mvcc;
    err e = storage_store_open(&loading, 0, &self->storage, &self->recovery, &self->fault);
    if (e.code)
        *ret_reason = refusal_text(config, e, &self->fault, arena);
    return e;
}

static err mvcc_load(struct opened_store *self, struct epoch *epoch,
                     const struct tail_limits *limits, struct revlog_fault *fault)
{
    const struct mvcc_frame *frame = &self->recovery.frame;
    self->tail = tail_new(epoch, frame->seq, limits);
    revlog_set_tail(self->recovery.log, self->tail);
    mvcc_store_attach(self->mvcc, self->recovery.log, self->tail);
    uint64_t from = self->recovery.replay_from - 1;
    bool done = from >= frame->seq;
    while (!done) {
        unsigned budget = 1U << 20;
        TRY(mvcc_store_replay_log(self->mvcc, &from, frame->seq, &budget, &done, fault));
    }
    return mvcc_store_open(self->mvcc, frame->seq, frame->revision);
}

static err state_load(struct opened_store *self, const struct storage_store_config *storage_config,
                      const struct store_settings *settings)
{
    struct state_config state = settings->state;
    state.store = self->mvcc;
    state.epoch = storage_config->epoch;
    state.member_id = storage_config->owner.member_id;
    return state_new(&state, &self->state);
}

err opened_store_open(struct opened_store *self, const struct storage_store_config *storage_config,
                      const struct tail_limits *limits, const struct store_settings *settings,
                      struct arena *arena, const char **ret_reason)
{
    memset(self, 0, sizeof(*self));
    TRY(stage_open(self, storage_config, arena, ret_reason));
    err e = mvcc_load(self, storage_config->epoch, limits, &self->fault);
    if (e.code) {
        *ret_reason = refusal_text(storage_config, e, &self->fault, arena);
        return e;
    }
    revlog_on_damage(self->recovery.log, damage_log);
    storage_store_loaded(self->storage, self->tail);
    mvcc_checkpoint_source_init(&self->source, self->mvcc, storage_config->epoch);
    self->has_source = true;
    storage_store_set_source(self->storage, &self->source.source);
    e = state_load(self, storage_config, settings);
    if (e.code)
        *ret_reason =
            arena_printf(arena, "cannot read the members, users, leases or alarms in %s: %s; %s",
                         storage_config->dir, err_text(e), remedy_of(e));
    return e;
}

void opened_store_state_taken(struct opened_store *self)
{
    self->state = NULL;
    self->mvcc = NULL;
}

void opened_store_close(struct opened_store *self)
{
    if (self->state)
        state_free(self->state);
    else
        mvcc_store_free(self->mvcc);
    opened_store_state_taken(self);
    if (self->has_source)
        mvcc_checkpoint_source_done(&self->source);
    self->has_source = false;
    tail_free(self->tail);
    self->tail = NULL;
    revlog_free(self->recovery.log);
    self->recovery.log = NULL;
}
