#include "tool/ctl.h"

#include "base/array.h"
#include "base/check.h"
#include "base/duration.h"
#include "base/etcd_version.h"
#include "base/secret.h"
#include "base/units.h"
#include "cli/text.h"
#include "cli/version.h"
#include "client/follow.h"
#include "etcdserverpb.pb-c.h"
#include "tool/prompt.h"
#include "tool/srv_endpoints.h"
#include "tool/tool_log.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

extern char **environ;

#define O struct ctl_options
const struct flag ctl_flags[] = {
    {"endpoints", 0, FLAG_STRINGS, "127.0.0.1:2379", offsetof(O, endpoints),
     "addresses of the members, separated by commas"},
    {"write-out", 'w', FLAG_STRING, "simple", offsetof(O, write_out),
     "output format: fields, json, protobuf, simple, table"},
    BOOL_FLAG(O, hex, "hex", "print keys, values and IDs in hexadecimal"),
    BOOL_FLAG(O, debug, "debug", "has no effect"),
    DURATION_FLAG(O, dial_timeout_ns, "dial-timeout", "2s", "timeout for connecting"),
    DURATION_FLAG(O, command_timeout_ns, "command-timeout", "5s",
                  "timeout of a short command, including retries"),
    DURATION_FLAG(O, keepalive_time_ns, "keepalive-time", "2s",
                  "idle time after which the server is pinged"),
    DURATION_FLAG(O, keepalive_timeout_ns, "keepalive-timeout", "6s",
                  "timeout for the answer to a ping"),
    INT_FLAG(O, request_bytes_max, "max-request-bytes", "0",
             "largest request in bytes; 0 means 2 MiB"),
    INT_FLAG(O, receive_bytes_max, "max-recv-bytes", "0",
             "largest response in bytes; 0 means 2 GiB - 1"),
    {"insecure-transport", 0, FLAG_BOOL, "true", offsetof(O, insecure_transport),
     "if false, endpoints without a scheme use TLS"},
    {"insecure-discovery", 0, FLAG_BOOL, "true", offsetof(O, insecure_discovery),
     "accept SRV records of http endpoints"},
    BOOL_FLAG(O, insecure_skip_tls_verify, "insecure-skip-tls-verify",
              "use TLS, but do not verify the server's certificate"),
    STRING_FLAG(O, cert, "cert", "", "client certificate file"),
    STRING_FLAG(O, key, "key", "", "private key file of the client certificate"),
    STRING_FLAG(O, cacert, "cacert", "", "CA file to verify the servers' certificates"),
    SECRET_FLAG(O, auth_jwt_token, "auth-jwt-token",
                "token to send in place of a user and a password"),
    SECRET_FLAG(O, user, "user", "name[:password] to log in with; prompts for a missing password"),
    SECRET_FLAG(O, password, "password", "password to log in with; --user is then the whole name"),
    {"discovery-srv", 'd', FLAG_STRING, "", offsetof(O, discovery_srv),
     "DNS domain whose SRV records name the endpoints"},
    STRING_FLAG(O, discovery_srv_name, "discovery-srv-name", "", "suffix of the SRV service names"),
    {0},
};
#undef O

/* ---- saying it -------------------------------------------------------------------------- */

int ctl_fail(int code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)fputs("Error: ", stderr);
    secret_print(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    return code;
}

int ctl_refuse_surplus(const char *command, struct strings args, unsigned max)
{
    if (args.count <= max)
        return CTL_OK;
    if (max == 0)
        return ctl_fail(CTL_BAD_ARGS, "%s takes no arguments", command);
    return ctl_fail(CTL_BAD_ARGS, "too many arguments: %s takes %u; quote one that has blanks",
                    command, max);
}

int ctl_format_unsupported(const struct ctl *self)
{
    return ctl_fail(CTL_BAD_FEATURE, "%s not supported as output format", self->options.write_out);
}

const char *ctl_error_text(struct ctl *self, const struct client_result *result)
{
    const char *text = arena_copy_str(&self->arena, result->text);
    if (result->tls_failed)
        return arena_printf(&self->arena, "%s: %.*s", text, (int)result->detail.len,
                            (const char *)result->detail.data);
    bool bare = client_error_known(result->text) ||
                (result->local &&
                 (result->status == GRPC_DEADLINE_EXCEEDED || result->status == GRPC_CANCELLED));
    if (bare)
        return text;
    return arena_printf(&self->arena, "rpc error: code = %s desc = %s",
                        grpc_status_name(result->status), text);
}

void ctl_log_failure(struct ctl *self, const char *method, const struct client_result *result)
{
    if (result->tls_failed)
        return; /* the error itself says it */
    struct bytes text = result->detail.len ? result->detail : result->text;
    bool dialing = bytes_has_prefix(result->detail, BYTES_LIT("dial "));
    const char *before = "", *after = result->detail.len ? "\"" : "";
    if (result->detail.len)
        before = dialing ? "latest balancer error: connection error: desc = \"transport: Error "
                           "while dialing: "
                         : "latest balancer error: connection error: desc = \"transport: ";
    const char *error = arena_printf(&self->arena, "rpc error: code = %s desc = %s%.*s%s",
                                     grpc_status_name(result->status), before, (int)text.len,
                                     (const char *)text.data, after);
    tool_log_begin(LOG_JSON);
    LOG_AT(LOG_WARN, "etcd-client", "retrying of unary invoker failed",
           LOG_STRS("endpoints", self->options.endpoints.items), LOG_STR("method", method),
           LOG_STR("error", error));
    if (result->fate != CLIENT_FATE_REPORTED)
        LOG_AT(LOG_WARN, "etcd-client", client_fate_text(result->fate), LOG_STR("method", method));
    log_done();
}

const char *ctl_failure(struct ctl *self, const struct client_method *method, int endpoint,
                        const struct client_result *result)
{
    const char *plain = unreachable_text(self->client, endpoint, result, &self->arena);
    if (plain)
        return plain;
    ctl_log_failure(self, method->path, result);
    return ctl_error_text(self, result);
}

void ctl_report_outages(struct ctl *self)
{
    unreachable_notice_stop(&self->notice);
    unreachable_notice_start(&self->notice, self->loop, self->client);
}

/* ---- the environment -------------------------------------------------------------------- */

#define ENV_PREFIX "ETCDCTL_"

/* Which flag an ETCDCTL_… name stands for; the table's end: none. */
static unsigned flag_of_name(const char *name, size_t len)
{
    unsigned i = 0;
    for (; ctl_flags[i].name; i++) {
        const char *flag = ctl_flags[i].name;
        size_t at = 0;
        while (at < len && flag[at] &&
               name[at] == (flag[at] == '-' ? '_' : (char)toupper((unsigned char)flag[at])))
            at++;
        if (at == len && !flag[at])
            return i;
    }
    return i;
}

/* Names that etcdctl reads elsewhere. */
static bool name_known(const char *name, size_t len)
{
    static const char *const known[] = {"API", "WATCH_KEY", "WATCH_RANGE_END"};
    for (size_t i = 0; i < COUNT(known); i++)
        if (strlen(known[i]) == len && memcmp(known[i], name, len) == 0)
            return true;
    return false;
}

/* *taken gets the flag's bit. */
static int environment_take(struct ctl *self, const char *entry, uint64_t *taken)
{
    const char *name = entry + strlen(ENV_PREFIX), *equals = strchr(name, '='), *why;
    size_t len = equals ? (size_t)(equals - name) : strlen(name);
    unsigned index = flag_of_name(name, len);
    /* Warnings leave the value out, because it may be a secret. */
    const char *full = arena_copy_str(&self->arena, bytes_of(entry, strlen(ENV_PREFIX) + len));
    if (!ctl_flags[index].name || !equals || !equals[1]) {
        if (name_known(name, len))
            return CTL_OK;
        tool_log_begin(LOG_JSON);
        LOGW("unrecognized environment variable", LOG_STR("environment-variable", full));
        log_done();
        return CTL_OK;
    }
    if (self->flags.given >> index & 1) { /* scripts for etcd 3.3 set both */
        tool_log_begin(LOG_JSON);
        LOGW("conflicting environment variable is shadowed by corresponding command-line flag",
             LOG_STR("environment-variable", full));
        log_done();
        return CTL_OK;
    }
    /* With the default in its place, ETCDCTL_INSECURE_TRANSPORT=no would mean plain text. */
    if (flag_set_value(&self->flags, index, equals + 1, &self->arena, &why).code)
        return ctl_fail(CTL_ERROR, "invalid value of %s: %s", full, why);
    *taken |= (uint64_t)1 << index;
    return CTL_OK;
}

int ctl_environment(struct ctl *self)
{
    uint64_t taken = 0;
    int code = CTL_OK;
    for (char **entry = environ; *entry && !code; entry++)
        if (strncmp(*entry, ENV_PREFIX, strlen(ENV_PREFIX)) == 0)
            code = environment_take(self, *entry, &taken);
    self->from_environment = taken;
    self->flags.given |= taken; /* as if it were on the command line */
    return code;
}

/* ---- options ---------------------------------------------------------------------------- */

int ctl_format_take(struct ctl *self)
{
    static const char *const names[] = {
        [FORMAT_SIMPLE] = "simple",     [FORMAT_FIELDS] = "fields", [FORMAT_JSON] = "json",
        [FORMAT_PROTOBUF] = "protobuf", [FORMAT_TABLE] = "table",
    };
    for (unsigned i = 0; i < COUNT(names); i++)
        if (strcmp(self->options.write_out, names[i]) == 0) {
            self->format = (enum ctl_format)i;
            return CTL_OK;
        }
    return ctl_fail(CTL_BAD_FEATURE, "unsupported output format");
}

const char *ctl_connection_flags(struct ctl *self)
{
    const char *text = "";
    for (unsigned i = 0; i < self->flags.count; i++) {
        const struct flag *flag = &ctl_flags[i];
        if (!((self->flags.given & ~self->from_environment) >> i & 1) ||
            flag->offset == offsetof(struct ctl_options, password) ||
            flag->offset == offsetof(struct ctl_options, write_out))
            continue;
        const char *value =
            flag->offset == offsetof(struct ctl_options, auth_jwt_token)
                ? "\"${TOKEN:?}\""
                : text_shell_word(flag_value_text(&self->flags, i, &self->arena), &self->arena);
        if (flag->offset == offsetof(struct ctl_options, user) && !self->options.user_taken &&
            !self->options.password[0])
            continue; /* unused, and so it may still hold the password */
        text = arena_printf(&self->arena, "%s --%s=%s", text, flag->name, value);
    }
    return text;
}

static bool asks_for_tls(const struct ctl_options *o)
{
    return o->cert[0] || o->key[0] || o->cacert[0] || o->insecure_skip_tls_verify ||
           !o->insecure_transport;
}

static int discover_endpoints(struct ctl *self)
{
    const struct ctl_options *o = &self->options;
    const char *why = NULL;
    struct strings found = {0};
    /* Whoever can forge a record must not be able to turn TLS off. */
    bool may_be_plain = o->insecure_discovery && !asks_for_tls(o);
    if (srv_endpoints_find(o->discovery_srv, o->discovery_srv_name, may_be_plain, &self->arena,
                           &found, &why)
            .code)
        return ctl_fail(CTL_ERROR, "%s", why);
    if (found.count)
        self->options.endpoints = found;
    else if (o->insecure_discovery) /* --endpoints may be another cluster's */
        return ctl_fail(CTL_ERROR,
                        "%s has no https records, but a TLS flag or variable is set. Unset those, "
                        "or publish _etcd-client-ssl records",
                        o->discovery_srv);
    return CTL_OK;
}

int ctl_check(struct ctl *self)
{
    int code = self->options.discovery_srv[0] ? discover_endpoints(self) : CTL_OK;
    return code ?: ctl_format_take(self);
}

/* ---- the client ------------------------------------------------------------------------- */

static uint64_t ms_of(int64_t ns)
{
    return ns <= 0 ? 1 : ((uint64_t)ns + NS_PER_MS - 1) / NS_PER_MS;
}

uint64_t ctl_timeout_ms(const struct ctl *self)
{
    return self->options.command_timeout_ns <= 0 ? 0 : ms_of(self->options.command_timeout_ns);
}

uint64_t ctl_long_timeout_ms(const struct ctl *self)
{
    return flag_given(&self->flags, "command-timeout") ? ctl_timeout_ms(self) : CLIENT_NO_TIMEOUT;
}

static int connect_fail(err e, struct strings endpoints)
{
    if (err_is(e, ERR_USAGE))
        return ctl_fail(CTL_BAD_CONNECTION, "etcdclient: no available endpoints");
    if (err_is(e, ERR_SYNTAX))
        return ctl_fail(CTL_BAD_CONNECTION, "endpoint \"%s\" is no address with a port",
                        endpoints.items[0]);
    return ctl_fail(CTL_BAD_CONNECTION, "%s", err_text(e));
}

void ctl_user_take(struct ctl *self, const char *prompt)
{
    struct ctl_options *o = &self->options;
    if (o->user_taken || !o->user[0] || o->password[0] || o->auth_jwt_token[0])
        return;
    const char *colon = strchr(o->user, ':');
    o->password = colon ? colon + 1 : prompt_secret(&self->arena, prompt);
    o->user = arena_copy_str(&self->arena, bytes_of(o->user, strcspn(o->user, ":")));
    o->user_taken = true;
}

int ctl_tls(struct ctl *self)
{
    const struct ctl_options *o = &self->options;
    const struct tls_settings settings = {.cert_file = o->cert,
                                          .key_file = o->key,
                                          .ca_file = o->cacert,
                                          .server_name =
                                              o->insecure_discovery ? "" : o->discovery_srv,
                                          .skip_server_verify = o->insecure_skip_tls_verify};
    bool by_domain = settings.server_name[0] && o->endpoints.count &&
                     bytes_has_prefix(bytes_str(o->endpoints.items[0]), BYTES_LIT("https:"));
    bool wanted = asks_for_tls(o) || by_domain;
    struct tls_refusal refusal;
    if (self->tls || !wanted || err_ok(tls_context_new(&settings, &self->tls, &refusal)))
        return CTL_OK;
    return ctl_fail(CTL_BAD_ARGS, "%s", refusal.reason.text);
}

struct client_config ctl_named(const struct ctl *self)
{
    const struct strings named = self->options.endpoints;
    return (struct client_config){
        .endpoints = named.items, .endpoint_count = named.count, .tls = self->tls};
}

bool ctl_may_follow(const struct ctl *self, const char *url)
{
    const struct ctl_options *o = &self->options;
    const struct client_config named = ctl_named(self);
    return (!o->user[0] && !o->auth_jwt_token[0]) || client_may_follow(&named, url);
}

static const char **bars_of(struct ctl *self, struct strings endpoints)
{
    const char **bars = ARENA_ARRAY(&self->arena, const char *, endpoints.count);
    for (unsigned i = 0; i < endpoints.count; i++) {
        const char *url = endpoints.items[i];
        bool is_named = false;
        for (unsigned j = 0; j < self->options.endpoints.count; j++)
            is_named |= strcmp(self->options.endpoints.items[j], url) == 0;
        if (!is_named && !ctl_may_follow(self, url))
            bars[i] = arena_printf(&self->arena,
                                   "%s would get the password or token without TLS; to ask it all "
                                   "the same, add it to --endpoints",
                                   url);
    }
    return bars;
}

int ctl_connect(struct ctl *self, struct strings endpoints)
{
    if (ctl_tls(self))
        return CTL_BAD_ARGS;
    ctl_user_take(self, "Password: ");
    const struct ctl_options *o = &self->options;
    const struct client_config config = {
        .endpoints = endpoints.items,
        .endpoint_count = endpoints.count,
        .bars = bars_of(self, endpoints),
        .tls = self->tls,
        .tunnels = o->tunnels_only_tls ? TUNNEL_TLS : TUNNEL_ALL,
        .fail_if_refused = true,
        .user = o->user,
        .password = o->password,
        .token = o->auth_jwt_token,
        .user_agent =
            arena_printf(&self->arena, "etcdctl/" ETCD_VERSION " coracle/%s", coracle_version),
        .dial_timeout_ms = duration_ms(o->dial_timeout_ns),
        .keepalive_time_ms = o->keepalive_time_ns > 0 ? ms_of(o->keepalive_time_ns) : 0,
        .keepalive_timeout_ms = duration_ms(o->keepalive_timeout_ns),
        .send_bytes_max = o->request_bytes_max > 0 ? (size_t)o->request_bytes_max : 0,
        .receive_bytes_max = o->receive_bytes_max > 0 ? (size_t)o->receive_bytes_max : 0,
    };
    unreachable_notice_stop(&self->notice);
    client_free(TAKE(self->client));
    err e = self->loop ? OK : io_loop_new(&self->loop);
    if (err_ok(e))
        e = client_new(self->loop, &config, &self->client);
    return err_ok(e) ? CTL_OK : connect_fail(e, endpoints);
}

void ctl_done(struct ctl *self)
{
    unreachable_notice_stop(&self->notice);
    client_free(TAKE(self->client));
    tls_context_free(TAKE(self->tls));
    if (self->loop) {
        io_loop_run_once(self->loop, 0); /* lookups that nobody waits for any more */
        io_loop_free(TAKE(self->loop));
    }
    arena_done(&self->arena);
}

int ctl_log_in(struct ctl *self)
{
    uint64_t timeout_ms = ms_of(self->options.dial_timeout_ns) + ctl_timeout_ms(self);
    struct client_result login = client_login_wait(self->client, timeout_ms, &self->arena);
    if (login.status == GRPC_OK)
        return CTL_OK;
    return ctl_fail(CTL_BAD_CONNECTION, "%s",
                    ctl_failure(self, &client_auth_authenticate, CLIENT_ANY_ENDPOINT, &login));
}

int ctl_client(struct ctl *self)
{
    if (self->client)
        return CTL_OK;
    int code = ctl_connect(self, self->options.endpoints);
    return code ? code : ctl_log_in(self);
}

int ctl_try(struct ctl *self, const struct client_request *request,
            const ProtobufCMessage **ret_response, const char **ret_error)
{
    struct client_request whole = *request;
    int code = ctl_client(self);
    if (code)
        return code;
    whole.arena = &self->arena;
    struct client_result result = client_call_wait(self->client, &whole);
    if (result.status == GRPC_OK) {
        *ret_response = result.response;
        return CTL_OK;
    }
    *ret_error = ctl_failure(self, whole.method, whole.endpoint, &result);
    return CTL_ERROR;
}

int ctl_request(struct ctl *self, const struct client_request *request,
                const ProtobufCMessage **ret_response)
{
    const char *error = NULL;
    int code = ctl_try(self, request, ret_response, &error);
    return error ? ctl_fail(code, "%s", error) : code;
}

int ctl_call(struct ctl *self, const struct client_method *method, const ProtobufCMessage *message,
             const ProtobufCMessage **ret_response)
{
    const struct client_request request = {
        .method = method,
        .message = message,
        .timeout_ms = ctl_timeout_ms(self),
        .endpoint = CLIENT_ANY_ENDPOINT,
    };
    return ctl_request(self, &request, ret_response);
}

struct client_result ctl_ask_status(struct ctl *self, int endpoint, uint64_t timeout_ms)
{
    static const Etcdserverpb__StatusRequest message = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct client_request request = {.method = &client_maintenance_status,
                                           .message = &message.base,
                                           .timeout_ms = timeout_ms,
                                           .endpoint = endpoint,
                                           .arena = &self->arena};
    return client_call_wait(self->client, &request);
}

int ctl_call_untimed(struct ctl *self, const struct client_method *method,
                     const ProtobufCMessage *message, const ProtobufCMessage **ret_response)
{
    const struct client_request request = {
        .method = method,
        .message = message,
        .timeout_ms = CLIENT_NO_TIMEOUT,
        .endpoint = CLIENT_ANY_ENDPOINT,
    };
    return ctl_request(self, &request, ret_response);
}
