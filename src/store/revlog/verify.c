#include "revlog/verify.h"

#include "base/bug.h"
#include "base/crc.h"
#include "revlog/frame.h"
#include "revlog/segment_format.h"

static err check_header(const struct segment *segment, struct bytes rest)
{
    const struct segment_header header = {segment->name.generation, segment->owner,
                                          segment->name.first, segment->synced, segment->nonce};
    uint8_t expected[SEGMENT_HEADER_BYTES];
    if (rest.len < sizeof(expected))
        return ERR_TORN;
    segment_header_encode(&header, expected);
    return memcmp(rest.data, expected, sizeof(expected)) == 0 ? OK : ERR_CORRUPT;
}

static err check_frame(const struct segment *segment, const struct verify_walk *walk,
                       const struct mvcc_record *record)
{
    struct mvcc_frame frame;
    TRY(mvcc_frame_from_record(record, &frame));
    return frame.nonce == segment->nonce && frame.seq >= walk->seq ? OK : ERR_CORRUPT;
}

/* A block that the disk wrote to the wrong place has good checksums, but not the right row. If the
 * row itself is damaged, the check of the row file says so. */
static err check_place(const struct segment *segment, struct verify_walk *walk, uint64_t offset,
                       const struct mvcc_record *record)
{
    struct segment_row row;
    if (walk->rows == segment_row_count(segment) || record->seq < segment->name.first ||
        record->seq - segment->name.first > SEGMENT_SPAN_MAX)
        return ERR_CORRUPT;
    segment_row_make(record, segment->name.first, offset, &row);
    if (memcmp(&row, segment_row_at(segment, walk->rows), sizeof(row)) != 0 &&
        err_ok(segment_row_check(segment, walk->rows)))
        return ERR_CORRUPT;
    walk->rows++;
    walk->seq = record->seq;
    return OK;
}

err verify_segment_item(const struct segment *segment, struct verify_walk *walk, uint64_t offset,
                        struct bytes rest, size_t *ret_len)
{
    if (offset == 0) {
        TRY(check_header(segment, rest));
        *ret_len = SEGMENT_HEADER_BYTES;
        return OK;
    }
    if (rest.len < MVCC_RECORD_HEADER_BYTES)
        return ERR_TORN;
    struct mvcc_record record;
    err e = (BUG(scrub_skips_values) ? mvcc_record_peek : mvcc_record_decode)(rest, &record);
    if (e.code)
        return err_is(e, ERR_TORN) ? e : ERR_CORRUPT;
    TRY(record.kind == MVCC_FRAME ? check_frame(segment, walk, &record)
                                  : check_place(segment, walk, offset, &record));
    *ret_len = mvcc_record_bytes(record.blob.len);
    return OK;
}

bool verify_walk_is_over(const struct segment *segment, const struct verify_walk *walk)
{
    return walk->rows == segment_row_count(segment);
}

static bool row_header_is_good(const struct segment *segment, struct bytes header)
{
    const uint8_t *p = header.data;
    return bytes_get_le64(p) == SEGMENT_ROW_MAGIC &&
           bytes_get_le32(p + 8) == crc32c(0, bytes_skip(header, 12)) &&
           bytes_get_le32(p + 12) == segment->name.generation &&
           bytes_get_le64(p + 16) == segment->name.first;
}

static bool page_crcs_are_good(struct bytes crcs)
{
    size_t len = crcs.len - sizeof(uint32_t);
    return bytes_get_le32(crcs.data + len) == crc32c(0, bytes_of(crcs.data, len));
}

err verify_rows_item(const struct segment *segment, uint64_t offset, struct bytes rest,
                     size_t *ret_len)
{
    static_assert(SEGMENT_ROW_HEADER_BYTES == SEGMENT_ROW_PAGE_BYTES, "the header is one page");
    uint32_t pages =
        (segment_row_count(segment) + SEGMENT_ROWS_PER_PAGE - 1) / SEGMENT_ROWS_PER_PAGE;
    uint32_t number = (uint32_t)(offset / SEGMENT_ROW_PAGE_BYTES);
    size_t len = number <= pages ? SEGMENT_ROW_PAGE_BYTES : ((size_t)pages + 1) * sizeof(uint32_t);
    if (rest.len < len)
        return ERR_TORN;
    struct bytes item = bytes_of(rest.data, len);
    bool is_good = number == 0       ? row_header_is_good(segment, item)
                   : number <= pages ? err_ok(segment_row_check_pages(segment, number - 1, item))
                                     : page_crcs_are_good(item);
    if (!is_good)
        return ERR_CORRUPT;
    *ret_len = len;
    return OK;
}
