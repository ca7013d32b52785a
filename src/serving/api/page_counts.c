#include "api/page_counts.h"

static struct bytes from_of(const struct page_count *self)
{
    return bytes_of(self->from, self->from_len);
}

const struct page_count *page_counts_get(const struct page_counts *self, uint64_t seq,
                                         const struct mvcc_span *span)
{
    const struct page_count *nearest = NULL;
    for (unsigned i = 0; seq && span->kind != MVCC_SPAN_KEY && i < PAGE_COUNTS_MAX; i++) {
        const struct page_count *item = &self->items[i];
        if (item->seq == seq && bytes_equal(span->end, bytes_of(item->end, item->end_len)) &&
            bytes_compare(from_of(item), span->key) <= 0 &&
            (!nearest || bytes_compare(from_of(item), from_of(nearest)) > 0))
            nearest = item;
    }
    return nearest;
}

void page_counts_put(struct page_counts *self, uint64_t seq, const struct mvcc_span *span,
                     struct bytes last, uint64_t count)
{
    if (span->kind == MVCC_SPAN_KEY || last.len > PAGE_COUNT_BYTES_MAX ||
        span->end.len > PAGE_COUNT_BYTES_MAX)
        return;
    /* A list keeps its item, so that a fast client does not push out the slow ones. */
    const struct page_count *earlier = page_counts_get(self, seq, span);
    struct page_count *item =
        &self->items[earlier ? (unsigned)(earlier - self->items) : self->next++ % PAGE_COUNTS_MAX];
    item->seq = seq;
    item->count = count;
    item->from_len = (uint16_t)(last.len + 1);
    item->end_len = (uint16_t)span->end.len;
    memcpy(item->from, last.data, last.len);
    item->from[last.len] = 0;
    if (span->end.len)
        memcpy(item->end, span->end.data, span->end.len);
}
