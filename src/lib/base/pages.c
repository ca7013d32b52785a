#include "base/pages.h"

#include "base/check.h"
#include "base/child.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#define GROUP_PAGES  32
#define ALL_RESIDENT UINT32_MAX
#define MEMO_MS      4000
/* Beyond the piece that is being read. A busy disk serves its users by the requests that they have
 * queued, so a deeper reader starves the store's flushes, and writers then wait for those. */
#define AHEAD_BYTES PAGES_PIECE_BYTES
/* One in so many remembered pages is verified. Otherwise a reader that comes back to pages within
 * MEMO_MS would fault on all of them, and no look would ever notice their eviction. */
#define VERIFY_ONE_IN 256
/* Old kernels cut a longer request to the device's read-ahead, which is this much by default. */
#define REQUEST_BYTES ((size_t)128 << 10)

struct pages_memo {
    size_t group_count;
    /* The time of the last look << 32 | one bit for each page. */
    _Atomic uint64_t groups[] __attribute__((counted_by(group_count)));
};

static unsigned page_shift;
static bool has_mincore;
/* When a look last missed a page that had been resident. The kernel evicts many pages at a time, so
 * no older look is trusted, in any mapping. */
static _Atomic uint64_t evicted_ms;

__attribute__((constructor)) static void page_shift_find(void)
{
    page_shift = (unsigned)__builtin_ctzl((unsigned long)sysconf(_SC_PAGESIZE));
}

static size_t group_bytes(void)
{
    return (size_t)GROUP_PAGES << page_shift;
}

static uintptr_t page_start(const uint8_t *address)
{
    return (uintptr_t)address >> page_shift << page_shift;
}

static bool mincore_works(void)
{
    uint8_t state = 0;
    return mincore((void *)page_start(&state), 1, &state) == 0;
}

/* The exit status tells nothing if SIGCHLD is ignored. */
static int probe_in_child(void *works)
{
    (void)prctl(PR_SET_DUMPABLE, 0L);
    *(bool *)works = mincore_works();
    return 0;
}

/* systemd's usual filter, @system-service, lacks mincore, and by default kills its caller. */
void pages_probe(void)
{
    if (prctl(PR_GET_SECCOMP) <= 0) {
        has_mincore = mincore_works();
        return;
    }
    bool *works = child_share(sizeof(*works));
    pid_t child = child_fork(probe_in_child, works);
    has_mincore = child > 0 && child_wait(child, CHILD_NO_TIMEOUT, NULL) && *works;
    (void)munmap(works, sizeof(*works));
}

bool pages_has_mincore(void)
{
    return has_mincore;
}

/* One bit for each of the first GROUP_PAGES pages of `rest`. Pages after its end count as
 * resident. */
static uint32_t group_look(struct bytes rest)
{
    unsigned char states[GROUP_PAGES];
    memset(states, 1, sizeof(states));
    uintptr_t start = page_start(rest.data);
    size_t len = (uintptr_t)bytes_end(rest) - start;
    if (mincore((void *)start, len < group_bytes() ? len : group_bytes(), states) != 0)
        return ALL_RESIDENT;
    uint32_t bits = 0;
    for (unsigned i = 0; i < GROUP_PAGES; i++)
        bits |= (uint32_t)(states[i] & 1) << i;
    return bits;
}

struct pages_memo *pages_memo_new(size_t map_bytes)
{
    size_t count = map_bytes / group_bytes() + 1;
    struct pages_memo *self = calloc(1, sizeof(*self) + count * sizeof(self->groups[0]));
    CHECK(self);
    self->group_count = count;
    return self;
}

static bool is_trusted(uint64_t known, size_t pages, uint64_t now_ms)
{
    static thread_local size_t unverified;
    unverified += pages;
    if (unverified >= VERIFY_ONE_IN) {
        unverified = 0;
        return false;
    }
    /* The age is negative if another thread has read its clock later than this one. */
    int32_t age_ms = (int32_t)(now_ms - (known >> 32));
    return age_ms > -MEMO_MS && age_ms < MEMO_MS &&
           now_ms - age_ms >= atomic_load_explicit(&evicted_ms, memory_order_relaxed);
}

bool pages_are_resident(struct pages_memo *memo, struct bytes map, struct bytes part,
                        uint64_t now_ms)
{
    if (!part.len || !has_mincore)
        return true;
    size_t offset = (size_t)(part.data - map.data);
    size_t last = (offset + part.len - 1) >> page_shift;
    CHECK(last / GROUP_PAGES < memo->group_count);
    for (size_t page = offset >> page_shift; page <= last; page++) {
        size_t group = page / GROUP_PAGES;
        uint32_t bit = UINT32_C(1) << page % GROUP_PAGES;
        uint64_t known = atomic_load_explicit(&memo->groups[group], memory_order_relaxed);
        size_t end = (uint32_t)known == ALL_RESIDENT ? page | (GROUP_PAGES - 1) : page;
        end = end < last ? end : last;
        if ((known & bit) && is_trusted(known, end - page + 1, now_ms)) {
            page = end;
            continue;
        }
        uint32_t bits = group_look(bytes_skip(map, group * group_bytes()));
        if ((uint32_t)known & ~bits)
            atomic_store_explicit(&evicted_ms, now_ms, memory_order_relaxed);
        atomic_store_explicit(&memo->groups[group], now_ms << 32 | bits, memory_order_relaxed);
        if (!(bits & bit))
            return false;
    }
    return true;
}

struct bytes pages_widen(struct bytes map, struct bytes part)
{
    if (!part.len)
        return part;
    size_t offset = (size_t)(part.data - map.data);
    size_t first = offset / PAGES_PIECE_BYTES, last = (offset + part.len - 1) / PAGES_PIECE_BYTES;
    return pages_part(map, first * PAGES_PIECE_BYTES, (last + 1 - first) * PAGES_PIECE_BYTES);
}

void pages_request(struct bytes part)
{
    uintptr_t end = (uintptr_t)bytes_end(part);
    for (uintptr_t at = page_start(part.data); at < end; at += PAGES_PIECE_BYTES) {
        size_t len = end - at < PAGES_PIECE_BYTES ? end - at : PAGES_PIECE_BYTES;
        for (size_t done = 0; done < len; done += REQUEST_BYTES)
            (void)madvise((void *)(at + done), len - done, MADV_WILLNEED);
    }
}

void pages_touch(struct bytes part)
{
    const volatile uint8_t *data = part.data;
    for (size_t at = 0; at < part.len; at += (size_t)1 << page_shift)
        (void)data[at];
    if (part.len)
        (void)data[part.len - 1];
}

/* Not MADV_POPULATE_READ: before Linux 6.9 it retries a block that cannot be read for ever. */
void pages_keep(struct bytes part)
{
    pages_touch(pages_part(part, part.len - 1, 1));
    for (size_t at = 0; has_mincore && at < part.len; at += group_bytes()) {
        uint32_t bits = group_look(bytes_skip(part, at));
        for (size_t page = 0; page < GROUP_PAGES; page++) {
            if (bits >> page & 1)
                pages_touch(pages_part(part, at + (page << page_shift), 1));
        }
    }
}

size_t pages_read_ahead(struct bytes rest)
{
    if (!has_mincore || group_look(rest) != ALL_RESIDENT) {
        /* All calls cut at the same addresses, so each adds whole pieces to those under way. */
        size_t first = PAGES_PIECE_BYTES - (uintptr_t)rest.data % PAGES_PIECE_BYTES;
        pages_request(pages_part(rest, 0, first));
        pages_request(
            pages_part(rest, first, AHEAD_BYTES > group_bytes() ? AHEAD_BYTES : group_bytes()));
    }
    return pages_part(rest, 0, group_bytes()).len;
}
