#include "datadir/restored.h"

#include "raft/codec.h"
#include "state/members_v2.h"
#include "state/snapshot_load.h"

#define CONF_STATE_BYTES_MAX 4096
#define TERM                 1

err restored_init(struct restored *self, const struct founding *founding, uint64_t bump_revision,
                  uint64_t seed, struct arena *arena)
{
    const struct membership *members = founding->members;
    struct raft_conf_state conf = {0};
    AUTO(buf_done) struct buf encoded = {.limit = CONF_STATE_BYTES_MAX};
    for (size_t i = 0; i < members->count; i++)
        if (!raft_id_set_add(&conf.voters, members->members[i].id))
            return ERR_LIMIT;
    TRY(raft_codec_conf_state_encode(&conf, &encoded));
    *self = (struct restored){.founding = founding,
                              .arena = arena,
                              .bump_revision = bump_revision,
                              .metadata = {.member_id = founding->member_id,
                                           .cluster_id = founding->cluster_id,
                                           .log_id = log_id_new(seed)},
                              .snapshot = {.index = members->count,
                                           .term = TERM,
                                           .conf_state = arena_copy(arena, buf_bytes(&encoded))}};
    return OK;
}

static err fill(const struct restored *self, struct storage_build *build,
                const struct bolt_file *file, struct bytes v2_store, struct bolt_fault *fault)
{
    struct mvcc_store *store = storage_build_store(build);
    TRY(storage_build_load(build, file, true, fault));
    TRY(snapshot_load_members(self->founding->members, store));
    if (self->bumped_revision)
        TRY(storage_build_bump(build, self->bumped_revision));
    if (v2_store.len) {
        TRY(storage_build_open_store(build));
        if (v2_store_load_tree(v2_store, store).code)
            return ERR_CORRUPT;
    }
    return storage_build_end(build, TERM, self->snapshot.conf_state);
}

err restored_make_store(struct restored *self, struct storage_build_config config,
                        const struct bolt_file *file, struct bolt_fault *fault)
{
    struct log_metadata *metadata = &self->metadata;
    struct storage_build *build;
    struct snapshot_facts facts;
    TRY(origin_of_file(file, self->bump_revision, &metadata->origin));
    TRY(snapshot_facts_read(file, &facts, fault));
    self->bumped_revision =
        self->bump_revision ? metadata->origin.revision : snapshot_pending_bump(file, &facts);
    config.index = self->snapshot.index;
    config.omits_bumps = self->bumped_revision != 0;
    config.owner = (struct segment_owner){metadata->cluster_id, metadata->member_id};
    config.mark = (struct store_mark){metadata->log_id, metadata->origin};
    TRY(storage_build_begin(&config, &build));
    err e = fill(self, build, file, facts.v2_store, fault);
    storage_build_free(build);
    return e;
}

/* The log begins behind the store's index: the members' entries alone would not lead to what the
 * store holds, and a member that joins later is to be given a snapshot, not them. */
struct wal_log_bootstrap restored_log(const struct restored *self)
{
    return (struct wal_log_bootstrap){.metadata = log_metadata_encode(&self->metadata, self->arena),
                                      .state = {.term = TERM,
                                                .vote = self->founding->members->members[0].id,
                                                .commit = self->snapshot.index},
                                      .snapshot = &self->snapshot};
}
