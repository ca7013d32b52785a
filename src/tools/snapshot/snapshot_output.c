#include "snapshot/snapshot_output.h"

#include "base/array.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/seed.h"
#include "io/replace.h"
#include "offline/files.h"
#include "snapshot/snapshot_digest.h"
#include "tool/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MODE  0600
#define READ_BYTES ((size_t)1 << 20)

/* ── Making ─────────────────────────────────────────────────────────────────────────────────── */

static const char *volatile named_scratch; /* for the signals */

static void on_end(int number)
{
    if (named_scratch)
        (void)unlink(named_scratch);
    if (getpid() == 1) /* in a container: the kernel would drop the signal */
        _exit(128 + number);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static err open_named(struct snapshot_output *self)
{
    static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
    TRY(io_open(&io_fs_real, IO_CWD, self->scratch, IO_READ | IO_WRITE | IO_CREATE | IO_EXCLUSIVE,
                FILE_MODE, &self->file.file));
    self->has_name = true;
    named_scratch = self->scratch;
    for (size_t i = 0; i < COUNT(ends); i++)
        if (signal(ends[i], on_end) == SIG_IGN) /* nohup */
            (void)signal(ends[i], SIG_IGN);
    return OK;
}

/* How a file without a name is reached. */
static const char *link_of(int file, char text[static 32])
{
    (void)snprintf(text, 32, "/proc/self/fd/%d", file);
    return text;
}

static bool give_name(int file, const char *name)
{
    char text[32];
    return linkat(AT_FDCWD, link_of(file, text), AT_FDCWD, name, AT_SYMLINK_FOLLOW) == 0;
}

static int new_unnamed(const struct snapshot_output *self)
{
    return open(self->folder, O_TMPFILE | O_RDWR | O_CLOEXEC, FILE_MODE);
}

/* Tried on a first one, as a file can be given a name only once: where it cannot (without /proc,
 * for one), that must not come out when all is written. */
static bool open_unnamed(struct snapshot_output *self)
{
    int file = new_unnamed(self);
    if (file < 0)
        return false;
    bool works = give_name(file, self->scratch) && unlink(self->scratch) == 0;
    (void)close(file);
    self->file.file = works ? new_unnamed(self) : -1;
    return self->file.file >= 0;
}

err snapshot_output_open(struct snapshot_output *self, const char *path, struct arena *arena)
{
    struct stat there;
    *self = (struct snapshot_output){
        .arena = arena, .path = path, .file = {.file = -1, .forget = true}};
    if (stat(path, &there) == 0 && !S_ISREG(there.st_mode))
        return ERR_USAGE;
    self->folder = dirname(arena_copy_str(arena, bytes_str(path)));
    bool made;
    if (stat(self->folder, &there) != 0 && errno == ENOENT)
        TRY(offline_make_dirs(self->folder, arena, &made));
    self->scratch = arena_printf(arena, "%s/.etcd-snapshot.%016llx.part", self->folder,
                                 (unsigned long long)seed_new());
    return open_unnamed(self) ? OK : open_named(self);
}

/* ── Checking ───────────────────────────────────────────────────────────────────────────────── */

static err digest_of(struct snapshot_output *self, uint64_t bytes, struct snapshot_digest *digest)
{
    uint8_t *piece = malloc(READ_BYTES);
    CHECK(piece);
    err e = OK;
    for (uint64_t at = 0; err_ok(e) && at < bytes;) {
        /* The digest comes as a piece of its own. */
        uint64_t end = at < bytes - SNAPSHOT_DIGEST_BYTES ? bytes - SNAPSHOT_DIGEST_BYTES : bytes;
        size_t len = end - at < READ_BYTES ? (size_t)(end - at) : READ_BYTES, got = 0;
        e = io_read(&io_fs_real, self->file.file, piece, len, at, &got);
        if (err_ok(e) && got != len)
            e = ERR_IO;
        if (err_ok(e)) {
            snapshot_digest_take(digest, bytes_of(piece, len));
            self->read_crc = crc32c(self->read_crc, bytes_of(piece, len));
        }
        (void)io_range(&io_fs_real, self->file.file, IO_RANGE_DROP, at, len);
        at += len;
        progress_set(at, bytes);
    }
    free(piece);
    return e;
}

err snapshot_output_check(struct snapshot_output *self, uint64_t bytes, struct arena *arena,
                          int64_t *ret_revision)
{
    struct snapshot_digest digest;
    struct snapshot_file file;
    const char *unused;
    char text[32];
    if (bytes <= SNAPSHOT_DIGEST_BYTES)
        return ERR_CORRUPT;
    TRY(io_sync(&io_fs_real, self->file.file));
    /* What the page cache holds is what was written, not what arrived. */
    (void)io_range(&io_fs_real, self->file.file, IO_RANGE_DROP, 0, bytes);
    err e = snapshot_digest_init(&digest) ? digest_of(self, bytes, &digest) : ERR_IO;
    if (err_ok(e) && !(snapshot_digest_is_there(&digest) && snapshot_digest_is_right(&digest)))
        e = ERR_MISMATCH;
    snapshot_digest_done(&digest);
    TRY(e);
    TRY(snapshot_file_glance(&file, self->has_name ? self->scratch : link_of(self->file.file, text),
                             arena, &unused));
    e = snapshot_file_revision(&file, ret_revision);
    snapshot_file_close(&file);
    return e;
}

/* ── Naming ─────────────────────────────────────────────────────────────────────────────────── */

/* Whether nobody else has the file open: a lease for writing is given under no other condition. */
static bool is_ours_alone(int file)
{
    return fcntl(file, F_SETLEASE, F_WRLCK) == 0 && fcntl(file, F_SETLEASE, F_UNLCK) == 0;
}

static void close_old(void *ctx)
{
    int *old = ctx;
    io_close(&io_fs_real, *old);
    *old = -1;
}

/* A link does not replace a file, a rename does. */
static err name_it(struct snapshot_output *self, int *old)
{
    if (!self->has_name && !give_name(self->file.file, self->scratch))
        return err_from_errno(errno);
    io_close(&io_fs_real, self->file.file); /* some shares rename no open file */
    self->file.file = -1;
    self->has_name = false;
    named_scratch = NULL; /* from here on it may be the only version */
    struct io_replacement replacement = {&io_fs_real,   IO_CWD,
                                         self->scratch, self->path,
                                         .old = *old,   .let_go = *old < 0 ? NULL : close_old,
                                         .ctx = old};
    err e = io_replace(&replacement);
    if (replacement.is_draft_kept)
        (void)fprintf(stderr, "The snapshot is kept as %s\n", self->scratch);
    TRY(e);
    return offline_sync_name(self->path, self->arena);
}

err snapshot_output_publish(struct snapshot_output *self)
{
    int old = -1;
    (void)io_open(&io_fs_real, IO_CWD, self->path, IO_READ | IO_WRITE, 0, &old);
    err e = name_it(self, &old);
    if (old >= 0 && err_ok(e) && is_ours_alone(old))
        io_bulk_give_back(&io_fs_real, old);
    else if (old >= 0)
        close_old(&old);
    return e;
}

void snapshot_output_done(struct snapshot_output *self)
{
    if (self->has_name)
        (void)unlink(self->scratch);
    named_scratch = NULL;
    if (self->file.file >= 0)
        io_close(&io_fs_real, self->file.file);
}
