/* Remembers the counts of lists that are read page by page. Each answer to a range says how many
 * keys the whole range has, and at an old revision they would have to be counted again for every
 * page. But a later page at the same revision has the earlier count minus the keys in between. A
 * member need not see every page: clients send their requests to all members in turn.
 * Thread: one at a time.  Owns: copies of short keys. */
#pragma once

#include "index/span.h"

#define PAGE_COUNTS_MAX      64  /* lists that are remembered; the oldest goes */
#define PAGE_COUNT_BYTES_MAX 512 /* of a key, and of a range's end */

struct page_count {
    uint64_t seq; /* of the revision; 0: none */
    uint64_t count;
    uint16_t from_len, end_len;
    uint8_t from[PAGE_COUNT_BYTES_MAX + 1]; /* the last key that was given, plus a zero byte */
    uint8_t end[PAGE_COUNT_BYTES_MAX];      /* empty: the list has no end */
};

struct page_counts {
    unsigned next;
    struct page_count items[PAGE_COUNTS_MAX];
};

/* Behind `last` there are `count` more keys up to the span's end. */
void page_counts_put(struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     struct bytes last, uint64_t count);
/* The nearest earlier page of this list, or NULL. Valid until the next put. */
const struct page_count *page_counts_get(const struct page_counts *self, uint64_t seq,
                                         const struct mvcc_span *span);
