#include "server/lone_monitor.h"

#include "base/log.h"
#include "datadir/lone_store.h"
#include "server/supervisor.h"

#include <unistd.h>

/* Before each host is asked. */
#define PAUSE_MS   1000
#define TIMEOUT_MS 2000

static const struct replica *replica_of(const struct lone_monitor *self)
{
    return self->config.replica(self->config.ctx);
}

/* NULL if the store is listed, or has had other members. */
static const struct member *unlisted_member(const struct lone_monitor *self)
{
    return lone_store_unlisted(replica_view_get(replica_of(self))->members, self->config.member_id,
                               &self->list);
}

static bool has_quorum(const struct lone_monitor *self, const struct peer_fetch_result *other)
{
    size_t voters = 0, answers = 0;
    for (size_t i = 0; i < other->member_count; i++)
        voters += !other->members[i].learner;
    for (size_t i = 0; i <= self->at; i++)
        answers += self->cluster_ids[i] == other->cluster_id;
    return voters > 0 && answers > voters / 2;
}

static void exit_beside(struct lone_monitor *self, const struct member *own, const char *other_url)
{
    const char *reason = lone_store_refusal(self->config.config, own, other_url, &self->arena);
    LOGF("this member must not serve a store of its own", LOG_STR("error", reason),
         LOG_PROBLEM("single-member"));
    supervisor_exit(PROBLEM_ID("single-member"), reason, NULL);
}

static void go_to_next_host(struct lone_monitor *self)
{
    self->at = (self->at + 1) % self->list.count;
    io_loop_timer_lazy(self->config.fetch.loop, &self->timer, PAUSE_MS);
}

/* Under a wrong --name, this member asks itself too. It knows itself by the ID of its history. */
static void answered(void *ctx, err error, const struct peer_fetch_result *result)
{
    struct lone_monitor *self = ctx;
    const struct member *own = unlisted_member(self);
    uint64_t history_id = replica_history(replica_of(self))->id;
    self->fetch = NULL;
    if (own && err_ok(error) && result->history_id != history_id) {
        self->cluster_ids[self->at] = result->cluster_id;
        if (has_quorum(self, result))
            exit_beside(self, own, result->url);
    }
    go_to_next_host(self);
}

static void ask(void *ctx)
{
    struct lone_monitor *self = ctx;
    const struct replica_view *view = replica_view_get(replica_of(self));
    const struct cluster_member *host = &self->list.members[self->at];
    const struct member *own = unlisted_member(self);
    if (!own && view->has_caught_up)
        return;
    struct peer_fetch_config fetch = self->config.fetch;
    fetch.what = PEER_FETCH_MEMBERS;
    fetch.urls = &host->peer_urls.items[0].text;
    fetch.url_count = 1;
    fetch.timeout_ms = TIMEOUT_MS;
    fetch.done = answered;
    fetch.ctx = self;
    self->cluster_ids[self->at] = 0;
    bool asks = own && replica_history(replica_of(self))->id &&
                strcmp(host->name, self->config.config->name) != 0;
    if (!asks || peer_fetch_start(&fetch, &self->fetch).code)
        go_to_next_host(self);
}

void lone_monitor_start(struct lone_monitor *self, const struct lone_monitor_config *config)
{
    *self = (struct lone_monitor){.config = *config};
    arena_init(&self->arena, 1024);
    io_timer_init(&self->timer, ask, self);
    if (!lone_store_may_apply(config->config, &self->arena, &self->list))
        return;
    self->cluster_ids = ARENA_ARRAY(&self->arena, uint64_t, self->list.count);
    io_loop_timer_lazy(config->fetch.loop, &self->timer, PAUSE_MS);
}

void lone_monitor_stop(struct lone_monitor *self)
{
    if (!self->config.config)
        return;
    io_loop_timer_stop(self->config.fetch.loop, &self->timer);
    peer_fetch_cancel(TAKE(self->fetch));
    arena_done(&self->arena);
}
