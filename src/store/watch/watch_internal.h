/* What the files of watching share.
 *
 *     watch.c         streams, watchers, the order of work
 *     watch_chunk.c   a run of changes: read, matched, delivered to the watchers of one list
 *     watch_walk.c    walks, which bring up who is behind
 *     watch_cold.c    watchers that wait for the disk
 *     watch_keep.c    the pin, and what it keeps for whom
 *     watch_match.c   ranges
 *     watch_event.c   bytes of events */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "watch/watch.h"
#include "watch/watch_match.h"

/* ── Watchers ───────────────────────────────────────────────────────────────────────────────── */

enum watcher_place {
    WATCHER_FREE,
    WATCHER_LIVE,    /* notified of each change as it comes; in its range's live list */
    WATCHER_WAITING, /* behind; in its stream's `waiting` until that takes more */
    WATCHER_COLD,    /* behind; in hub.cold until its next events are in memory */
    WATCHER_WALKED,  /* behind; in its range's walked list; this and up: the walk's number */
};
#define WATCH_WALKS 28
static_assert(WATCHER_WALKED + WATCH_WALKS <= 32, "a place fits");

/* The largest numbers of a watcher and of a stream. */
#define WATCHER_MASK      ((UINT32_C(1) << 27) - 1)
#define WATCH_STREAM_MASK ((UINT32_C(1) << 24) - 1)

struct watcher {
    uint32_t range;
    uint32_t replays : 1; /* it began in the past, and has not been live yet */
    uint32_t at_floor
        : 1;            /* `least` is its start, and was the compacted revision at its creation */
    uint32_t next : 27; /* in its range's list, */
    uint32_t prev : 27; /* where the first one's prev is the last one */
    uint32_t place : 5;
    uint32_t stream : 24;
    uint32_t flags : 5;
    uint32_t has_turn : 1; /* it has joined a walk, and has had no delivery since */
    uint32_t reported : 1; /* events since the last timed progress */
    uint32_t ordered : 1;  /* for a future revision */
    int64_t id;
    int64_t least; /* the least revision that it may still be sent */
};
static_assert(WATCHERS_MAX < WATCHER_MASK, "a watcher's number fits");
static_assert(sizeof(struct watcher) == 32, "memory a watcher");

/* A queue of numbers. Entries may be stale and are checked when they are used. */
struct watch_numbers {
    uint32_t *items;
    uint32_t first, count;
    size_t cap;
};
void watch_numbers_push(struct watch_numbers *self, uint32_t number);
/* Takes the oldest entry. There must be one. */
uint32_t watch_numbers_pop(struct watch_numbers *self);
void watch_numbers_done(struct watch_numbers *self);

struct watch_stream {
    struct list node;       /* hub.dying, hub.wishes or none */
    struct list ready_node; /* hub.ready, a list of hub.walks, or none */
    struct list kept_node;  /* hub.kept, or none */
    void *owner;
    uint32_t number;
    struct watch_table table; /* watchers by id */
    uint32_t behind;          /* of its watchers, not live */
    uint32_t reaped;          /* dying: the place in the table */
    int64_t next_id;
    uint32_t ahead; /* a watcher that waited for a future revision when it was looked for */
    int64_t future; /* no watcher waits for a revision above this one */
    struct watch_numbers waiting;
    struct watch_numbers unserved; /* waiting too, and first: the stream was full at their turn */
    uint64_t late_deliveries;      /* of single revisions by walks, since all were last live */
    uint64_t late_since_ms;        /* the time of the first of these */
    uint32_t entered;    /* watchers that have stopped waiting since the stream last became ready */
    bool hindmost_first; /* which walk goes first when the stream next has space */
    /* While in hub.kept: changes after kept_seq are kept for this stream despite compactions. */
    uint64_t kept_since_ms;
    uint64_t kept_seq;
    int64_t kept_revision;
    uint64_t stalled_ms; /* blocked at least since then; 0: not seen so */
    bool blocked;        /* takes no more */
    bool crowded;        /* was full, and watchers still wait: live ones must queue behind them */
    bool fell_cold;      /* a live watcher became cold, and not all are live again */
    bool owes_progress;  /* once they are */
    bool dead;           /* freed by its owner */
};

static inline bool watch_stream_has_waiting(const struct watch_stream *self)
{
    return self->unserved.count > 0 || self->waiting.count > 0;
}

/* ── A run of changes ───────────────────────────────────────────────────────────────────────── */

/* What a chunk may wait for: its own changes, also previous values, also their rows. A watcher that
 * needs anything else leaves, and comes back in a chunk with more patience. */
enum chunk_patience { WAITS_FOR_CHANGES, WAITS_FOR_VALUES, WAITS_FOR_ROWS };

/* A chunk's whole revisions, which a walk repeats for the watchers that have left it. */
struct cold_run {
    uint64_t first_seq, last_seq;
    int64_t floor;
    enum chunk_patience patience;
    bool batches;
};

struct chunk_change {
    struct revlog_row row;
    uint64_t before_seq;
    uint32_t before_bytes;
    bool is_cold; /* the previous value could not be measured or checked without the disk */
};

/* Which changes a range is notified of: a chain of places in the chunk. */
struct chunk_ref {
    uint32_t change;
    uint32_t next; /* 0: the last */
};

/* What the watchers of one range are owed. */
struct chunk_pending {
    uint32_t range;
    uint32_t first_ref, last_ref;
    uint64_t first_seq, last_seq;
    int64_t first_revision, last_revision;
    int64_t lacks_before[2]; /* by kind: the last revision whose previous value is compacted */
    bool is_cold;            /* one of its changes is */
    bool whole;              /* refs name all changes */
    /* Framed lengths by kind: of puts and of deletions, without and with what was before. */
    uint64_t counts[2];
    uint64_t bytes[2][2];
};

enum chunk_phase { CHUNK_EMPTY, CHUNK_READ, CHUNK_MATCH, CHUNK_SEND };

struct watch_chunk {
    enum chunk_phase phase;
    enum watch_list list;
    unsigned place; /* of the watchers that it is for */
    enum chunk_patience patience;
    bool batches;            /* revisions may share a delivery */
    struct cold_group *cold; /* the watchers that have left; hub.cold gets them at the end */
    uint64_t first_seq;      /* of the first revision that is not delivered yet */
    uint64_t last_seq;       /* delivered up to this seq once the chunk is done */
    int64_t last_revision;   /* the revision of last_seq */
    uint64_t to_seq;         /* where it must end at the latest */
    int64_t to_revision;
    int64_t floor; /* of prev_kv */
    uint64_t read_seq;
    size_t read_bytes; /* of all events that it can make */
    struct chunk_change *changes;
    struct chunk_ref *refs;         /* from 1 */
    struct chunk_pending *pendings; /* from 1 */
    uint32_t change_count, ref_count, pending_count;
    size_t change_cap, ref_cap, pending_cap;
    uint32_t revision_begin; /* the change with which the last revision begins */
    int64_t long_revision;   /* the chunk's only revision, if it is read in rounds; else 0 */
    bool reads_on;           /* another round follows this one's matching */
    uint32_t kept_count; /* matched changes that refs name; they lie at the front of `changes` */
    struct revlog_ahead read_ahead;
    uint32_t at_change;  /* matching */
    uint32_t at_range;   /* the interval matched last, counted; 0: none */
    bool is_reported;    /* the change at hand, to any range */
    bool key_matched;    /* the change's own key has been looked up */
    uint32_t at_pending; /* sending */
    uint32_t at_watcher; /* the next one; 0: the pending is not begun, or done */
    bool sending;
    /* The response that was made last, for watchers that want the same. */
    struct buf payload;
    uint32_t payload_pending;
    unsigned payload_flags;
    uint64_t payload_count;
};

struct watch_hub;
void watch_chunk_init(struct watch_chunk *self, enum watch_list list);
void watch_chunk_done(struct watch_hub *hub, struct watch_chunk *self);
/* Begins a chunk at first_seq, the first change of a revision. It ends at to_seq, or earlier if it
 * grows too large. It serves the watchers with this `place` in the chunk's list. */
void watch_chunk_begin(struct watch_chunk *self, unsigned place, uint64_t first_seq,
                       uint64_t to_seq, int64_t to_revision);
/* Goes on. *ret_done: all is delivered or refused; self->last_seq and last_revision say how far.
 * Fails: what mvcc_view_read fails with. */
err watch_chunk_run(struct watch_hub *hub, struct watch_chunk *self, const struct mvcc_view *view,
                    unsigned *budget, bool *ret_done);
/* Abandons the rest of the chunk. */
void watch_chunk_drop(struct watch_hub *hub, struct watch_chunk *self);
static inline bool watch_chunk_is_empty(const struct watch_chunk *self)
{
    return self->phase == CHUNK_EMPTY;
}
/* Events matched and not yet delivered to all. */
static inline uint64_t watch_chunk_events(const struct watch_chunk *self)
{
    return self->ref_count ? self->ref_count - 1 : 0;
}

/* ── Walks ──────────────────────────────────────────────────────────────────────────────────── */

/* A position in the history, and the watchers that have been given everything before it. */
struct watch_walk {
    uint64_t seq;   /* the next change to be read; a revision begins with it */
    uint32_t count; /* of its watchers; 0: there is no such walk */
    bool batches;   /* it takes only watchers that may get batches, or only others */
    int64_t floor;  /* the pin holds the previous values of the events after this revision */
    struct watch_numbers members;
    struct cold_run repeats; /* while seq lies in it; no other watcher joins meanwhile */
    unsigned misses;         /* since its last whole chunk */
    bool is_cold;            /* it rests until the walks' reader is free */
};

struct watch_walks {
    struct watch_walk all[WATCH_WALKS];
    uint64_t count;           /* of the watchers of all */
    struct watch_chunk chunk; /* of one walk at a time: chunk.place */
    bool hindmost;            /* whether it is the hindmost walk's turn */
    struct list cold_streams; /* ready, but the search for a watcher's start has missed */
    struct list far_streams;  /* ready, but only reserved walks are free */
};

/* A step. *ret_more: there may be another with this view. */
err watch_walks_run(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget,
                    bool *ret_more);

/* Whether watch_walks_run can do anything now. */
bool watch_walks_may_run(const struct watch_hub *hub);
bool watch_walks_has_space(const struct watch_walks *self);
/* A new walk without watchers. Needs space. */
struct watch_walk *watch_walks_repeat(struct watch_walks *self, const struct cold_run *run);
void watch_walk_join(struct watch_hub *hub, uint32_t number, struct watch_walk *walk);

/* ── Cold watchers ──────────────────────────────────────────────────────────────────────────── */

struct cold_watcher {
    uint32_t number;
    int64_t least;
    uint64_t next_seq, last_seq; /* to be read */
};

struct cold_group {
    struct list node;
    struct cold_run run;
    struct cold_watcher *watchers;
    size_t cap;
    uint32_t count, read_count, resumed_count;
    bool has_fetched; /* in this turn */
};

struct watch_cold {
    struct list groups; /* the first has its turn */
    uint64_t first_seq; /* none of them needs an earlier change */
    size_t turns_left;  /* until first_seq is found anew */
};

static inline bool watch_cold_has_any(const struct watch_cold *self)
{
    return !list_empty(&self->groups);
}
/* Reads the events of cold watchers, and hands those that have them all to the walks. */
err watch_cold_run(struct watch_hub *hub, const struct mvcc_view *view, unsigned *budget);
void watch_cold_clear(struct watch_cold *self);

/* ── What is kept ───────────────────────────────────────────────────────────────────────────── */

struct watch_keep {
    struct list node;  /* hub.keeps, or none */
    uint64_t seq;      /* changes behind it are yet to be read */
    struct list names; /* of watch_keep_name, oldest first */
    uint64_t since_ms, touched_ms;
    uint32_t refs;
};

/* The hub needs no history up to this seq any more. UINT64_MAX if it needs none at all. */
uint64_t watch_hub_needed(const struct watch_hub *self);
/* Updates the hub's one pin. The pin is moved and not taken again, so that there is never a gap. */
void watch_hub_hold(struct watch_hub *self, const struct mvcc_view *view, uint64_t now_ms);
/* Checks that no compaction has dropped undelivered changes while the hub had no pin. Watchers
 * would silently miss them.
 * Fails: ERR_NOT_FOUND. */
err watch_hub_check_held(struct watch_hub *self, const struct mvcc_view *view);
/* A stream that was up to date falls behind: keep the changes that it misses. */
void watch_hub_keep_for(struct watch_hub *self, struct watch_stream *stream);
/* The stream needs nothing up to this seq and this revision any more. */
void watch_hub_keep_less(struct watch_hub *self, struct watch_stream *stream, uint64_t seq,
                         int64_t revision);
/* Stops keeping changes for streams that have not caught up for WATCH_KEPT_MS, and for keeps that
 * were not touched for as long. Also for those that the view cancels. */
void watch_hub_keep_no_longer(struct watch_hub *self, const struct mvcc_view *view);

/* ── The hub ────────────────────────────────────────────────────────────────────────────────── */

struct watch_hub {
    const struct watch_ops *ops;
    struct mvcc_reader (*reader_of)(void *owner);
    struct mvcc_pins *pins;
    struct revlog_reader *live_reader, *walk_reader, *cold_reader;
    size_t batch_bytes; /* at most WATCH_EVENTS_BYTES_MAX */
    struct watch_ranges ranges;
    struct watch_slab watchers;
    struct watch_stream **streams; /* by number, from 1 */
    uint32_t *free_streams;
    uint32_t stream_next, free_stream_count;
    size_t stream_cap, free_stream_cap;
    struct list dying, wishes;
    struct list ready;        /* streams that take more, with watchers that wait */
    struct list kept;         /* streams that were up to date not long ago, oldest first */
    struct list keeps;        /* of what is read later, oldest first */
    const struct revlog *log; /* of the views so far */
    struct watch_chunk live;
    struct watch_walks walks;
    struct watch_cold cold;
    struct mvcc_pin pin;      /* on the last change before all that is yet to be sent */
    int64_t compact_revision; /* of the last view */
    uint64_t now_ms;
    uint64_t delivered_seq;
    int64_t delivered;
    uint64_t live_deliveries; /* since `delivered` was last the newest revision */
    bool started;
    uint64_t stream_count, watcher_count, live_count, before_count, events;
    err fault;
};

static inline struct watcher *watcher_at(const struct watch_hub *self, uint32_t number)
{
    return watch_slab_at(&self->watchers, number);
}

static inline struct watch_walk *watch_walk_at(struct watch_hub *self, unsigned place)
{
    return &self->walks.all[place - WATCHER_WALKED];
}

/* The number of the stream's watcher with this id; 0 if it has none. */
uint32_t watch_stream_find(const struct watch_hub *hub, const struct watch_stream *self,
                           int64_t id);
void watch_stream_add(struct watch_hub *hub, struct watch_stream *self, uint32_t number);
/* Queues a watcher of the stream until the stream has space. */
void watch_stream_wait(struct watch_hub *hub, struct watch_stream *self, uint32_t number);
struct watch_stream *watcher_stream(const struct watch_hub *hub, const struct watcher *watcher);
/* Moves a watcher; FREE takes it out of its stream too. */
void watcher_set(struct watch_hub *hub, uint32_t number, unsigned place);
/* The watcher has had everything up to this revision. */
void watcher_note_sent(struct watcher *watcher, int64_t revision);
/* The watcher has had everything below `least`, and waits until its stream has space. */
void watcher_wait(struct watch_hub *hub, uint32_t number, int64_t least);
/* The same, but it waits in a cold group. */
void watcher_wait_for_disk(struct watch_hub *hub, uint32_t number, int64_t least);
/* Changes that the watcher needs are gone. It ends as soon as its stream can be notified. */
void watcher_compacted(struct watch_hub *hub, uint32_t number, int64_t compact_revision);
/* The newest revision that live watchers have been sent or are about to be. */
int64_t watch_hub_read(const struct watch_hub *self);
