#include "archive/base.h"

#include "archive/read.h"
#include "base/check.h"
#include "io/bulk.h"
#include "state/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void archive_base_init(struct archive_base *self)
{
    *self = (struct archive_base){.file = -1};
}

void archive_base_done(struct archive_base *self)
{
    if (self->mapped.data)
        io_unmap(&io_fs_real, (void *)(uintptr_t)self->mapped.data, self->mapped.len);
    if (self->file >= 0)
        io_bulk_give_back(&io_fs_real, self->file);
    archive_base_init(self);
}

err archive_base_take(struct archive_base *self, struct bytes store)
{
    TRY(bolt_file_open(&self->store, store, NULL));
    return bolt_file_check(&self->store, NULL);
}

struct download {
    struct archive_base *base;
    struct archive *archive;
    const char *folder;
    struct io_bulk bulk;
    uint64_t bytes;
};

static err download_fail(struct download *self, err e)
{
    /* The caller takes these to mean that the base is at fault. */
    if (err_is(e, ERR_NOT_FOUND) || err_is(e, ERR_CORRUPT))
        return archive_fail(self->archive, ERR_IO, "there is no folder %s", self->folder);
    return archive_fail(self->archive, e, "cannot write a temporary file in %s: %s", self->folder,
                        err_text(e));
}

static err download_content(void *ctx, const struct archive_name *name, struct bytes piece)
{
    struct download *self = ctx;
    err e = piece.len ? io_bulk_write(&io_fs_real, &self->bulk, piece, self->bytes) : OK;
    self->bytes += piece.len;
    return e.code ? download_fail(self, e) : OK;
}

static err download_end(void *ctx, const struct archive_name *name, const struct archive_head *head)
{
    struct download *self = ctx;
    void *address;
    if (self->bytes <= SNAPSHOT_DIGEST_BYTES)
        return archive_blame(self->archive, ERR_CORRUPT, name, "holds no snapshot");
    err e = io_map(&io_fs_real, self->bulk.file, IO_MAP_READ, 0, self->bytes, &address);
    if (e.code)
        return download_fail(self, e);
    self->base->mapped = bytes_of(address, self->bytes);
    self->base->head = *head;
    return OK;
}

static err download_run(struct download *self, const struct archive_name *name)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/.etcd-backup-base-XXXXXX", self->folder);
    self->base->file = self->bulk.file = mkostemp(path, O_CLOEXEC);
    if (self->bulk.file < 0)
        return download_fail(self, err_from_errno(errno));
    (void)unlink(path);
    const struct archive_visitor visitor = {
        .content = download_content, .end = download_end, .ctx = self};
    return archive_read(self->archive, name, 1, &visitor);
}

err archive_base_fetch(struct archive_base *self, struct archive *archive,
                       const struct archive_name *name, const char *folder)
{
    CHECK(name->kind == ARCHIVE_BASE && self->file < 0);
    self->name = *name;
    TRY(download_run(&(struct download){self, archive, folder}, name));
    uint8_t digest[SNAPSHOT_DIGEST_BYTES];
    struct bytes store = bytes_of(self->mapped.data, self->mapped.len - sizeof(digest));
    CHECK(EVP_Digest(store.data, store.len, digest, NULL, EVP_sha256(), NULL));
    if (memcmp(digest, bytes_end(store), sizeof(digest)) != 0 ||
        archive_base_take(self, store).code)
        return archive_blame(archive, ERR_CORRUPT, name, ARCHIVE_DAMAGED_BASE);
    return OK;
}
