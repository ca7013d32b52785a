/* The store at one revision: a base, with the archived changes applied to it.
 *
 *     archive_image_init ──> archive_image_load ──> archive_image_replay ──> archive_image_write
 *
 * Memory: about 150 bytes for each key that exists, and the newest value of each key that has
 * changed since the base.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/base.h"
#include "archive/replay.h"
#include "base/list.h"
#include "base/map.h"

/* A key's newest put, or a deletion of the goal's own revision. */
struct archive_entry {
    struct list node;           /* in the order of revisions */
    struct archive_entry *next; /* with the same hash */
    struct archive_change change;
    struct bytes key;
    int64_t version, lease;
    uint8_t copy[]; /* of the blob, unless that lies in the base */
};

struct archive_lease {
    int64_t ttl_s; /* 0: not known */
    uint64_t keys;
};

/* A bump or a forced start's jump, unless the base is compacted beyond it. Else all zero. */
struct archive_jump {
    int64_t from; /* the last change before it; changes of deleted keys may have followed */
    int64_t to;
    uint64_t key_count;
};

struct archive_image {
    int64_t goal;
    struct archive_base base;
    struct archive_base users; /* a later base with the goal's users; its name is zero if none */
    int64_t base_revision;
    struct archive_jump jump;

    struct list entries;
    uint64_t seed;     /* of the keys' hashes */
    struct map keys;   /* hash -> struct archive_entry */
    struct map leases; /* ID -> struct archive_lease */
    uint64_t key_count;
    uint64_t applied; /* changes since the base */
    uint64_t auth;    /* the highest that the path has recorded */
    /* The first revision with a change that does not follow from the key's version before it; 0 if
     * there is none. Then a server has left out an event. */
    int64_t misfit_revision;
};

void archive_image_init(struct archive_image *self, int64_t goal);
void archive_image_done(struct archive_image *self);

/* The base's `last` must not be above the goal. Fails: as archive_base_fetch. */
err archive_image_load(struct archive_image *self, struct archive *archive,
                       const struct archive_name *base, const char *folder);
/* The same for a snapshot in memory, which must outlive the image. Fails: ERR_CORRUPT. */
err archive_image_take_base(struct archive_image *self, struct bytes store);
/* `path` leads from the base's `after` to the goal. until_ms and errors: as archive_replay. */
err archive_image_replay(struct archive_image *self, struct archive *archive,
                         const struct archive_path *path, uint64_t until_ms);
/* What archive_image_replay does with each change and lease. */
struct archive_hooks archive_image_hooks(struct archive_image *self);

uint64_t archive_image_unknown_leases(const struct archive_image *self);
/* The revision of the last change in the snapshot, from which --bump-revision counts. */
int64_t archive_image_last_change(const struct archive_image *self);
/* For an image from before another's jump: whether it has the keys with which that jump began. */
bool archive_image_precedes(const struct archive_image *self, struct archive_jump jump);

/* Writes a snapshot with its SHA-256: compacted at the goal, without alarms, and with the users
 * and roles of `users`, or else of the base. Each lease gets its full TTL, or unknown_ttl_s.
 * Fails: as `sink`; ERR_LIMIT or ERR_CORRUPT if the base holds what no snapshot may. */
err archive_image_write(const struct archive_image *self, int64_t unknown_ttl_s,
                        err (*sink)(void *ctx, struct bytes piece), void *ctx);
