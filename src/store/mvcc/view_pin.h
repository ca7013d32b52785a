/* Pins keep data for a reader that needs longer than one guard.
 *
 * A pin names a seq, and nothing that is visible at that seq is dropped: the floor stays at or
 * below the oldest pin. A list being sent, a snapshot or a hash continues in the newest view, under
 * a new guard for each slice, and sees only seq <= pin.
 *
 * A pin is never refused, because the answer to a write needs one after the write has been applied.
 * Their memory grows with the requests that hold them, which admission bounds.
 *
 * A stalled reader would keep a compaction from freeing space. So the core breaks a pin if a
 * compaction waits for it and it has made no progress for MVCC_PIN_IDLE_MS_MAX. A pin whose
 * pace depends on a client names that reader, and is also broken if space runs short
 * (replica/slow_readers.h). The holder finds out at its next slice.
 *
 * Thread: take, name, touch, drop: any (one pin, one thread at a time). readers: any. The others:
 * the core. */
#pragma once

#include "base/err.h"
#include "base/list.h"
#include "mvcc/reader.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#define MVCC_PIN_IDLE_MS_MAX 600000
/* Slots lie in blocks, each twice as large as the one before, which are never moved. */
#define MVCC_PIN_BLOCKS      20
#define MVCC_PIN_BLOCK_SLOTS 1024U /* of the first */

struct mvcc_pin_slot {
    _Atomic uint64_t seq;       /* 0: free; UINT64_MAX: broken and not yet dropped */
    _Atomic uint64_t seen_ms;   /* last progress */
    uint32_t number;            /* from 1 on */
    atomic_uint next_free;      /* the number of another free one; 0: none */
    struct mvcc_pin_name *name; /* NULL: none. Only the holder uses this field */
};

struct mvcc_pins {
    atomic_uint count;
    _Atomic uint64_t free; /* how often it was changed << 32 | number of the first free slot */
    _Atomic uint64_t wanted_seq;
    /* A defragmentation waits for the pins below it, so the hubs give up stalled watches. 0: none
     * waits. The core sets it. */
    _Atomic uint64_t awaited_seq;
    pthread_mutex_t names_lock;
    struct list names;
    _Atomic(struct mvcc_pin_slot *) blocks[MVCC_PIN_BLOCKS];
};

struct mvcc_pin {
    struct mvcc_pin_slot *slot; /* NULL: none held */
    uint64_t seq;
};

void mvcc_pins_init(struct mvcc_pins *self);
/* No pin may be used any more. */
void mvcc_pins_done(struct mvcc_pins *self);
/* Call under the guard of the view in which seq was found readable (compact_seq <= seq <=
 * view->seq). The guard keeps the floor from passing seq before the core sees the pin. seq 0 is
 * legal and pins nothing. */
void mvcc_pin_take(struct mvcc_pins *self, uint64_t seq, uint64_t now_ms, struct mvcc_pin *ret_pin);
/* Says for whom the pin is held, and so allows mvcc_pins_cancel to break it. Copies `reader`. */
void mvcc_pin_name(struct mvcc_pins *self, struct mvcc_pin *pin, const struct mvcc_reader *reader);
/* For a pin that serves many readers: names the slowest, or none if NULL. mvcc_pins_cancel does not
 * break such a pin. Its holder must give up the readers below the view's cancelled_seq. */
void mvcc_pin_name_shared(struct mvcc_pins *self, struct mvcc_pin *pin,
                          const struct mvcc_reader *reader);
/* At the start of each slice, under its guard. Fails: ERR_TIMEOUT once the pin is broken; what it
 * held may be gone. */
err mvcc_pin_touch(struct mvcc_pin *self, uint64_t now_ms);
/* Moves the pin, so that its holder never is without one. Forwards: at any time. Back: only to
 * where mvcc_pin_take could put one now. seq > 0. Fails: as mvcc_pin_touch. */
err mvcc_pin_move(struct mvcc_pin *self, uint64_t seq, uint64_t now_ms);
/* Idempotent. */
void mvcc_pin_drop(struct mvcc_pins *self, struct mvcc_pin *pin);
unsigned mvcc_pins_count(const struct mvcc_pins *self);
/* Returns the number of named pins below seq, and gives the readers of the oldest of them, in
 * order. */
#define MVCC_PIN_READERS_MAX 8
unsigned mvcc_pins_readers(struct mvcc_pins *self, uint64_t seq,
                           struct mvcc_reader ret_readers[MVCC_PIN_READERS_MAX]);

/* Core: the oldest pinned seq, or UINT64_MAX. */
uint64_t mvcc_pins_oldest(const struct mvcc_pins *self);
/* Core: a compaction waits to drop changes up to seq, so pins below it are in its way. 0: none
 * waits. */
void mvcc_pins_want(struct mvcc_pins *self, uint64_t seq);
/* Core, periodically: breaks idle pins that are in a compaction's way. Returns how many. */
unsigned mvcc_pins_expire(struct mvcc_pins *self, uint64_t now_ms);
/* Core: whether a snapshot's pin is in a compaction's way. */
bool mvcc_pins_snapshot_is_in_way(struct mvcc_pins *self);
/* Core: breaks the named pins below seq. */
void mvcc_pins_cancel(struct mvcc_pins *self, uint64_t seq);
