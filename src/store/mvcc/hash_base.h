/* The state that a HashKV keeps, so that the next HashKV with the same compacted revision C can
 * continue from it. Let end be the last change up to R. If any key is kept, a HashKV at R covers
 *
 *     "key"  ‖  puts up to C that nothing up to end supersedes  ‖  changes of (C, R]
 *               early: blocks of members                           late
 *
 * From R to a later R2, the late part only grows at its end. The early part only loses the puts
 * that changes of (R, R2] supersede; it never gains one. All rows of (R, R2] exist while C stays
 * the same, because the floor is not above C, and each row names the change that it supersedes. A
 * block that lost a member is folded again from its rows. Then all blocks and the late part are
 * combined.
 *
 * A hash begins from scratch if C has changed, if R is not newer, or if the early part is empty
 * after a compaction (the result then depends on whether any key is kept; see hash.h).
 *
 * Thread: one at a time.  Owns: its arrays, 2 bytes a member and 32 a block. */
#pragma once

#include "revlog/revlog.h"

#define HASH_BLOCK_MEMBERS_MAX 64
/* So that no block takes long to fold. */
#define HASH_BLOCK_SPAN_MAX 4096

struct mvcc_hash_block {
    uint64_t first; /* seq */
    uint64_t bytes; /* that crc covers */
    uint32_t crc;
    uint32_t at;    /* its first member in offsets */
    uint16_t count; /* of members; they have offsets from first, ascending */
    bool is_due;    /* members were taken out since crc was made */
};

/* All zero if there is nothing to continue from. */
struct mvcc_hash_base {
    int64_t revision; /* R; 0: nothing was left */
    int64_t compact_revision;
    uint64_t compact_seq;
    uint64_t end;
    uint64_t late_bytes;
    uint32_t late_crc;
    uint16_t *offsets;
    size_t offset_count, offset_cap;
    struct mvcc_hash_block *blocks;
    size_t block_count, block_cap;
};

void mvcc_hash_base_done(struct mvcc_hash_base *self);
/* Appends a put to the early part. */
void mvcc_hash_base_add(struct mvcc_hash_base *self, const struct revlog_row *row);
/* Removes a superseded change from the early part, if it is there. */
void mvcc_hash_base_remove(struct mvcc_hash_base *self, uint64_t seq);
/* Appends a change to the late part. */
void mvcc_hash_base_add_late(struct mvcc_hash_base *self, const struct revlog_row *row);
/* Recomputes a block that is due, and adds the rows visited to *rows. *ret_whole is false if a
 * member's row is gone. Fails: ERR_CORRUPT. */
err mvcc_hash_block_fold(struct mvcc_hash_base *self, size_t block, const struct revlog *log,
                         unsigned *rows, bool *ret_whole, struct revlog_fault *fault);
