/* Objects, which are named runs of bytes, in a folder or in S3-compatible storage.
 *
 *  1. An object appears whole or not at all, and is durable when its put has returned OK.
 *  2. An object never changes. Of two puts under one name, one gets ERR_EXISTS. Some servers
 *     let both succeed, so a name that two writers may choose must suit both contents.
 *  3. After any other error of a put, the object may exist or not.
 *  4. Memory does not grow with the size of an object.
 *  5. If BACKUP_KEY_FILE is set, contents are encrypted (objects/keyring.h, objects/cipher.h). The
 *     file is read for each object, so keys can change while a program runs.
 *
 * A name has parts that '/' separates, and at most OBJECTS_NAME_BYTES_MAX bytes. No part is empty
 * or begins with a dot, and no byte is a control character. Other names give ERR_SYNTAX. Folders
 * appear and vanish with the objects in them.
 *
 * Errors: ERR_NOT_FOUND (only if that object is missing), ERR_EXISTS, ERR_ACCESS, ERR_DISK_FULL,
 * ERR_READ_ONLY, ERR_UNREACHABLE (also if the folder or bucket is missing), ERR_CANCELED, else
 * ERR_IO. objects_failure describes the error and names the object.
 * Thread: one at a time, so each thread needs a handle of its own. Every call blocks. */
#pragma once

#include "base/buf.h"

#include <stdatomic.h>

#define OBJECTS_NAME_BYTES_MAX 255
#define OBJECTS_LAG_MS         5000 /* some buckets list a put or a deletion only so much later */
#define OBJECTS_DELETE_MAX     1000

struct objects;
struct objects_upload;

struct objects_settings {
    /* Makes the folder if it is missing, and removes what killed puts left there a day ago. */
    bool for_writing;
    /* A request to S3 is repeated for so long, while its failure may pass. 0: 30 seconds. */
    uint64_t patience_ms;
    /* If another thread or a signal handler sets it, a call to S3 ends within about a second with
     * ERR_CANCELED. May be NULL. */
    const atomic_bool *stop;
    /* Says which objects hold no secret. They are never encrypted, so they can outlive every key.
     * May be NULL. */
    bool (*is_public)(const char *name);
    /* The up to 8 bytes with which every content begins; may be empty. They tell an object without
     * encryption from an encrypted one whose head is destroyed. */
    struct bytes plain_magic;
    /* Leaves the renewal of credentials to other handles for as long as that is safe, and waits for
     * no slow listing. */
    bool is_urgent;
    /* A listing of S3 holds only one page in memory. If the server's pages are out of order, that
     * listing fails with ERR_AGAIN, and later ones hold and sort all names, as without this. */
    bool streams_listings;
    /* The caller keeps all names of a listing, so the listing's own memory may grow with them. */
    bool keeps_names;
};

struct objects_entry {
    const char *name; /* the last part only; lives until the visit returns */
    bool is_folder;
    uint64_t size_bytes; /* as stored; 0 for a folder */
    int64_t modified_s;  /* since 1970, by the storage's clock; 0 for a folder */
};

bool objects_name_is_valid(const char *name);
/* Whether the place begins like a URL, and so is no folder. */
bool objects_place_is_url(const char *place);

/* `place` is a path, or s3://BUCKET[/PATH]. S3's endpoint, credentials and encryption come from
 * the environment (docs/operating/s3.md). Touches nothing before objects_open. */
struct objects *objects_new(const char *place, const struct objects_settings *settings);
void objects_free(struct objects *self);
/* Comes before all calls below, and may be repeated after a failure. It sends no request to S3.
 * Fails also: ERR_USAGE if the place or a setting is wrong. */
err objects_open(struct objects *self);
/* The last failure as one printable line, such as "cannot write /backups/a: Permission denied". */
const char *objects_failure(const struct objects *self);
/* Whether BACKUP_KEY_FILE is not set, and a read has met an encrypted object. */
bool objects_lacks_keys(const struct objects *self);
/* The ID of the key that encrypted the last object read; 0 if it was not encrypted. */
uint64_t objects_last_key(const struct objects *self);

struct objects_keys {
    uint64_t writing; /* the ID of the key that encrypts; 0: none */
    uint64_t reading; /* changes with the set of keys that decrypt; 0 without a key file */
};
/* What the key file holds now. Fails: ERR_ACCESS. */
err objects_keys(struct objects *self, struct objects_keys *ret_keys);
/* Later puts use the key with that ID, or no key for 0, in place of the first of the key file. They
 * fail with ERR_ACCESS if the file could not read the result. NULL ends this. */
void objects_pin_key(struct objects *self, const uint64_t *id);

/* The place without a slash at its end, for messages. */
const char *objects_place(const struct objects *self);

err objects_put(struct objects *self, const char *name, struct bytes content);
/* Repeats the put of a small object that exists, to learn whether the server heeds If-None-Match.
 * Sends one request, and gives up after two seconds of silence. Does nothing in a folder. */
void objects_probe_conditions(struct objects *self, const char *name, struct bytes content);
/* Whether the server has refused the last probe because of that header. */
bool objects_heeds_conditions(const struct objects *self);

/* A put in pieces. The handle may serve other calls meanwhile. An upload to S3 holds up to 8 MiB.
 * After an error, only objects_upload_free is allowed. ERR_EXISTS comes from the finish, and so
 * does ERR_AGAIN: only a new upload can succeed. objects_put begins that one itself. */
err objects_upload_new(struct objects *objects, const char *name,
                       struct objects_upload **ret_upload);
err objects_upload_write(struct objects_upload *self, struct bytes piece);
err objects_upload_finish(struct objects_upload *self);
/* Discards the upload unless it has finished. Takes NULL. */
void objects_upload_free(struct objects_upload *self);

/* Passes each byte to `take` once, in order, also if a connection breaks on the way. An error from
 * `take` ends the call and is its result. `take` must not use this handle.
 * An encrypted object fails also: ERR_CORRUPT if it was changed or cut; ERR_MISMATCH if it was
 * renamed; ERR_ACCESS if it needs another key or a newer release. */
err objects_get(struct objects *self, const char *name, err (*take)(void *ctx, struct bytes piece),
                void *ctx);
/* Appends the object to `content`. Fails also: ERR_LIMIT, at the buffer's limit. */
err objects_get_all(struct objects *self, const char *name, struct buf *content);

/* Visits what lies directly in a folder ("" is the top), in the byte order of the names; a folder
 * sorts as if '/' ended its name. Begins behind the name `after`, which may be "". A folder that
 * does not exist is empty. Names that no object may have are left out.
 * An error from `visit` ends the call and is its result. `visit` may use this handle. */
err objects_list(struct objects *self, const char *folder, const char *after,
                 err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx);
/* The same for a folder from which many objects were deleted. A versioned bucket passes over the
 * delete marker of each, so this waits for minutes. A bucket lists only the names that begin with
 * `stem`, which is the only way to limit that work. For a local folder, `stem` must be "". */
err objects_list_sparse(struct objects *self, const char *folder, const char *stem,
                        const char *after,
                        err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx);

/* Waits at least a moment, and until that monotonic time. Returns false after a stop. */
bool objects_wait_until(const struct objects *self, uint64_t until_ms);
/* Waits for a listing that may lag behind what happened before the monotonic time `since_ms`. The
 * waits grow. Returns false if another listing is of no use: in a folder, after a stop, or once
 * OBJECTS_LAG_MS have passed. */
bool objects_await_listing(const struct objects *self, uint64_t since_ms);

/* Deleting a missing object is no error. */
err objects_delete(struct objects *self, const char *name);
/* Deletes up to OBJECTS_DELETE_MAX objects in no certain order, with one request if the server can.
 * After an error, each of them may exist or not. */
err objects_delete_many(struct objects *self, const char *const *names, size_t count);

/* For AUTO. */
static inline void objects_freep(struct objects **self)
{
    objects_free(*self);
}

static inline void objects_upload_freep(struct objects_upload **self)
{
    objects_upload_free(*self);
}
