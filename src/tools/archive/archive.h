/* An archive in a folder or a bucket: its objects by name.
 *
 * Errors: those of objects/objects.h and archive/object.h. After any of them, and after those of
 * every other function that takes an archive, `failure` says what went wrong with which object.
 * Thread: one at a time, so each thread needs a handle of its own. Every call blocks. */
#pragma once

#include "archive/object.h"
#include "objects/objects.h"

#define ARCHIVE_FAILURE_BYTES 1024

/* A version of the root record (archive/root.h), and the archive's ID that it held. */
struct archive_identity {
    uint64_t id; /* 0: none */
    uint32_t version;
};

struct archive {
    struct objects *objects;
    /* If set, each put and deletion first passes archive_confirm. */
    struct archive_identity identity;
    /* More than 1: archive_read fetches so many objects ahead, each with a thread and 8 MiB. */
    unsigned readers;
    /* Hears of each name that does not belong into the archive; NULL: they are passed over. */
    void (*on_foreign)(void *ctx, const char *path);
    void *ctx;
    char failure[ARCHIVE_FAILURE_BYTES];
};

void archive_init(struct archive *self, const char *place, const struct objects_settings *settings);
void archive_done(struct archive *self);
/* Comes before all calls below, and may be repeated. */
err archive_open(struct archive *self);

/* Each sets `failure` and returns e. archive_blame puts the object's path before `why`. */
err archive_fail(struct archive *self, err e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
err archive_blame(struct archive *self, err e, const struct archive_name *name, const char *why);
/* Takes the result of a call on `objects`. */
err archive_from_objects(struct archive *self, err e);

/* Whether a read has failed because of the object itself, so that trying again would not help. */
bool archive_is_unusable(err e);

/* Whether the place still holds the archive of `identity`, and not, for example, the empty folder
 * below a lost mount. In a bucket, it replaces a root record that has expired.
 * Fails: ERR_UNREACHABLE if it does not. */
err archive_confirm(struct archive *self);

/* Fails with ERR_EXISTS only for a start or a root record: every other name is taken only if an
 * earlier attempt has succeeded unnoticed, or another archiver has merged the same revisions.
 * Waits a few seconds until a bucket lists a start, a root record or a base. Puts a bucket's first
 * root record twice, so that objects_heeds_conditions can tell. */
err archive_put(struct archive *self, const struct archive_name *name, struct bytes object);
/* One object, without its parts. Replaces the bytes in `content`. */
err archive_get(struct archive *self, const struct archive_name *name, struct buf *content,
                struct archive_head *ret_head);
err archive_get_head(struct archive *self, const struct archive_name *name,
                     struct archive_head *ret_head);

#define ARCHIVE_DELETIONS_MAX 1000
/* Deletes up to that many objects, in no certain order. */
err archive_delete(struct archive *self, const struct archive_name *names, size_t count);

/* The names of all timelines' starts, ascending. Not all of these objects need to exist. An empty
 * folder with the highest number is no timeline yet. */
err archive_timelines(struct archive *self, struct archive_names *starts);

/* What a visit returns to end a walk, which then succeeds. */
#define ARCHIVE_ENOUGH ERR_AGAIN

/* Visits the names whose `last` is at least `from`, in order and in bounded memory. `visit` may
 * use the archive; its error is the result. Fails also: ERR_AGAIN, as `streams_listings` says. */
err archive_walk(struct archive *self, uint32_t timeline, enum archive_kind kind, int64_t from,
                 err (*visit)(void *ctx, const struct archive_name *name), void *ctx);
/* As archive_walk over the changes, for a `visit` that has enough within `slack` revisions after
 * `until`. A page of 1,000 names spans weeks of merged changes, and a versioned bucket would read
 * all their delete markers for it. This walk makes the bucket read little beyond its end. */
err archive_walk_stretch(struct archive *self, uint32_t timeline, int64_t from, int64_t until,
                         int64_t slack, err (*visit)(void *ctx, const struct archive_name *name),
                         void *ctx);
/* Appends those names, or all. */
err archive_list_from(struct archive *self, uint32_t timeline, enum archive_kind kind, int64_t from,
                      struct archive_names *names);
err archive_list(struct archive *self, uint32_t timeline, enum archive_kind kind,
                 struct archive_names *names);
