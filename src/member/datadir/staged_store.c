/* The new store is built without a key index (storage/sorted_import.h), and its trial opening
 * keeps no heads. The old store still serves, and a second index would double the memory. A
 * restore or a takeover has no other store, and uses an index. */
#include "datadir/staged_store.h"

#include "base/bug.h"
#include "bolt/reader.h"
#include "datadir/index_lag.h"
#include "datadir/log_replay.h"
#include "datadir/remedy.h"
#include "raft/codec.h"
#include "state/members_v2.h"
#include "state/snapshot_load.h"

#define REPLAY_BATCH 256 /* entries; what they replace is freed after each batch */

struct staging {
    const struct staged_store *what;
    struct bolt_file file;
    struct bolt_fault fault;
    struct membership *members; /* of the v2 store; NULL: the file's count */
    bool is_v2_backup;
    struct arena *arena;
    const char **reason;
};

static err refuse(struct staging *self, err e, const char *what)
{
    *self->reason = self->fault.what && err_is(e, ERR_CORRUPT)
                        ? arena_printf(self->arena, "%s: page %llu: %s", what,
                                       (unsigned long long)self->fault.page, self->fault.what)
                        : arena_printf(self->arena, "%s: %s", what, err_text(e));
    return e;
}

static err file_check(struct staging *self, struct bytes file)
{
    struct snapshot_facts facts;
    uint64_t index = self->what->build.index;
    err e = bolt_file_open(&self->file, file, &self->fault);
    if (err_ok(e))
        e = bolt_file_check(&self->file, &self->fault);
    if (err_ok(e))
        e = snapshot_facts_read(&self->file, &facts, &self->fault);
    if (e.code)
        return refuse(self, e, "the file is no store of etcd");
    if (facts.is_too_new)
        return refuse(self, ERR_UNSUPPORTED, REMEDY_TOO_NEW);
    self->is_v2_backup = self->what->is_v2_backup && self->what->log;
    if ((facts.is_before_3_6 || self->what->log) && self->what->v2_store.len) {
        e = membership_parse_v2_store(self->what->v2_store, &self->members);
        if (e.code)
            return refuse(self, e,
                          err_is(e, ERR_LIMIT)
                              ? "the v2 store is too large, or has a key more than 255 levels deep"
                              : "the members in the v2 store");
    } else if (self->what->log) {
        self->members = membership_new();
    }
    if (facts.index <= index || self->is_v2_backup)
        return OK;
    *self->reason = arena_printf(self->arena, "the file's index %llu is above the expected %llu",
                                 (unsigned long long)facts.index, (unsigned long long)index);
    return ERR_CORRUPT;
}

/* Raft's configuration says who votes: etcd's v2 store forgets that a member is a learner when the
 * member's URLs change. */
static err members_put(const struct staging *self, struct mvcc_store *store)
{
    struct member list[MEMBERS_MAX];
    struct membership members = *self->members;
    if (self->is_v2_backup) /* its member is none of those in its .snap file */
        members.count = 0;
    for (size_t i = 0; i < members.count; i++) {
        list[i] = members.members[i];
        list[i].learner = raft_id_set_has(&self->what->conf->learners, list[i].id);
    }
    members.members = list;
    return snapshot_load_members(&members, store);
}

err staged_store_replay(const struct staged_store *what, struct state *state, unsigned batch,
                        err (*trim)(void *ctx), void *ctx)
{
    err e = OK;
    for (uint64_t index = what->v2_store_index + 1; err_ok(e) && index <= what->build.index;
         index++) {
        e = what->lag && index > what->lag->held
                ? index_lag_replay(what->lag, what->log, index, state)
                : log_replay_entry(what->log, index, LOG_REPLAY_OUTSIDE_BACKEND, state);
        if (e.code || index % batch)
            continue;
        (void)state_publish(state);
        state_retire(state);
        e = trim(ctx);
    }
    return e;
}

static err spill(void *build)
{
    return storage_build_spill(build);
}

/* Brings the members and the v2 tree up to the file's index. */
static err replay(struct staging *self, struct storage_build *build,
                  struct raft_conf_state *ret_conf)
{
    const struct staged_store *what = self->what;
    struct state_config config = what->settings.state;
    config.store = storage_build_store(build);
    config.epoch = storage_build_epoch(build);
    struct state *state;
    TRY(state_new(&config, &state));
    err e = staged_store_replay(what, state, REPLAY_BATCH, spill, build);
    struct raft_conf_state conf = conf_state_of_members(state_members(state));
    state_free_keeping_store(state);
    TRY(e);
    if (conf.voters.count == 0 && !self->is_v2_backup)
        return ERR_CORRUPT;
    *ret_conf = conf;
    return storage_build_sweep(build);
}

static err build(struct staging *self, struct storage_build *build)
{
    const struct staged_store *what = self->what;
    struct buf conf AUTO(buf_done);
    buf_init(&conf, MVCC_FRAME_CONF_STATE_BYTES);
    struct raft_conf_state members = *what->conf;
    if (BUG(install_loses_learners))
        members.learners.count = 0;
    if (!what->fed)
        TRY(storage_build_load(build, &self->file, self->members != NULL, &self->fault));
    if (what->bumped_revision)
        TRY(storage_build_bump(build, what->bumped_revision));
    if (self->members)
        TRY(members_put(self, storage_build_store(build)));
    TRY(storage_build_open_store(build));
    if (what->v2_store.len)
        TRY(v2_store_load_tree(what->v2_store, storage_build_store(build)));
    if (what->log)
        TRY(replay(self, build, &members));
    TRY(raft_codec_conf_state_encode(&members, &conf));
    return storage_build_end(build, what->term, buf_bytes(&conf));
}

static err checkpoint_try(void *mvcc, struct checkpoint_reader *checkpoint)
{
    return mvcc_store_try_checkpoint(mvcc, checkpoint);
}

/* Opens the staged store as a start would, to prove that it is usable. */
static err open_once(struct staging *self)
{
    const struct storage_build_config *build = &self->what->build;
    char name[STORAGE_STORE_NAME_BYTES];
    struct epoch epoch;
    struct mailbox completions;
    epoch_init(&epoch);
    mailbox_init(&completions, NULL, NULL);
    const struct storage_store_config storage = {
        .fs = build->fs,
        .dir = arena_printf(self->arena, "%s/%s", build->parent,
                            storage_store_name(build->index, STAGED_SUFFIX, name)),
        .owner = build->owner,
        .epoch = &epoch,
        .completions = &completions,
        .seed = build->seed,
        .load = checkpoint_try,
        .fatal = build->fatal,
        .fatal_ctx = build->fatal_ctx};
    struct opened_store store;
    err e =
        opened_store_open(&store, &storage, NULL, &self->what->settings, self->arena, self->reason);
    opened_store_close(&store);
    epoch_done(&epoch);
    storage_store_free(store.storage);
    return e;
}

static err make(struct staging *self, struct bytes file)
{
    struct storage_build_config config = self->what->build;
    struct storage_build *build_of = self->what->fed;
    config.suffix = STAGED_SUFFIX;
    config.omits_bumps = self->what->bumped_revision != 0;
    if (!build_of)
        TRY(file_check(self, file));
    err e = storage_store_remove(config.fs, config.parent, config.index, STAGED_SUFFIX);
    if (err_ok(e) && !build_of)
        e = storage_build_begin(&config, &build_of);
    if (err_ok(e))
        e = build(self, build_of);
    storage_build_free(build_of);
    return e.code ? refuse(self, e, "a store cannot be built of the file") : open_once(self);
}

err staged_store_make(const struct staged_store *self, struct bytes file, struct arena *arena,
                      const char **ret_reason)
{
    struct staging staging = {.what = self, .arena = arena, .reason = ret_reason};
    *ret_reason = "";
    err e = make(&staging, file);
    membership_free(staging.members);
    if (e.code) {
        const struct storage_build_config *build = &self->build;
        (void)storage_store_remove(build->fs, build->parent, build->index, STAGED_SUFFIX);
        if (!**ret_reason)
            *ret_reason = err_text(e);
    }
    return e;
}
