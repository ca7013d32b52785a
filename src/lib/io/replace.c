#include "io/replace.h"

#include "io/disk.h"

#include <errno.h>

/* Of statfs(2). */
#define TYPE_CIFS UINT32_C(0xff534d42)
#define TYPE_SMB2 UINT32_C(0xfe534d42)

static bool is_on_smb(int file)
{
    struct io_disk disk;
    return err_ok(io_disk_of_file(file, &disk)) &&
           (disk.type == TYPE_CIFS || disk.type == TYPE_SMB2);
}

/* As the folders that Windows shares with a virtual machine answer. */
static bool may_be_in_use(err e)
{
    return err_is(e, ERR_ACCESS) || err_is(e, ERR_EXISTS) || err_is(e, err_from_errno(EBUSY)) ||
           err_is(e, err_from_errno(ETXTBSY));
}

static err rename_draft(const struct io_replacement *self)
{
    return io_rename(self->fs, self->dir, self->draft, self->dir, self->name);
}

err io_replace(struct io_replacement *self)
{
    bool holds_old = self->let_go && !is_on_smb(self->old);
    if (self->let_go && !holds_old)
        self->let_go(self->ctx);
    err e = rename_draft(self);
    if (holds_old && may_be_in_use(e)) {
        self->let_go(self->ctx);
        e = rename_draft(self);
    }
    if (err_ok(e))
        return OK;
    int old; /* a stat could answer from the cache */
    self->is_draft_kept = io_open(self->fs, self->dir, self->name, IO_READ, 0, &old).code;
    if (self->is_draft_kept)
        return e;
    io_close(self->fs, old);
    (void)io_unlink(self->fs, self->dir, self->draft);
    return e;
}
