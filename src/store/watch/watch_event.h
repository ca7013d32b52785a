/* Events of watchers, made out of stored changes: which change of a run of changes a watcher is
 * notified of, and the bytes of etcd's mvccpb.Event around the stored ones.
 *
 *     field 11 of WatchResponse:  5a len [08 01] 12 len <stored KeyValue [18 mod_revision]>
 *                                        [1a len <stored KeyValue before>]
 *
 * Nothing stored is encoded again: a tombstone's event is its stored bytes with the revision
 * behind them. The state before is what the key was one revision earlier; where that lies below the
 * floor of prev_kv, and for the first put of a key, there is none.
 *
 * Thread: any, under a guard of the view's epoch.  Owns: nothing; blobs are lent for the guard. */
#pragma once

#include "index/span.h"
#include "mvcc/view.h"

#include <sys/uio.h>

enum watch_flags {
    WATCH_NO_PUT = 1,    /* filters */
    WATCH_NO_DELETE = 2, /* filters */
    WATCH_PREV_KV = 4,
    WATCH_FRAGMENT = 8, /* large responses may come in parts */
    WATCH_NOTIFY = 16,  /* timed progress */
    WATCH_FLAGS_ALL = 31,
};

struct watch_event {
    uint64_t seq;
    uint64_t before_seq; /* the key's state one revision earlier; 0: none, or not asked for */
    int64_t revision;
    bool is_delete;
    bool is_create;
    struct bytes kv;     /* as stored */
    struct bytes before; /* the KeyValue of before_seq; of no length: none */
};

/* An event is four runs of bytes: head, kv, mid, before. */
#define WATCH_EVENT_HEAD_BYTES_MAX 32
#define WATCH_EVENT_MID_BYTES_MAX  32
struct watch_event_parts {
    struct bytes kv, before;
    unsigned head_len, mid_len;
    uint8_t head[WATCH_EVENT_HEAD_BYTES_MAX];
    uint8_t mid[WATCH_EVENT_MID_BYTES_MAX];
};
/* The framed length from the lengths of what is stored. */
size_t watch_event_size(const struct watch_event *self, size_t kv_bytes, size_t before_bytes);
void watch_event_split(const struct watch_event *self, struct watch_event_parts *ret_parts);
/* Writes watch_event_size(self, kv.len, before.len) bytes, returns the place behind. */
uint8_t *watch_event_put(const struct watch_event *self, uint8_t *out);

/* Whether the key existed before the change, and the compaction at floor has taken that value. */
bool watch_before_is_compacted(const struct revlog_row *change, int64_t floor);
/* Finds the changed key's state one revision earlier. *ret_seq is 0 if the key did not exist then,
 * or if that revision is below floor (the compacted revision that applies).
 * Fails: ERR_CORRUPT; ERR_NOT_FOUND where cleaning took what should be there. */
err watch_before(const struct mvcc_view *view, const struct revlog_row *change, int64_t floor,
                 uint64_t *ret_seq, uint32_t *ret_bytes);

/* Whether the row is a change of a key. A snapshot that was restored with a raised revision holds a
 * put without key and bytes, which is no event. */
static inline bool watch_is_event(const struct revlog_row *row)
{
    return (row->kind == MVCC_PUT || row->kind == MVCC_TOMBSTONE) && row->blob_bytes > 0;
}

/* A run of changes as one watcher sees it. */
struct watch_reader {
    struct mvcc_span span; /* bytes lent as long as the reader */
    unsigned flags;        /* filters and WATCH_PREV_KV count */
    int64_t least;         /* the least revision that it may be sent */
    int64_t floor;         /* events up to this revision have no previous value */
    uint64_t next, last;   /* seqs */
    uint64_t unchecked;    /* the values of this seq's event are not checksummed; 0: none */
};
/* The next event, looking at no more than *budget changes, which it counts down. *ret_found false:
 * the budget is used up, or self->next > self->last: the end.
 * Fails: ERR_CORRUPT; ERR_NOT_FOUND where what the run was measured with has gone. */
err watch_reader_next(struct watch_reader *self, const struct mvcc_view *view, unsigned *budget,
                      struct watch_event *ret_event, bool *ret_found);
/* After a miss, adds the events after self->next, up to the view's end, to the fetch
 * (revlog/slice.h). watch_reader_next does so by itself. */
void watch_reader_look_ahead(const struct watch_reader *self, const struct mvcc_view *view);
/* For a step of revlog_slice_look_ahead: the event of self->next. */
void watch_reader_expect(const struct watch_reader *self, const struct mvcc_view *view);
