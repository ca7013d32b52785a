#include "rpc/page_runs.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err_system.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#define MAP_BYTES (64 * PAGE_RUN_BYTES)

void page_runs_done(struct page_runs *self)
{
    for (size_t i = 0; i < self->map_count; i++)
        (void)munmap(self->maps[i], MAP_BYTES);
    free(self->maps);
    free(self->free);
}

void page_runs_give(struct page_runs *self, uint8_t *run)
{
    self->free = array_grow(self->free, self->free_count, &self->free_cap, sizeof(run));
    self->free[self->free_count++] = run;
}

static void grow(struct page_runs *self)
{
    uint8_t *map =
        mmap(NULL, MAP_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    err_exit_if(map == MAP_FAILED ? errno : 0, "map memory");
    (void)madvise(map, MAP_BYTES, MADV_NOHUGEPAGE); /* a huge page would fill the unused ones */
    self->maps = array_grow(self->maps, self->map_count, &self->map_cap, sizeof(map));
    self->maps[self->map_count++] = map;
    for (size_t at = 0; at < MAP_BYTES; at += PAGE_RUN_BYTES)
        page_runs_give(self, map + at);
    self->discarded = self->free_count;
}

uint8_t *page_runs_take(struct page_runs *self)
{
    if (self->free_count == 0)
        grow(self);
    if (self->discarded == self->free_count)
        self->discarded--;
    return self->free[--self->free_count];
}

void page_run_discard(uint8_t *pages, size_t bytes)
{
    /* On a system with larger pages, this would also clear the neighbours. */
    if ((size_t)sysconf(_SC_PAGESIZE) == PAGE_BYTES)
        (void)madvise(pages, bytes, MADV_DONTNEED);
}

void page_runs_trim(struct page_runs *self)
{
    while (self->discarded < self->free_count)
        page_run_discard(self->free[self->discarded++], PAGE_RUN_BYTES);
}
