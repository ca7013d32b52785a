/* No reason quotes the arguments or the output, because both may hold secrets. */
#include "objects/s3_issuer.h"

#include "base/array.h"
#include "base/check.h"
#include "base/child.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 10

char **s3_command_words(const char *command, struct arena *arena)
{
    char **words = ARENA_ARRAY(arena, char *, strlen(command) / 2 + 2), **next = words;
    char *to = arena_alloc(arena, strlen(command) + 1), quote = 0;
    bool is_in_word = false;
    for (const char *at = command; *at; at++) {
        if (!quote && isspace((unsigned char)*at)) {
            to += is_in_word;
            is_in_word = false;
            continue;
        }
        if (!is_in_word)
            *next++ = to;
        is_in_word = true;
        if (*at == quote)
            quote = 0;
        else if (!quote && strchr("'\"", *at))
            quote = *at;
        else if (*at == '\\' && at[1] && (!quote || (quote == '"' && strchr("\\\"", at[1]))))
            *to++ = *++at;
        else
            *to++ = *at;
    }
    return quote ? NULL : words;
}

static bool is_cluster_login(const char *variable)
{
    static const char *const logins[] = {
        "ETCDCTL_USER=", "ETCDCTL_PASSWORD=", "ETCDCTL_AUTH_JWT_TOKEN="};
    for (size_t i = 0; i < COUNT(logins); i++)
        if (bytes_has_prefix(bytes_str(variable), bytes_str(logins[i])))
            return true;
    return false;
}

/* backup.conf has become a part of our environment, and the child must not get root's password. */
static char **child_environment(struct arena *arena)
{
    size_t count = 0;
    while (environ[count])
        count++;
    char **variables = ARENA_ARRAY(arena, char *, count + 1), **next = variables;
    for (size_t i = 0; i < count; i++)
        if (!is_cluster_login(environ[i]))
            *next++ = environ[i];
    return variables;
}

static err check_status(struct s3_issue *self, int status)
{
    if (WIFSIGNALED(status))
        return s3_issue_fail(
            self, ERR_ACCESS,
            arena_printf(self->arena, "it was ended by signal %d", WTERMSIG(status)));
    if (WEXITSTATUS(status))
        return s3_issue_fail(
            self, ERR_ACCESS,
            arena_printf(self->arena, "it exited with status %d", WEXITSTATUS(status)));
    return OK;
}

/* Waits for the child and not for the end of the pipe, which an agent that it has started may keep
 * open. */
static err collect(struct s3_issue *self, pid_t child, int pipe_end)
{
    uint8_t *output = arena_alloc_bytes(self->arena, S3_ISSUED_BYTES_MAX);
    size_t len = 0;
    CHECK(fcntl(pipe_end, F_SETFL, O_NONBLOCK) == 0);
    while (len < S3_ISSUED_BYTES_MAX && !s3_issue_must_end(self)) {
        int status = 0;
        bool has_exited = child_wait(child, POLL_MS, &status);
        for (ssize_t got; (got = read(pipe_end, output + len, S3_ISSUED_BYTES_MAX - len)) > 0;)
            len += (size_t)got;
        if (has_exited) {
            TRY(check_status(self, status));
            return s3_issue_read_output(self, bytes_of(output, len));
        }
    }
    /* A child of another user, such as one of sudo, cannot be killed and so is not awaited. */
    if (kill(-child, SIGKILL) == 0)
        (void)child_wait(child, CHILD_NO_TIMEOUT, NULL);
    return s3_issue_fail(self, ERR_ACCESS,
                         len < S3_ISSUED_BYTES_MAX ? "no answer in time"
                                                   : "its output is too long");
}

static const char *text_or_null(const struct json *object, const char *name, struct arena *arena)
{
    struct bytes text = json_text(json_get(object, name));
    return text.len ? arena_copy_str(arena, text) : NULL;
}

void s3_issue_take_json(struct s3_issue *self, const struct json *object, const char *token_name)
{
    self->credentials =
        (struct s3_credentials){text_or_null(object, "AccessKeyId", self->arena),
                                text_or_null(object, "SecretAccessKey", self->arena),
                                text_or_null(object, token_name, self->arena)};
    self->expiration = text_or_null(object, "Expiration", self->arena);
}

err s3_issue_read_output(struct s3_issue *self, struct bytes output)
{
    const struct json *object;
    if (!err_ok(json_read(output, S3_ISSUED_DEPTH_MAX, self->arena, &object)) ||
        json_int64(json_get(object, "Version")) != 1)
        return s3_issue_fail(self, ERR_ACCESS, "its output is no JSON with \"Version\": 1");
    s3_issue_take_json(self, object, "SessionToken");
    return OK;
}

err s3_issue_by_process(struct s3_issue *self, const char *command)
{
    char **words = s3_command_words(command, self->arena);
    if (!words || !words[0])
        return s3_issue_fail(self, ERR_ACCESS, "the command is empty, or a quote is not closed");
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return s3_issue_fail(self, ERR_UNREACHABLE, strerror(errno));
    pid_t child;
    /* Isolated, so that a timeout also ends what a script has started, and because libcurl's
     * sockets lack O_CLOEXEC. */
    int failure = child_spawn(&(struct child_program){words, child_environment(self->arena),
                                                      ends[1], .is_isolated = true},
                              &child);
    close(ends[1]);
    err result = failure ? s3_issue_fail(self, ERR_ACCESS,
                                         arena_printf(self->arena, "cannot run %s: %s", words[0],
                                                      strerror(failure)))
                         : collect(self, child, ends[0]);
    close(ends[0]);
    return result;
}
