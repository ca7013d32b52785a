/* What a reader sees: the whole store at one seq.
 *
 * The core publishes one view for each batch. A thread that holds a guard of the epoch may take the
 * newest view (mvcc_store_view, or the pointer in the replica's view) and use everything it reaches
 * until the guard is left. A request turns its revision into a seq s once, with compact_seq <= s <=
 * view->seq, and sees exactly the changes with seq <= s.
 *
 * If a key's head is newer than s, the reader follows `prev` through rows or tail. It starts at the
 * ladder's rung nearest above s, so it visits at most MVCC_LADDER_STEP rows.
 *
 * A read that takes longer than one guard holds a pin on s, and continues in whatever view is
 * newest.
 *
 * Thread: any, under a guard.  Owns: nothing.
 * Errors everywhere: ERR_CORRUPT of stored bytes, with the place in *fault (may be NULL);
 * ERR_AGAIN inside a slice (revlog/slice.h). */
#pragma once

#include "index/index.h"
#include "revlog/key_value.h"
#include "revlog/revlog.h"

/* Hashes that compactions left behind (hash.h); newest last. */
#define MVCC_COMPACT_HASHES_MAX 10
struct mvcc_compact_hash {
    int64_t revision;         /* the compaction's */
    int64_t compact_revision; /* the one before it */
    uint32_t hash;
    /* No key is live at the revision. Intact members may then give different hashes for it: etcd
     * before 3.5.16, and any member that has yet to compact, also hash deleted keys. */
    bool is_ambiguous;
};

struct mvcc_view {
    const struct tree_node *root;    /* of the key index */
    const struct tree_node *buckets; /* of the small buckets */
    const struct revlog *log;
    uint64_t seq;             /* the newest change that is seen */
    uint64_t compact_seq;     /* the last change at or below compact_revision; 0 before the first */
    uint64_t swept_seq;       /* all marks up to it are made: a checkpoint's floor */
    uint64_t cancelled_seq;   /* slow readers below it must let go (view_pin.h); else 0 */
    uint64_t lease_moved_seq; /* no later put up to seq has changed a live key's lease */
    bool is_open;             /* the store has been opened */
    int64_t revision;         /* current; 1 at first */
    int64_t compact_revision; /* -1 before the first compaction */
    unsigned hash_count;
    struct mvcc_compact_hash hashes[MVCC_COMPACT_HASHES_MAX];
};

/* The state of a key at some seq. */
struct mvcc_state {
    uint64_t seq;        /* the change that shows; read it with mvcc_view_read */
    int64_t main;        /* mod_revision */
    uint32_t blob_bytes; /* of the stored KeyValue */
    bool has_meta;       /* the next three are set (they always are where the head itself shows) */
    int64_t create;
    int64_t version;
    int64_t lease;
};

/* The seq at which a request for this revision reads. revision <= 0: the current one.
 * Fails: ERR_FUTURE_REV, ERR_COMPACTED (below the compacted revision; that one itself is read). */
err mvcc_view_seq_of(const struct mvcc_view *self, int64_t revision, uint64_t *ret_seq);

/* A forced start skips revisions that its lost members may have given out. A client that names one
 * has seen writes that are lost. Nothing records such a gap: every other revision above the
 * compacted one has a change. The gap's last revision does not count, so that a watch can resume at
 * the gap's end, also after a later jump has dropped the change that ended it (omits_bumps).
 * *ret_end: the first revision after the gap; 0 if the revision lies in none. */
err mvcc_view_find_gap(const struct mvcc_view *self, int64_t revision, int64_t *ret_end);
/* As mvcc_view_seq_of, but fails with ERR_COMPACTED inside a gap. Not for applying an entry: etcd
 * knows no gaps, and would apply the writes of a transaction that is refused here. */
err mvcc_view_seq_for_client(const struct mvcc_view *self, int64_t revision, uint64_t *ret_seq);

/* The key as it stood at s. *ret_found false: not there or dead; then *ret_state is untouched. */
err mvcc_view_find(const struct mvcc_view *self, struct bytes key, uint64_t s,
                   struct mvcc_state *ret_state, bool *ret_found, struct revlog_fault *fault);
/* The same from a head that was already found. */
err mvcc_view_resolve(const struct mvcc_view *self, const struct mvcc_head *head, uint64_t s,
                      struct mvcc_state *ret_state, bool *ret_found, struct revlog_fault *fault);
/* The key's first change after s. Its head is above s (CHECK). */
err mvcc_view_next_change(const struct mvcc_view *self, const struct mvcc_head *head, uint64_t s,
                          struct revlog_row *ret_row, struct revlog_fault *fault);
/* What a change put, as of its own seq; without has_meta. Fails: ERR_NOT_FOUND, ERR_CORRUPT. */
err mvcc_view_state_of(const struct mvcc_view *self, uint64_t seq, struct mvcc_state *ret_state,
                       struct revlog_fault *fault);
/* Fills in create, version and lease from the stored bytes. */
err mvcc_view_fill(const struct mvcc_view *self, struct mvcc_state *state,
                   struct revlog_fault *fault);
/* The change itself; its blob is lent as revlog_read says. */
err mvcc_view_read(const struct mvcc_view *self, uint64_t seq, struct mvcc_record *ret_record,
                   struct revlog_fault *fault);

/* The KeyValue that a put stored, for a reader that does not use the value's bytes. These are
 * neither read nor checked if they are many and the index vouches for the other fields. */
err mvcc_view_read_keys_only(const struct mvcc_view *self, uint64_t seq,
                             struct mvcc_record *ret_record, struct revlog_fault *fault);
/* The same, decoded and with an empty value. */
err mvcc_view_read_key(const struct mvcc_view *self, uint64_t seq, struct wire_kv *ret_kv,
                       struct revlog_fault *fault);

/* A large change that is read in many pieces, over many guards: how far its blob has been checked.
 * Zero it before the first piece. */
struct mvcc_check {
    uint64_t seq;
    size_t bytes;
    uint32_t crc; /* of these */
};
/* Reads a change, and adds its blob's bytes up to `end` to the running checksum. Damage shows only
 * at the blob's end, so a caller must not complete a message before that.
 * Fails: as mvcc_view_read. */
err mvcc_view_read_part(const struct mvcc_view *self, uint64_t seq, size_t end,
                        struct mvcc_check *check, struct mvcc_record *ret_record,
                        struct revlog_fault *fault);

/* ── Small buckets: their contents at the view's seq ────────────────────────────────────────── */

bool mvcc_view_bucket_find(const struct mvcc_view *self, enum mvcc_bucket bucket, struct bytes key,
                           struct bytes *ret_value);
struct mvcc_bucket_cursor {
    struct mvcc_cursor at;
    enum mvcc_bucket bucket;
};
/* At the first entry with a key >= key. Entries come in key order. */
void mvcc_bucket_cursor_seek(struct mvcc_bucket_cursor *self, const struct mvcc_view *view,
                             enum mvcc_bucket bucket, struct bytes key);
bool mvcc_bucket_cursor_valid(const struct mvcc_bucket_cursor *self);
void mvcc_bucket_cursor_next(struct mvcc_bucket_cursor *self);
bool mvcc_bucket_cursor_is_at(const struct mvcc_bucket_cursor *self, struct bytes key);
size_t mvcc_bucket_cursor_key_bytes(const struct mvcc_bucket_cursor *self);
void mvcc_bucket_cursor_key(const struct mvcc_bucket_cursor *self, uint8_t *out);
struct bytes mvcc_bucket_cursor_value(const struct mvcc_bucket_cursor *self);
/* Of the entry's last change. */
uint64_t mvcc_bucket_cursor_seq(const struct mvcc_bucket_cursor *self);
