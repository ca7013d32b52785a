#include "server/opened_store.h"

#include "base/log.h"
#include "server/event_log.h"

#include <string.h>

/* Warns of damage that was repaired or skipped, because the disk may be failing. */
static void damage_log(const struct storage_store_config *config,
                       const struct storage_store_recovery *recovery)
{
    if (!recovery->damaged[0])
        return;
    LOGW("the store had damaged files; what they held was made anew where that is possible",
         LOG_STR("dir", config->dir), LOG_STR("file", recovery->damaged),
         LOG_UINT("row-files-rebuilt", recovery->rows_rebuilt),
         LOG_UINT("checkpoints-passed-over", recovery->checkpoints_refused),
         LOG_UINT("dead-files-lost", recovery->marks_refused));
}

static err checkpoint_load(void *mvcc, struct checkpoint_reader *checkpoint)
{
    return mvcc_store_load_checkpoint(mvcc, checkpoint);
}

static err stage_open(struct opened_store *self, const struct storage_store_config *config,
                      struct arena *arena, const char **ret_reason)
{
    struct revlog_fault fault = {0};
    self->mvcc = mvcc_store_new(&(struct mvcc_store_config){.epoch = config->epoch});
    struct storage_store_config loading = *config;
    loading.load = checkpoint_load;
    loading.load_ctx = self->mvcc;
    err e = storage_store_open(&loading, 0, &self->storage, &self->recovery, &fault);
    if (err_is(e, ERR_CORRUPT) || err_is(e, ERR_MISMATCH))
        *ret_reason = arena_printf(arena, "the store is %s: %s/%s at offset %llu, change %llu",
                                   err_is(e, ERR_CORRUPT) ? "corrupt" : "another member's",
                                   config->dir, fault.file, (unsigned long long)fault.offset,
                                   (unsigned long long)fault.seq);
    else if (e.code)
        *ret_reason = arena_printf(arena, "the store %s%s%s cannot be opened: %s", config->dir,
                                   fault.file[0] ? "/" : "", fault.file, err_text(e));
    else
        damage_log(config, &self->recovery);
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
    struct revlog_fault fault = {0};
    err e = mvcc_load(self, storage_config->epoch, limits, &fault);
    if (e.code) {
        *ret_reason =
            fault.file[0]
                ? arena_printf(arena, "the store is corrupt: %s/%s at offset %llu, change %llu",
                               storage_config->dir, fault.file, (unsigned long long)fault.offset,
                               (unsigned long long)fault.seq)
                : arena_printf(arena, "the store in %s cannot be loaded: %s", storage_config->dir,
                               err_text(e));
        return e;
    }
    revlog_on_damage(self->recovery.log, event_log_damage);
    storage_store_loaded(self->storage, self->tail);
    mvcc_checkpoint_source_init(&self->source, self->mvcc, storage_config->epoch);
    self->has_source = true;
    storage_store_set_source(self->storage, &self->source.source);
    e = state_load(self, storage_config, settings);
    if (e.code)
        *ret_reason = arena_printf(arena, "the store's members or alarms: %s", err_text(e));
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
