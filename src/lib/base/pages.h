/* The pages of mapped files: finds out whether they are in memory, and brings them in.
 *
 * All of this is advice. A wrong answer costs a page fault or a needless request, and never changes
 * what is read. Without mincore, all pages count as resident and are always read ahead.
 * Thread: any. */
#pragma once

#include "base/bytes.h"

/* Cloud disks count a read of up to this size as one request. */
#define PAGES_PIECE_BYTES ((size_t)256 << 10)

/* Finds out whether mincore may be used; it is not before this call. Call it once, early: under a
 * seccomp filter it forks. */
void pages_probe(void);
bool pages_has_mincore(void);

/* As much of [offset, offset + len) as lies within the mapping. */
static inline struct bytes pages_part(struct bytes map, uint64_t offset, uint64_t len)
{
    if (offset >= map.len)
        return BYTES_NONE;
    return bytes_of(map.data + offset, len < map.len - offset ? len : map.len - offset);
}

/* The whole pieces of the mapping in which `part` lies. */
struct bytes pages_widen(struct bytes map, struct bytes part);

/* Remembers for a few seconds which pages of one mapping were resident, so that readers of warm
 * pages rarely make a system call. Takes 8 bytes for 32 pages; free() frees it. */
struct pages_memo;
struct pages_memo *pages_memo_new(size_t map_bytes);
/* Whether `part` of `map` can be read without waiting for the disk. */
bool pages_are_resident(struct pages_memo *memo, struct bytes map, struct bytes part,
                        uint64_t now_ms);

/* Starts to read the pages, and does not wait for them. They need not be mapped any more. */
void pages_request(struct bytes part);
/* Waits until each page has been in memory. */
void pages_touch(struct bytes part);
/* After pages_request: waits for the last page, and maps those that have arrived, because hosts
 * that reclaim idle memory take unmapped pages first. Never asks again for a page that is missing.
 */
void pages_keep(struct bytes part);
/* For a reader that goes through `rest` from its start. If the first pages are not resident,
 * requests them and some more. Returns how many bytes may be read before the next call. */
size_t pages_read_ahead(struct bytes rest);
