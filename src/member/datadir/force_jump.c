#include "datadir/force_jump.h"

#include "base/check.h"
#include "base/chronicle.h"
#include "base/number.h"
#include "datadir/force_new.h"
#include "datadir/log_replay.h"
#include "datadir/staged_store.h"
#include "io/marker.h"
#include "raft/codec.h"
#include "state/default_bump.h"
#include "state/members_v2.h"
#include "state/snapshot.h"
#include "state/snapshot_stream.h"

#include <inttypes.h>
#include <sys/param.h>

#define NOTE_NAME     "last-jump" /* INDEX FROM TO */
#define SLICE_CHANGES 100000
#define SLICE_BYTES   ((size_t)1 << 20)

int64_t force_jump_target(int64_t revision, int64_t amount)
{
    int64_t step = amount < 0 ? FORCED_BUMP : amount;
    return step > ORIGIN_BUMPED_MAX - revision ? 0 : revision + step;
}

/* ── The new store ──────────────────────────────────────────────────────────────────────────── */

static err feed(struct snapshot_source *source, const struct mvcc_view *view,
                struct storage_build *build)
{
    AUTO(buf_done) struct buf out = {0};
    size_t head_bytes = SNAPSHOT_STREAM_HEAD_BYTES;
    for (bool has_ended = false, is_whole = false; !is_whole; buf_clear(&out)) {
        unsigned budget = SLICE_CHANGES;
        CHECK(!has_ended);
        TRY(snapshot_source_stream(source, view, 0, &budget, SLICE_BYTES, &out, &has_ended));
        if (!out.len)
            continue;
        TRY(storage_build_feed(build, bytes_skip(buf_bytes(&out), head_bytes), &is_whole));
        head_bytes = 0;
    }
    return OK;
}

static err copy_store(struct boot *boot, const struct staged_store *staged, int64_t revision)
{
    struct mvcc_store *store = boot->store.mvcc;
    const struct snapshot_moment moment = {.view = mvcc_store_view(store),
                                           .members = state_members(boot->store.state),
                                           .index = staged->build.index,
                                           .term = staged->term,
                                           .omits_bumps = true};
    struct snapshot_source *source;
    TRY(snapshot_source_new(&moment, mvcc_store_pins(store), 0, &source));
    err e = feed(source, moment.view, staged->fed);
    snapshot_source_free(source);
    return e.code ? e : storage_build_skip(staged->fed, revision);
}

static err stage(struct boot *boot, const struct boot_config *config, struct force_jump jump,
                 uint64_t term, const struct raft_conf_state *conf)
{
    AUTO(buf_done) struct buf v2_store = {0};
    TRY(membership_put_v2_store(state_members(boot->store.state), mvcc_store_view(boot->store.mvcc),
                                &v2_store));
    struct staged_store staged = {.build = boot_build_config(boot, config),
                                  .settings = config->settings,
                                  .term = term,
                                  .conf = conf,
                                  .v2_store = buf_bytes(&v2_store)};
    staged.build.index = jump.index;
    staged.build.suffix = STAGED_SUFFIX;
    staged.build.without_index = true;
    staged.build.history = force_new_history(boot, jump.index);
    TRY(storage_build_begin(&staged.build, &staged.fed));
    err e = copy_store(boot, &staged, jump.to);
    if (e.code) {
        storage_build_free(staged.fed);
        return e;
    }
    const char *unused;
    return staged_store_make(&staged, BYTES_NONE, &boot->arena, &unused);
}

/* ── The jump ───────────────────────────────────────────────────────────────────────────────── */

static void record(struct boot *boot, const struct boot_config *config, uint64_t index,
                   uint64_t term, const struct raft_conf_state *conf)
{
    AUTO(buf_done) struct buf encoded = {0};
    CHECK(err_ok(raft_codec_conf_state_encode(conf, &encoded)));
    struct wal_log_batch *batch = wal_log_batch_new(0);
    batch->id = 1;
    batch->term = term;
    batch->must_sync = batch->has_state = batch->has_snapshot = batch->installs = true;
    batch->state = boot->start.hard_state;
    batch->state.term = term;
    batch->state.commit = index;
    batch->snapshot =
        (struct wal_snapshot){.index = index, .term = term, .conf_state = buf_bytes(&encoded)};
    wal_log_write_now(boot->log, batch, config->log_completions);
}

static err jump_alone(struct boot *boot, const struct boot_config *config, int64_t amount)
{
    struct force_jump jump;
    TRY(force_new_apply(boot, &jump.index));
    const struct raft_conf_state conf = conf_state_of_members(state_members(boot->store.state));
    if (!raft_id_set_has(&conf.voters, boot->member_id))
        return ERR_MEMBER_NOT_FOUND;
    jump.from = mvcc_store_revision(boot->store.mvcc);
    jump.to = force_jump_target(jump.from, amount);
    if (!jump.to)
        return ERR_LIMIT;
    uint64_t term = MAX(boot->start.hard_state.term, 1);
    TRY(stage(boot, config, jump, term, &conf));
    const char *note = arena_printf(&boot->arena, "%" PRIu64 " %" PRId64 " %" PRId64 "\n",
                                    jump.index, jump.from, jump.to);
    err e = marker_write(config->fs, boot->member_dir, NOTE_NAME, bytes_str(note));
    if (e.code)
        (void)storage_store_remove(config->fs, boot->store_parent, jump.index, STAGED_SUFFIX);
    else
        record(boot, config, jump.index, term, &conf);
    return e;
}

static const char *remedy_for(err e)
{
    if (err_is(e, ERR_DISK_FULL))
        return "free disk space for a second copy of the store";
    if (err_is(e, ERR_CORRUPT))
        return "force a member with intact files";
    if (err_is(e, ERR_LIMIT))
        return "the revision must stay below 2^63 - 2^40";
    return remedy_of(e);
}

err force_jump_run(struct boot *boot, const struct boot_config *config, int64_t amount,
                   const char **ret_reason)
{
    err e = jump_alone(boot, config, amount);
    boot_close_store(boot, config);
    boot_close_log(boot);
    if (err_is(e, ERR_MEMBER_NOT_FOUND))
        *ret_reason =
            "--force-new-cluster: this member was removed from its cluster; to keep its data, "
            "restore the file of etcdutl snapshot salvage";
    else if (e.code)
        *ret_reason = arena_printf(
            &boot->arena,
            "--force-new-cluster: cannot raise the revision in %s, and has changed nothing: %s; "
            "%s. With " FORCE_JUMP_FLAG
            "=0 the revision stays, and clients may see revisions twice",
            boot->store_parent, err_text(e), remedy_for(e));
    return e;
}

bool force_jump_recall(const struct boot *boot, const struct io_fs *fs, struct force_jump *ret_jump)
{
    char scratch[64] = "";
    uint64_t numbers[3];
    struct bytes text = bytes_of(scratch, 0);
    if (marker_read(fs, boot->member_dir, NOTE_NAME, scratch, sizeof(scratch), &text.len).code)
        return false;
    for (size_t i = 0; i < 3; i++) {
        if (!number_take(&text, 10, INT64_MAX, &numbers[i]) || !text.len)
            return false;
        text = bytes_skip(text, 1);
    }
    *ret_jump = (struct force_jump){numbers[0], (int64_t)numbers[1], (int64_t)numbers[2]};
    return true;
}

void force_jump_log(const struct boot *boot, const struct io_fs *fs)
{
    struct force_jump jump;
    if (boot->start.history.is_forced && boot->store_index == boot->log_recovery.last_index &&
        force_jump_recall(boot, fs, &jump) && jump.index == boot->store_index)
        CHRONICLE(CHRONICLE_MEMBERS, LOG_INFO, "raised the revision of the forced cluster",
                  LOG_INT("last-shared-revision", jump.from), LOG_INT("revision", jump.to));
}
