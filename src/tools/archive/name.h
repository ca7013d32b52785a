/* The names of an archive's objects. They say enough to plan a restore without reading any object.
 *
 *     root/NUMBER
 *     timelines/0001/start
 *     timelines/0001/bases/LAST-AFTER-TIME-ID
 *     timelines/0001/changes/LAST-AFTER-TIME-ID[-late]
 *     timelines/0001/gaps/LAST-AFTER-TIME-ID
 *     timelines/0001/parts/LAST-AFTER-TIME-ID-NUMBER
 *
 * Numbers have a fixed width, so a folder lists in the order of LAST. docs/internals/archive.md has
 * the whole format. Thread: any. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define ARCHIVE_TIMELINES       "timelines"
#define ARCHIVE_NAME_BYTES      128
#define ARCHIVE_REVISION_DIGITS 19
#define ARCHIVE_REVISION_FORMAT "%019" PRId64
#define ARCHIVE_TIME_MS_MAX     UINT64_C(8999999999999) /* in the year 2255 */

/* The ID of a note that only says when a follower last saw the cluster. No restore reads it, so a
 * later base needs none of the keys of that follower. */
#define ARCHIVE_ID_LAST_SIGHT 1

enum archive_kind {
    ARCHIVE_START,   /* a timeline begins; its name has only the timeline */
    ARCHIVE_BASE,    /* a snapshot of some revision from `after` to `last` */
    ARCHIVE_CHANGES, /* the revisions after `after` up to `last`; if there are none, a note */
    ARCHIVE_GAP,     /* those revisions were compacted before a follower saw them */
    ARCHIVE_PART,    /* content that does not fit into the base or changes with the same ID */
    ARCHIVE_ROOT,    /* a version of the root record; its name has only the number */
};

struct archive_name {
    uint32_t timeline; /* from 1 */
    enum archive_kind kind;
    int64_t after, last;
    uint64_t time_ms; /* since 1970, by the follower's clock; of changes: when the last arrived */
    uint64_t id;      /* random, so that two followers never write one name */
    uint32_t number;  /* of a part, from 0; of a root record, from 1 */
    bool late;        /* of changes: some arrived seconds or more after they were made */
    /* Not in the name, and set only by a listing. */
    int64_t stored_s; /* when it was last modified */
    uint64_t stored_bytes;
};

/* Each returns `text`. */
const char *archive_name_text(const struct archive_name *self, char text[ARCHIVE_NAME_BYTES]);
const char *archive_name_folder(uint32_t timeline, enum archive_kind kind,
                                char text[ARCHIVE_NAME_BYTES]);
/* The folder that holds all of a timeline. */
void archive_name_timeline(uint32_t timeline, char text[ARCHIVE_NAME_BYTES]);

/* Take the last part of a name, and accept only what the functions above write.
 * Fail: ERR_SYNTAX. */
err archive_name_parse(uint32_t timeline, enum archive_kind kind, const char *text,
                       struct archive_name *ret_name);
err archive_name_parse_timeline(const char *text, uint32_t *ret_timeline);

/* The present, as names hold it. */
uint64_t archive_now_ms(void);
/* A name that is dated further ahead comes from a wrong clock. */
#define ARCHIVE_CLOCK_SLACK_MS UINT64_C(3600000)
#define ARCHIVE_HOUR_MS        UINT64_C(3600000)
#define ARCHIVE_DAY_MS         UINT64_C(86400000)

static inline uint64_t archive_name_hour(const struct archive_name *self)
{
    return self->time_ms / ARCHIVE_HOUR_MS;
}

/* The ID of a merged object (archive/merge.h) is not random. It is the FNV-1a of its timeline,
 * `after`, `last` and time, each as a little-endian u64. */
uint64_t archive_name_merged_id(const struct archive_name *self);
bool archive_name_is_merged(const struct archive_name *self);

struct archive_names {
    struct archive_name *items;
    size_t count, cap;
};

void archive_names_add(struct archive_names *self, const struct archive_name *name);
void archive_names_done(struct archive_names *self);
/* For names in their order: the index of the first whose `last` is at least the revision. */
size_t archive_names_seek(const struct archive_names *self, int64_t revision);
/* That name, if it holds the revision; otherwise NULL. */
const struct archive_name *archive_names_at(const struct archive_names *self, int64_t revision);
