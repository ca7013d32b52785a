#include "offline/identity.h"

#include "datadir/log_metadata.h"
#include "datadir/log_replay.h"
#include "io/dir.h"
#include "io/read_only.h"
#include "storage/origin_mark.h"
#include "storage/storage.h"

static uint64_t read_history_id(const struct io_fs *fs, const char *member_dir, uint64_t log_id,
                                struct arena *arena)
{
    const char *parent = arena_printf(arena, "%s/store", member_dir);
    char name[STORAGE_STORE_NAME_BYTES];
    struct history history;
    uint64_t index;
    if (storage_store_find(fs, parent, UINT64_MAX, &index).code)
        return 0;
    const char *dir = arena_printf(arena, "%s/%s", parent, storage_store_name(index, "", name));
    return store_history_read(fs, dir, log_id, &history).code ? 0 : history.id;
}

err identity_read(const char *data_dir, const char *wal_dir, struct arena *arena,
                  struct identity *ret_identity)
{
    const struct io_fs fs = io_fs_read_only();
    const char *member_dir = arena_printf(arena, "%s/member", data_dir);
    if (err_is(io_dir_find(&fs, member_dir), ERR_NOT_FOUND))
        member_dir = data_dir;
    const struct wal_log_config config = {
        .fs = &fs, .dir = *wal_dir ? wal_dir : arena_printf(arena, "%s/wal", member_dir)};
    struct wal_log *log;
    struct wal_log_recovery found;
    struct log_metadata metadata;
    struct raft_conf_state conf;
    TRY(wal_log_open(&config, &log, &found, &(struct wal_fault){0}));
    err e = log_metadata_decode(found.metadata, &metadata);
    if (err_ok(e))
        e = log_replay_conf(log, found.snapshot.index, found.snapshot.conf_state, &conf);
    wal_log_free(log);
    TRY(e);
    *ret_identity = (struct identity){
        .cluster_id = metadata.cluster_id,
        .member_id = metadata.member_id,
        .history_id = read_history_id(&fs, member_dir, metadata.log_id, arena),
        .commit_index = found.state.commit,
        .last_term = found.last_term,
        .last_index = found.last_index,
        .voters = raft_id_set_has(&conf.voters, metadata.member_id) ? conf.voters.count : 0};
    return OK;
}
