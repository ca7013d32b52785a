/* One request to S3, repeated while its failure may pass. A request that was repeated may have
 * taken effect twice. Thread: one at a time. */
#pragma once

#include "objects/objects.h"
#include "objects/s3_sign.h"
#include "objects/s3_xml.h"

#define S3_PUT_ID_HEADER "x-amz-meta-put-id"

struct s3_client;

struct s3_request {
    struct arena *arena;       /* for the texts of the answer */
    struct s3_message message; /* its path is a key through s3_escape, or "" for the bucket */
    const char *root;          /* the XML that a success holds; NULL: none */
    /* If set, takes the body of a success. After a broken connection it gets only the rest. */
    err (*take)(void *ctx, struct bytes piece);
    void *ctx;
    bool only_once;        /* no repeats, and also after the caller has asked to stop */
    bool completes_upload; /* after a conflict S3 demands a new upload, so that is ERR_AGAIN */
    /* If set, the request may be slow. After a silent attempt, it is sent with this query, which
     * costs the server nothing. Only a server that answers it gets more time for the next attempt.
     */
    const char *probe_query;

    /* The last answer. Texts are never NULL. */
    long status;     /* 0: none arrived */
    bool was_silent; /* the server had the request, and did not answer in time */
    struct s3_document document;
    const char *etag;
    const char *put_id;
    const char *reason; /* of a failure */
};

/* The settings must outlive the client. */
struct s3_client *s3_client_new(const struct s3_settings *settings,
                                const struct objects_settings *limits);
void s3_client_free(struct s3_client *self);

/* Fails: with the errors of objects.h; ERR_EXISTS for a failed precondition; ERR_UNSUPPORTED if the
 * server lacks a feature; with the error of `take`. */
err s3_request_run(struct s3_request *self, struct s3_client *client);
