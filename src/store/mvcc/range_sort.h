/* The sorted half of a range (range.h): collecting references, sorting them in slices, giving out
 * the items. For range.c alone. */
#pragma once

#include "mvcc/range.h"

/* Makes space for the next key. *ret_ready is false, and the budget 0, if the budget ran out or
 * other ranges hold the memory. */
err range_sort_prepare(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                       bool *ret_ready);
/* One key that passed the filters, after range_sort_prepare. Fails: ERR_CORRUPT. */
err range_sort_add(struct mvcc_range *self, const struct mvcc_view *view, struct mvcc_state *state);
/* *ret_sorted: what is collected is in order. */
err range_sort_run(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                   bool *ret_sorted);
/* *ret_item false: none is left. */
err range_sort_give(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                    bool *ret_item);
void range_sort_done(struct mvcc_range *self);
