/* Where a bucket is and who asks, from the variables and the two files that AWS's tools read
 * (docs/s3.md). Nothing here touches the network.
 * Thread: any, while nobody changes the environment. Texts lie in the arena.
 * Fails: ERR_USAGE, with a reason that holds no secret. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct s3_settings {
    const char *scheme;      /* "http" or "https" */
    const char *host;        /* as in the Host header: perhaps with the bucket and a port */
    const char *bucket_path; /* what precedes "/KEY" in a request's path; may be "" */
    const char *prefix;      /* of all keys: "", or it ends with a slash */
    const char *region;
    const char *ca_bundle;  /* NULL: the system's authorities */
    const char *encryption; /* NULL: the bucket's default */
    const char *kms_key;    /* may be NULL */
};

struct s3_credentials {
    const char *key_id;
    const char *secret;
    const char *token; /* may be NULL */
};

/* `place` begins with "s3://", and no slash ends it. */
MUST err s3_settings_load(const char *place, struct arena *arena, struct s3_settings *ret_settings,
                          const char **ret_reason);
MUST err s3_credentials_load(struct arena *arena, struct s3_credentials *ret_credentials,
                             const char **ret_reason);

/* The last value of a key in a section of such a file, or NULL. A key that is indented below the
 * line "s3 =" is named "s3.KEY". */
const char *s3_profile_value(struct bytes file, const char *section, const char *key,
                             struct arena *arena);
