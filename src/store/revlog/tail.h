/* The tail: the newest changes, in memory, found by seq.
 *
 * A change lives here from its apply until the store thread has written it. Written changes stay
 * while they fit into keep_bytes. Nothing here ever moves, so a record that a reader has found is
 * valid until the reader leaves its guard.
 *
 * A mass deletion only reserves its seqs. Its tombstones are computed when they are asked for
 * (tombstones.h), count as no bytes, and leave the tail as soon as they are written.
 *
 * Thread: append, shed, trim, full: the core. find, can_wait, first, last: any thread under a guard
 * of the epoch, the store thread too. Owns: copies of the blobs. */
#pragma once

#include "base/epoch.h"
#include "revlog/record.h"

struct mass_deletion;
struct tail;

struct tail_limits {
    size_t keep_bytes;  /* written changes kept for reading; 0: TAIL_KEEP_BYTES */
    size_t max_bytes;   /* full from here on; 0: TAIL_MAX_BYTES */
    uint64_t mass_keys; /* a mass deletion has at least so many; 0: TAIL_MASS_KEYS */
};
#define TAIL_MASS_KEYS  4096
#define TAIL_KEEP_BYTES ((size_t)8 << 20)
#define TAIL_MAX_BYTES  ((size_t)64 << 20)

/* Begins behind last_seq: the first append must carry last_seq + 1. epoch outlives the tail.
 * limits may be NULL. */
struct tail *tail_new(struct epoch *epoch, uint64_t last_seq, const struct tail_limits *limits);
/* No reader may be left. NULL is legal. */
void tail_free(struct tail *self);

/* Copies the record with its blob, computes its checksum and makes it visible to tail_find. The
 * record must be valid and have seq last + 1 (CHECK). Never fails: the core asks tail_is_full
 * before it begins an entry.
 * Returns the stored record, which is valid until it is trimmed and the guards of that time are
 * gone. */
const struct mvcc_record *tail_append(struct tail *self, const struct mvcc_record *record);
/* Space for a blob that the caller encodes in place, to be handed to tail_append as record->blob
 * next (then nothing is copied). Lost if another call comes between. */
uint8_t *tail_blob_reserve(struct tail *self, size_t bytes);

/* Are so many tombstones worth tail_append_deletion? */
bool tail_is_mass(const struct tail *self, uint64_t count);
/* Appends all tombstones of a deletion; the first has seq last + 1 (CHECK). Its root must stay
 * readable until tail_first has passed them. */
void tail_append_deletion(struct tail *self, const struct mass_deletion *deletion);
/* Retires the tombstones that readers have computed. Call it in every pass of the core. */
void tail_shed(struct tail *self);

/* NULL where seq was trimmed (then the revision log has it) or is not there yet. */
const struct mvcc_record *tail_find(const struct tail *self, uint64_t seq);
/* Whether it was a quarter full at the last tail_shed. Writes are slowed from there on. */
bool tail_is_filling(const struct tail *self);
/* Whether seq belongs to a mass deletion behind which little had queued at the last tail_shed. No
 * writer is then about to wait for its tombstones. */
bool tail_can_wait(const struct tail *self, uint64_t seq);
/* The oldest seq in the tail, or last + 1 if it is empty. It only grows. */
uint64_t tail_first(const struct tail *self);
uint64_t tail_last(const struct tail *self);

/* All up to written_seq is in the revision log, and the published table shows it. Idempotent. */
void tail_trim(struct tail *self, uint64_t written_seq);
/* Drops up to `count` written changes, regardless of keep_bytes. Returns true if it dropped any. */
bool tail_evict(struct tail *self, unsigned count);
/* Bytes of the changes that are held: blobs, and a fixed sum for each change. */
size_t tail_bytes(const struct tail *self);
/* Bytes of those that are not yet written. */
size_t tail_unwritten_bytes(const struct tail *self);
size_t tail_unwritten_bytes_max(const struct tail *self);
/* Bytes of the unwritten ones after seq, which is at most tail_last. */
size_t tail_bytes_after(const struct tail *self, uint64_t seq);
/* Bytes of all changes that were ever appended. */
uint64_t tail_appended_bytes(const struct tail *self);
/* True if the unwritten changes have reached the limit. Apply must then pause until a flush is
 * done. */
bool tail_is_full(const struct tail *self);
bool tail_is_half_full(const struct tail *self);
