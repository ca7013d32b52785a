/* Plans the bytes to append to a segment: records and frames in, bytes and their offset out. Also
 * scans an existing segment to find where its log ends.
 *
 *     begin ──> record* frame ──> planned bytes ──> (caller writes them) ──> written ──> …  seal
 *     scan  ────────────────────┘
 *
 * Rows are made along the way and shown to readers by `written`, never before the bytes can be
 * read in the mapping.
 *
 * Thread: one at a time (the store thread), beside any readers of the segment.
 * Owns: the planned bytes. The segment belongs to whoever takes it (segment_writer_segment). */
#pragma once

#include "base/buf.h"
#include "revlog/frame.h"
#include "revlog/segment.h"

struct segment_writer {
    struct segment *segment;
    uint64_t capacity; /* bytes of the file */
    uint32_t rows;     /* planned ones included */
    uint64_t record_bytes;
    uint64_t next_seq;   /* of the next record; in a dense one no other is taken */
    bool dense;          /* appended: no seq is left out. Cleaned ones leave some out */
    uint64_t out_offset; /* where out belongs in the file */
    struct buf out;      /* planned, not yet written */
};

/* Plans the header of a new segment of capacity bytes. map: where its file's bytes can be read,
 * capacity long; it outlives the segment. name.last is SEGMENT_OPEN for one that is appended to.
 * CHECK: capacity is a multiple of 8, of a header at least and SEGMENT_BYTES_MAX at most. */
void segment_writer_begin(struct segment_writer *self, struct segment_name name,
                          struct segment_owner owner, uint64_t synced, uint64_t nonce,
                          struct bytes map);
/* Plans one record. False if there is no space: then nothing is planned. */
[[nodiscard]] bool segment_writer_record(struct segment_writer *self,
                                         const struct mvcc_record *record);
[[nodiscard]] bool segment_writer_frame(struct segment_writer *self,
                                        const struct mvcc_frame *frame);
/* The bytes to write at out_offset; empty where nothing is planned. Lent until the next call. */
struct bytes segment_writer_planned(const struct segment_writer *self);
/* Call once the planned bytes are in the file. Shows their rows to readers. */
void segment_writer_written(struct segment_writer *self);
/* Forgets what is planned (not its rows' memory). Gives the segment up without freeing it. */
void segment_writer_done(struct segment_writer *self);

/* Where the log stands in a segment that is, or was, appended to. */
struct segment_scan {
    bool has_frame;
    struct mvcc_frame frame; /* the last good one; its ConfState is lent from the bytes */
    uint64_t frame_end;      /* the log goes on here */
    uint32_t frame_rows;     /* records up to that frame */
    uint64_t good_end;       /* of the last good item */
    uint64_t good_seq;       /* of the last good record, first - 1 where there is none */
    uint64_t synced;         /* the greatest that a frame or the caller vouches for */
    uint64_t vouched_end;    /* the bytes before it are known to have been synced */
    bool dirty;              /* bytes that are not zero follow frame_end */
};

/* Where bytes are bad. */
struct segment_fault {
    uint64_t offset;
    uint64_t seq;
};

/* Reads a segment from its header on and builds its rows. bytes is what the device holds, and is
 * scanned. map is where readers will find the same bytes. synced is a seq that is known to be
 * durable from elsewhere (checkpoint, WAL snapshot record).
 *
 * An open segment (name.last == SEGMENT_OPEN) ends at the first bad item, and records after the
 * last frame are discarded. It is corrupt if that would lose changes up to `synced`, or changes
 * that a good frame further on counts as durable.
 * A sealed segment (scanned if its row file was lost) is corrupt if any item is bad. It must hold
 * every seq up to its last, or, if it was cleaned, end with a frame that has the last seq.
 *
 * On success the rows up to the last frame are shown, and the writer is ready to append at
 * frame_end (for a sealed segment only the rows are of use).
 * Fails: ERR_CORRUPT with *ret_fault; ERR_MISMATCH if it belongs to another store. */
err segment_writer_scan(struct segment_writer *self, struct segment_name name,
                        struct segment_owner owner, uint64_t synced, struct bytes bytes,
                        struct bytes map, struct segment_scan *ret_scan,
                        struct segment_fault *ret_fault);
