#include "server/trace_export.h"

#include "base/check.h"
#include "base/log.h"
#include "client/client.h"
#include "otlp.pb-c.h"
#include "server/trace_environment.h"

#include <pthread.h>
#include <stdlib.h>

#define BATCH_SPANS     512
#define BATCH_EACH_MS   200
#define CALL_TIMEOUT_MS 10000
#define STOP_TIMEOUT_MS 200
#define WARN_EACH_MS    60000

struct trace_export {
    const struct config *config;
    struct trace_environment environment;
    struct arena environment_arena;
    struct tracer *tracer;
    struct io_loop *loop;
    struct client *client;
    pthread_t thread;
    struct io_timer batch_timer, stop_timer;
    struct io_task stop;
    bool stopping;
    struct arena arena; /* of the batch under way */
    size_t sending;     /* its spans; 0: there is none */
    uint64_t dropped;   /* since the last warning */
    uint64_t warn_at_ms;
};

/* `read` lets the client repeat the call if the collector is unavailable, as OTLP asks. */
static const struct client_method export_method = {
    .path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
    .response = &otlp__export_response__descriptor,
    .read = true};

/* Of equal keys the first counts. */
static void add_attribute(struct arena *arena, Otlp__Resource *resource, struct bytes key,
                          struct bytes text)
{
    for (size_t i = 0; i < resource->n_attributes; i++)
        if (bytes_equal(key, bytes_str(resource->attributes[i]->key)))
            return;
    Otlp__Attribute *attribute = ARENA_NEW(arena, Otlp__Attribute);
    otlp__attribute__init(attribute);
    attribute->key = arena_copy_str(arena, key);
    attribute->value = ARENA_NEW(arena, Otlp__Value);
    otlp__value__init(attribute->value);
    attribute->value->kind_case = OTLP__VALUE__KIND_TEXT;
    attribute->value->text = arena_copy_str(arena, text);
    resource->attributes[resource->n_attributes++] = attribute;
}

static void batch_sent(void *ctx, const struct client_result *result)
{
    struct trace_export *self = ctx;
    bool failed = result->status != GRPC_OK;
    const Otlp__ExportResponse *response = (const void *)result->response;
    const Otlp__PartialSuccess *partial = response ? response->partial_success : NULL;
    struct bytes why = BYTES_LIT("too many spans");
    self->dropped += tracer_take_dropped(self->tracer);
    if (failed) {
        self->dropped += self->sending;
        why = result->detail.len ? result->detail : result->text;
    } else if (partial && partial->rejected_spans > 0) {
        uint64_t rejected = (uint64_t)partial->rejected_spans;
        self->dropped += rejected < self->sending ? rejected : self->sending;
        why = partial->error_message.len
                  ? bytes_of(partial->error_message.data, partial->error_message.len)
                  : BYTES_LIT("the collector has rejected them");
    }
    if (self->dropped && io_loop_now_ms(self->loop) >= self->warn_at_ms) {
        LOGW("dropped trace spans", LOG_UINT("count", self->dropped),
             LOG_STR("address", self->config->tracing_address), LOG_BYTES("error", why),
             LOG_PROBLEM("tracing"));
        self->dropped = 0;
        self->warn_at_ms = io_loop_now_ms(self->loop) + WARN_EACH_MS;
    }
    bool hurry = self->stopping || (!failed && self->sending == BATCH_SPANS);
    self->sending = 0;
    io_loop_timer_after(self->loop, &self->batch_timer, hurry ? 0 : BATCH_EACH_MS);
}

static void send_batch(struct trace_export *self, ProtobufCBinaryData *spans)
{
    Otlp__Attribute *attributes[2 + TRACE_ATTRIBUTES_MAX];
    Otlp__Resource resource = OTLP__RESOURCE__INIT;
    resource.attributes = attributes;
    add_attribute(&self->arena, &resource, BYTES_LIT("service.name"),
                  bytes_str(self->config->tracing_service));
    if (self->config->tracing_instance[0])
        add_attribute(&self->arena, &resource, BYTES_LIT("service.instance.id"),
                      bytes_str(self->config->tracing_instance));
    for (size_t i = 0; i < self->environment.attribute_count; i++)
        add_attribute(&self->arena, &resource, self->environment.attributes[i].name,
                      self->environment.attributes[i].value);
    Otlp__Scope scope = OTLP__SCOPE__INIT;
    scope.name = "go.etcd.io/etcd";
    Otlp__ScopeSpans scope_spans = OTLP__SCOPE_SPANS__INIT;
    scope_spans.scope = &scope;
    scope_spans.spans = spans;
    scope_spans.n_spans = self->sending;
    Otlp__ResourceSpans resource_spans = OTLP__RESOURCE_SPANS__INIT;
    resource_spans.resource = &resource;
    resource_spans.scope_spans = &scope_spans;
    Otlp__ExportRequest message = OTLP__EXPORT_REQUEST__INIT;
    message.resource_spans = &resource_spans;
    const struct client_request request = {.method = &export_method,
                                           .message = &message.base,
                                           .metadata = self->environment.headers,
                                           .metadata_count = self->environment.header_count,
                                           .timeout_ms = CALL_TIMEOUT_MS,
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = &self->arena,
                                           .done = batch_sent,
                                           .ctx = self};
    client_call_start(self->client, &request);
}

static void batch_timer_fired(void *ctx)
{
    struct trace_export *self = ctx;
    ProtobufCBinaryData spans[BATCH_SPANS];
    arena_reset(&self->arena);
    self->sending = tracer_take(self->tracer, BATCH_SPANS, spans);
    if (self->sending)
        send_batch(self, spans);
    else if (self->stopping)
        io_loop_stop(self->loop);
    else
        io_loop_timer_after(self->loop, &self->batch_timer, BATCH_EACH_MS);
    for (size_t i = 0; i < self->sending; i++)
        free(spans[i].data);
}

static void stop_timer_fired(void *loop)
{
    io_loop_stop(loop);
}

static void begin_stop(struct io_task *task)
{
    struct trace_export *self = LIST_ENTRY(task, struct trace_export, stop);
    self->stopping = true;
    io_loop_timer_after(self->loop, &self->stop_timer, STOP_TIMEOUT_MS);
    if (!self->sending)
        io_loop_timer_after(self->loop, &self->batch_timer, 0);
}

static void *run(void *ctx)
{
    struct trace_export *self = ctx;
    (void)pthread_setname_np(pthread_self(), "traces");
    io_timer_init(&self->batch_timer, batch_timer_fired, self);
    io_timer_init(&self->stop_timer, stop_timer_fired, self->loop);
    io_loop_timer_after(self->loop, &self->batch_timer, BATCH_EACH_MS);
    io_loop_run(self->loop);
    client_free(TAKE(self->client));
    io_loop_timer_stop(self->loop, &self->batch_timer);
    io_loop_timer_stop(self->loop, &self->stop_timer);
    return NULL;
}

static void destroy(struct trace_export *self)
{
    client_free(self->client);
    io_loop_free(self->loop);
    tracer_free(self->tracer);
    arena_done(&self->arena);
    arena_done(&self->environment_arena);
    free(self);
}

static err start(struct trace_export *self)
{
    const struct client_config client = {.endpoints = &self->config->tracing_address,
                                         .endpoint_count = 1,
                                         .receive_bytes_max = 1 << 16};
    TRY(io_loop_new(&self->loop));
    TRY(client_new(self->loop, &client, &self->client));
    return pthread_create(&self->thread, NULL, run, self) == 0 ? OK : ERR_LIMIT;
}

err trace_export_new(const struct config *config, struct trace_export **ret_export)
{
    struct trace_export *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct trace_export){.config = config,
                                  .tracer = tracer_new((uint32_t)config->tracing_rate),
                                  .stop.run = begin_stop};
    arena_init(&self->arena, 1024);
    arena_init(&self->environment_arena, 1024);
    trace_environment_read(&self->environment, &self->environment_arena);
    err e = start(self);
    if (e.code) {
        destroy(self);
        return e;
    }
    LOGI("distributed tracing setup enabled", LOG_STR("address", config->tracing_address),
         LOG_STR("service-name", config->tracing_service),
         LOG_INT("sampling-rate", config->tracing_rate));
    *ret_export = self;
    return OK;
}

void trace_export_free(struct trace_export *self)
{
    if (!self)
        return;
    io_loop_post(self->loop, &self->stop);
    CHECK(pthread_join(self->thread, NULL) == 0);
    destroy(self);
}

struct tracer *trace_export_tracer(const struct trace_export *self)
{
    return self ? self->tracer : NULL;
}
