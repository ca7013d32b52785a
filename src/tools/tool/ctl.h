/* One call of etcdctl: its global options, its client, its exit code. */
#pragma once

#include "base/arena.h"
#include "cli/flags.h"
#include "client/client.h"
#include "tls/context.h"
#include "tool/unreachable.h"

#include <limits.h>
#include <stdio.h>

enum ctl_exit {
    CTL_OK = 0,
    CTL_ERROR = 1,
    CTL_BAD_CONNECTION = 2,
    CTL_INVALID_INPUT = 3,
    CTL_BAD_FEATURE = 4,
    CTL_INTERRUPTED = 5,
    CTL_IO = 6,
    CTL_BAD_ARGS = 128,
};

enum ctl_format {
    FORMAT_SIMPLE,
    FORMAT_FIELDS,
    FORMAT_JSON,
    FORMAT_PROTOBUF,
    FORMAT_TABLE,
};

struct ctl_options {
    struct strings endpoints;
    const char *write_out;
    bool hex, debug;
    int64_t dial_timeout_ns, command_timeout_ns, keepalive_time_ns, keepalive_timeout_ns;
    int64_t request_bytes_max, receive_bytes_max;
    bool insecure_transport, insecure_discovery, insecure_skip_tls_verify;
    const char *cert, *key, *cacert, *auth_jwt_token, *user, *password;
    bool user_taken; /* see ctl_user_take */
    const char *discovery_srv, *discovery_srv_name;
    bool tunnels_only_tls; /* no flag: the program sets it */
};

struct ctl {
    struct ctl_options options;
    struct flag_set flags;     /* over options */
    struct flag_set own_flags; /* of the command that runs */
    uint64_t from_environment; /* a bit for each of those flags */
    enum ctl_format format;
    struct arena arena;
    struct io_loop *loop;
    struct client *client;
    struct unreachable_notice notice;
    struct tls_context *tls; /* after ctl_tls; NULL: no option asks for TLS */
    unsigned dash;           /* how many of the command's arguments stood before "--"; DASH_NONE */
};

#define DASH_NONE UINT_MAX

extern const struct flag ctl_flags[];

/* ETCDCTL_…: the global flags that the command line does not give. Warns of names that it does not
 * know, and of a variable whose flag is given. Returns an exit code: an invalid value fails. */
int ctl_environment(struct ctl *self);
/* Checks what the global options say, and takes the format. */
int ctl_check(struct ctl *self);
/* The format alone: for what asks no server. */
int ctl_format_take(struct ctl *self);
/* Splits --user NAME:PASSWORD, or asks for the password if there is none. Acts only once. */
void ctl_user_take(struct ctl *self, const char *prompt);
/* Reads the files that the TLS options name, once. Returns an exit code. */
int ctl_tls(struct ctl *self);
/* After ctl_tls: the operator's own endpoints, for client/follow.h. */
struct client_config ctl_named(const struct ctl *self);
/* After ctl_tls: whether a URL that the cluster has named may be asked. With a password or a token,
 * client/follow.h decides. */
bool ctl_may_follow(const struct ctl *self, const char *url);
/* Makes the client, of these endpoints. Connects nothing yet. Calls to an endpoint that
 * ctl_may_follow forbids fail with the reason. */
int ctl_connect(struct ctl *self, struct strings endpoints);
/* What the process ends with need not wait for a name server: then nothing is given back. */
void ctl_done(struct ctl *self);

/* For a command that is printed: the flags of the command line that lead to the same cluster, each
 * after a blank and quoted for a shell. A password is left out, so that command prompts for it. */
const char *ctl_connection_flags(struct ctl *self);

uint64_t ctl_timeout_ms(const struct ctl *self);
/* For a call that may take long: no limit, unless --command-timeout is given. */
uint64_t ctl_long_timeout_ms(const struct ctl *self);
/* "Error: …" to stderr; returns the code. */
int ctl_fail(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails if there are more than `max` arguments. The message quotes none, because the rest of an
 * unquoted value may be a secret. */
int ctl_refuse_surplus(const char *command, struct strings args, unsigned max);
/* -w names a form that the command has not. */
int ctl_format_unsupported(const struct ctl *self);

/* A unary call to any endpoint with --command-timeout. On failure it has printed its error. */
int ctl_call(struct ctl *self, const struct client_method *method, const ProtobufCMessage *message,
             const ProtobufCMessage **ret_response);
/* The same without a time limit, for the commands that have none in etcdctl. */
int ctl_call_untimed(struct ctl *self, const struct client_method *method,
                     const ProtobufCMessage *message, const ProtobufCMessage **ret_response);
/* The same with timeout and else of the request's own; its arena and done are set here. */
int ctl_request(struct ctl *self, const struct client_request *request,
                const ProtobufCMessage **ret_response);
/* Asks one endpoint, or CLIENT_ANY_ENDPOINT, for its Status. Prints nothing. */
struct client_result ctl_ask_status(struct ctl *self, int endpoint, uint64_t timeout_ms);
/* The same, but *ret_error is what went wrong, for the caller to say; only its log line is out.
 * Returns CTL_OK, CTL_ERROR, or what a client that cannot be made ends with (has said it). */
int ctl_try(struct ctl *self, const struct client_request *request,
            const ProtobufCMessage **ret_response, const char **ret_error);
/* Logs in now. Otherwise the first call does, and a wrong password is that call's error. */
int ctl_log_in(struct ctl *self);
/* Makes the client and logs in, unless there is a client already. */
int ctl_client(struct ctl *self);
/* For a command that waits for a connection without limit, once it has its client: says on a
 * terminal when it cannot connect. */
void ctl_report_outages(struct ctl *self);
/* What etcdctl says of a failed call. */
const char *ctl_error_text(struct ctl *self, const struct client_result *result);
/* The log line that precedes it on stderr. */
void ctl_log_failure(struct ctl *self, const char *method, const struct client_result *result);
/* Both: writes the log line and returns the text. On a terminal, a call that found no connection
 * has a plain text and no log line. `endpoint` is that of the call's request. */
const char *ctl_failure(struct ctl *self, const struct client_method *method, int endpoint,
                        const struct client_result *result);
