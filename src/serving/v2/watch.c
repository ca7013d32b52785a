/* GET with wait of the v2 API: the head at once, then the next event of the path, or with stream
 * one after the other. What is watched is the API's own history, the key of the last change; what
 * deletes nodes without a change of the API is the end of a lease.
 *
 * A wait begins in the history of etcd's tree if its index lies there, and goes on in the store. */
#include "v2/v2_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "v2/feed.h"
#include "v2/first_change.h"
#include "v2/parking.h"
#include "v2/tree.h"

#include <stdlib.h>
#include <sys/param.h>

/* A client that reads nothing loses its stream rather than the member its memory. */
#define UNSENT_BYTES_MAX ((size_t)1 << 20)
#define EVENTS_A_SLICE   256

struct v2_wait {
    struct v2_params params; /* its bytes are the request's */
    int64_t begin;           /* the newest index when it began */
    int64_t begin_revision;
    int64_t next; /* the first index that it has not looked at, until it follows the store */
    struct arena scratch;
};

static void wait_release(struct request *request)
{
    struct v2_wait *self = request->data;
    v2_count(V2_WATCHERS, -1);
    arena_done(&self->scratch);
    free(self);
}

static bool has_hidden(struct bytes path)
{
    for (size_t i = 0; i + 1 < path.len; i++)
        if (path.data[i] == '/' && path.data[i + 1] == '_')
            return true;
    return false;
}

static bool is_reported(const struct v2_wait *self, const struct v2_event *event)
{
    struct bytes watched = self->params.path, path = event->path;
    if (event->refresh)
        return false;
    if (bytes_equal(watched, path))
        return true;
    /* What is hidden is found in the history, and not sent when it happens: so it is in etcd. */
    if (v2_path_is_above(watched, path))
        return self->params.recursive &&
               (event->node.modified <= self->begin ||
                !has_hidden(bytes_skip(path, watched.len == 1 ? 0 : watched.len)));
    /* A directory has gone, and with it what is watched. */
    bool goes = event->action == V2_DELETE || event->action == V2_EXPIRE;
    bool was_file = event->has_before && !event->before.dir;
    return goes && !was_file && v2_path_is_above(path, watched);
}

/* False if the wait has ended. */
static bool offer(struct request *request, const struct v2_event *event)
{
    struct v2_wait *self = request->data;
    if (!is_reported(self, event))
        return true;
    if (!v2_pass_holds(self->params.pass)) {
        http_exchange_abort(request->exchange);
        return false;
    }
    struct buf out;
    buf_init(&out, 0);
    err e = v2_put_event(&out, event, (int64_t)clock_wall_ns());
    if (err_ok(e))
        http_response_body(request->exchange, buf_bytes(&out));
    top_settle_soon(request);
    buf_done(&out);
    if (self->params.stream && err_ok(e)) {
        if (http_exchange_unsent_bytes(request->exchange) <= UNSENT_BYTES_MAX)
            return true;
        http_exchange_abort(request->exchange);
        return false;
    }
    request->state = REQUEST_ANSWERED;
    http_response_end(request->exchange);
    return false;
}

static bool on_change(struct request *request, const struct v2_event *event)
{
    if (event)
        return offer(request, event);
    http_exchange_abort(request->exchange);
    return false;
}

/* What a view still knows of the past. */
struct past {
    bool is_in_store;
    int64_t tree_end; /* the last index of the tree */
    int64_t moved_at; /* a revision; the store's changes up to it are no events */
    int64_t cleared;  /* all events after this index are known */
};

static err past_read(const struct replica_view *view, struct past *ret_past)
{
    const struct mvcc_view *keys = view->mvcc;
    struct past past = {.is_in_store = v2_home_of(view) == V2_HOME_STORE,
                        .tree_end = (int64_t)v2_tree_index(keys),
                        .cleared = (int64_t)v2_history_cleared(keys)};
    if (past.is_in_store) {
        struct v2_number base;
        TRY(v2_number_read(keys, V2_BASE_KEY, &base));
        if (keys->compact_revision > base.revision)
            past.cleared = base.value + keys->compact_revision;
        else if (past.tree_end != base.value) /* a restore has dropped the tree */
            past.cleared = base.value;
        past.tree_end = base.value;
        past.moved_at = base.revision;
    }
    *ret_past = past;
    return OK;
}

/* If the search cannot tell at once, the feed reads all changes. */
static int64_t skip_others(struct request *request, int64_t from)
{
    const struct v2_params *params = &((struct v2_wait *)request->data)->params;
    struct revlog_slice slice;
    unsigned budget = 1;
    int64_t first;
    front_slice_begin(request, &slice, &budget);
    err e = v2_first_change(front_view(request->front)->mvcc, params->path, params->recursive, from,
                            &request->arena, &first);
    revlog_slice_withdraw();
    CHECK(err_ok(revlog_slice_end(&slice, OK)));
    return e.code ? from : first;
}

static err follow_store(struct request *request, const struct past *past)
{
    struct v2_wait *self = request->data;
    int64_t from = MAX(self->next - past->tree_end, past->moved_at + 1);
    const struct v2_feed_spec spec = {
        .path = self->params.path, .base = past->tree_end, .revision = skip_others(request, from)};
    return v2_feed_join(request, &spec, on_change);
}

static bool follow_tree(struct request *request)
{
    struct v2_wait *self = request->data;
    const struct replica_view *view = front_view(request->front);
    struct past past;
    struct v2_tree_event found;
    if (past_read(view, &past).code || self->next <= past.cleared)
        return on_change(request, NULL);
    for (unsigned count = 0;
         self->next <= past.tree_end && v2_history_next(view->mvcc, (uint64_t)self->next, &found);
         count++) {
        if (count == EVENTS_A_SLICE)
            return true;
        arena_reset(&self->scratch);
        const struct v2_event event = v2_event_of_tree(&found, &self->scratch);
        self->next = (int64_t)(found.node.modified + 1);
        if (!offer(request, &event))
            return false;
    }
    if (!past.is_in_store) {
        v2_park(request, follow_tree);
        return false;
    }
    if (!past.moved_at) /* a tree that no client has written leaves no base */
        self->next = self->begin_revision + 1;
    if (follow_store(request, &past).code)
        http_exchange_abort(request->exchange);
    return false;
}

static err begin_wait(struct request *request, const struct v2_params *params)
{
    const struct replica_view *view = front_view(request->front);
    struct past past;
    TRY(past_read(view, &past));
    int64_t index = past.tree_end + (past.is_in_store ? view->mvcc->revision : 0);
    uint64_t asked = params->wait_index ?: (uint64_t)index + 1;
    int64_t from = asked < INT64_MAX ? (int64_t)asked : INT64_MAX;
    int64_t gap_end = 0;
    if (past.is_in_store && from > past.tree_end)
        TRY(mvcc_view_find_gap(view->mvcc, from - past.tree_end - 1, &gap_end));
    if (gap_end)
        past.cleared = past.tree_end + gap_end - 1;
    if (from <= past.cleared) {
        const char *cause =
            arena_printf(&request->arena, "the requested history has been cleared [%llu/%lld]",
                         (unsigned long long)past.cleared + 1, (long long)from);
        v2_refuse(request, (struct v2_refusal){V2_CLEARED, cause}, index);
        return OK;
    }
    TRY(request_rest(request));
    struct v2_wait *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct v2_wait){
        .params = *params, .begin = index, .begin_revision = view->mvcc->revision, .next = from};
    arena_init(&self->scratch, 512);
    v2_count(V2_WATCHERS, 1);
    v2_count(V2_WATCH_REQUESTS, 1);
    request->data = self;
    request->release = wait_release;
    request->outlives_store = request_outlives_always;
    if (past.is_in_store && from > past.tree_end)
        TRY(follow_store(request, &past));
    else
        front_add_job(request, follow_tree);
    v2_answer_begin(request, 200, index, HTTP_LENGTH_UNKNOWN);
    return OK;
}

void v2_watch(struct request *request, const struct v2_params *params)
{
    err e = begin_wait(request, params);
    if (e.code)
        v2_fail(request, e);
}
