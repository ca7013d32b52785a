/* Ranges and counts: a resumable walk over a span of keys at one seq.
 *
 *     begin ──run──> MVCC_RANGE_ITEM   one item in self->item; run again for the next
 *              ├───> MVCC_RANGE_MORE   the budget is used up: leave the guard or go on
 *              └───> MVCC_RANGE_END    self->count, self->more are final
 *
 * Each run gets the newest view under the caller's guard. Within one guard the same view may be
 * passed again, and the walk keeps its place in the tree. Before leaving the guard, call
 * mvcc_range_pause, so that the walk remembers its key instead. A request of any size thus needs
 * constant memory: one walk can add up lengths, and a second one (at the same seq, under a pin) can
 * send.
 *
 * Results in key order stream. For other sort targets the walk first collects a reference of 24
 * bytes for each key (with a limit, only a few times the limit), then gives them out sorted; equal
 * values come in key order. Walks share the memory for this (struct mvcc_sort_budget). A walk that
 * finds none makes no progress until others are done. So finish a sorted walk promptly; do not keep
 * it open while a client reads.
 *
 * count is the number of keys in the span at that seq, whatever limit and filters say.
 *
 * Thread: any, one at a time.  Owns: its place and references; mvcc_range_done gives them back. */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "mvcc/view.h"

#include <pthread.h>

enum mvcc_order { MVCC_ORDER_NONE, MVCC_ORDER_ASCEND, MVCC_ORDER_DESCEND };
enum mvcc_target {
    MVCC_TARGET_KEY,
    MVCC_TARGET_VERSION,
    MVCC_TARGET_CREATE,
    MVCC_TARGET_MOD,
    MVCC_TARGET_VALUE
};

/* One walk may always exceed a pool, so that they cannot all wait for each other. */
struct mvcc_range_pool {
    size_t used_bytes, max_bytes;
    struct list line; /* the walks that have found it full; the first one exceeds it */
};

/* The memory that sorted walks share. Small walks have their own part, or they would wait for
 * seconds behind one client's large ones. A walk of a few keys does not count. Thread: any. */
struct mvcc_sort_budget {
    pthread_mutex_t lock;
    struct mvcc_range_pool small, large;
};

void mvcc_sort_budget_init(struct mvcc_sort_budget *self, size_t max_bytes);

struct mvcc_range_options {
    struct mvcc_span span; /* bytes lent until mvcc_range_done */
    int64_t limit;         /* <= 0: none */
    enum mvcc_order order;
    /* As in etcd, a target other than KEY with ORDER_NONE sorts ascending, but only the first limit
     * + 1 keys if there is a limit and no filter. */
    enum mvcc_target target;
    int64_t min_mod_revision, max_mod_revision, min_create_revision,
        max_create_revision; /* 0: none */
    bool keys_only;          /* for mvcc_range_item_key; the value is never read */
    bool count_only;
    bool skip_count; /* self->count is not wanted (compares, streams) */
    /* A hint from an earlier page: at this seq there are known_count keys from known_from (at or
     * below the span's key; lent like it; empty: no hint) to the span's end. */
    struct bytes known_from;
    uint64_t known_count;
    struct mvcc_sort_budget *space; /* for sorting; NULL: no bound */
    bool *lacked_space;             /* set whenever the walk has to wait for it; may be NULL */
};

/* Whether a key of the span may be left out. This alone lists the filters. */
bool mvcc_range_has_filters(const struct mvcc_range_options *options);

enum mvcc_range_step { MVCC_RANGE_ITEM, MVCC_RANGE_MORE, MVCC_RANGE_END };

struct range_sort;
struct mvcc_range {
    struct mvcc_range_options options;
    uint64_t seq;
    struct mvcc_state item; /* after MVCC_RANGE_ITEM; has_meta only in key order, if keys_only or a
                             * filter needed it, or it cost nothing */
    uint64_t count;         /* at the end */
    bool more;              /* at the end: keys remained beyond the limit */
    /* Set when the walk jumps over a long run of dead keys, at no cost to the budget. A walk at the
     * same seq in a later view has to look at each of them. The caller may clear it. */
    bool has_jumped;
    struct revlog_fault fault;

    /* inside */
    const struct mvcc_view *view; /* that `at` belongs to; NULL when paused */
    struct mvcc_cursor at;
    struct buf key; /* the key at `at`, where it had to be made */
    bool key_made;
    bool passed; /* the key at `at` has been looked at */
    uint8_t phase;
    uint8_t counting;
    bool descend;
    uint64_t given;               /* or collected */
    uint64_t sorted_max;          /* no more keys are collected */
    uint64_t rows_next, rows_end; /* births and deaths in them are still to be counted */
    struct range_sort *sort;      /* NULL: nothing is sorted */
};

/* seq: from mvcc_view_seq_of, or an op's. */
void mvcc_range_init(struct mvcc_range *self, const struct mvcc_range_options *options,
                     uint64_t seq);
void mvcc_range_done(struct mvcc_range *self);
/* Looks at no more than *budget keys or rows and counts them down.
 * Fails: ERR_CORRUPT (self->fault says where); ERR_AGAIN, after which it can go on. */
err mvcc_range_run(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                   enum mvcc_range_step *ret_step);
/* The key of the last item; valid until the next run. Empty for items of a sorted walk: their key
 * is in the stored KeyValue. */
struct bytes mvcc_range_key(struct mvcc_range *self);
/* The last item of a walk with keys_only, without its value; valid until the next run. Only a
 * sorted walk has to read for it. Fails: as mvcc_range_run. */
err mvcc_range_item_key(struct mvcc_range *self, const struct mvcc_view *view,
                        struct wire_kv *ret_kv);
/* A shortcut for lists of keys alone, whose items cost less to send than to get one by one. After
 * an item, it takes the next ones as far as the same leaf of the index has all about them: possibly
 * none, and never the one that reaches the limit. Each is measured as a KeyValue without value and
 * lease in a field with this number, and is appended to `out` unless that is NULL. Afterwards the
 * last item's key is no longer valid. */
#define MVCC_RUN_KEY_BYTES_MAX 256
struct mvcc_key_run {
    unsigned count;
    size_t bytes;
};
struct mvcc_key_run mvcc_range_run_keys(struct mvcc_range *self, uint64_t count_max, uint32_t field,
                                        struct buf *out);
/* Reads the change of the key at which the walk stands, as mvcc_view_read does. A miss also fetches
 * the values of the next keys. */
err mvcc_range_read(struct mvcc_range *self, const struct mvcc_view *view, uint64_t seq,
                    struct mvcc_record *ret_record);
/* Call before leaving the view's guard. */
void mvcc_range_pause(struct mvcc_range *self);

/* Whether a cursor that moves in the walk's direction has left its span. */
static inline bool mvcc_range_is_past(const struct mvcc_range *self, const struct mvcc_cursor *at)
{
    if (!mvcc_cursor_valid(at))
        return true;
    const struct mvcc_span *span = &self->options.span;
    if (self->descend)
        return span->key.len > 0 && mvcc_cursor_compare(at, span->key) < 0;
    return span->kind == MVCC_SPAN_RANGE && mvcc_cursor_compare(at, span->end) >= 0;
}
