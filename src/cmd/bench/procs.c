#include "bench/procs.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PAGE_TEXT_BYTES_MAX 4096

static err read_page(pid_t pid, const char *name, char text[PAGE_TEXT_BYTES_MAX])
{
    char path[64];
    (void)snprintf(path, sizeof(path), "/proc/%ld/%s", (long)pid, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return ERR_NOT_FOUND;
    ssize_t n = read(fd, text, PAGE_TEXT_BYTES_MAX - 1);
    (void)close(fd);
    if (n <= 0)
        return ERR_NOT_FOUND;
    text[n] = 0;
    return OK;
}

/* Not from /proc, which counts in steps of 10 ms. */
static err add_cpu(pid_t pid, double *sum_s)
{
    clockid_t clock;
    struct timespec time;
    if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &time) != 0)
        return ERR_NOT_FOUND;
    *sum_s += (double)time.tv_sec + (double)time.tv_nsec / 1e9;
    return OK;
}

static uint64_t kib_of(const char *status, const char *name)
{
    const char *at = strstr(status, name);
    return at ? strtoull(at + strlen(name), NULL, 10) : 0;
}

err procs_read(const pid_t *pids, unsigned count, struct procs_usage *ret_usage)
{
    struct procs_usage sum = {0};
    char text[PAGE_TEXT_BYTES_MAX];
    for (unsigned i = 0; i < count; i++) {
        TRY(add_cpu(pids[i], &sum.cpu_s));
        TRY(read_page(pids[i], "status", text));
        sum.anon_kib += kib_of(text, "RssAnon:") + kib_of(text, "RssShmem:");
        sum.file_kib += kib_of(text, "RssFile:");
    }
    *ret_usage = sum;
    return OK;
}
