/* The handler reads the table without a lock: slots are never freed, a slot's end is written before
 * its begin when it is taken, and an address that faults belongs to a mapping that still exists. */
#include "base/map_guard.h"

#include "base/check.h"
#include "base/crash.h"
#include "base/fault_trap.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SLOTS 1024
/* Each replaced page splits its mapping, and a process may have only about 65,000 of them. Once
 * this many pages are lost, a further fault replaces its whole mapping. */
#define PAGES_MAX 4096

struct slots {
    _Atomic uintptr_t begin[SLOTS]; /* 0: free */
    _Atomic uintptr_t end[SLOTS];
    _Atomic uintptr_t lost[SLOTS]; /* the page that was replaced last; 0: none */
    _Atomic(struct slots *) next;
};

static struct slots table;
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic uintptr_t page_bytes;
static _Atomic uint64_t faults;

struct mapping {
    uintptr_t begin, end;
    _Atomic uintptr_t *lost; /* NULL: the address is not guarded */
};

static struct mapping mapping_around(uintptr_t at)
{
    for (struct slots *slots = &table; slots; slots = atomic_load(&slots->next))
        for (unsigned i = 0; i < SLOTS; i++) {
            uintptr_t begin = atomic_load(&slots->begin[i]);
            uintptr_t end = atomic_load(&slots->end[i]);
            if (begin && at >= begin && at < end)
                return (struct mapping){begin, end, &slots->lost[i]};
        }
    return (struct mapping){0};
}

static bool replace(const struct mapping *mapping, uintptr_t page)
{
    bool whole = atomic_load(&faults) >= PAGES_MAX;
    uintptr_t from = whole ? mapping->begin : page;
    size_t bytes = whole ? mapping->end - mapping->begin : atomic_load(&page_bytes);
    return mmap((void *)from, bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) !=
           MAP_FAILED;
}

static void on_bus_error(int number, siginfo_t *info, void *context)
{
    fault_trap_escape();
    int saved = errno;
    uintptr_t bytes = atomic_load(&page_bytes), page = (uintptr_t)info->si_addr / bytes * bytes;
    /* A code above zero: the kernel speaks, and the address is that of the read. */
    struct mapping mapping = info->si_code > 0 ? mapping_around(page) : (struct mapping){0};
    if (mapping.lost && replace(&mapping, page)) {
        atomic_store(mapping.lost, page);
        atomic_fetch_add(&faults, 1);
        errno = saved;
        return;
    }
    crash_by_signal(number, info);
}

/* With each mapping, since others may have put their own handler in its place. */
static void install(void)
{
    atomic_store(&page_bytes, (uintptr_t)sysconf(_SC_PAGESIZE));
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO | SA_RESTART};
    CHECK(sigemptyset(&action.sa_mask) == 0 && sigaction(SIGBUS, &action, NULL) == 0);
}

void map_guard_add(const void *address, size_t len)
{
    install();
    uintptr_t begin = (uintptr_t)address;
    pthread_mutex_lock(&table_lock);
    struct slots *slots = &table;
    unsigned i = 0;
    while (atomic_load_explicit(&slots->begin[i], memory_order_relaxed)) {
        if (++i < SLOTS)
            continue;
        struct slots *next = atomic_load(&slots->next);
        if (!next) {
            next = calloc(1, sizeof(*next));
            CHECK(next != NULL);
            atomic_store(&slots->next, next);
        }
        slots = next;
        i = 0;
    }
    atomic_store(&slots->lost[i], 0);
    atomic_store(&slots->end[i], begin + len);
    atomic_store(&slots->begin[i], begin);
    pthread_mutex_unlock(&table_lock);
}

void map_guard_remove(const void *address)
{
    uintptr_t begin = (uintptr_t)address;
    pthread_mutex_lock(&table_lock);
    for (struct slots *slots = &table; slots; slots = atomic_load(&slots->next))
        for (unsigned i = 0; i < SLOTS; i++)
            if (atomic_load_explicit(&slots->begin[i], memory_order_relaxed) == begin) {
                atomic_store(&slots->begin[i], 0);
                pthread_mutex_unlock(&table_lock);
                return;
            }
    pthread_mutex_unlock(&table_lock);
}

const void *map_guard_lost_page(const void *address)
{
    _Atomic uintptr_t *lost = map_guard_faults() ? mapping_around((uintptr_t)address).lost : NULL;
    return lost ? (const void *)atomic_load(lost) : NULL;
}

uint64_t map_guard_faults(void)
{
    return atomic_load_explicit(&faults, memory_order_relaxed);
}
