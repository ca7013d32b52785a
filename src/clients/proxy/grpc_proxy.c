#include "proxy/grpc_proxy.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "conns/web_guard.h"
#include "etcdserverpb.pb-c.h"
#include "io/resources.h"
#include "proxy/endpoint_sync.h"
#include "proxy/forward.h"
#include "proxy/methods.h"
#include "proxy/payload.h"
#include "proxy/proxy_bounds.h"
#include "proxy/proxy_metrics.h"
#include "proxy/proxy_pages.h"
#include "proxy/registration.h"
#include "proxy/renewals.h"
#include "proxy/watch_stream.h"

#include <stdlib.h>
#include <sys/param.h>

#define DRAIN_MS 2000

/* Around the relay's stage, which has order 0: a pass carries a message all the way through. */
enum { STAGE_READ = -1, STAGE_WRITE = 1 };

struct grpc_proxy {
    struct proxy_context context;
    struct bounds bounds;
    size_t payloads_reported_bytes; /* to bounds.unread */
    struct client_conns conns;
    struct io_stage read_stage, write_stage;
    struct proxy_pages *pages;
    struct endpoint_sync sync;
    struct registration registration;
};

/* ---- events of a connection ------------------------------------------------------------- */

static const struct proxy_call_kind *kind_of(const struct proxy_method *method)
{
    if (method->request == &etcdserverpb__watch_request__descriptor)
        return &watch_stream_kind;
    if (method->request == &etcdserverpb__lease_keep_alive_request__descriptor)
        return &renewals_kind;
    return &forward_kind;
}

static void call_begin(void *ctx, struct rpc_call *rpc)
{
    struct proxy_conn *conn = ctx;
    const struct proxy_method *method = proxy_method_find(rpc_call_path(rpc));
    if (!method || conn->pages_only) {
        rpc_call_finish_unknown(rpc, false);
        return;
    }
    if ((method->flags & PROXY_UNCONFINED) && conn->proxy->config.namespace.len) {
        rpc_call_finish(
            rpc, GRPC_UNIMPLEMENTED,
            BYTES_LIT("grpc-proxy: this call would reach beyond --namespace; send it to a member"));
        return;
    }
    struct caller *caller = caller_of(rpc, conn->last_caller);
    if (!caller) {
        rpc_call_finish(rpc, GRPC_RESOURCE_EXHAUSTED,
                        BYTES_LIT("grpc-proxy: metadata is too long"));
        return;
    }
    caller_unref(conn->last_caller);
    conn->last_caller = caller_ref(caller);

    const struct proxy_call_kind *kind = kind_of(method);
    struct proxy_call *call = calloc(1, kind->bytes);
    CHECK(call);
    *call = (struct proxy_call){.kind = kind,
                                .method = method,
                                .proxy = conn->proxy,
                                .conn = conn,
                                .rpc = rpc,
                                .caller = caller};
    rpc_call_set_data(rpc, call);
    kind->begin(call);
}

static void call_message(void *ctx, struct rpc_call *rpc, struct bytes message)
{
    struct proxy_call *call = rpc_call_data(rpc);
    if (!call)
        return;
    large_messages_release(&call->large);
    proxy_call_log(call, true, message);
    call->kind->message(call, message);
}

static void call_half_closed(void *ctx, struct rpc_call *rpc)
{
    struct proxy_call *call = rpc_call_data(rpc);
    if (call && call->kind->half_closed)
        call->kind->half_closed(call);
}

static void call_writable(void *ctx, struct rpc_call *rpc)
{
    struct proxy_call *call = rpc_call_data(rpc);
    if (call)
        call->kind->writable(call);
}

static void call_closed(void *ctx, struct rpc_call *rpc)
{
    struct proxy_call *call = rpc_call_data(rpc);
    if (!call)
        return;
    call->kind->closed(call);
    large_messages_release(&call->large);
    caller_unref(call->caller);
    rpc_call_set_data(rpc, NULL);
    free(call);
}

static bool reserve(void *ctx, struct rpc_call *rpc, size_t len)
{
    struct proxy_call *call = rpc_call_data(rpc);
    return call && large_messages_reserve(&call->large, ctx, rpc, len);
}

static void unreserve(void *ctx, struct rpc_call *rpc, size_t len)
{
    struct proxy_call *call = rpc_call_data(rpc);
    if (call)
        large_messages_release(&call->large);
}

static void http_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    const struct proxy_conn *conn = ctx;
    if (!web_guard_refuse(exchange, &conn->base.socket))
        proxy_pages_serve(LIST_ENTRY(conn->proxy, struct grpc_proxy, context)->pages, exchange);
}

static void http_closed(void *ctx, struct http_exchange *exchange, bool complete)
{
    proxy_pages_closed(exchange);
}

static const struct rpc_handler handler = {
    .call_begin = call_begin,
    .call_message = call_message,
    .call_half_closed = call_half_closed,
    .call_writable = call_writable,
    .call_closed = call_closed,
    .reserve = reserve,
    .unreserve = unreserve,
    .http_request = http_request,
    .http_closed = http_closed,
};

static void conn_free(struct client_conn *base)
{
    struct proxy_conn *conn = (struct proxy_conn *)base;
    forward_queue_done(&conn->queue);
    caller_unref(conn->last_caller);
    free(conn);
}

void grpc_proxy_accept(struct grpc_proxy *self, int fd, struct tls_session *session,
                       bool pages_only)
{
    struct proxy_conn *conn = malloc(sizeof(*conn));
    CHECK(conn);
    *conn = (struct proxy_conn){.proxy = &self->context, .pages_only = pages_only};
    forward_queue_init(&conn->queue);
    if (!err_ok(client_conns_adopt(&self->conns, &conn->base, fd, session)))
        conn_free(&conn->base);
    io_loop_wake(self->context.loop);
}

/* ---- the loop --------------------------------------------------------------------------- */

static bool run_read(void *ctx)
{
    struct grpc_proxy *self = ctx;
    rpc_pool_set_now(self->conns.pool, io_loop_now_ms(self->context.loop));
    return client_conns_read(&self->conns, clock_mono_ns());
}

static bool run_write(void *ctx)
{
    struct grpc_proxy *self = ctx;
    bool more = watch_streams_run(self->context.watches);
    /* Streams hold payloads as data sources, which rpc does not count. They may shrink its queues,
     * but not use up its bound: it would hold back calls, and not notice when payloads go. */
    size_t bytes = payload_memory_bytes(), bytes_max = self->bounds.unread.max_bytes / 2;
    (void)shared_bound_update(&self->bounds.unread, &self->payloads_reported_bytes,
                              MIN(bytes, bytes_max));
    bool more_output = client_conns_write(&self->conns);
    forwarder_run(self->context.forwarder);
    arena_reset(&self->context.scratch);
    if (self->conns.shutting_down && !more_output && forwarder_is_idle(self->context.forwarder))
        io_loop_stop(self->context.loop);
    return more || more_output;
}

static void add_stage(struct grpc_proxy *self, struct io_stage *stage, int order,
                      bool (*run)(void *ctx))
{
    *stage = (struct io_stage){.order = order, .run = run, .ctx = self};
    list_init(&stage->node);
    io_loop_stage_add(self->context.loop, stage);
}

static void log_endpoint(const char *endpoint, const char *failure)
{
    if (failure)
        LOGW("cannot reach a member", LOG_STR("endpoint", endpoint), LOG_STR("error", failure),
             LOG_PROBLEM("proxy-endpoint"));
    else
        LOGI("connected to a member", LOG_STR("endpoint", endpoint));
}

err grpc_proxy_new(struct io_loop *loop, const struct grpc_proxy_config *config,
                   struct grpc_proxy **ret_proxy)
{
    struct grpc_proxy *self = calloc(1, sizeof(*self));
    CHECK(self);
    struct proxy_context *context = &self->context;
    *context = (struct proxy_context){.config = *config, .loop = loop};
    err e = proxy_pages_new(context, &self->pages);
    if (!err_ok(e)) {
        free(self);
        return e;
    }
    io_loop_refresh(loop);
    uint64_t memory_bytes = io_resources_read().memory_bytes;
    bounds_init(&self->bounds, 1, memory_bytes);
    proxy_bounds_init(memory_bytes);
    proxy_metrics_register();
    arena_init(&context->scratch, 16384);
    context->relay = relay_new(loop, &config->members, log_endpoint);
    context->forwarder = forwarder_new();
    context->watches = watch_streams_new(context);
    const struct client_conns_config conns = {.loop = loop,
                                              .limits = config->limits,
                                              .bounds = &self->bounds,
                                              .handler = handler,
                                              .closed = conn_free};
    client_conns_init(&self->conns, &conns);
    add_stage(self, &self->read_stage, STAGE_READ, run_read);
    add_stage(self, &self->write_stage, STAGE_WRITE, run_write);
    if (config->sync_interval_ms)
        endpoint_sync_start(&self->sync, context);
    if (config->resolver_prefix[0])
        registration_start(&self->registration, context);
    *ret_proxy = self;
    return OK;
}

void grpc_proxy_drain(struct grpc_proxy *self)
{
    client_conns_shutdown(&self->conns);
    io_loop_run_for(self->context.loop, DRAIN_MS);
}

void grpc_proxy_free(struct grpc_proxy *self)
{
    if (!self)
        return;
    struct proxy_context *context = &self->context;
    io_loop_stage_remove(context->loop, &self->read_stage);
    io_loop_stage_remove(context->loop, &self->write_stage);
    client_conns_close(&self->conns);
    client_conns_done(&self->conns);
    own_call_stop(&self->sync.call);
    own_call_stop(&self->registration.call);
    proxy_pages_free(self->pages);
    watch_streams_free(context->watches);
    forwarder_free(context->forwarder);
    relay_free(context->relay);
    io_loop_run_tasks(context->loop);
    arena_done(&context->scratch);
    free(self);
}
