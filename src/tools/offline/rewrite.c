#include "offline/rewrite.h"

#include "base/clock.h"
#include "base/err_system.h"
#include "bolt/writer.h"
#include "io/replace.h"
#include "offline/files.h"
#include "offline/kept_changes.h"
#include "offline/snapshot_file.h"
#include "storage/storage.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LOCK_POLL_MS 50
#define DRAFT_NAME   "db.tmp.rewrite"
#define WRITE_BYTES  ((size_t)1 << 20)

/* ── Whose it is ────────────────────────────────────────────────────────────────────────────── */

err data_dir_kind(const char *data_dir, struct arena *arena, enum data_dir_kind *ret_kind,
                  const char **ret_reason)
{
    uint64_t index;
    int file;
    err e = storage_store_find(&io_fs_real, arena_printf(arena, "%s/member/store", data_dir),
                               UINT64_MAX, &index);
    if (err_ok(e)) {
        *ret_kind = DATA_DIR_OURS;
        return OK;
    }
    if (!err_may_pass(e))
        e = io_open(&io_fs_real, IO_CWD, arena_printf(arena, "%s/member/snap/db", data_dir),
                    IO_READ, 0, &file);
    if (err_ok(e)) {
        io_close(&io_fs_real, file);
        *ret_kind = DATA_DIR_OF_ETCD;
        return OK;
    }
    if (err_may_pass(e)) {
        *ret_reason = arena_printf(arena, "cannot read %s: %s", data_dir, err_text(e));
        return e;
    }
    *ret_reason = arena_printf(arena, "%s is no data directory of a member", data_dir);
    return ERR_NOT_FOUND;
}

/* ── A copy ─────────────────────────────────────────────────────────────────────────────────── */

struct rewriting {
    const struct kept_changes *changes;
    struct snapshot_file from;
    int lock; /* of `from`; -1 once both are closed */
    bool is_draft_kept;
    struct bolt_writer writer;
    int file; /* -1: the first pass */
    uint64_t offset;
    struct buf out;
};

static err pages_write(struct rewriting *self, size_t enough)
{
    if (self->file < 0 || self->out.len < enough)
        return OK;
    TRY(io_write_bytes(&io_fs_real, self->file, buf_bytes(&self->out), self->offset));
    self->offset += self->out.len;
    buf_clear(&self->out);
    return OK;
}

static err put(void *ctx, struct bytes key, struct bytes value)
{
    struct rewriting *self = ctx;
    TRY(bolt_writer_put(&self->writer, key, value));
    return pages_write(self, WRITE_BYTES);
}

static err copy_entries(struct rewriting *self, struct bytes root)
{
    struct bolt_cursor at;
    TRY(bolt_cursor_open_value(&at, &self->from.bolt, root, NULL));
    while (true) {
        struct bytes key, value;
        bool found;
        TRY(bolt_cursor_next(&at, &key, &value, &found, NULL));
        if (!found)
            return OK;
        TRY(put(self, key, value));
    }
}

static err copy_buckets(struct rewriting *self, struct bolt_extent *ret_extent)
{
    struct bolt_cursor buckets;
    struct bytes name, root;
    TRY(bolt_cursor_open_buckets(&buckets, &self->from.bolt, NULL));
    while (true) {
        bool found;
        TRY(bolt_cursor_next(&buckets, &name, &root, &found, NULL));
        if (!found)
            break;
        TRY(bolt_writer_bucket_begin(&self->writer, name));
        TRY(self->changes && bytes_equal(name, BYTES_LIT("key"))
                ? kept_changes_visit(self->changes, put, self)
                : copy_entries(self, root));
        TRY(bolt_writer_bucket_end(&self->writer));
    }
    TRY(bolt_writer_end(&self->writer, ret_extent));
    return pages_write(self, 1);
}

static err copy_passes(struct rewriting *self, int file)
{
    struct bolt_extent extent, again;
    self->file = -1;
    bolt_writer_init(&self->writer, NULL);
    TRY(copy_buckets(self, &extent));
    bolt_writer_done(&self->writer);
    self->file = file;
    bolt_writer_init(&self->writer, &self->out);
    TRY(bolt_writer_begin(&self->writer, &extent));
    return copy_buckets(self, &again);
}

/* ── The file ───────────────────────────────────────────────────────────────────────────────── */

/* Whoever held the file may have put another in its place meanwhile. */
static bool is_still(const char *path, int file)
{
    struct stat held, named;
    return fstat(file, &held) == 0 && stat(path, &named) == 0 && held.st_ino == named.st_ino &&
           held.st_dev == named.st_dev;
}

/* As etcd holds its db while it runs. */
static err lock_db(const char *path, uint64_t timeout_ms, int *ret_file)
{
    uint64_t until_ms = clock_mono_ms() + timeout_ms;
    while (true) {
        int file = open(path, O_RDWR | O_CLOEXEC);
        if (file < 0)
            return err_from_errno(errno);
        if (flock(file, LOCK_EX | LOCK_NB) == 0 && is_still(path, file)) {
            *ret_file = file;
            return OK;
        }
        (void)close(file);
        const struct timespec poll = {.tv_nsec = LOCK_POLL_MS * 1000000L};
        if (clock_mono_ms() >= until_ms)
            return ERR_LOCKED;
        (void)nanosleep(&poll, NULL);
    }
}

static void close_old(void *ctx)
{
    struct rewriting *self = ctx;
    if (self->lock < 0)
        return;
    snapshot_file_close(&self->from);
    (void)close(self->lock);
    self->lock = -1;
}

static err write_draft(struct rewriting *self, int dir)
{
    int file;
    const struct io_fs *fs = offline_fs();
    TRY(io_open(fs, dir, DRAFT_NAME, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = copy_passes(self, file);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    if (e.code)
        (void)io_unlink(fs, dir, DRAFT_NAME);
    return e;
}

static err write_beside(struct rewriting *self, const char *snap_dir)
{
    int dir;
    const struct io_fs *fs = offline_fs();
    TRY(io_open(fs, IO_CWD, snap_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    struct io_replacement replacement = {
        fs, dir, DRAFT_NAME, "db", .old = self->lock, .let_go = close_old, .ctx = self};
    err e = write_draft(self, dir);
    if (err_ok(e))
        e = io_replace(&replacement);
    self->is_draft_kept = replacement.is_draft_kept;
    if (err_ok(e))
        e = io_sync_dir(fs, dir);
    io_close(fs, dir);
    return e;
}

/* Locks the file and checks it. After success the caller calls close_old. */
static err open_old(struct rewriting *self, const char *path, uint64_t timeout_ms,
                    struct arena *arena, const char **ret_reason)
{
    err e = lock_db(path, timeout_ms, &self->lock);
    if (e.code) {
        *ret_reason = err_is(e, ERR_LOCKED)
                          ? arena_printf(arena, "%s is held by a running server", path)
                          : arena_printf(arena, "open %s: %s", path, err_text(e));
        return e;
    }
    e = snapshot_file_open(&self->from, path, arena, ret_reason);
    if (e.code)
        (void)close(self->lock);
    return e;
}

err rewrite_run(const struct rewrite_options *options, struct arena *arena, uint64_t *ret_before,
                uint64_t *ret_after, const char **ret_reason)
{
    const char *path = arena_printf(arena, "%s/member/snap/db", options->data_dir);
    struct rewriting self = {.changes = options->changes};
    TRY(open_old(&self, path, options->lock_timeout_ms, arena, ret_reason));
    *ret_before = self.from.bytes;
    err e = write_beside(&self, arena_printf(arena, "%s/member/snap", options->data_dir));
    if (e.code)
        *ret_reason = arena_printf(arena, "cannot write %s anew: %s%s", path, err_text(e),
                                   self.is_draft_kept ? "; it is gone, so give " DRAFT_NAME
                                                        " beside it that name before etcd starts"
                                                      : "");
    *ret_after = self.offset;
    bolt_writer_done(&self.writer);
    buf_done(&self.out);
    close_old(&self);
    return e;
}

/* ── The storage version ────────────────────────────────────────────────────────────────────── */

static err commit_version(const struct rewriting *self, const char *version)
{
    AUTO(bolt_commit_done) struct bolt_commit commit;
    TRY(bolt_commit_put(&commit, &self->from.bolt, BYTES_LIT("meta"), BYTES_LIT("storageVersion"),
                        bytes_str(version)));
    TRY(io_write_bytes(&io_fs_real, self->lock, buf_bytes(&commit.pages), commit.pages_offset));
    TRY(io_sync(&io_fs_real, self->lock));
    TRY(io_write_bytes(&io_fs_real, self->lock, buf_bytes(&commit.meta), commit.meta_offset));
    return io_sync(&io_fs_real, self->lock);
}

err rewrite_version(const struct rewrite_options *options, const char *version, struct arena *arena,
                    const char **ret_reason)
{
    const char *path = arena_printf(arena, "%s/member/snap/db", options->data_dir);
    struct rewriting self = {0};
    TRY(open_old(&self, path, options->lock_timeout_ms, arena, ret_reason));
    err e = commit_version(&self, version);
    if (e.code)
        *ret_reason = arena_printf(arena, "cannot change %s: %s", path,
                                   err_is(e, ERR_NOT_FOUND) ? "no bucket meta: not a store of etcd"
                                                            : err_text(e));
    close_old(&self);
    return e;
}
