/* The history reaches the disk after a failed write, although it does not change again. */
#include "../../lib/base/t.h"

#include "base/clock.h"
#include "server/history_writer.h"
#include "storage/origin_mark.h"

#include <stdlib.h>
#include <unistd.h>

#define PATIENCE_MS 25000

static char store_dir[] = "/tmp/coracle-history-XXXXXX";
static const struct history history = {.id = 77, .id_index = 3, .index = 5, .term = 2};
static const struct member_ids ahead = {2, {0x1f, UINT64_MAX}};
static atomic_uint renames;

/* These stand in for the replica and the start, which the test does not link. */

const struct replica_view *replica_view_get(const struct replica *self)
{
    static const struct replica_view view = {.history_id = 77, .history_version = 1};
    return &view;
}

const struct history *replica_history(const struct replica *self)
{
    return &history;
}

const struct member_ids *replica_peers_ahead(const struct replica *self)
{
    return &ahead;
}

const char *boot_store_dir(struct boot *self, uint64_t index)
{
    return store_dir;
}

static err rename_failing_once(void *ctx, int from_dir, const char *from, int to_dir,
                               const char *to)
{
    return renames++ ? io_rename(&io_fs_real, from_dir, from, to_dir, to) : ERR_DISK_FULL;
}

static void a_failed_write_is_repeated(void **state)
{
    static struct boot boot = {.log_id = 9};
    struct io_fs fs = io_fs_real;
    fs.rename = rename_failing_once;
    struct boot_config config = {.fs = &fs};
    struct io_loop *loop;
    struct history_writer writer;
    assert_non_null(mkdtemp(store_dir));
    assert_ok(io_loop_new(&loop));
    assert_ok(io_workers_new(1, &config.workers));
    history_writer_start(&writer, &boot, &config, loop);
    uint64_t until_ms = clock_mono_ms() + PATIENCE_MS;
    while (renames < 2 && clock_mono_ms() < until_ms) {
        history_writer_view_changed(&writer, NULL);
        io_loop_run_for(loop, 20);
    }
    history_writer_stop(&writer);
    io_workers_free(config.workers);
    io_loop_run_tasks(loop);
    io_loop_free(loop);

    struct history stored = {0};
    assert_ok(store_history_read(&fs, store_dir, boot.log_id, &stored));
    assert_int_equal(stored.id, history.id);
    struct member_ids peers = {0};
    assert_ok(store_peers_ahead_read(&fs, store_dir, boot.log_id, &peers));
    assert_true(member_ids_equal(&peers, &ahead));
    assert_ok(store_peers_ahead_write(&fs, store_dir, boot.log_id, &(struct member_ids){0}));
    assert_ok(store_history_remove(&fs, store_dir));
    assert_int_equal(rmdir(store_dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_write_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
