#include "doctor/v2_store.h"

#include "auth/v2_keys.h"
#include "base/crc.h"
#include "base/map.h"
#include "bolt/reader.h"
#include "datadir/staged_store.h"
#include "doctor/v2_users.h"
#include "mvcc/store_import.h"
#include "revlog/revision_key.h"
#include "state/members_v2.h"
#include "state/v2_account.h"
#include "state/v2_tree.h"
#include "wal/snap_file.h"

#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

/* With more, the move into the store (v2/move.h) may outlast the timeout of a request. */
#define QUICK_NODES_MAX 20000

#define TEXT(...) arena_printf(&host->arena, __VA_ARGS__)

/* A store without files. Only its small buckets can be read. */
struct scratch {
    struct epoch epoch;
    struct tail *tail;
    struct revlog *log;
    struct mvcc_store *store;
    struct state *state;
};

static err scratch_open(struct scratch *self)
{
    epoch_init(&self->epoch);
    self->tail = tail_new(&self->epoch, 0, NULL);
    self->log = revlog_new(&self->epoch, self->tail);
    self->store = mvcc_store_new(&(struct mvcc_store_config){&self->epoch, self->log, self->tail});
    TRY(mvcc_store_import_end(self->store));
    return state_new(&(struct state_config){self->store, &self->epoch}, &self->state);
}

static void scratch_done(struct scratch *self)
{
    if (self->state)
        state_free_keeping_store(self->state);
    mvcc_store_free(self->store);
    revlog_free(self->log);
    epoch_done(&self->epoch);
    tail_free(self->tail);
}

static err scratch_trim(void *scratch)
{
    struct scratch *self = scratch;
    tail_trim(self->tail, tail_last(self->tail));
    while (epoch_reclaim(&self->epoch, UINT_MAX))
        ;
    return OK;
}

static err scratch_fill(struct scratch *self, const struct import *import)
{
    struct raft_snapshot snapshot = {0};
    if (import->snap_path) {
        struct bytes file;
        TRY(io_map_path(import->build.fs, IO_CWD, import->snap_path, &file));
        err e = snap_file_decode(file, &snapshot);
        if (err_ok(e) && snapshot.data.len)
            e = v2_store_load_tree(snapshot.data, self->store);
        io_unmap(import->build.fs, (void *)(uintptr_t)file.data, file.len);
        TRY(e);
    }
    (void)state_publish(self->state);
    state_retire(self->state);
    const struct staged_store all = {.log = import->log,
                                     .v2_store_index = snapshot.index,
                                     .build.index = import->recovery->last_index};
    return staged_store_replay(&all, self->state, 1, scratch_trim, self);
}

/* With the history of events. */
static uint64_t stored_bytes(const struct mvcc_view *view)
{
    uint64_t bytes = 0;
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, MVCC_BUCKET_META, BYTES_NONE);
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at))
        bytes += mvcc_record_bytes(mvcc_bucket_cursor_key_bytes(&at) +
                                   mvcc_bucket_cursor_value(&at).len);
    return bytes;
}

/* A node that has moved counts twice until the next sweep. */
static void check_quota(struct host *host, const struct mvcc_view *view, const char *db_path)
{
    struct stat db;
    int64_t quota = config_quota_bytes(&host->config);
    uint64_t need = 2 * stored_bytes(view) + (stat(db_path, &db) == 0 ? (uint64_t)db.st_size : 0);
    if (quota > 0 && need >= (uint64_t)quota)
        host_say(host, FINDING_FAIL, "v2-store",
                 TEXT("v2 keys would count towards the quota of %" PRId64
                      " bytes; with them the move needs %" PRIu64,
                      quota, need),
                 "Raise --quota-backend-bytes on all members, or compact and defragment.");
}

static void check_size(struct host *host, const struct mvcc_view *view,
                       const struct membership *members)
{
    AUTO(buf_done) struct buf json = {.limit = V2_STORE_BYTES_MAX}, at = {0};
    size_t count = 0;
    for (struct v2_tree_node node; v2_tree_next(view, BYTES_NONE, &at, &node);)
        count++;
    if (membership_put_v2_store(members, view, &json).code)
        host_say(host, FINDING_FAIL, "v2-store",
                 TEXT("etcd's v2 store is above %zu MiB, so a member that falls behind could not "
                      "get it from this one",
                      V2_STORE_BYTES_MAX >> 20),
                 "Delete v2 keys first.");
    else if (count > QUICK_NODES_MAX)
        host_say(host, FINDING_WARN, "v2-store",
                 TEXT("after the last member has moved, v2 requests wait until %zu keys are in the "
                      "v3 store, and may time out",
                      count),
                 "Move the last member at a quiet time.");
}

/* The db is not checked, so only rising revisions make the walk end. */
static err find_reserved_keys(struct bytes db, struct map *live)
{
    struct bolt_file file;
    struct bolt_cursor at;
    AUTO(buf_done) struct buf previous = {.limit = REVISION_KEY_BYTES_MAX};
    TRY(bolt_file_open(&file, db, NULL));
    TRY(bolt_cursor_open(&at, &file, BYTES_LIT("key"), NULL));
    for (;;) {
        struct bytes revision, value;
        struct wire_kv kv;
        bool found;
        TRY(bolt_cursor_next(&at, &revision, &value, &found, NULL));
        if (!found)
            return OK;
        if (bytes_compare(buf_bytes(&previous), revision) >= 0)
            return ERR_CORRUPT;
        previous.len = 0;
        TRY(buf_append(&previous, revision));
        TRY(mvcc_kv_decode(value, &kv));
        if (!bytes_has_prefix(kv.key, V2_KEYS_BEGIN))
            continue;
        if (revision.len == REVISION_KEY_BYTES_MAX) /* a tombstone */
            map_remove(live, crc32c(0, kv.key));
        else
            map_put(live, crc32c(0, kv.key), live);
    }
}

/* To etcd they are ordinary v3 keys. After the move they are nodes and users, and win over those of
 * the v2 store, unless an export has marked them as stale. */
static void check_reserved_keys(struct host *host, const struct mvcc_view *view,
                                const struct import *import)
{
    AUTO(map_done) struct map live = {0};
    struct bytes db;
    if (v2_tree_has(view, V2_TREE_EXPORTED) ||
        io_map_path(import->build.fs, IO_CWD, import->path, &db).code)
        return;
    err e = find_reserved_keys(db, &live);
    io_unmap(import->build.fs, (void *)(uintptr_t)db.data, db.len);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        host_say(host, FINDING_UNKNOWN, "v2-store",
                 "etcd's db could not be searched for v3 keys below \\0v2/",
                 "Try again at a quieter time.");
    else if (live.count)
        host_say(host, v2_auth_enabled(view) ? FINDING_FAIL : FINDING_WARN, "v2-store",
                 "has v3 keys below \\0v2/, which would replace v2 keys and users",
                 "Delete them first: see docs/reference/mixed-clusters.md.");
}

uint64_t v2_store_check(struct host *host, const struct import *import)
{
    if (!import->has_v2_store)
        return 0;
    AUTO(scratch_done) struct scratch scratch = {0};
    err e = scratch_open(&scratch);
    if (err_ok(e))
        e = scratch_fill(&scratch, import);
    const struct mvcc_view *view = mvcc_store_view(scratch.store);
    if (err_is(e, ERR_LIMIT)) {
        host_say(
            host, FINDING_FAIL, "start",
            "would not start: the v2 store is too large, or has a key more than 255 levels deep",
            "Delete such keys, and wait for etcd's next snapshot.");
    } else if (e.code) { /* a running etcd may have removed a file */
        host_say(host, FINDING_UNKNOWN, "v2-store",
                 TEXT("etcd's v2 store cannot be read: %s", err_text(e)), "Try again.");
    } else if (v2_tree_has_nodes(view)) {
        check_quota(host, view, import->path);
        check_size(host, view, state_members(scratch.state));
        check_reserved_keys(host, view, import);
        v2_users_check(host, view);
        host_say(host, FINDING_WARN, "v2-backup", "has v2 keys, which a snapshot from etcd lacks",
                 "Before the first member moves, copy the directory of a stopped member: see "
                 "docs/deploying/migration.md.");
    }
    return tail_appended_bytes(scratch.tail);
}
