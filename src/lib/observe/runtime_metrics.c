#include "observe/runtime_metrics.h"

#include "base/array.h"
#include "base/metrics.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

// clang-format off
#define THREADS(name_) {"Threads:", {.name = (name_), .kind = METRIC_GAUGE, .help = "Threads."}}
#define KIB(line, name_, help_) \
    {(line), {.name = (name_), .kind = METRIC_GAUGE, .help = (help_), .scale = 1024}}
#define ZERO(kind_, name_) \
    {NULL, {.name = (name_), .kind = (kind_), .help = "Always 0: there is no Go runtime."}}
// clang-format on

#define RESIDENT "Resident memory that no file backs."
#define RESERVED "Address space reserved for data."

/* The kernel's figures stand in for the allocator's, because mallinfo2 walks all free lists and
 * blocks other threads' allocations meanwhile. */
static struct {
    const char *line; /* of /proc/self/status; NULL: the value is fixed */
    struct metric metric;
} table[] = {
    THREADS("go_goroutines"),
    THREADS("go_threads"),
    KIB("RssAnon:", "go_memstats_alloc_bytes", RESIDENT),
    KIB("RssAnon:", "go_memstats_heap_alloc_bytes", RESIDENT),
    KIB("RssAnon:", "go_memstats_heap_inuse_bytes", RESIDENT),
    KIB("VmData:", "go_memstats_heap_sys_bytes", RESERVED),
    KIB("VmData:", "go_memstats_sys_bytes", RESERVED),
    KIB("VmStk:", "go_memstats_stack_inuse_bytes", "Stack of the main thread."),
    KIB("VmStk:", "go_memstats_stack_sys_bytes", "Stack of the main thread."),
    ZERO(METRIC_SUMMARY, "go_gc_duration_seconds"),
    ZERO(METRIC_GAUGE, "go_gc_gogc_percent"),
    ZERO(METRIC_COUNTER, "go_memstats_alloc_bytes_total"),
    ZERO(METRIC_GAUGE, "go_memstats_buck_hash_sys_bytes"),
    ZERO(METRIC_COUNTER, "go_memstats_frees_total"),
    ZERO(METRIC_GAUGE, "go_memstats_gc_sys_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_heap_idle_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_heap_objects"),
    ZERO(METRIC_GAUGE, "go_memstats_heap_released_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_last_gc_time_seconds"),
    ZERO(METRIC_COUNTER, "go_memstats_mallocs_total"),
    ZERO(METRIC_GAUGE, "go_memstats_mcache_inuse_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_mcache_sys_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_mspan_inuse_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_mspan_sys_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_next_gc_bytes"),
    ZERO(METRIC_GAUGE, "go_memstats_other_sys_bytes"),
    {NULL,
     {.name = "go_gc_gomemlimit_bytes",
      .kind = METRIC_GAUGE,
      .help = "Always 2^63: no limit.",
      .common.value = INT64_MAX}},
    {NULL,
     {.name = "go_info",
      .kind = METRIC_GAUGE,
      .help = "The language of this server.",
      .labels = "version=\"none, C23\"",
      .common.value = 1}},
};
#define TABLE_COUNT COUNT(table)

static struct metric cores = {.name = "go_sched_gomaxprocs_threads",
                              .kind = METRIC_GAUGE,
                              .help = "Cores that the process may use."};

static void collect(void *unused)
{
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof(set), &set) == 0)
        metric_set(&cores, CPU_COUNT(&set));
    char line[256];
    FILE *file = fopen("/proc/self/status", "re");
    if (!file)
        return;
    while (fgets(line, sizeof(line), file))
        for (size_t i = 0; i < TABLE_COUNT; i++)
            if (table[i].line && bytes_has_prefix(bytes_str(line), bytes_str(table[i].line)))
                metric_set(&table[i].metric, strtoll(line + strlen(table[i].line), NULL, 10));
    (void)fclose(file);
}

void runtime_metrics_register(void)
{
    for (size_t i = 0; i < TABLE_COUNT; i++)
        metric_register(&table[i].metric);
    metric_register(&cores);
    metrics_on_collect(collect, NULL);
}
