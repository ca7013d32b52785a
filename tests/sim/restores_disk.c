#include "restores_disk.h"

#include "base/check.h"
#include "datadir/restored.h"
#include "member_internal.h"
#include "raft/codec.h"
#include "state/snapshot.h"
#include "wal/snap_file.h"

#include <inttypes.h>

#define MEMBER "/data/member"
#define STORES MEMBER "/store"
#define SNAP   MEMBER "/snap"
#define LOG    MEMBER "/wal"

#define MUST_WORK(call) CHECK(err_ok(call))

/* Index and term are those that etcd's tool writes into the db. Our tools do not look at them. */
bool restores_save(struct node *member, struct buf *ret_file)
{
    const struct replica_view *view = member_view_enter(member);
    const struct snapshot_moment moment = {view->mvcc, view->members, view->members->count, 1};
    /* Before 3.6 the members come from the v2 store, which write_etcd_files leaves out. */
    bool has_version = view->version.minor >= 6;
    if (has_version) {
        struct snapshot_source *source;
        MUST_WORK(snapshot_source_new(&moment, member_pins(member), 0, &source));
        for (bool done = false; !done;)
            MUST_WORK(snapshot_source_measure(source, view->mvcc, 0, &(unsigned){1000}, &done));
        for (bool done = false; !done;)
            MUST_WORK(snapshot_source_read(source, view->mvcc, 0, &(unsigned){1000}, SIZE_MAX,
                                           ret_file, &done));
        snapshot_source_free(source);
    }
    member_view_leave(member);
    return has_version;
}

static void fatal(void *ctx, const char *what, const char *file, err e)
{
    const struct node *member = ctx;
    sim_fail(member->sim, "the restore of m%u fails: %s %s: %s", member->at, what, file,
             err_text(e));
}

static void sync_dir(const struct io_fs *fs, const char *path)
{
    int dir;
    MUST_WORK(io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir));
    MUST_WORK(io_sync_dir(fs, dir));
    io_close(fs, dir);
}

static void make_dirs(const struct io_fs *fs)
{
    static const char *const paths[] = {"/", "/data", MEMBER, STORES, SNAP};
    for (size_t i = 1; i < sizeof(paths) / sizeof(paths[0]); i++)
        (void)io_mkdir(fs, IO_CWD, paths[i], 0700);
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        sync_dir(fs, paths[i]);
}

static void write_file(const struct io_fs *fs, const char *path, struct bytes bytes)
{
    int file;
    MUST_WORK(io_open(fs, IO_CWD, path, IO_WRITE | IO_CREATE, 0600, &file));
    MUST_WORK(io_write_bytes(fs, file, bytes, 0));
    MUST_WORK(io_sync(fs, file));
    io_close(fs, file);
}

static void write_etcd_files(const struct io_fs *fs, const struct restored *restored,
                             struct bytes file)
{
    AUTO(buf_done) struct buf snap = {0};
    struct raft_snapshot snapshot = {.index = restored->snapshot.index, .term = 1};
    MUST_WORK(raft_codec_conf_state_decode(restored->snapshot.conf_state, &snapshot.conf_state));
    MUST_WORK(snap_file_encode(&snapshot, &snap));
    write_file(fs,
               arena_printf(restored->arena, SNAP "/%016x-%016" PRIx64 ".snap", 1, snapshot.index),
               buf_bytes(&snap));
    write_file(fs, SNAP "/db", file);
    sync_dir(fs, SNAP);
}

static void write_store(struct node *member, struct restored *restored, struct bytes bytes,
                        bool is_marked)
{
    const struct io_fs *fs = disk_fs(member->disk);
    const struct storage_build_config config = {.fs = fs,
                                                .parent = STORES,
                                                .seed = prng_next(&member->sim->prng),
                                                .fatal = fatal,
                                                .fatal_ctx = member};
    struct bolt_file file;
    MUST_WORK(bolt_file_open(&file, bytes, NULL));
    MUST_WORK(restored_make_store(restored, config, &file, NULL));
    if (is_marked)
        return;
    const char *dir =
        arena_printf(restored->arena, STORES "/%016" PRIx64, restored->snapshot.index);
    MUST_WORK(io_unlink(fs, IO_CWD, arena_printf(restored->arena, "%s/origin", dir)));
    sync_dir(fs, dir);
}

static void write_log(struct node *member, struct restored *restored, enum restore_tool tool)
{
    if (tool != RESTORE_OURS) {
        restored->metadata.log_id = 0;
        restored->metadata.origin = ORIGIN_UNKNOWN;
    }
    struct wal_log_bootstrap bootstrap = restored_log(restored);
    if (tool == RESTORE_ETCD) {
        struct raft_entry *entries;
        MUST_WORK(founding_entries(restored->founding->members, restored->arena, &entries));
        bootstrap.entries = entries;
        bootstrap.entry_count = restored->founding->members->count;
    }
    const struct wal_log_config config = {
        .fs = disk_fs(member->disk), .dir = LOG, .segment_bytes = member->flags.log_segment_bytes};
    MUST_WORK(wal_log_create(&config, &bootstrap));
}

void restores_write(struct node *member, enum restore_tool tool, struct bytes file, bool keeps_log)
{
    AUTO(arena_done) struct arena arena;
    char cluster[JOIN_TEXT_MAX];
    struct founding founding = {.member_id = member->id};
    struct restored restored;
    uint64_t ids[SIM_FOUNDERS_MAX];
    arena_init(&arena, 4096);
    member_initial_cluster(member, cluster);
    MUST_WORK(
        membership_parse_initial(bytes_str(cluster), BYTES_LIT("etcd-cluster"), &founding.members));
    for (size_t i = 0; i < founding.members->count; i++)
        ids[i] = founding.members->members[i].id;
    founding.cluster_id = cluster_id_of(ids, founding.members->count);
    MUST_WORK(restored_init(&restored, &founding, 0, prng_next(&member->sim->prng), &arena));

    member->end_in_calls = 0;
    if (keeps_log) {
        MUST_WORK(storage_store_remove_others(disk_fs(member->disk), STORES, UINT64_MAX));
    } else {
        disk_free(member->disk);
        member_disk_new(member);
    }
    make_dirs(disk_fs(member->disk));
    if (tool == RESTORE_ETCD)
        write_etcd_files(disk_fs(member->disk), &restored, file);
    else
        write_store(member, &restored, file, tool == RESTORE_OURS);
    if (!keeps_log)
        write_log(member, &restored, tool);
    membership_free(founding.members);
}
