#include "offline/store_dump.h"

#include "io/replace.h"
#include "mvcc/store.h"
#include "offline/files.h"
#include "state/snapshot.h"

#define SLICE_CHANGES 100000
#define WRITE_BYTES   ((size_t)1 << 20)

static err write_pages(struct snapshot_source *source, const struct mvcc_view *view,
                       bool with_digest, int file)
{
    AUTO(buf_done) struct buf out = {0};
    uint64_t offset = 0;
    bool done = false;
    while (!done) {
        unsigned budget = SLICE_CHANGES;
        TRY(snapshot_source_measure(source, view, 0, &budget, &done));
    }
    for (done = false; !done;) {
        unsigned budget = SLICE_CHANGES;
        TRY(snapshot_source_read(source, view, 0, &budget, WRITE_BYTES, &out, &done));
        TRY(io_write_bytes(offline_fs(), file, buf_bytes(&out), offset));
        offset += out.len;
        buf_clear(&out);
    }
    if (!with_digest)
        return OK;
    uint8_t digest[SNAPSHOT_DIGEST_BYTES];
    snapshot_source_digest(source, digest);
    return io_write_bytes(offline_fs(), file, bytes_of(digest, sizeof(digest)), offset);
}

err store_dump_write(const struct store_dump *self, int dir, const char *name, struct arena *arena)
{
    struct mvcc_store *store = state_store(self->state);
    const struct snapshot_moment moment = {.view = mvcc_store_view(store),
                                           .members = state_members(self->state),
                                           .index = self->index,
                                           .term = self->term,
                                           .is_backup = self->is_backup};
    struct snapshot_source *source;
    const char *unfinished = arena_printf(arena, "%s.tmp", name);
    int file;
    TRY(snapshot_source_new(&moment, mvcc_store_pins(store), 0, &source));
    err e = io_open(offline_fs(), dir, unfinished, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file);
    if (err_ok(e)) {
        e = write_pages(source, moment.view, self->is_backup, file);
        if (err_ok(e))
            e = io_sync(offline_fs(), file);
        io_close(offline_fs(), file);
    }
    if (err_ok(e))
        e = io_replace(&(struct io_replacement){offline_fs(), dir, unfinished, name});
    else
        (void)io_unlink(offline_fs(), dir, unfinished);
    snapshot_source_free(source);
    return e;
}
