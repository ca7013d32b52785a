/* What we need of the XML answers of S3 and STS. Thread: any. Texts lie in the arena. */
#pragma once

#include "objects/s3_settings.h"

struct s3_listed {
    char *key; /* a slash ends a common prefix */
    uint64_t size_bytes;
    int64_t modified_s;
};

/* A text is "" if the document lacks it. */
struct s3_document {
    const char *root; /* the name of the outermost element, such as "Error" */
    const char *code;
    const char *message;
    const char *upload_id;
    size_t deleted_count;

    bool is_truncated;
    const char *next_token, *next_marker; /* of ListObjects v2 and v1 */
    struct s3_listed *listed; /* objects and common prefixes, decoded and sorted by key */
    size_t listed_count;

    /* Of STS. What is missing is NULL. */
    struct s3_credentials credentials;
    const char *expiration;
};

extern const struct s3_document s3_document_empty;

/* Fails: ERR_SYNTAX, also for a document type, whose entities could fill the memory. */
err s3_document_read(struct bytes xml, struct arena *arena, struct s3_document *ret_document);
