/* How much of the machine this process may use. A container sees all of its host's processors and
 * memory, but the kernel throttles or kills it at the limits of its control groups.
 *
 * The lowest limit counts, of the process's own groups and of all visible groups above them, in
 * cgroup v1 and v2. A file that is missing or cannot be understood sets no limit.
 * Thread: any; reads small files in /proc and /sys. */
#pragma once

#include <stdint.h>

struct io_resources {
    unsigned cpus;         /* by affinity and quota, rounded up; at least 1 */
    uint64_t memory_bytes; /* UINT64_MAX: no control group limits it */
};

struct io_resources io_resources_read(void);
/* Lowers *self to the limits of the control groups. All paths are looked up below `root`, which is
 * "" except in tests. */
void io_resources_apply_cgroups(struct io_resources *self, const char *root);
/* How much the process may read into the page cache before anybody needs it: half of the memory
 * that is available on the host, or half of its limit. The figure may be a few seconds old. */
uint64_t io_resources_cache_bytes(void);
