/* The settings of the log and of tracing. */
#include "config/config_internal.h"

#include "client/endpoint.h"
#include "observe/span.h"

static err refuse(const char **ret_reason, const char *text)
{
    *ret_reason = text;
    return ERR_USAGE;
}

static err read_rotation(struct config *self, const char **ret_reason)
{
    size_t files = 0;
    for (size_t i = 0; i < self->log_outputs.count; i++)
        files += log_output_is_file(self->log_outputs.items[i]);
    if (files > 1 || (files == 0 && self->log_outputs.count <= 1))
        return refuse(
            ret_reason,
            "--log-outputs requires a single file path when --log-rotate-config-json is defined");
    struct log_rotation_policy *policy = ARENA_NEW(&self->arena, struct log_rotation_policy);
    self->log.rotation = policy;
    return log_rotation_policy_parse(self->log_rotation_json, &self->arena, policy, ret_reason);
}

/* Drops repeats, and makes a path of a file URL. */
static void tidy_outputs(struct str_list *outputs)
{
    size_t kept = 0;
    for (size_t i = 0; i < outputs->count; i++) {
        const char *name = outputs->items[i];
        if (bytes_has_prefix(bytes_str(name), BYTES_LIT("file:///")))
            name += strlen("file://");
        size_t first = 0;
        while (first < kept && strcmp(outputs->items[first], name) != 0)
            first++;
        if (first == kept)
            outputs->items[kept++] = name;
    }
    outputs->items[outputs->count = kept] = NULL;
}

err config_read_log(struct config *self, const char **ret_reason)
{
    if (self->log_outputs.count == 0)
        config_reset(self, CONFIG_log_outputs);
    tidy_outputs(&self->log_outputs);
    self->log = (struct log_outputs_config){
        .names = self->log_outputs.items, .count = self->log_outputs.count, .level = LOG_INFO};
    if (strcmp(self->logger, "zap") != 0)
        return refuse(ret_reason,
                      arena_printf(&self->arena, "unknown logger option \"%s\"", self->logger));
    if (self->log_level[0] && !log_level_parse(self->log_level, &self->log.level))
        return refuse(ret_reason,
                      arena_printf(&self->arena, "unrecognized level: \"%s\"", self->log_level));
    if (strcmp(self->log_format, "console") == 0)
        self->log.format = LOG_CONSOLE;
    else if (self->log_format[0] && strcmp(self->log_format, "json") != 0)
        return refuse(ret_reason,
                      arena_printf(&self->arena,
                                   "unknown log format: %s, supported values json, console",
                                   self->log_format));
    for (size_t i = 0; i < self->log_outputs.count; i++)
        if (self->log_outputs.count > 1 && strcmp(self->log_outputs.items[i], "default") == 0)
            return refuse(ret_reason, "multi logoutput for \"default\" is not supported yet");
    return self->log_rotation ? read_rotation(self, ret_reason) : OK;
}

/* etcd takes a target of gRPC: SCHEME:[//[AUTHORITY]/]ENDPOINT. Names go to the system's resolver,
 * whatever the authority. */
static const char *endpoint_of_target(const char *target, struct arena *arena)
{
    size_t len = strcspn(target, ":");
    const char *rest = target + len + (target[len] != 0);
    bool has_scheme = bytes_equal(bytes_of(target, len), BYTES_LIT("dns")) ||
                      bytes_equal(bytes_of(target, len), BYTES_LIT("passthrough"));
    if (!has_scheme || !rest[strspn(rest, "0123456789")]) /* a host may be named dns */
        return target;
    if (strncmp(rest, "//", 2) == 0)
        rest += 2 + strcspn(rest + 2, "/");
    rest += *rest == '/';
    const char *last = strrchr(rest, ']') ?: rest;
    return !*rest ? target : strchr(last, ':') ? rest : arena_printf(arena, "%s:443", rest);
}

err config_verify_tracing(struct config *self, const char **ret_reason)
{
    if (!self->distributed_tracing)
        return OK;
    self->tracing_address = endpoint_of_target(self->tracing_address, &self->arena);
    AUTO(endpoint_done) struct endpoint collector = {0};
    if (endpoint_parse(bytes_str(self->tracing_address), &collector).code || collector.tls)
        return refuse(ret_reason,
                      arena_printf(&self->arena,
                                   "--distributed-tracing-address \"%s\" must be \"host:port\"",
                                   self->tracing_address));
    if (self->tracing_rate >= 0 && self->tracing_rate <= TRACER_RATE_ALL)
        return OK;
    /* The spelling is etcd's. */
    return refuse(
        ret_reason,
        arena_printf(
            &self->arena,
            "distributed tracing configurition is not valid: (tracing sampling rate must be %s)",
            self->tracing_rate < 0 ? "positive" : "less than 1000000"));
}
