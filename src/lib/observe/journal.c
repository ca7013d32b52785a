#include "observe/journal.h"

#include "base/array.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#define SEND_TIMEOUT_US 100000
/* In both formats the level lies within so many bytes, and no text of a user does. */
#define LEVEL_WITHIN_BYTES 38

/* Named with each datagram, because a connected socket would not outlast a restart of journald. */
static struct sockaddr_un address = {AF_UNIX, "/run/systemd/journal/socket"};

err journal_open(struct journal *self)
{
    const struct timeval timeout = {.tv_usec = SEND_TIMEOUT_US};
    if (access(address.sun_path, W_OK) != 0)
        return err_from_errno(errno);
    self->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (self->fd < 0)
        return ERR_IO;
    (void)setsockopt(self->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    return OK;
}

void journal_close(struct journal *self)
{
    (void)close(self->fd);
}

/* The severity of RFC 5424 section 6.2.1. */
static int priority_of(struct bytes line)
{
    static const struct {
        const char *level;
        int priority;
    } table[] = {{"debug", 7}, {"info", 6}, {"warn", 4}, {"error", 3}};
    size_t len = line.len < LEVEL_WITHIN_BYTES ? line.len : LEVEL_WITHIN_BYTES;
    for (size_t i = 0; i < COUNT(table); i++)
        if (memmem(line.data, len, table[i].level, strlen(table[i].level)))
            return table[i].priority;
    return 2;
}

/* The first slash of a line is the one in its caller, folder/file.c. */
static struct bytes folder_of(struct bytes line)
{
    const uint8_t *slash = memchr(line.data, '/', line.len);
    if (!slash)
        return BYTES_LIT("");
    const uint8_t *begin = slash;
    while (begin > line.data && begin[-1] != '"' && begin[-1] != '\t')
        begin--;
    return bytes_of(begin, (size_t)(slash - begin));
}

err journal_send(struct journal *self, struct bytes line)
{
    char head[256];
    struct bytes folder = folder_of(line);
    int len =
        snprintf(head, sizeof(head),
                 "PRIORITY=%d\nPACKAGE=%.*s\nSYSLOG_IDENTIFIER=%.64s\nMESSAGE=", priority_of(line),
                 folder.len < 64 ? (int)folder.len : 64, (const char *)folder.data,
                 program_invocation_short_name);
    struct iovec parts[] = {{head, (size_t)len}, {(void *)(uintptr_t)line.data, line.len}};
    const struct msghdr message = {
        .msg_name = &address, .msg_namelen = sizeof(address), .msg_iov = parts, .msg_iovlen = 2};
    return TEMP_FAILURE_RETRY(sendmsg(self->fd, &message, MSG_NOSIGNAL)) < 0 ? ERR_IO : OK;
}
