/* Runs of whole pages, all of one size. They lie outside malloc's heap, where aligning them would
 * leave gaps. A page takes memory only once it is written.
 * Thread: one at a time.  Owns: the mappings, until page_runs_done. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define PAGE_BYTES     ((size_t)4096)
#define PAGE_RUN_BYTES (6 * PAGE_BYTES)

/* Begins zeroed. */
struct page_runs {
    uint8_t **maps, **free;
    size_t map_count, map_cap, free_count, free_cap;
    size_t discarded; /* so many of the first free runs take no memory */
};

void page_runs_done(struct page_runs *self);
/* Never NULL: a failed allocation ends the process. Not zeroed. */
uint8_t *page_runs_take(struct page_runs *self);
void page_runs_give(struct page_runs *self, uint8_t *run);
/* Returns the memory of all free runs to the system. */
void page_runs_trim(struct page_runs *self);
/* The same for some pages of a run. Each page stays as it is or becomes zero. */
void page_run_discard(uint8_t *pages, size_t bytes);
