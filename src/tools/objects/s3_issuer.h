/* The issuers of temporary credentials. Thread: any. Calls block. Texts lie in the arena. */
#pragma once

#include "base/clock.h"
#include "objects/s3_settings.h"
#include "wire/json_tree.h"

#include <stdatomic.h>

#define S3_ISSUED_BYTES_MAX (64 << 10)
#define S3_ISSUED_DEPTH_MAX 8

/* One request for credentials. */
struct s3_issue {
    struct arena *arena;
    uint64_t deadline_ms;    /* by clock_mono_ms */
    const atomic_bool *stop; /* may be NULL */

    /* As they have arrived, not yet checked. What is missing is NULL. */
    struct s3_credentials credentials;
    const char *expiration;
    const char *reason; /* of a failure; it holds no secret */
};

static inline bool s3_issue_must_end(const struct s3_issue *self)
{
    return (self->stop && *self->stop) || clock_mono_ms() >= self->deadline_ms;
}

static inline err s3_issue_fail(struct s3_issue *self, err error, const char *reason)
{
    self->reason = reason;
    return error;
}

/* Each fails with ERR_UNREACHABLE if another attempt could succeed, and else with ERR_ACCESS. */

/* Runs a profile's credential_process, without a shell. It shares our stderr. */
err s3_issue_by_process(struct s3_issue *self, const char *command);
/* Takes what such a process has printed. */
err s3_issue_read_output(struct s3_issue *self, struct bytes output);
/* Takes the fields that a process and a container's agent have in common. */
void s3_issue_take_json(struct s3_issue *self, const struct json *object, const char *token_name);
/* The words of a command, quoted as for a shell, and then NULL. NULL if a quote is left open. */
char **s3_command_words(const char *command, struct arena *arena);

/* Asks the agent of EKS Pod Identity or ECS, never through a proxy. */
err s3_issue_by_container(struct s3_issue *self, const struct s3_container *container,
                          const char *ca_bundle);

/* Trades the token in a file for a role's credentials, with STS's AssumeRoleWithWebIdentity. */
err s3_issue_by_web_identity(struct s3_issue *self, const struct s3_web_identity *identity,
                             const char *ca_bundle);
