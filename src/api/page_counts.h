/* Remembers the counts of lists that are read page by page. Each answer to a range says how many
 * keys the whole range has, and at an old revision they would have to be counted again for every
 * page. But a page that continues the previous one at the same revision has the previous count
 * minus the keys already returned.
 * Thread: one at a time.  Owns: copies of short keys. */
#pragma once

#include "mvcc/span.h"

#define PAGE_COUNTS_MAX      64  /* lists that are remembered; the oldest goes */
#define PAGE_COUNT_BYTES_MAX 512 /* of a key, and of a range's end */

struct page_count {
    uint64_t seq; /* of the revision; 0: none */
    uint64_t count;
    uint16_t last_len, end_len;
    uint8_t last[PAGE_COUNT_BYTES_MAX]; /* the last key that was given */
    uint8_t end[PAGE_COUNT_BYTES_MAX];
};

struct page_counts {
    unsigned next;
    struct page_count items[PAGE_COUNTS_MAX];
};

/* Behind `last` there are `count` more keys up to the span's end. */
void page_counts_put(struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     struct bytes last, uint64_t count);
/* True: the span goes on behind a page that was given, and has so many keys. */
bool page_counts_get(const struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     uint64_t *ret_count);
