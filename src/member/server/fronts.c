#include "server/fronts.h"

#include "api/tracing.h"
#include "base/check.h"
#include "base/metrics.h"
#include "base/number.h"
#include "io/resources.h"
#include "server/bounds_metrics.h"
#include "server/event_log.h"
#include "server/heap_policy.h"
#include "server/memory_limit.h"
#include "server/trace_export.h"

#include <stdlib.h>

/* Readers only wait for the disk, so their number does not depend on the processors. */
#define READERS 8
/* A container gets more than FRONTS_FEW fronts only if it has this much for each. */
#define FRONT_MEMORY_BYTES (UINT64_C(128) << 20)
static_assert(FRONTS_MAX <= METRIC_LANES, "each front counts in a lane of its own");

static unsigned threads_max(uint64_t memory_bytes)
{
    uint64_t fitting = memory_bytes / FRONT_MEMORY_BYTES;
    if (fitting < FRONTS_FEW)
        return FRONTS_FEW;
    return fitting < FRONTS_MAX ? (unsigned)fitting : FRONTS_MAX;
}

/* With 0, the front runs on the core's thread. Two processors are left to the core and the disk. */
static unsigned threads_wanted(const struct config *config, struct io_resources resources)
{
    if (config->client_threads >= 0)
        return (unsigned)config->client_threads;
    const char *chosen = getenv("CORACLE_FRONTS");
    uint64_t count;
    if (chosen && err_ok(number_read_unsigned(chosen, 10, &count)) && count <= FRONTS_MAX)
        return (unsigned)count;
    if (resources.cpus <= 2)
        return 0;
    unsigned most = threads_max(resources.memory_bytes);
    return resources.cpus - 2 < most ? resources.cpus - 2 : most;
}

void fronts_init(struct fronts *self, const struct config *config)
{
    const struct io_resources resources = {io_resources_read().cpus, memory_limit_at_start()};
    unsigned wanted = threads_wanted(config, resources);
    CHECK(wanted <= FRONTS_MAX);
    *self = (struct fronts){.apart = wanted > 0, .count = wanted ? wanted : 1};
    heap_policy_fit(resources.memory_bytes, self->count);
    bounds_init(&self->bounds, self->count, resources.memory_bytes);
    mvcc_sort_budget_init(&self->sort_budget, self->bounds.sort_bytes);
    bounds_metrics_use(&self->bounds, &self->sort_budget);
}

/* ── Making ─────────────────────────────────────────────────────────────────────────────────── */

static const char **list_of(const struct str_list *list)
{
    const char **copy = calloc(list->count + 1, sizeof(copy[0]));
    CHECK(copy);
    for (size_t i = 0; i < list->count; i++)
        copy[i] = list->items[i];
    return copy;
}

/* The names in the member's URLs and in --host-whitelist. There, "*" names nobody. */
static const char **own_hosts_of(const struct config *config)
{
    const struct url_list *lists[] = {
        &config->advertise_client_urls,   &config->listen_client_urls,
        &config->listen_client_http_urls, &config->listen_metrics_urls,
        &config->advertise_peer_urls,     NULL};
    const char **hosts = list_of(&config->host_whitelist);
    size_t count = config->host_whitelist.count;
    for (const struct url_list **list = lists; *list; list++) {
        hosts = reallocarray(hosts, count + (*list)->count + 1, sizeof(hosts[0]));
        CHECK(hosts);
        for (size_t i = 0; i < (*list)->count; i++)
            hosts[count++] = (*list)->items[i].host;
    }
    hosts[count] = NULL;
    return hosts;
}

/* As in etcd, the default is ten minutes and the minimum is 100 ms. */
static uint64_t watch_progress_ms(const struct config *config)
{
    int64_t ms = config->watch_progress_ns / 1000000;
    if (config->watch_progress_ns <= 0)
        return 600000;
    return ms < 100 ? 100 : (uint64_t)ms;
}

static struct front_store store_of_front(const struct fronts *self,
                                         const struct front_store *shared)
{
    struct front_store store = *shared;
    if (self->apart)
        store.epoch_slot = epoch_register(shared->epoch);
    store.readers = self->readers;
    return store;
}

static err make_front(struct fronts *self, const struct fronts_config *shared, unsigned index)
{
    const struct config *config = shared->config;
    if (self->apart)
        TRY(io_loop_new(&self->loops[index]));
    else
        self->loops[index] = shared->loop;
    const struct front_store store = store_of_front(self, &shared->store);
    struct front_config front = {
        .index = index,
        .loop = self->loops[index],
        .epoch = store.epoch,
        .epoch_slot = store.epoch_slot,
        .replica = store.replica,
        .pins = store.pins,
        .core = store.core,
        .ids = shared->ids,
        .bounds = &self->bounds,
        .sort_budget = &self->sort_budget,
        .cluster_id = shared->cluster_id,
        .member_id = shared->member_id,
        .max_request_bytes = config->max_request_bytes,
        .max_txn_ops = config->max_txn_ops,
        .max_concurrent_streams = config->max_concurrent_streams > UINT32_MAX
                                      ? UINT32_MAX
                                      : (uint32_t)config->max_concurrent_streams,
        .keepalive_min_ms = (uint64_t)config->keepalive_min_ns / 1000000,
        .keepalive_interval_ms = (uint64_t)config->keepalive_interval_ns / 1000000,
        .keepalive_timeout_ms = (uint64_t)config->keepalive_timeout_ns / 1000000,
        .election_timeout_ms = config->election_timeout_ms,
        .warning_unary_ns = config->warning_unary_ns > 0 ? (uint64_t)config->warning_unary_ns : 0,
        .slow = event_log_slow_call,
        .snapshot = event_log_snapshot,
        .workers = store.workers,
        .readers = store.readers,
        .quota_bytes = config_quota_bytes(config),
        .waits_for_space = config_waits_for_space(config),
        .watch_progress_ms = watch_progress_ms(config),
        .seed = shared->seed + index,
        .identity = *shared->identity,
        .tracer = trace_export_tracer(self->traces),
        .trace_operation = tracing_begin_operation,
        .gateway = config->enable_gateway,
        .cors = self->cors,
        .host_whitelist = self->hosts,
        .own_hosts = self->own_hosts};
    TRY(front_new(&front, &self->items[index]));
    self->inboxes[index] = front_inbox(self->items[index]);
    return OK;
}

err fronts_open(struct fronts *self, const struct fronts_config *config)
{
    if (config->config->distributed_tracing)
        TRY(trace_export_new(config->config, &self->traces));
    TRY(io_workers_new(READERS, &self->readers));
    self->cors = list_of(&config->config->cors);
    self->hosts = list_of(&config->config->host_whitelist);
    self->own_hosts = own_hosts_of(config->config);
    for (unsigned i = 0; i < self->count; i++)
        TRY(make_front(self, config, i));
    return OK;
}

static void *front_main(void *loop)
{
    metrics_take_lane();
    io_loop_run(loop);
    metrics_leave_lane();
    return NULL;
}

err fronts_start(struct fronts *self)
{
    for (unsigned i = 0; self->apart && i < self->count; i++) {
        if (pthread_create(&self->threads[i], NULL, front_main, self->loops[i]) != 0)
            return ERR_LIMIT;
        self->thread_count++;
        (void)pthread_setname_np(self->threads[i], "front");
    }
    return OK;
}

/* ── Living ─────────────────────────────────────────────────────────────────────────────────── */

struct accepted {
    struct io_task task;
    struct front *front;
    int fd;
    struct tls_session *session;
    enum front_kind kind;
};

static void accepted_run(struct io_task *task)
{
    struct accepted *self = LIST_ENTRY(task, struct accepted, task);
    front_accept(self->front, self->fd, self->session, self->kind);
    free(self);
}

void fronts_accept(struct fronts *self, int fd, struct tls_session *session, enum front_kind kind)
{
    unsigned best = 0;
    CHECK(!self->stopped);
    for (unsigned i = 1; i < self->count; i++)
        if (front_conn_count(self->items[i]) < front_conn_count(self->items[best]))
            best = i;
    front_expect(self->items[best]);
    if (!self->apart) {
        front_accept(self->items[best], fd, session, kind);
        return;
    }
    struct accepted *accepted = calloc(1, sizeof(*accepted));
    CHECK(accepted);
    *accepted =
        (struct accepted){.front = self->items[best], .fd = fd, .session = session, .kind = kind};
    accepted->task.run = accepted_run;
    io_loop_post(self->loops[best], &accepted->task);
}

void fronts_wake(struct fronts *self)
{
    for (unsigned i = 0; i < self->count; i++)
        io_loop_wake(self->loops[i]);
}

void fronts_view_changed(struct fronts *self, const struct replica_view *view)
{
    /* On the core's loop, the front's stages follow in this pass anyway. */
    for (unsigned i = 0; self->apart && i < self->count; i++)
        if (self->items[i])
            front_view_changed(self->items[i], view);
}

struct front_order {
    struct io_task task;
    struct front *front;
    void (*what)(struct front *front);
};

static void front_order_run(struct io_task *task)
{
    struct front_order *self = LIST_ENTRY(task, struct front_order, task);
    self->what(self->front);
    free(self);
}

void fronts_notify(struct fronts *self, void (*what)(struct front *front))
{
    CHECK(!self->stopped);
    for (unsigned i = 0; i < self->count; i++) {
        if (!self->items[i])
            continue; /* the start has failed before */
        if (!self->apart) {
            what(self->items[i]);
            continue;
        }
        struct front_order *order = calloc(1, sizeof(*order));
        CHECK(order);
        *order = (struct front_order){.front = self->items[i], .what = what};
        order->task.run = front_order_run;
        io_loop_post(self->loops[i], &order->task);
    }
}

bool fronts_are_drained(const struct fronts *self)
{
    for (unsigned i = 0; i < self->count; i++)
        if (!front_is_drained(self->items[i]))
            return false;
    return true;
}

/* ── Another store, and the end ──────────────────────────────────────────────────────────────── */

static void run_tasks(struct fronts *self)
{
    for (unsigned i = 0; self->apart && i < self->count; i++)
        if (self->loops[i])
            io_loop_run_tasks(self->loops[i]);
}

static void join_threads(struct fronts *self)
{
    for (unsigned i = 0; i < self->thread_count; i++)
        io_loop_stop(self->loops[i]);
    for (; self->thread_count > 0; self->thread_count--)
        CHECK(pthread_join(self->threads[self->thread_count - 1], NULL) == 0);
    run_tasks(self); /* of fronts whose thread never started */
}

void fronts_leave_store(struct fronts *self)
{
    join_threads(self);
    for (unsigned i = 0; i < self->count; i++)
        front_leave_store(self->items[i]);
    io_workers_free(TAKE(self->readers)); /* cancelled fetches may still read the store */
}

err fronts_enter_store(struct fronts *self, const struct front_store *store)
{
    TRY(io_workers_new(READERS, &self->readers));
    for (unsigned i = 0; i < self->count; i++) {
        const struct front_store own = store_of_front(self, store);
        front_enter_store(self->items[i], &own);
    }
    return OK;
}

void fronts_stop(struct fronts *self)
{
    fronts_notify(self, front_end_streams);
    self->stopped = true;
    join_threads(self);
}

void fronts_close(struct fronts *self)
{
    for (unsigned i = 0; i < self->count; i++)
        front_close(self->items[i]);
    io_workers_free(TAKE(self->readers));
    run_tasks(self); /* frees what the readers gave back */
}

void fronts_free(struct fronts *self)
{
    for (unsigned i = 0; i < self->count; i++)
        front_free(self->items[i]);
}

void fronts_loops_free(struct fronts *self)
{
    run_tasks(self); /* frees cancelled password jobs */
    for (unsigned i = 0; self->apart && i < self->count; i++)
        io_loop_free(self->loops[i]);
    trace_export_free(self->traces);
    free(self->cors);
    free(self->hosts);
    free(self->own_hosts);
}
