#include "io/splice.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

err io_splicer_init(struct io_splicer *self)
{
    if (pipe2(self->fds, O_NONBLOCK | O_CLOEXEC) != 0)
        return err_from_errno(errno);
    (void)fcntl(self->fds[1], F_SETPIPE_SZ,
                IO_SPLICE_BYTES); /* a smaller pipe moves less at a time */
    return OK;
}

void io_splicer_done(struct io_splicer *self)
{
    (void)close(self->fds[0]);
    (void)close(self->fds[1]);
}

static size_t move(int from, int to, size_t bytes)
{
    ssize_t moved = splice(from, NULL, to, NULL, bytes, SPLICE_F_NONBLOCK);
    return (size_t)MAX(moved, 0);
}

size_t io_splicer_move(struct io_splicer *self, int from, int to, struct buf *rest)
{
    size_t came = move(from, self->fds[1], IO_SPLICE_BYTES);
    size_t left = came ? came - move(self->fds[0], to, came) : 0;
    if (left) { /* they would reach the next connection */
        CHECK(err_ok(buf_reserve(rest, left)));
        CHECK(read(self->fds[0], rest->data + rest->len, left) == (ssize_t)left);
        rest->len += left;
    }
    return came;
}
