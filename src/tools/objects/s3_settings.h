/* Where a bucket is and who asks, from the variables and the two files that AWS's tools read
 * (docs/operating/s3.md). Nothing here touches the network.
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
    bool are_issued;   /* for this process, which can ask for new ones */
};

struct s3_web_identity {
    const char *token_file;
    const char *role; /* may be NULL, except at Amazon */
    const char *session_name;
    const char *url; /* of STS */
};

/* The agent of EKS Pod Identity or of ECS. */
struct s3_container {
    const char *url;
    const char *token_file, *token; /* each may be NULL; the file comes first */
};

/* Exactly one of stored.key_id, web.token_file, process and container.url is set. */
struct s3_identity {
    struct s3_credentials stored;
    struct s3_web_identity web;
    const char *process;
    struct s3_container container;
};

/* `place` begins with "s3://", and no slash ends it. */
err s3_settings_load(const char *place, struct arena *arena, struct s3_settings *ret_settings,
                     const char **ret_reason);
err s3_identity_load(const struct s3_settings *settings, struct arena *arena,
                     struct s3_identity *ret_identity, const char **ret_reason);
/* Whether they are complete, and safe to put into a header. */
bool s3_credentials_are_valid(const struct s3_credentials *self);

/* The last value of a key in a section of such a file, or NULL. A key that is indented below the
 * line "s3 =" is named "s3.KEY". */
const char *s3_profile_value(struct bytes file, const char *section, const char *key,
                             struct arena *arena);
