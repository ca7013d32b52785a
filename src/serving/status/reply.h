/* How the status page's paths answer: headers, errors, and JSON that is made in slices.
 * Thread: the front's, inside a guard. */
#pragma once

#include "front/service.h"
#include "wire/json_writer.h"

/* A key of this length or more is cut. This bounds an answer, and the link that leads back. */
#define STATUS_KEY_BYTES_MAX ((size_t)1024)
/* A page of very long keys ends early, because the index gives only whole keys. */
#define STATUS_COPIED_BYTES_MAX ((size_t)1 << 20)

/* One JSON answer in the making. It lives as long as its request. */
struct status_reply {
    struct request *request;
    const struct replica_view *view; /* of this slice; the caller has been identified by it */
    const struct auth_caller *caller;
    struct buf out;
    struct json_writer json; /* writes into `out` */
    bool more;               /* set by a part that wants another slice */
    size_t kept_bytes;       /* of the three buffers, as last counted */
    /* For the part: all are empty in the first slice. */
    void *state;
    struct buf cursor, found;
    err (*part)(struct status_reply *reply);
};

/* Writes to reply->json. An error becomes the answer. */
typedef err status_part_fn(struct status_reply *reply);

/* Answers with what the part writes. */
void status_reply_start(struct request *request, status_part_fn *part);
/* Answers with the page's security headers, and one more. */
void status_reply_send(struct request *request, unsigned status, const char *header,
                       const char *value, struct bytes body);
/* For page.fail: {"message": …, "has_leader": …}. The page asks for a password at a 401. */
void status_reply_fail(struct request *request, err e);

bool status_reply_is_root(const struct status_reply *self);

/* Writes the members "key" and "cut" of an object. */
void status_put_key(struct json_writer *json, struct bytes key);
