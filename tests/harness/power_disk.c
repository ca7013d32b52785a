/* Disks with a volatile write cache, served as the files 0, 1, ... of a FUSE mount. Loop devices
 * put real filesystems on them. A power cut keeps what was flushed, and a random part of the
 * sectors that were written since.
 *
 *     power_disk FUSE_DESCRIPTOR SEED SECTOR_BYTES IMAGE...
 *
 * harness/power.py writes a struct order to stdin for each step, and reads lines from stdout. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define DISKS_MAX       8
#define FIRST_DISK_NODE (FUSE_ROOT_ID + 1)
#define BLOCK_BYTES     4096
#define WRITE_BYTES_MAX (1 << 20)
#define VALID_S         86400

enum order_kind {
    ORDER_GO,       /* ends the wait at the start, and the one after a cut */
    ORDER_CUT,      /* just before the disks' Nth flush, or now if that is 0; prints "cut" */
    ORDER_POWER_ON, /* after the unmount; prints how many unflushed bytes were lost */
    ORDER_IGNORE_FLUSHES,
};

struct order {
    uint32_t kind, disk_mask, flushes;
};

struct cached_write {
    size_t offset, bytes;
    char *before;
    char *after; /* NULL if the power was off: such writes only let the unmount finish */
};

struct disk {
    char *image; /* what reads see, so it includes the cached writes */
    size_t bytes;
    struct cached_write *cache;
    size_t cached;
    bool is_armed, is_off, ignores_flushes;
};

static struct disk disks[DISKS_MAX];
static unsigned disk_count, flushes_left, seed;
static size_t sector_bytes;
static int fuse;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    perror(what);
    exit(1);
}

static char *copy_of(const char *data, size_t bytes)
{
    char *copy = malloc(bytes);
    require(copy, "malloc");
    return memcpy(copy, data, bytes);
}

static void disk_write(struct disk *self, size_t offset, const char *data, size_t bytes)
{
    self->cache = reallocarray(self->cache, self->cached + 1, sizeof(*self->cache));
    require(self->cache, "reallocarray");
    self->cache[self->cached++] = (struct cached_write){
        .offset = offset,
        .bytes = bytes,
        .before = copy_of(self->image + offset, bytes),
        .after = self->is_off ? NULL : copy_of(data, bytes),
    };
    memcpy(self->image + offset, data, bytes);
}

static void disk_make_durable(struct disk *self)
{
    for (size_t i = 0; i < self->cached; i++) {
        free(self->cache[i].before);
        free(self->cache[i].after);
    }
    self->cached = 0;
}

/* Returns the bytes that were lost. */
static size_t disk_power_on(struct disk *self)
{
    static const int percents[] = {0, 20, 50, 80, 97, 100};
    int kept_percent = percents[self->ignores_flushes ? 0 : rand_r(&seed) % 6];
    bool tears_blocks = rand_r(&seed) % 2;
    size_t lost = 0;
    for (size_t i = self->cached; i--;)
        memcpy(self->image + self->cache[i].offset, self->cache[i].before, self->cache[i].bytes);
    for (size_t i = 0; i < self->cached && self->cache[i].after; i++) {
        const struct cached_write *write = &self->cache[i];
        /* The first block has ext4's superblock, which no journal repairs before it is read. */
        size_t unit = tears_blocks && write->offset >= BLOCK_BYTES ? sector_bytes : BLOCK_BYTES;
        for (size_t at = 0, bytes; at < write->bytes; at += bytes) {
            bytes = unit - (write->offset + at) % unit;
            if (bytes > write->bytes - at)
                bytes = write->bytes - at;
            if (rand_r(&seed) % 100 < kept_percent)
                memcpy(self->image + write->offset + at, write->after + at, bytes);
            else
                lost += bytes;
        }
    }
    disk_make_durable(self);
    self->is_off = false;
    return lost;
}

static struct order next_order(void)
{
    struct order order;
    if (read(STDIN_FILENO, &order, sizeof(order)) != sizeof(order))
        exit(0);
    return order;
}

/* No flush is answered until the test has killed the programs, so none acknowledges a lost write.
 */
static void cut(void)
{
    for (unsigned i = 0; i < disk_count; i++) {
        disks[i].is_off = disks[i].is_armed;
        disks[i].is_armed = false;
    }
    dprintf(STDOUT_FILENO, "cut\n");
    while (next_order().kind != ORDER_GO)
        continue; /* an order to cut now has crossed our line */
}

static void obey(struct order order)
{
    size_t lost = 0;
    for (unsigned i = 0; i < disk_count; i++) {
        bool is_named = order.disk_mask >> i & 1;
        if (order.kind == ORDER_CUT)
            disks[i].is_armed = is_named;
        else if (order.kind == ORDER_IGNORE_FLUSHES)
            disks[i].ignores_flushes = is_named;
        else if (order.kind == ORDER_POWER_ON && is_named)
            lost += disk_power_on(&disks[i]);
    }
    flushes_left = order.flushes;
    if (order.kind == ORDER_CUT && order.flushes == 0)
        cut();
    if (order.kind == ORDER_POWER_ON)
        dprintf(STDOUT_FILENO, "%zu\n", lost);
}

static void answer(const struct fuse_in_header *request, int error, void *body, size_t bytes)
{
    struct fuse_out_header head = {(uint32_t)(sizeof(head) + bytes), -error, request->unique};
    struct iovec parts[] = {{&head, sizeof(head)}, {body, bytes}};
    require(writev(fuse, parts, 2) > 0 || errno == ENOENT, "writev"); /* ENOENT: interrupted */
}

static struct fuse_attr attributes_of(uint64_t node)
{
    if (node == FUSE_ROOT_ID)
        return (struct fuse_attr){.ino = node, .nlink = 1, .mode = S_IFDIR | 0700};
    return (struct fuse_attr){.ino = node,
                              .nlink = 1,
                              .mode = S_IFREG | 0600,
                              .size = disks[node - FIRST_DISK_NODE].bytes};
}

#define ANSWER(type, ...) answer(request, 0, &(struct type){__VA_ARGS__}, sizeof(struct type))

static void serve(const struct fuse_in_header *request)
{
    const void *body = request + 1;
    struct disk *disk =
        &disks[request->nodeid < FIRST_DISK_NODE ? 0 : request->nodeid - FIRST_DISK_NODE];
    switch (request->opcode) {
    case FUSE_INIT:
        ANSWER(fuse_init_out, .major = 7, .minor = 31, .flags = FUSE_BIG_WRITES | FUSE_MAX_PAGES,
               .max_write = WRITE_BYTES_MAX, .max_pages = WRITE_BYTES_MAX / BLOCK_BYTES);
        break;
    case FUSE_LOOKUP: {
        unsigned number = (unsigned)(*(const char *)body - '0');
        if (number >= disk_count)
            answer(request, ENOENT, NULL, 0);
        else
            ANSWER(fuse_entry_out, .nodeid = FIRST_DISK_NODE + number, .entry_valid = VALID_S,
                   .attr_valid = VALID_S, .attr = attributes_of(FIRST_DISK_NODE + number));
        break;
    }
    case FUSE_GETATTR:
        ANSWER(fuse_attr_out, .attr_valid = VALID_S, .attr = attributes_of(request->nodeid));
        break;
    case FUSE_OPEN:
        ANSWER(fuse_open_out, .open_flags = FOPEN_DIRECT_IO);
        break;
    case FUSE_READ: {
        const struct fuse_read_in *wanted = body;
        answer(request, 0, disk->image + wanted->offset, wanted->size);
        break;
    }
    case FUSE_WRITE: {
        const struct fuse_write_in *given = body;
        disk_write(disk, given->offset, (const char *)(given + 1), given->size);
        ANSWER(fuse_write_out, .size = given->size);
        break;
    }
    case FUSE_FSYNC:
        if (disk->is_armed && --flushes_left == 0)
            cut();
        if (!disk->is_off && !disk->ignores_flushes)
            disk_make_durable(disk);
        answer(request, 0, NULL, 0);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break;
    default:
        answer(request, ENOSYS, NULL, 0);
    }
}

static void disk_open(struct disk *self, const char *path)
{
    int file = open(path, O_RDWR | O_CLOEXEC);
    require(file >= 0, path);
    self->bytes = (size_t)lseek(file, 0, SEEK_END);
    self->image = mmap(NULL, self->bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, file, 0);
    require(self->image != MAP_FAILED, path);
    close(file);
}

int main(int argc, char **argv)
{
    static struct {
        struct fuse_in_header head;
        char body[WRITE_BYTES_MAX + BLOCK_BYTES];
    } request;
    if (argc < 5 || argc > 4 + DISKS_MAX)
        return 2;
    fuse = (int)strtol(argv[1], NULL, 10);
    seed = (unsigned)strtoul(argv[2], NULL, 10);
    sector_bytes = strtoul(argv[3], NULL, 10);
    for (int i = 4; i < argc; i++)
        disk_open(&disks[disk_count++], argv[i]);
    (void)next_order(); /* the descriptor cannot be read before the mount */
    struct pollfd polled[] = {{STDIN_FILENO, POLLIN}, {fuse, POLLIN}};
    while (poll(polled, 2, -1) > 0) {
        if (polled[0].revents)
            obey(next_order());
        else if (read(fuse, &request, sizeof(request)) > 0)
            serve(&request.head);
        else if (errno == ENODEV)
            return 0;
    }
    return 1;
}
