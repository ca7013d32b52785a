/* Checks bytes that were read from a segment's files against the segment in memory, item by item.
 *
 * Each function checks the item at `offset` of its file, with which `rest` begins, and gives its
 * length. Fails: ERR_TORN if `rest` ends inside the item; ERR_CORRUPT.
 * Thread: any that may read the segment. */
#pragma once

#include "revlog/segment.h"

/* Of zeros at the beginning of the file. */
struct verify_walk {
    uint32_t rows; /* records so far */
    uint64_t seq;  /* of the last of them */
};

/* Of the .seg file: its header, a record or a frame. Items must come in order. */
err verify_segment_item(const struct segment *segment, struct verify_walk *walk, uint64_t offset,
                        struct bytes rest, size_t *ret_len);
bool verify_walk_is_over(const struct segment *segment, const struct verify_walk *walk);
/* Of the .row file: its header, a page of rows, or the checksums of the pages. */
err verify_rows_item(const struct segment *segment, uint64_t offset, struct bytes rest,
                     size_t *ret_len);
