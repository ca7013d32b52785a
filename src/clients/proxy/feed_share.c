/* A feed's turn: it serves its readers, and then joins the shared feed or parts from slow clients.
 */
#include "base/check.h"
#include "proxy/feed_internal.h"
#include "proxy/proxy_bounds.h"
#include "proxy/proxy_metrics.h"

#define READERS_PER_STEP 64
/* A shared feed that stays behind another for so long is at a member that is stuck. */
#define JOIN_PATIENCE_MS 1000

static struct feed_reader *reader_at(struct list *node)
{
    return LIST_ENTRY(node, struct feed_reader, node);
}

static int64_t oldest_needed(struct feed *self)
{
    int64_t oldest = INT64_MAX;
    LIST_FOREACH (node, &self->readers)
        if (reader_at(node)->next < oldest)
            oldest = reader_at(node)->next;
    return oldest;
}

/* ---- slow clients ----------------------------------------------------------------------- */

/* Returns false if the bounds allow no more held feeds. */
static bool hold(struct feed *self, struct feed_client *client, size_t backlog_bytes)
{
    struct feeds *feeds = self->topic->feeds;
    if (feeds->held_count == proxy_bounds.held_feeds ||
        client->held_bytes >= proxy_bounds.client_held_bytes || payload_memory_is_short())
        return false;
    feed_demote(self);
    self->holder = client;
    self->held_bytes = backlog_bytes + RELAY_WINDOW_BYTES;
    client->held_bytes += self->held_bytes;
    metric_set(&proxy_metrics.slow_watches, ++feeds->held_count);
    return true;
}

/* A feed for the blocked readers of one client. It takes the backlog along, so that its watch
 * begins at the present: only then does the member keep its events in spite of a compaction. */
static struct feed *branch(const struct feed *from, struct feed_client *client)
{
    struct feed *self = feed_new(from->topic, from->backlog.first);
    self->created_revision = from->created_revision;
    self->header = from->header;
    if (hold(self, client, from->backlog.bytes)) {
        backlog_copy(&self->backlog, &from->backlog);
        feed_open(self, 0);
    }
    return self;
}

static void split(struct feed *self)
{
    LIST_FOREACH (node, &self->readers)
        reader_at(node)->client->split = NULL;
    LIST_FOREACH_SAFE (node, after, &self->readers) {
        struct feed_reader *reader = reader_at(node);
        if (!reader->blocked)
            continue;
        if (!reader->client->split)
            reader->client->split = branch(self, reader->client);
        feed_reader_move(reader, reader->client->split);
    }
}

/* NULL if the readers belong to several. */
static struct feed_client *only_client(struct feed *self)
{
    struct feed_client *client = reader_at(self->readers.next)->client;
    CHECK(client);
    LIST_FOREACH (node, &self->readers)
        if (reader_at(node)->client != client)
            return NULL;
    return client;
}

/* Some readers are blocked, and the others have got all. */
static void tend_blocked(struct feed *self)
{
    if (feed_is_full(self))
        backlog_drop_before(&self->backlog, oldest_needed(self));
    if (self->call && !feed_is_full(self))
        return;
    struct feed_client *client = only_client(self);
    if (!client) {
        split(self);
    } else if (self->call && !hold(self, client, self->backlog.bytes)) {
        feed_close(self);
        backlog_reset(&self->backlog, oldest_needed(self));
    }
}

/* ---- joining ---------------------------------------------------------------------------- */

/* The first revision that the feed offers to other feeds' readers. What it learned before its
 * present watch does not count: the cluster may have been restored from a snapshot since. */
static int64_t offered_from(const struct feed *self)
{
    return self->start_revision > self->backlog.first ? self->start_revision : self->backlog.first;
}

static void move_readers(struct feed *from, struct feed *to)
{
    feed_close(from);
    LIST_FOREACH_SAFE (node, after, &from->readers)
        feed_reader_move(reader_at(node), to);
}

static void become_shared(struct feed *self)
{
    struct feed *old = self->topic->shared;
    if (old) {
        feed_demote(old);
        feed_touch(old);
        if (offered_from(self) <= old->backlog.first)
            move_readers(old, self);
    }
    self->topic->shared = self;
}

/* Readers move to the shared feed only when that has shown that it is not behind. */
static void join_shared(struct feed *self)
{
    struct topic *topic = self->topic;
    struct feed *shared = topic->shared;
    uint64_t now_ms = io_loop_now_ms(topic->feeds->loop);
    if (!shared || self->backlog.next < offered_from(shared)) {
        if (self->current && (!shared || self->through >= shared->through))
            become_shared(self);
        return;
    }
    if (self->join_revision == 0) {
        self->join_revision = self->through;
        self->join_since_ms = now_ms;
        shared->wants_progress |= shared->through < self->through;
        feed_touch(shared);
    }
    if (shared->through >= self->join_revision)
        move_readers(self, shared);
    else if (self->current && now_ms >= self->join_since_ms + JOIN_PATIENCE_MS)
        become_shared(self);
    else if (list_empty(&self->turn_node))
        list_push(&topic->joining, &self->turn_node);
}

/* All readers have got all. */
static void tend_drained(struct feed *self)
{
    struct topic *topic = self->topic;
    feed_release(self);
    if (!self->call) {
        backlog_reset(&self->backlog, oldest_needed(self));
        feed_open(self, 0);
        return;
    }
    /* A feed at a slower member can only join if the shared one keeps some of the past. */
    bool keeps_past = topic->shared == self && topic->feed_count > 1 && !feed_is_full(self);
    if (!keeps_past)
        backlog_drop_before(&self->backlog, INT64_MAX);
    if (topic->shared != self && self->through > 0)
        join_shared(self);
}

bool feeds_step(struct feeds *self)
{
    if (list_empty(&self->due))
        return false;
    struct feed *feed = LIST_ENTRY(self->due.next, struct feed, turn_node);
    for (int i = 0; i < READERS_PER_STEP && !list_empty(&feed->due); i++)
        self->serve(LIST_ENTRY(feed->due.next, struct feed_reader, turn_node));
    list_remove(&feed->turn_node);
    if (feed->reader_count == 0) {
        feed_free(feed);
        return true;
    }
    if (!list_empty(&feed->due))
        feed_touch(feed);
    else if (!feed->end.text && feed->blocked_count == 0)
        tend_drained(feed);
    else if (!feed->end.text && !feed->holder)
        tend_blocked(feed);
    if (feed->call)
        relay_call_set_paused(feed->call, feed->holder || feed_is_full(feed));
    feed_ask_progress(feed);
    return true;
}
