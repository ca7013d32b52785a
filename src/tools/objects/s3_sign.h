/* AWS Signature Version 4, as S3 takes it in the Authorization header. libcurl can sign too, but
 * 7.88 sorts a header behind a longer one that begins with its name, which breaks requests with a
 * KMS key. Thread: any. Texts lie in the arena. */
#pragma once

#include "objects/s3_settings.h"

#define S3_HEADERS_MAX 12

struct s3_header {
    const char *name;  /* in lower case */
    const char *value; /* without spaces at its ends, or several in a row */
};

struct s3_message {
    const char *method;
    const char *path;  /* through s3_escape */
    const char *query; /* "", or NAME=VALUE&… sorted by name and through s3_escape */
    struct bytes body;
    struct s3_header headers[S3_HEADERS_MAX];
    size_t header_count;
};

/* Adds nothing if the value is NULL. */
void s3_message_add(struct s3_message *self, const char *name, const char *value);
/* Adds the time, the body's hash, the session's token and, last, the signature of all this. The
 * message must have its header "host". */
void s3_message_sign(struct s3_message *self, const struct s3_credentials *credentials,
                     const char *region, int64_t now_s, struct arena *arena);

/* Writes every byte as %XX, except letters, digits, "-._~" and the bytes of `kept`. */
const char *s3_escape(const char *text, const char *kept, struct arena *arena);
