/* The bytes of a segment's two files (layout: segment.h), for those who write and scan them.
 * Thread: any; nothing here keeps state. */
#pragma once

#include "base/buf.h"
#include "revlog/segment.h"

#define SEGMENT_MAGIC            UINT64_C(0x3147455341524f43) /* CORASEG1 */
#define SEGMENT_ROW_MAGIC        UINT64_C(0x31574f5241524f43) /* CORAROW1 */
#define SEGMENT_ROW_HEADER_BYTES 4096

struct segment_header {
    uint32_t generation;
    struct segment_owner owner;
    uint64_t first;
    uint64_t synced;
    uint64_t nonce;
};

void segment_header_encode(const struct segment_header *self, uint8_t out[SEGMENT_HEADER_BYTES]);
/* Fails: ERR_CORRUPT, also where map is shorter than a header. */
err segment_header_decode(struct bytes map, struct segment_header *ret_header);

void segment_row_make(const struct mvcc_record *record, uint64_t first, uint64_t offset,
                      struct segment_row *ret_row);
static inline size_t segment_row_file_bytes(uint32_t rows)
{
    size_t pages = ((size_t)rows + SEGMENT_ROWS_PER_PAGE - 1) / SEGMENT_ROWS_PER_PAGE;
    return SEGMENT_ROW_HEADER_BYTES + pages * SEGMENT_ROW_PAGE_BYTES + pages * 4 + 4;
}

/* Encodes the row file of a segment with these rows (its pages), sealed as `name`, in pieces. The
 * rows then need not lie in memory twice. Set the first two fields, and zero the others. */
struct row_file_encoder {
    const struct segment *rows;
    struct segment_name name;
    uint32_t page;   /* the next one */
    struct buf crcs; /* of the pages so far */
};
/* Appends about piece_bytes to out, which must have no limit. Returns true if more follows. */
bool row_file_encoder_next(struct row_file_encoder *self, size_t piece_bytes, struct buf *out);
void row_file_encoder_done(struct row_file_encoder *self);
