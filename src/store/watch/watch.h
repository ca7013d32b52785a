/* The watch hub: keeps watchers and works out their events. Pure: views in, deliveries out.
 *
 *     create ─┬─> live ────── stream is full ──────> waiting <───────────────┐
 *             └─> waiting ─── stream has space ─────> walked ─ stream is full ┘
 *                                                      └── caught up ──> live
 *     live or walked ── its events are on the disk ──> cold ── fetched ──> walked
 *
 * Guarantees:
 * 1. A watcher gets each change of its range from its start revision on (except filtered ones),
 *    once and in order. All changes of one revision come in one delivery.
 * 2. A delivery holds one revision, because some programs read only a response's first event.
 *    Batches, of at most WATCH_EVENTS_BYTES_MAX, serve only to catch up: in a replay of history,
 *    for a slow client (WATCH_SLOW_DELIVERIES), and in an overload (WATCH_OVERLOAD_DELIVERIES).
 * 3. If a delivery or a progress report names a revision, that revision and all before it have been
 *    delivered in full. A client that resumes after it misses nothing and sees nothing twice.
 * 4. No stream waits for another stream, or for another's history. A watcher takes less than 100
 *    bytes, beside the bytes of each distinct range (test watch_memory).
 * 5. A compaction ends a watcher (ops.compacted) only if the watcher needs changes below the
 *    compacted revision, and either it began in the past and waits for its client, or its client
 *    has not caught up for WATCH_KEPT_MS. Until then the changes that it missed are kept, in the
 *    store only. After that time a client that never reads holds nothing.
 * 6. A watcher whose previous values are on the disk delays no other, not even of its own stream.
 * 7. No event lacks its previous value, except those of a start revision that was already the
 *    compacted one when the watcher was created.
 *
 * A watcher has a position but no queue. All live watchers share the hub's `delivered` revision;
 * newer changes are read once from the newest view, usually from the tail. Watchers that are behind
 * catch up in walks (watch_walk.c). A watcher whose stream is full costs only its place in a list.
 *
 * How to drive a hub (fronts and the simulator do):
 * 1. Use one hub for each thread. Call watch_stream_new and watch_create at any time.
 * 2. After each new view, call watch_hub_run while it returns true and the slice lasts. Pass the
 *    newest view of the same store, under a guard. The hub delivers through the ops; an op may call
 *    only watch_stream_free.
 * 3. deliver and compacted return false if the stream is full. The hub then delivers nothing to
 *    that stream until watch_stream_ready.
 * 4. If a snapshot replaces the store, call watch_hub_leave_store and watch_hub_enter_store.
 * 5. A member that restarts begins with a new hub. Clients resume at the first revision that they
 *    have not seen.
 * Equal calls with an equal seed give equal deliveries in equal order.
 *
 * Thread: one at a time.  Owns: watchers, streams, and copies of ranges. */
#pragma once

#include "mvcc/view_pin.h"
#include "watch/watch_event.h"

struct watch_hub;
struct watch_stream;

/* The events for one watcher out of a run of changes; at least one. */
struct watch_delivery {
    int64_t watch_id;
    int64_t revision; /* for the response's header: of its last change */
    unsigned flags;   /* the watcher's */
    size_t bytes;     /* of all its events, framed: below */
    uint64_t count;   /* of its events */
    /* The encoded events (field 11 of WatchResponse, repeated); valid during the op. Empty if they
     * are many or large: then read them with `reader`, at once or later under a watch_keep. */
    struct bytes events;
    /* Reads exactly these events. Its span is valid only during the op; copy it to read later. */
    struct watch_reader reader;
};
/* Deliveries up to this size carry their bytes. */
#define WATCH_EVENTS_BYTES_MAX ((size_t)32 << 10)
/* A client is slow if its stream is full, and so many late deliveries do not let it catch up. A
 * full stream alone proves nothing: one large value fills it, and so does the burst after the
 * member has waited for its disk. */
#define WATCH_SLOW_DELIVERIES 4096
/* So is a client that has taken late deliveries for this long. It may pay much for each one. */
#define WATCH_SLOW_MS 10000
/* The hub is overloaded if it has made so many live deliveries without reaching the newest view.
 * Without batches, all its watchers would then fall ever further behind. */
#define WATCH_OVERLOAD_DELIVERIES 500000

struct watch_ops {
    /* Returns false if the stream is full and has not taken the delivery. */
    bool (*deliver)(void *owner, const struct watch_delivery *delivery);
    /* The watcher ends because changes that it needs were compacted. Returns false if the stream is
     * full; the watcher then stays. */
    bool (*compacted)(void *owner, int64_t watch_id, int64_t compact_revision);
    /* watch_id, or WATCH_ID_ALL, has been sent everything up to revision. Never refused. */
    void (*progress)(void *owner, int64_t watch_id, int64_t revision);
};
#define WATCH_ID_ALL INT64_C(-1)

/* How long missed changes are kept, despite compactions, for a client that does not read: as long
 * as a pin may be idle (view_pin.h). */
#define WATCH_KEPT_MS MVCC_PIN_IDLE_MS_MAX
/* The same while a defragmentation waits for them, counted from when the client last read. */
#define WATCH_STALLED_MS 5000

/* Keeps a delivery's events in the store until they have been read. It uses the hub's own pin,
 * because thousands of clients may wait for the same large value at once. Deliveries that begin
 * within WATCH_KEEP_MS share one keep. A keep has no effect any more if it is not touched for
 * WATCH_KEPT_MS, if it lies below a view's cancelled_seq, or once its hub is freed. */
struct watch_keep;
#define WATCH_KEEP_MS 1000
/* Call inside deliver. The caller owns one reference. */
struct watch_keep *watch_keep_from(struct watch_hub *hub, const struct watch_delivery *delivery);
struct watch_keep *watch_keep_ref(struct watch_keep *self);
/* Call under each guard before reading the changes from next_seq on.
 * Fails: ERR_COMPACTED if the keep has ended and they may be gone. */
err watch_keep_touch(struct watch_keep *self, const struct mvcc_view *view, uint64_t next_seq,
                     uint64_t now_ms);
/* Says whom a reference is for. The caller takes `node` out of its list before the unref. */
struct watch_keep_name {
    struct list node;
    struct mvcc_reader reader;
};
void watch_keep_name(struct watch_keep *self, struct watch_keep_name *name);
/* Returns true if that was the last reference. */
bool watch_keep_unref(struct watch_keep *self);

struct watch_interest;

struct watch_hub_config {
    uint64_t seed;          /* of hashes: a client must not know it */
    struct mvcc_pins *pins; /* the store's, where one of them holds what is yet to be sent. NULL: no
                             * change is ever dropped */
    const struct watch_ops *ops;
    struct mvcc_reader (*reader_of)(void *owner); /* names a stream that is behind. May be NULL */
    struct watch_interest *interest; /* empty; the hub keeps it up to date. May be NULL */
    /* One each, so that new events do not wait for cold history or previous values. Run the hub
     * when one stops waiting. NULL: reads wait for the disk. */
    struct revlog_reader *live_reader, *walk_reader, *cold_reader;
};

struct watch_hub *watch_hub_new(const struct watch_hub_config *config);
/* Frees all streams. NULL is legal. */
void watch_hub_free(struct watch_hub *self);
/* Keeps further batches within what a stream may queue, if that is below WATCH_EVENTS_BYTES_MAX. */
void watch_hub_limit_batches(struct watch_hub *self, size_t bytes);

/* Does at most *budget small steps (read a change, match a range, make a delivery) and counts them
 * down; a thousand take about half a millisecond. Returns true if there is more to do with this
 * view. If changes cannot be read, the hub stops and watch_hub_fault says why.
 * While there are watchers, call it at least every watch_hub_idle_ms, or the hub's pin may be
 * broken as idle. */
bool watch_hub_run(struct watch_hub *self, const struct mvcc_view *view, uint64_t now_ms,
                   unsigned *budget);
#define WATCH_HUB_IDLE_MS 20000
/* That, or less while the hub keeps a compaction waiting. */
uint64_t watch_hub_idle_ms(const struct watch_hub *self, const struct mvcc_view *view);
/* Whether watch_hub_run would have anything to do with this view. Cheap. */
bool watch_hub_has_work(const struct watch_hub *self, const struct mvcc_view *view);
/* Whether live watchers lack more than one revision of this view, and wait only for further runs.
 */
bool watch_hub_owes_revisions(const struct watch_hub *self, const struct mvcc_view *view);
/* OK, or why the hub has stopped. ERR_CORRUPT: stored bytes are damaged. ERR_AGAIN: the view is of
 * another store, as after a snapshot. ERR_NOT_FOUND: a compaction dropped changes that were being
 * read. The caller then ends all streams and makes a new hub. */
err watch_hub_fault(const struct watch_hub *self);

/* Lets go of the store: the hub drops its pin and all keeps. Until watch_hub_enter_store it may
 * only be freed, or have streams freed. */
void watch_hub_leave_store(struct watch_hub *self);
/* Goes on in another store with the same history. Each watcher is treated as if it had just been
 * created for the first revision that it has not been sent. */
void watch_hub_enter_store(struct watch_hub *self, struct mvcc_pins *pins,
                           const struct mvcc_view *view, uint64_t now_ms);

/* Whether any of the stream's watchers still has to read the history. */
bool watch_stream_is_behind(const struct watch_stream *self);

/* Whether the hub holds a pin. If a compaction waits for that pin, the hub needs another run. */
bool watch_hub_holds(const struct watch_hub *self);

struct watch_counts {
    uint64_t streams;
    uint64_t watchers;
    uint64_t behind;  /* of them, not live */
    uint64_t events;  /* delivered since the hub was made */
    uint64_t pending; /* events of the responses in the making */
};
void watch_hub_counts(const struct watch_hub *self, struct watch_counts *ret_counts);
/* About what the watchers and their ranges take. */
size_t watch_hub_bytes(const struct watch_hub *self);

/* A stream of one client: watchers that share one way out. owner is handed to the ops. */
struct watch_stream *watch_stream_new(struct watch_hub *hub, void *owner);
/* No op is called for the stream any more. watch_hub_run frees its watchers in slices. NULL is
 * legal. */
void watch_stream_free(struct watch_hub *hub, struct watch_stream *self);
/* It can take deliveries again. */
void watch_stream_ready(struct watch_hub *hub, struct watch_stream *self);
uint64_t watch_stream_watchers(const struct watch_stream *self);
/* Asks for ops.progress with WATCH_ID_ALL once everything up to the view has been delivered. The
 * request is dropped if one of the stream's watchers is then behind or waits for a future
 * revision. If a live watcher has fallen behind because of the disk, the answer waits for it. */
void watch_stream_ask_progress(struct watch_hub *hub, struct watch_stream *self);
/* Calls ops.progress for each live watcher with WATCH_NOTIFY that has had no events since the last
 * call. Begin with *place 0, and call again until it returns true. Counts *budget down. */
bool watch_stream_notify(struct watch_hub *hub, struct watch_stream *self, uint32_t *place,
                         unsigned *budget);

/* What a client asks for. */
struct watch_spec {
    struct bytes key, range_end; /* as in a request: an empty key means all from the first */
    int64_t start_revision;      /* 0: what comes after the view */
    int64_t id;                  /* 0: the next free one */
    unsigned flags;
};
/* view: the newest one, under a guard.
 * Fails: ERR_COMPACTED (start_revision < 0), ERR_WATCH_EMPTY_RANGE, ERR_WATCH_DUPLICATE_ID,
 * ERR_LIMIT (WATCHERS_MAX). */
err watch_create(struct watch_hub *hub, struct watch_stream *stream, const struct watch_spec *spec,
                 const struct mvcc_view *view, int64_t *ret_id);
#define WATCHERS_MAX (UINT32_C(1) << 26)
/* False: the stream has no such watcher. */
bool watch_cancel(struct watch_hub *hub, struct watch_stream *stream, int64_t id);
/* Goes over a stream's watchers, one a call, starting with *place 0. False: there are no more.
 * Watchers may be missed if others are created or cancelled meanwhile. The span is valid until the
 * watcher is cancelled. Its key is empty if there is no watcher at this place. */
bool watch_stream_step(struct watch_hub *hub, const struct watch_stream *stream, uint32_t *place,
                       int64_t *ret_id, struct mvcc_span *ret_span);
