/* The formats are those of cgroups(7) and proc_pid_mountinfo(5):
 *
 *     /proc/self/cgroup       ID:CONTROLLERS:GROUP          v2 names no controllers
 *     /proc/self/mountinfo    ID PARENT DEVICE TOP POINT OPTIONS [TAGS…] - TYPE SOURCE CONTROLLERS
 *
 * A mount shows the groups from TOP downwards, so GROUP lies at POINT + (GROUP - TOP). */
#include "io/resources.h"

#include "base/clock.h"

#include <limits.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CACHE_RESERVE_PART 16
#define CACHE_LOOK_MS      5000
#define NO_LIMIT           UINT64_MAX
/* cgroup v1 writes "no limit" as a number just below 2^63. */
#define LIMIT_MAX (UINT64_C(1) << 62)

/* ── Files ──────────────────────────────────────────────────────────────────────────────────── */

struct lines {
    FILE *file; /* NULL: it could not be opened, and has no lines */
    char *line;
    size_t cap;
};

static struct lines lines_open(const char *dir, const char *name)
{
    char path[PATH_MAX];
    int len = snprintf(path, sizeof(path), "%s/%s", dir, name);
    return (struct lines){.file = (size_t)len < sizeof(path) ? fopen(path, "re") : NULL};
}

/* The next line without its end, valid until the next call; NULL after the last one. */
static char *lines_next(struct lines *self)
{
    if (!self->file || getline(&self->line, &self->cap, self->file) < 0)
        return NULL; /* NOLINT(clang-analyzer-unix.Stream): lines_close closes it */
    self->line[strcspn(self->line, "\n")] = '\0';
    return self->line;
}

static void lines_close(struct lines *self)
{
    if (self->file)
        (void)fclose(self->file);
    free(self->line);
}

/* "max", "-1", zero and all that is not a number mean no limit. */
static uint64_t parse_limit(const char *word)
{
    if (!word || word[0] < '1' || word[0] > '9')
        return NO_LIMIT;
    char *end;
    uint64_t value = strtoull(word, &end, 10);
    return *end == '\0' && value < LIMIT_MAX ? value : NO_LIMIT;
}

/* The word with this number (from 0) in the first line that begins with `prefix`. */
static uint64_t read_limit(const char *dir, const char *name, const char *prefix, unsigned number)
{
    struct lines lines = lines_open(dir, name);
    char *line = lines_next(&lines);
    while (line && strncmp(line, prefix, strlen(prefix)) != 0)
        line = lines_next(&lines);
    for (unsigned i = 0; i < number; i++)
        (void)strsep(&line, " ");
    uint64_t limit = parse_limit(strsep(&line, " "));
    lines_close(&lines);
    return limit;
}

/* ── One group ──────────────────────────────────────────────────────────────────────────────── */

static void limit_memory(struct io_resources *self, uint64_t bytes)
{
    if (bytes < self->memory_bytes)
        self->memory_bytes = bytes;
}

static void limit_cpus(struct io_resources *self, uint64_t quota_us, uint64_t period_us)
{
    if (quota_us == NO_LIMIT || period_us == NO_LIMIT)
        return;
    uint64_t cpus = (quota_us + period_us - 1) / period_us;
    if (cpus < self->cpus)
        self->cpus = (unsigned)cpus;
}

/* A group has only the files of its version and its controllers. */
static void apply_group(struct io_resources *self, const char *dir)
{
    limit_memory(self, read_limit(dir, "memory.max", "", 0));
    limit_memory(self, read_limit(dir, "memory.high", "", 0));
    limit_cpus(self, read_limit(dir, "cpu.max", "", 0), read_limit(dir, "cpu.max", "", 1));

    limit_memory(self, read_limit(dir, "memory.limit_in_bytes", "", 0));
    /* This one includes the groups that a container cannot see. */
    limit_memory(self, read_limit(dir, "memory.stat", "hierarchical_memory_limit ", 1));
    limit_cpus(self, read_limit(dir, "cpu.cfs_quota_us", "", 0),
               read_limit(dir, "cpu.cfs_period_us", "", 0));
}

/* ── Finding the groups ─────────────────────────────────────────────────────────────────────── */

struct mount {
    char *top, *point, *type, *controllers;
};

static bool is_octal(char c)
{
    return c >= '0' && c <= '7';
}

/* The kernel writes spaces and backslashes in a mount's paths as \ooo. */
static void unescape(char *text)
{
    char *to = text;
    for (const char *at = text; *at; at++) {
        if (at[0] == '\\' && is_octal(at[1]) && is_octal(at[2]) && is_octal(at[3])) {
            *to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
            at += 3;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
}

static bool parse_mount(char *line, struct mount *ret_mount)
{
    for (unsigned i = 0; i < 3; i++)
        (void)strsep(&line, " ");
    char *top = strsep(&line, " "), *point = strsep(&line, " ");
    line = line ? strstr(line, " - ") : NULL;
    if (!line)
        return false;
    line += strlen(" - ");
    char *type = strsep(&line, " ");
    (void)strsep(&line, " ");
    if (!line)
        return false;
    unescape(top);
    unescape(point);
    *ret_mount = (struct mount){.top = top, .point = point, .type = type, .controllers = line};
    return true;
}

static bool list_has(const char *list, const char *word)
{
    while (*list) {
        size_t len = strcspn(list, ",");
        if (len == strlen(word) && strncmp(list, word, len) == 0)
            return true;
        list += len + (list[len] == ',');
    }
    return false;
}

static bool mount_serves(const struct mount *mount, const char *controllers)
{
    if (controllers[0] == '\0')
        return strcmp(mount->type, "cgroup2") == 0;
    return strcmp(mount->type, "cgroup") == 0 &&
           ((list_has(controllers, "memory") && list_has(mount->controllers, "memory")) ||
            (list_has(controllers, "cpu") && list_has(mount->controllers, "cpu")));
}

/* The rest of `group` behind `top`; NULL if the mount does not show that group. */
static const char *path_below(const char *top, const char *group)
{
    size_t len = strcmp(top, "/") == 0 ? 0 : strlen(top);
    if (strncmp(group, top, len) != 0 || (group[len] != '/' && group[len] != '\0'))
        return NULL;
    const char *rest = group + len;
    bool is_outside = strcmp(rest, "/..") == 0 || strncmp(rest, "/../", strlen("/../")) == 0;
    return is_outside ? NULL : rest;
}

/* Applies the group, and each group above it up to the mount's top. */
static void apply_mount(struct io_resources *self, const char *root, const struct mount *mount,
                        const char *group)
{
    const char *rest = path_below(mount->top, group);
    char dir[PATH_MAX];
    if (!rest ||
        (size_t)snprintf(dir, sizeof(dir), "%s%s%s", root, mount->point, rest) >= sizeof(dir))
        return;
    char *below_top = dir + strlen(root) + strlen(mount->point);
    apply_group(self, dir);
    for (char *slash; (slash = strrchr(below_top, '/'));) {
        *slash = '\0';
        apply_group(self, dir);
    }
}

static void apply_hierarchy(struct io_resources *self, const char *root, const char *controllers,
                            const char *group)
{
    struct lines mounts = lines_open(root, "proc/self/mountinfo");
    struct mount mount;
    for (char *line; (line = lines_next(&mounts));)
        if (parse_mount(line, &mount) && mount_serves(&mount, controllers))
            apply_mount(self, root, &mount, group);
    lines_close(&mounts);
}

void io_resources_apply_cgroups(struct io_resources *self, const char *root)
{
    struct lines groups = lines_open(root, "proc/self/cgroup");
    for (char *line; (line = lines_next(&groups));) {
        (void)strsep(&line, ":");
        const char *controllers = strsep(&line, ":");
        if (line &&
            (!*controllers || list_has(controllers, "memory") || list_has(controllers, "cpu")))
            apply_hierarchy(self, root, controllers, line);
    }
    lines_close(&groups);
}

static unsigned affinity_cpus(void)
{
    cpu_set_t sets[8]; /* the kernel refuses a set that is smaller than its own */
    if (sched_getaffinity(0, sizeof(sets), sets) == 0)
        return (unsigned)CPU_COUNT_S(sizeof(sets), sets);
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    return online > 0 ? (unsigned)online : 1;
}

struct io_resources io_resources_read(void)
{
    struct io_resources resources = {.cpus = affinity_cpus(), .memory_bytes = NO_LIMIT};
    io_resources_apply_cgroups(&resources, "");
    return resources;
}

struct io_memory io_resources_own_memory(void)
{
    uint64_t pages[3] = {0}; /* all; resident; of those, the ones that files back */
    struct lines lines = lines_open("/proc", "self/statm");
    char *rest = lines_next(&lines);
    for (unsigned i = 0; rest && i < 3; i++)
        pages[i] = strtoull(rest, &rest, 10);
    lines_close(&lines);
    uint64_t page_bytes = (uint64_t)getpagesize();
    return (struct io_memory){.virtual_bytes = pages[0] * page_bytes,
                              .resident_bytes = pages[1] * page_bytes,
                              .anonymous_bytes = (pages[1] - pages[2]) * page_bytes};
}

/* If the kernel does not tell, all of the host's memory counts. Its unused pages would not do: a
 * full page cache leaves none. */
static uint64_t host_available_bytes(void)
{
    static const char name[] = "MemAvailable:";
    long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t bytes = pages > 0 ? (uint64_t)pages * (uint64_t)getpagesize() : LIMIT_MAX;
    struct lines lines = lines_open("/proc", "meminfo");
    for (char *line; (line = lines_next(&lines));)
        if (strncmp(line, name, strlen(name)) == 0)
            bytes = strtoull(line + strlen(name), NULL, 10) << 10;
    lines_close(&lines);
    return bytes;
}

/* The host's figure already lacks own_bytes, and a limit does not. */
static uint64_t available_beside(uint64_t own_bytes)
{
    struct io_resources resources = {.cpus = 1, .memory_bytes = host_available_bytes() + own_bytes};
    io_resources_apply_cgroups(&resources, "");
    return resources.memory_bytes > own_bytes ? resources.memory_bytes - own_bytes : 0;
}

uint64_t io_resources_available_bytes(void)
{
    return available_beside(0);
}

uint64_t io_resources_cache_bytes(void)
{
    static _Atomic uint64_t bytes, next_look_ms;
    uint64_t now_ms = clock_mono_ms();
    if (now_ms >= next_look_ms) {
        uint64_t available = available_beside(io_resources_own_memory().anonymous_bytes);
        bytes = available - available / CACHE_RESERVE_PART;
        next_look_ms = now_ms + CACHE_LOOK_MS;
    }
    return bytes;
}
