/* Adds up keys by their prefixes, and keeps the largest rows. Its memory does not depend on the
 * number of keys.
 *
 * Keys are read as paths. Below the tally's prefix, each of a key's first `depth` parts names a
 * row, and a row includes the rows below it. With depth 2:
 *
 *     /registry/pods/default/web   counts for   /registry/   and   /registry/pods/
 *     /registry/health             counts for   /registry/   and   /registry/health
 *
 * Keys come in ascending order, so the keys of a row come one after the other.
 * Thread: one at a time.  Owns: its rows, and a copy of the prefix. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

#define USAGE_PREFIX_BYTES_MAX 1024
#define USAGE_NAME_BYTES       256 /* of a row, beyond the prefix */
#define USAGE_DEPTH            2
#define USAGE_DEPTH_MAX        16
#define USAGE_ROWS             20
#define USAGE_ROWS_MAX         1000

struct usage {
    uint64_t keys, live_bytes, history_bytes;
};

struct usage_query {
    struct bytes prefix;   /* at most USAGE_PREFIX_BYTES_MAX (CHECK) */
    unsigned depth, limit; /* 0 means USAGE_DEPTH or USAGE_ROWS; both are cut to their _MAX */
};

struct usage_row {
    struct bytes name; /* with the prefix */
    bool cut;          /* in the middle of a part, at USAGE_NAME_BYTES */
    struct usage usage;
};

struct usage_result {
    const struct usage_row *rows; /* largest first; equal ones by name */
    size_t row_count;
    uint64_t omitted_rows;
    struct usage total;
};

struct usage_tally;

struct usage_tally *usage_tally_new(const struct usage_query *query);
/* NULL is legal. */
void usage_tally_free(struct usage_tally *self);
struct bytes usage_tally_prefix(const struct usage_tally *self);
/* Goes on to the next key, which begins with the prefix. */
void usage_tally_key(struct usage_tally *self, struct bytes key);
/* Counts for the last key. */
void usage_tally_add(struct usage_tally *self, struct usage usage);
/* After the last key. The result lies in the arena. */
struct usage_result usage_tally_finish(struct usage_tally *self, struct arena *arena);
