/* Whether the stored objects restore the present. A check takes the steps of a restore, with the
 * same code, but builds no image: the newest base, the path from it, and the replay of that path.
 *
 * A check reads an object once, and again if a listing shows it as modified. How much it lists, and
 * how long it reads, depends on its scope.
 *
 * Thread: the archive's. Memory does not grow with the number of changes. */
#pragma once

#include "archive/archive.h"
#include "base/map.h"

enum archive_verdict {
    ARCHIVE_HEALTHY,
    ARCHIVE_OLD_USERS,     /* users or roles have changed since the base */
    ARCHIVE_FALLING_TIMES, /* a clock went back after the base */
    ARCHIVE_BASELESS,      /* there is no base since the last gap */
    ARCHIVE_BROKEN,        /* an object is missing or unusable */
};

enum archive_scope {
    /* Lists all that the restore needs only while that is little, and then only the new objects.
     * Reads for a few seconds. The rest is left to drills. */
    ARCHIVE_SCOPE_NEW,
    /* Lists all. Reads for a few seconds, and the next check goes on from there. */
    ARCHIVE_SCOPE_LIST_ALL,
    ARCHIVE_SCOPE_READ_ALL,
};

/* What a follower has stored. */
struct archive_present {
    uint32_t timeline;
    int64_t run_after; /* there is no gap after this revision */
    struct archive_position position;
};

/* Begins as all zero, except for its scope. */
struct archive_health {
    enum archive_scope scope;
    struct archive_name base; /* that a restore would take; timeline 0: none */
    uint64_t base_ms;         /* of the latest base that is not dated in the future; 0: none */

    /* What has been read since `base` became the newest. */
    bool was_broken; /* at the last check */
    bool has_read_base;
    uint64_t base_auth;
    uint64_t base_key;          /* as objects_last_key */
    struct archive_name cursor; /* where the next listing begins; timeline 0: at the base */
    int64_t read_revision;
    int64_t stored_s; /* the latest that a listing of the changes has shown */
    struct map parts; /* of the objects that were read */
};

/* Forgets all except the scope, so it may be used again. */
void archive_health_done(struct archive_health *self);

/* Unless the verdict is ARCHIVE_HEALTHY, the archive's `failure` has the reason.
 * In a bucket, a new fault counts only if it outlasts a late listing, which takes some seconds.
 * Fails: if the archive cannot be reached or listed. */
err archive_health_check(struct archive_health *self, struct archive *archive,
                         const struct archive_present *present, enum archive_verdict *ret_verdict);
