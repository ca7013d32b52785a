/* The floor: only the sends and syncs of a replicated write. No store, no checksums, no elections.
 *
 *     floor FILE PORT              a follower
 *     floor FILE PORT PORT PORT    the leader, with the ports of two followers that listen already
 *
 * In a round the leader gathers the writes that its clients have sent, sends them to both
 * followers, syncs them in a file that was filled before, and answers when one follower has done
 * the same. Reads cost a round without a sync. Requests and answers are ZooKeeper's
 * (load/zookeeper.go). A round is a length and that many bytes, and a follower acknowledges it with
 * one byte. */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { FILE_BYTES = 32 << 20, PAGE_BYTES = 4096, CLIENT_BYTES = 128 << 10, DESCRIPTORS_MAX = 64 };
enum { LENGTH_BYTES = 4, OP_OFFSET = 8, OP_GET_DATA = 4, ANSWER_BYTES = 16, VALUE_BYTES = 256 };

struct client {
    char in[CLIENT_BYTES], out[CLIENT_BYTES];
    size_t in_bytes, out_bytes;
};

static struct client clients[DESCRIPTORS_MAX];
static char batch[DESCRIPTORS_MAX * CLIENT_BYTES];
static size_t batch_bytes;

static void require(bool holds, const char *what)
{
    if (!holds)
        err(1, "%s", what);
}

static size_t word_get(const char *at)
{
    uint32_t word;
    memcpy(&word, at, sizeof(word));
    return ntohl(word);
}

static void word_put(char *at, size_t value)
{
    uint32_t word = htonl((uint32_t)value);
    memcpy(at, &word, sizeof(word));
}

/* The size of the first message with its length; 0 if it has not arrived whole. */
static size_t message_bytes(const char *at, size_t len)
{
    return len >= LENGTH_BYTES && len - LENGTH_BYTES >= word_get(at) ? LENGTH_BYTES + word_get(at)
                                                                     : 0;
}

static void send_all(int fd, const char *data, size_t len)
{
    require(!len || send(fd, data, len, 0) == (ssize_t)len, "send");
}

static void make_durable(int file, size_t len)
{
    static size_t at;
    at = at + len > FILE_BYTES ? 0 : at;
    require(pwrite(file, batch, len, (off_t)at) == (ssize_t)len && fdatasync(file) == 0, "sync");
    at += len;
}

static int socket_at(const char *port, bool listens)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
                             .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    require(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) == 0 &&
                setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) == 0,
            "socket");
    if (listens)
        require(bind(fd, (struct sockaddr *)&to, sizeof(to)) == 0 &&
                    listen(fd, DESCRIPTORS_MAX) == 0,
                "listen");
    else
        require(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0, "connect");
    return fd;
}

static void follow(int file, int leader)
{
    for (ssize_t n; (n = read(leader, batch + batch_bytes, sizeof(batch) - batch_bytes)) > 0;) {
        size_t at = 0, rounds = 0;
        batch_bytes += (size_t)n;
        for (size_t len; (len = message_bytes(batch + at, batch_bytes - at)); at += len)
            rounds++;
        if (at > rounds * LENGTH_BYTES)
            make_durable(file, at);
        send_all(leader, batch, rounds);
        batch_bytes -= at;
        memmove(batch, batch + at, batch_bytes);
    }
}

/* Adds the client's writes to the batch, and prepares all its answers. */
static void take_requests(int fd)
{
    struct client *self = &clients[fd];
    ssize_t n = read(fd, self->in + self->in_bytes, CLIENT_BYTES - self->in_bytes);
    if (n <= 0) {
        close(fd);
        self->in_bytes = 0;
        return;
    }
    size_t at = 0;
    self->in_bytes += (size_t)n;
    for (size_t len; (len = message_bytes(self->in + at, self->in_bytes - at)); at += len) {
        bool reads = word_get(self->in + at + OP_OFFSET) == OP_GET_DATA;
        size_t answer = LENGTH_BYTES + ANSWER_BYTES + (reads ? VALUE_BYTES : 0);
        require(self->out_bytes + answer <= CLIENT_BYTES, "too many calls on one connection");
        word_put(memset(self->out + self->out_bytes, 0, answer), answer - LENGTH_BYTES);
        self->out_bytes += answer;
        if (!reads) {
            memcpy(batch + batch_bytes, self->in + at, len);
            batch_bytes += len;
        }
    }
    self->in_bytes -= at;
    memmove(self->in, self->in + at, self->in_bytes);
}

static void replicate(int file, struct pollfd followers[2])
{
    static ssize_t unacknowledged[2];
    word_put(batch, batch_bytes - LENGTH_BYTES);
    for (int i = 0; i < 2; i++) {
        send_all(followers[i].fd, batch, batch_bytes);
        unacknowledged[i]++;
    }
    if (batch_bytes > LENGTH_BYTES)
        make_durable(file, batch_bytes);
    while (unacknowledged[0] && unacknowledged[1]) {
        require(poll(followers, 2, -1) > 0, "poll");
        for (int i = 0; i < 2; i++) {
            if (!followers[i].revents)
                continue;
            ssize_t n = read(followers[i].fd, batch, sizeof(batch));
            require(n > 0, "a follower has left");
            unacknowledged[i] -= n;
        }
    }
}

static void loop_add(int loop, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    require(fd < DESCRIPTORS_MAX && epoll_ctl(loop, EPOLL_CTL_ADD, fd, &event) == 0, "accept");
}

static void lead(int file, int listener, struct pollfd followers[2])
{
    int loop = epoll_create1(0);
    loop_add(loop, listener);
    while (true) {
        struct epoll_event ready[DESCRIPTORS_MAX];
        int count = epoll_wait(loop, ready, DESCRIPTORS_MAX, -1);
        batch_bytes = LENGTH_BYTES;
        for (int i = 0; i < count; i++) {
            if (ready[i].data.fd == listener)
                loop_add(loop, accept(listener, NULL, NULL));
            else
                take_requests(ready[i].data.fd);
        }
        replicate(file, followers);
        for (int i = 0; i < count; i++) {
            struct client *client = &clients[ready[i].data.fd];
            send_all(ready[i].data.fd, client->out, client->out_bytes);
            client->out_bytes = 0;
        }
    }
}

int main(int argc, char **argv)
{
    if (argc != 3 && argc != 5)
        errx(2, "usage: floor FILE PORT [FOLLOWER_PORT FOLLOWER_PORT]");
    int file = open(argv[1], O_CREAT | O_EXCL | O_WRONLY, 0600);
    require(file >= 0, argv[1]);
    for (int at = 0; at < FILE_BYTES; at += PAGE_BYTES)
        require(write(file, batch, PAGE_BYTES) == PAGE_BYTES, argv[1]);
    require(fsync(file) == 0, argv[1]);
    int listener = socket_at(argv[2], true);
    (void)fputs("listening\n", stderr);
    if (argc == 3) {
        follow(file, accept(listener, NULL, NULL));
        return 0;
    }
    struct pollfd followers[2] = {{.fd = socket_at(argv[3], false), .events = POLLIN},
                                  {.fd = socket_at(argv[4], false), .events = POLLIN}};
    lead(file, listener, followers);
}
