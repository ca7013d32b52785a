/* The root record: the archive's ID, and each timeline's history and retention. Followers need it,
 * and a restore does not. Its content, in little-endian:
 *
 *     u64 ID, then for each timeline:  u32 number   u64 cluster ID   u64 retention in ms
 *                                      u64 history ID   u32 predecessor
 *
 * Objects never change, so each change is a new version, root/1, root/2 and so on. Of two followers
 * that write one version, one gets ERR_EXISTS and loads the record again. No version is deleted.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/archive.h"

#define ARCHIVE_KEEP_ALL        UINT64_MAX
#define ARCHIVE_KEEP_DEFAULT_MS (7 * ARCHIVE_DAY_MS)

struct archive_root_row {
    uint32_t timeline;
    uint64_t cluster_id;
    uint64_t keep_ms;    /* never 0 */
    uint64_t history_id; /* as state/history.h has it; 0: not known, as with etcd */
    /* The timeline whose follower saw its cluster change into this one's; 0: none. */
    uint32_t predecessor;
};

static inline bool archive_histories_differ(uint64_t a_id, uint64_t b_id)
{
    return a_id && b_id && a_id != b_id;
}

/* Whether two timelines are known to be of different clusters or histories. */
static inline bool archive_owners_differ(struct archive_root_row one, struct archive_root_row other)
{
    return one.cluster_id != other.cluster_id ||
           archive_histories_differ(one.history_id, other.history_id);
}

/* Begins as all zero. */
struct archive_root {
    struct archive_identity identity;
    struct archive_root_row *rows;
    size_t count, cap;
};

void archive_root_done(struct archive_root *self);

/* Fails: ERR_CORRUPT. */
err archive_root_decode(struct archive_root *self, struct bytes content);
/* Reads the newest version. The identity stays zero if there is none. */
err archive_root_load(struct archive_root *self, struct archive *archive);
/* The same, and binds the handle to that identity. Writes the first version if there is none.
 * Binding to a new archive in a bucket takes two seconds, unless this call has written the ID and
 * the server heeds If-None-Match. If another has, it waits up to OBJECTS_LAG_MS more for a row. */
err archive_root_open(struct archive_root *self, struct archive *archive);
/* Writes the next version. Fails also: ERR_EXISTS. */
err archive_root_store(struct archive_root *self, struct archive *archive);

/* NULL if the timeline is not recorded. */
const struct archive_root_row *archive_root_row_of(const struct archive_root *self,
                                                   uint32_t timeline);
/* Where the timeline's retention begins. Without a row, the newest row counts; 0 without any. */
uint64_t archive_root_kept_from_ms(const struct archive_root *self, uint32_t timeline,
                                   uint64_t now_ms);
/* NULL unless the timeline is recorded as that cluster's. */
const struct archive_root_row *archive_root_find(const struct archive_root *self, uint32_t timeline,
                                                 uint64_t cluster_id);
/* That row's history ID, or 0. */
uint64_t archive_root_history(const struct archive_root *self, uint32_t timeline,
                              uint64_t cluster_id);
/* Adds or replaces the timeline's row, in memory. */
void archive_root_set(struct archive_root *self, struct archive_root_row row);

/* The retention of a timeline without a row, if nobody asks for one: the longest in the record, or
 * else the default. If the timeline holds more than that would have left, an earlier release has
 * written it with a retention that is not known. Then it is ARCHIVE_KEEP_ALL. */
err archive_root_default_keep(const struct archive_root *self, struct archive *archive,
                              uint32_t timeline, uint64_t *ret_keep_ms);
