#include "api/page_counts.h"

void page_counts_put(struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     struct bytes last, uint64_t count)
{
    if (span->kind != MVCC_SPAN_RANGE || last.len > PAGE_COUNT_BYTES_MAX ||
        span->end.len > PAGE_COUNT_BYTES_MAX)
        return;
    struct page_count *item = &self->items[self->next++ % PAGE_COUNTS_MAX];
    item->seq = seq;
    item->count = count;
    item->last_len = (uint16_t)last.len;
    item->end_len = (uint16_t)span->end.len;
    memcpy(item->last, last.data, last.len);
    memcpy(item->end, span->end.data, span->end.len);
}

/* Whether the span starts right after the previous page: at its last key plus a zero byte. */
static bool goes_on(const struct page_count *self, uint64_t seq, const struct mvcc_span *span)
{
    return self->seq == seq && span->key.len == self->last_len + (size_t)1 &&
           span->key.data[self->last_len] == 0 &&
           memcmp(span->key.data, self->last, self->last_len) == 0 &&
           bytes_equal(span->end, bytes_of(self->end, self->end_len));
}

bool page_counts_get(const struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     uint64_t *ret_count)
{
    for (unsigned i = 0; span->kind == MVCC_SPAN_RANGE && i < PAGE_COUNTS_MAX; i++) {
        if (!goes_on(&self->items[i], seq, span))
            continue;
        *ret_count = self->items[i].count;
        return true;
    }
    return false;
}
