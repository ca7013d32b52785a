/* The limits of control groups, read from made-up trees of /proc and /sys. */
#include "io/disk.h"
#include "io/resources.h"

#include <ftw.h>
#include <limits.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define HOST_CPUS 64
#define NONE      UINT64_MAX
#define MOUNT_V2  "30 25 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static int tree_new(void **root)
{
    const char *tmp = getenv("TMPDIR");
    char *path;
    if (asprintf(&path, "%s/resources-XXXXXX", tmp ? tmp : "/tmp") < 0)
        return -1;
    *root = path;
    return mkdtemp(path) ? 0 : -1;
}

static int remove_one(const char *path, const struct stat *stat, int type, struct FTW *walk)
{
    return remove(path);
}

static int tree_free(void **root)
{
    int result = nftw(*root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    free(*root);
    return result;
}

static void put(void **root, const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/%s", (char *)*root, name);
    for (char *slash = path + strlen(*root); (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void expect(void **root, unsigned cpus, uint64_t memory_bytes)
{
    struct io_resources resources = {.cpus = HOST_CPUS, .memory_bytes = NONE};
    io_resources_apply_cgroups(&resources, *root);
    assert_int_equal(resources.cpus, cpus);
    assert_int_equal(resources.memory_bytes, memory_bytes);
}

static void a_container_of_v2_sees_its_group_at_the_top(void **root)
{
    expect(root, HOST_CPUS, NONE); /* no /proc at all */
    put(root, "proc/self/cgroup", "0::/\n");
    put(root, "proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" MOUNT_V2);
    put(root, "sys/fs/cgroup/cpu.max", "max 100000\n");
    put(root, "sys/fs/cgroup/memory.max", "max\n");
    expect(root, HOST_CPUS, NONE);
    put(root, "sys/fs/cgroup/cpu.max", "250000 100000\n");
    put(root, "sys/fs/cgroup/memory.max", "536870912\n");
    expect(root, 3, 536870912);
    put(root, "sys/fs/cgroup/cpu.max", "1000 100000\n");
    put(root, "sys/fs/cgroup/memory.high", "4096000\n");
    expect(root, 1, 4096000);
    put(root, "sys/fs/cgroup/cpu.max", "12800000 100000\n");
    expect(root, HOST_CPUS, 4096000);
}

static void the_lowest_of_nested_groups_counts(void **root)
{
    put(root, "proc/self/cgroup", "0::/pods/pod:1/etcd\n");
    put(root, "proc/self/mountinfo", MOUNT_V2);
    put(root, "sys/fs/cgroup/pods/memory.max", "1000000\n");
    put(root, "sys/fs/cgroup/pods/pod:1/cpu.max", "200000 50000\n");
    put(root, "sys/fs/cgroup/pods/pod:1/etcd/cpu.max", "800000 100000\n");
    put(root, "sys/fs/cgroup/pods/pod:1/etcd/memory.max", "2000000\n");
    put(root, "sys/fs/cgroup/pods/neighbour/memory.max", "4096\n");
    put(root, "sys/fs/memory.max", "4096\n");
    expect(root, 4, 1000000);
}

static void v1_has_a_hierarchy_for_each_controller(void **root)
{
    put(root, "proc/self/cgroup", "5:cpuset:/low\n4:memory:/a/b\n3:cpu,cpuacct:/c\n0::/\n");
    put(root, "proc/self/mountinfo",
        "1 0 0:1 / /cg/cpuset rw - cgroup cgroup rw,cpuset\n"
        "2 0 0:2 / /cg/memory rw - cgroup cgroup rw,memory\n"
        "3 0 0:3 / /cg/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
        "4 0 0:4 / /cg/unified rw - cgroup2 cgroup2 rw\n");
    put(root, "cg/memory/a/b/memory.limit_in_bytes", "9223372036854771712\n");
    put(root, "cg/memory/c/memory.limit_in_bytes", "4096\n");
    put(root, "cg/cpu,cpuacct/c/cpu.cfs_quota_us", "-1\n");
    put(root, "cg/cpu,cpuacct/c/cpu.cfs_period_us", "100000\n");
    put(root, "cg/cpu,cpuacct/low/cpu.cfs_quota_us", "1000\n");
    put(root, "cg/cpu,cpuacct/low/cpu.cfs_period_us", "100000\n");
    expect(root, HOST_CPUS, NONE);
    put(root, "cg/memory/a/memory.limit_in_bytes", "8192000\n");
    put(root, "cg/cpu,cpuacct/c/cpu.cfs_quota_us", "600000\n");
    expect(root, 6, 8192000);
}

static void a_container_of_v1_sees_only_a_part_of_the_hierarchy(void **root)
{
    put(root, "proc/self/cgroup", "4:memory:/docker/x\\y/inner\n");
    put(root, "proc/self/mountinfo",
        "1 0 0:2 /docker/x /other ro - cgroup cgroup rw,memory\n"
        "2 0 0:2 /docker/x\\134y /my\\040groups ro master:9 - cgroup cgroup rw,memory\n");
    put(root, "other/memory.limit_in_bytes", "4096\n");
    put(root, "my groups/inner/memory.limit_in_bytes", "3000000\n");
    expect(root, HOST_CPUS, 3000000);
    put(root, "my groups/memory.stat", "cache 5\nhierarchical_memory_limit 2000000\nrss 7\n");
    expect(root, HOST_CPUS, 2000000);
}

static void what_cannot_be_understood_sets_no_limit(void **root)
{
    put(root, "proc/self/cgroup", "\nnonsense\n1:\n0::/\n");
    put(root, "proc/self/mountinfo", "\n1 2\n1 2 3 / /x rw\n1 2 3 / /x rw - cgroup2\n" MOUNT_V2);
    static const char *const texts[] = {"", "\n", "0 0\n", "12x 5\n", "99999999999999999999999 1"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        put(root, "sys/fs/cgroup/cpu.max", texts[i]);
        put(root, "sys/fs/cgroup/memory.max", texts[i]);
        expect(root, HOST_CPUS, NONE);
    }
    put(root, "sys/fs/cgroup/memory.max", "4096\n");
    put(root, "proc/self/cgroup", "0::/../elsewhere\n"); /* outside of its namespace */
    expect(root, HOST_CPUS, NONE);
}

static void affinity_limits_the_processors(void **root)
{
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
    assert_int_equal(io_resources_read().cpus, 1);
}

static void memory_that_cannot_be_read_is_not_short(void **root)
{
    struct rlimit files;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, files.rlim_max}), 0);
    uint64_t available = io_resources_available_bytes(), cache = io_resources_cache_bytes();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    uint64_t all = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)getpagesize();
    assert_in_range(available, all, INT64_MAX);
    assert_in_range(cache, all / 10 * 9, INT64_MAX);
}

/* As some filesystems in user space do, /proc reports no blocks at all. */
static void a_disk_that_reports_no_size_is_not_full(void **root)
{
    struct io_disk disk;
    assert_true(err_ok(io_disk_of_path("/proc", &disk)));
    assert_int_equal(disk.free_bytes, UINT64_MAX);
}

static void own_memory_counts_the_pages_that_were_touched(void **root)
{
    const size_t bytes = 16 << 20;
    const struct io_memory before = io_resources_own_memory();
    void *pages = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(pages, MAP_FAILED);
    memset(pages, 1, bytes / 2);
    const struct io_memory after = io_resources_own_memory();
    assert_int_equal(munmap(pages, bytes), 0);
    assert_in_range(after.anonymous_bytes - before.anonymous_bytes, bytes / 4, bytes - 1);
    assert_in_range(after.resident_bytes, after.anonymous_bytes + 1, after.virtual_bytes - 1);
}

#define TREE_TEST(test) cmocka_unit_test_setup_teardown(test, tree_new, tree_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TREE_TEST(a_container_of_v2_sees_its_group_at_the_top),
        TREE_TEST(the_lowest_of_nested_groups_counts),
        TREE_TEST(v1_has_a_hierarchy_for_each_controller),
        TREE_TEST(a_container_of_v1_sees_only_a_part_of_the_hierarchy),
        TREE_TEST(what_cannot_be_understood_sets_no_limit),
        cmocka_unit_test(affinity_limits_the_processors),
        cmocka_unit_test(memory_that_cannot_be_read_is_not_short),
        cmocka_unit_test(a_disk_that_reports_no_size_is_not_full),
        cmocka_unit_test(own_memory_counts_the_pages_that_were_touched),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
