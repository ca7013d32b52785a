/* The ranges that are watched, each distinct one once, and which of them hold a key.
 *
 *     one key     a hash table (watch_table.h)        probes: 1 to 2
 *     intervals   a treap by (key, end), each node knowing the greatest end below it:
 *                 those that hold a key come in order, at most log n each
 *
 * A range is known by its number and lives while it has references. To iterate over matches, hold a
 * reference to the current range and ask for the next ones after it.
 *
 * 1. A node's priority is a hash of its number: the treap's shape is that of its history, and a
 *    client without the seed cannot make it deep.
 * 2. most = the number of the range with the greatest end in the node's subtree.
 * 3. walked = how many ranges of the subtree have watchers that catch up. The watchers of a full
 *    stream catch up a few at a time, and each of those walks would otherwise visit all ranges.
 *
 * Thread: one at a time.  Owns: copies of keys and ends. */
#pragma once

#include "index/span.h"
#include "watch/watch_interest.h"
#include "watch/watch_slab.h"
#include "watch/watch_table.h"

/* A range has two lists of watchers, first ones by number. */
enum watch_list { WATCH_LIST_LIVE, WATCH_LIST_WALKED, WATCH_LISTS };

/* In memory it is followed by its key and its end, or by a pointer to them if they are long. */
struct watch_range {
    uint32_t refs; /* first: the slab's link while free */
    uint32_t key_len;
    uint32_t end_len;               /* WATCH_END_NONE: of one key, WATCH_END_OPEN: no end */
    uint32_t watchers[WATCH_LISTS]; /* written only by watch_ranges_set_first */
    uint32_t pending[WATCH_LISTS];  /* what the response in the making holds for it; 0: nothing */
};
#define WATCH_END_NONE UINT32_MAX
#define WATCH_END_OPEN (UINT32_MAX - 1)

/* Ranges lie in slabs by kind and size. The upper bits of a range's number name its slab. */
#define WATCH_RANGE_SLABS 32

struct watch_ranges {
    struct watch_slab slabs[WATCH_RANGE_SLABS];
    struct watch_table table; /* key ranges by key */
    uint32_t root;            /* of the intervals */
    size_t bytes;             /* about what the ranges take */
    uint64_t seed;
    struct watch_interest *interest; /* borrowed, and kept up to date; may be NULL */
};

void watch_ranges_init(struct watch_ranges *self, uint64_t seed, struct watch_interest *interest);
void watch_ranges_done(struct watch_ranges *self);
/* Finds or makes the range, and takes a reference to it. */
uint32_t watch_ranges_get(struct watch_ranges *self, const struct mvcc_span *span);
void watch_ranges_ref(struct watch_ranges *self, uint32_t number);
void watch_ranges_unref(struct watch_ranges *self, uint32_t number);
struct watch_range *watch_ranges_at(const struct watch_ranges *self, uint32_t number);
/* Names the first watcher of one of the range's lists; 0: it is empty. */
void watch_ranges_set_first(struct watch_ranges *self, uint32_t number, enum watch_list list,
                            uint32_t watcher);
/* Lent as long as the range. */
struct mvcc_span watch_range_span(const struct watch_range *self);

/* The range of just this key; 0: none. */
uint32_t watch_ranges_key(const struct watch_ranges *self, struct bytes key);
/* Finds the next `max` intervals behind `after` (0: from the first) that hold the key, and returns
 * how many there are. For the walked list, only intervals with a watcher in that list count. */
unsigned watch_ranges_stab(const struct watch_ranges *self, enum watch_list list, struct bytes key,
                           uint32_t after, unsigned max, uint32_t *ret_found);
