/* 1. A feed has at least one wait, except while it tells an event.
 * 2. A feed has reported no event from its `next` on, and will tell all of them.
 * 3. So a wait may join a feed if it needs nothing below that feed's `next`. */
#include "v2/feed.h"

#include "api/watch_local.h"
#include "base/check.h"
#include "state/v2_account.h"
#include "v2/v2.h"

#include <stdlib.h>
#include <sys/param.h>

/* A feed tells all its waits in one step, and the front serves nobody else meanwhile. */
#define FEED_WAITS_MAX 256

struct feeds {
    struct feed *open; /* the one that other waits try to join; may be NULL */
};

struct feed {
    struct feeds *feeds;
    struct watch_follower *follower;
    struct list waits;
    struct list
        *reporting; /* the next wait to be notified of the current event; NULL: there is none */
    unsigned count;
    int64_t base;
    int64_t next;   /* a revision */
    int64_t change; /* the last revision that was a change of the API */
    struct arena scratch;
};

struct feed_wait {
    struct request_wait wait;
    struct request *request;
    struct feed *feed;
    v2_feed_fn *on_change;
    struct list node;
    int64_t revision; /* the first that counts */
    size_t path_bytes;
    uint8_t path[] __attribute__((counted_by(path_bytes)));
};

static struct feed_wait *wait_of(struct list *node)
{
    return LIST_ENTRY(node, struct feed_wait, node);
}

static void feed_free(struct feed *self)
{
    CHECK(self->count == 0);
    if (self->feeds->open == self)
        self->feeds->open = NULL;
    if (self->follower)
        watch_follower_free(self->follower);
    arena_done(&self->scratch);
    free(self);
}

static void feed_add(struct feed *self, struct feed_wait *wait)
{
    wait->feed = self;
    list_push(&self->waits, &wait->node);
    self->count++;
}

static void feed_remove(struct feed *self, struct feed_wait *wait)
{
    if (self->reporting == &wait->node)
        self->reporting = wait->node.next;
    struct list *neighbour = wait->node.next != &self->waits ? wait->node.next : wait->node.prev;
    if (neighbour != &self->waits)
        watch_follower_rename(self->follower, wait_of(neighbour)->request);
    list_remove(&wait->node);
    self->count--;
    wait->request->wait = NULL;
    free(wait);
}

static void wait_cancel(struct request_wait *request_wait)
{
    struct feed_wait *wait = LIST_ENTRY(request_wait, struct feed_wait, wait);
    struct feed *feed = wait->feed;
    feed_remove(feed, wait);
    if (feed->count == 0 && !feed->reporting)
        feed_free(feed);
}

/* ── Events ─────────────────────────────────────────────────────────────────────────────────── */

/* The event of a change that the store tells of; false: none, or none that can be read. */
static bool event_of(struct feed *self, const struct watch_event *change,
                     struct v2_event *ret_event)
{
    struct wire_kv kv;
    struct bytes path;
    if (mvcc_kv_decode(change->kv, &kv).code ||
        bytes_has_prefix(kv.key, BYTES_LIT(V2_ACCOUNT_PREFIX)))
        return false;
    if (!v2_path_of(&self->scratch, kv.key, &path)) {
        if (change->is_delete)
            return false; /* by a client of etcd 3, and the nodes with it: report them */
        self->change = change->revision;
        return err_ok(v2_event_decode(kv.value, self->base + change->revision, ret_event));
    }
    if (!change->is_delete || change->revision == self->change)
        return false;
    *ret_event = (struct v2_event){.action = V2_EXPIRE, .path = path};
    if (change->before.len &&
        err_ok(v2_node_of_kv(change->before, self->base, &ret_event->before))) {
        ret_event->has_before = true;
        ret_event->node.dir = ret_event->before.dir;
        ret_event->node.created = v2_node_created(&ret_event->before);
    }
    ret_event->node.modified = self->base + change->revision;
    return true;
}

static bool concerns(const struct feed_wait *wait, int64_t revision, struct bytes path)
{
    struct bytes watched = bytes_of(wait->path, wait->path_bytes);
    return revision >= wait->revision &&
           (v2_path_is_above(watched, path) || v2_path_is_above(path, watched));
}

/* event NULL: all waits end. */
static void report_waits(struct feed *self, int64_t revision, const struct v2_event *event)
{
    for (self->reporting = self->waits.next; self->reporting != &self->waits;) {
        struct feed_wait *wait = wait_of(self->reporting);
        struct request *request = wait->request;
        v2_feed_fn *on_change = wait->on_change;
        self->reporting = self->reporting->next;
        if (!event) {
            feed_remove(self, wait);
            (void)on_change(request, NULL);
        } else if (concerns(wait, revision, event->path) && !on_change(request, event)) {
            feed_remove(self, wait);
        }
    }
    self->reporting = NULL;
}

static bool feed_reported(void *ctx, const struct watch_event *change, err why)
{
    struct feed *self = ctx;
    struct v2_event event;
    arena_reset(&self->scratch);
    if (!change) {
        report_waits(self, 0, NULL);
    } else {
        self->next = change->revision + 1;
        if (event_of(self, change, &event))
            report_waits(self, change->revision, &event);
    }
    if (self->count > 0)
        return true;
    feed_free(self);
    return false;
}

/* ── Sharing ────────────────────────────────────────────────────────────────────────────────── */

/* Whether the feed, which may be NULL, would serve a wait from `revision` on without delay. */
static bool feed_serves(const struct feed *self, int64_t base, int64_t revision)
{
    return self && self->base == base && self->next <= revision &&
           !watch_follower_is_behind(self->follower);
}

/* Between two revisions: moves the waits to the open feed, or else may become the open feed. */
static void feed_share(void *ctx)
{
    struct feed *self = ctx, *open = self->feeds->open;
    if (self == open || watch_follower_is_behind(self->follower))
        return;
    bool is_served = feed_serves(open, self->base, self->next);
    if (!is_served || open->count + self->count > FEED_WAITS_MAX) {
        if (!is_served || self->count < open->count)
            self->feeds->open = self;
        return;
    }
    for (; self->count > 0; self->count--) {
        struct feed_wait *wait = wait_of(list_pop(&self->waits));
        wait->revision = MAX(wait->revision, self->next);
        feed_add(open, wait);
    }
    feed_free(self);
}

static err feed_new(struct feeds *feeds, struct request *request, const struct v2_feed_spec *spec,
                    struct feed **ret_feed)
{
    static const struct watch_follower_ops ops = {feed_reported, feed_share};
    struct feed *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct feed){.feeds = feeds, .base = spec->base, .next = spec->revision};
    list_init(&self->waits);
    arena_init(&self->scratch, 512);
    struct bytes log = v2_key(&request->arena, BYTES_LIT("/"));
    const struct watch_local_spec all = {.key = log,
                                         .range_end = v2_key_end(&request->arena, log),
                                         .revision = spec->revision,
                                         .flags = WATCH_PREV_KV};
    err e = watch_follower_new(request, &all, &ops, self, &self->follower);
    if (e.code)
        feed_free(self);
    else
        *ret_feed = self;
    return e;
}

err v2_feed_join(struct request *request, const struct v2_feed_spec *spec, v2_feed_fn *on_change)
{
    struct feeds *feeds = service_state(request->front, &v2_feed_service);
    struct feed *feed = feeds->open;
    CHECK(!request->wait && spec->revision > 0);
    if (!feed_serves(feed, spec->base, spec->revision) || feed->count == FEED_WAITS_MAX)
        TRY(feed_new(feeds, request, spec, &feed));
    struct feed_wait *wait = malloc(sizeof(*wait) + spec->path.len);
    CHECK(wait);
    *wait = (struct feed_wait){.wait = {wait_cancel},
                               .request = request,
                               .on_change = on_change,
                               .revision = spec->revision,
                               .path_bytes = spec->path.len};
    memcpy(wait->path, spec->path.data, spec->path.len);
    request->wait = &wait->wait;
    feed_add(feed, wait);
    feed_share(feed);
    return OK;
}

static void *feeds_new(struct front *front)
{
    struct feeds *self = calloc(1, sizeof(*self));
    CHECK(self);
    return self;
}

static void feeds_free(void *state)
{
    struct feeds *self = state;
    CHECK(!self->open);
    free(self);
}

/* Waits outlive a received snapshot, and the hub takes their feeds' watches to the new store. */
static void feeds_stay(void *state)
{
}

const struct service v2_feed_service = {
    .open = feeds_new,
    .close = feeds_free,
    .leave_store = feeds_stay,
    .enter_store = feeds_stay,
};
