#include "v2/upkeep.h"

#include "base/check.h"
#include "base/clock.h"
#include "etcdserverpb.pb-c.h"
#include "front/pages.h"
#include "lease/lease.h"
#include "mvcc/range.h"
#include "state/alarms.h"
#include "state/request.h"
#include "v2/move.h"
#include "v2/plan.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#include <stdlib.h>

/* A look is short, as each node that it ends takes the core some microseconds. */
#define LOOK_MS       100
#define IDLE_LOOK_MS  2000
#define SYNC_MS       500 /* as in etcd */
#define MOVE_LOOK_MS  5
#define MOVE_RETRY_MS 1000
#define LOOK_KEYS     200
#define KEPT_CHANGES  1000
#define QUOTA_DEFAULT (INT64_C(2) << 30)
/* So much more in use is a step, too: a thousand changes of a megabyte would be half of it. */
#define QUOTA_STEPS 16
#define DROPPED_MAX 64
#define DROPPED_MS  1000 /* so long a revoke waits for a write whose sync it can share */
/* A lease that ends sooner than this is not worth a sync of its own. */
#define LEFT_TO_EXPIRE_S 60

struct dropped_lease {
    int64_t id, expiration_ns;
};

/* Where the history stood at a moment. */
struct mark {
    int64_t revision; /* 0: none */
    int64_t changes;  /* of the API */
    int64_t in_use;
};

struct v2_upkeep {
    struct front *front;
    struct io_timer timer;
    struct mark older, newer;
    int64_t led_from; /* the revision at which this member came to lead; 0: it does not */
    struct mvcc_span nodes;
    struct mvcc_range range; /* of the walk */
    bool walks;
    bool item_waits; /* the range's last item is still to be looked at */
    unsigned budget; /* what is left of LOOK_KEYS */
    struct fetcher fetcher;
    struct buf dir; /* whose nodes it is among */
    bool dir_is_gone;
    int64_t move_progress;
    bool has_stepped_in; /* it has proposed a step of the move, and goes on without pauses */
    uint64_t move_retry_ms, sync_ms;
    struct dropped_lease dropped[DROPPED_MAX];
    unsigned dropped_count;
    struct io_timer dropped_timer;
    struct arena kept, arena; /* arena: of a look */
};

void v2_upkeep_propose(struct front *front, unsigned field, struct bytes body)
{
    uint64_t id = front_next_id(front);
    const struct auth_caller author = AUTH_CALLER_SERVER;
    size_t size = state_request_size(field, body.len, id, author.name, author.revision);
    uint8_t *at = front_propose_unasked(front, id, size);
    state_request_write(at, field, body, id, author.name, author.revision);
}

static void revoke_lease(struct v2_upkeep *self, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    revoke.id = id;
    v2_upkeep_propose(self->front, ENTRY_FIELD_LEASE_REVOKE,
                      wire_encode_arena(&revoke.base, &self->arena));
}

/* ── Leases without a node ──────────────────────────────────────────────────────────────────── */

/* Moved nodes share leases. And once a lease has ended, another may have its ID. */
void v2_upkeep_revoke_dropped(struct front *front)
{
    struct v2_upkeep *self = service_state(front, &v2_upkeep_service);
    int64_t now_ns = (int64_t)clock_wall_ns();
    arena_reset(&self->arena);
    for (unsigned i = 0; i < self->dropped_count; i++)
        if (self->dropped[i].expiration_ns > now_ns &&
            lease_keys_count(front_view(front)->lease_keys, self->dropped[i].id) == 0)
            revoke_lease(self, self->dropped[i].id);
    self->dropped_count = 0;
    io_loop_timer_stop(front->config.loop, &self->dropped_timer);
}

static void dropped_are_due(void *ctx)
{
    struct front *front = ctx;
    front_guard_enter(front);
    v2_upkeep_revoke_dropped(front);
    front_guard_leave(front);
}

void v2_upkeep_drop_lease(struct front *front, int64_t id, int64_t expiration_ns)
{
    struct v2_upkeep *self = service_state(front, &v2_upkeep_service);
    if (self->dropped_count == DROPPED_MAX)
        v2_upkeep_revoke_dropped(front);
    self->dropped[self->dropped_count++] = (struct dropped_lease){id, expiration_ns};
    if (expiration_ns > v2_expiration_ns(LEFT_TO_EXPIRE_S))
        io_loop_timer_after(front->config.loop, &self->dropped_timer, DROPPED_MS);
}

/* ── The history ────────────────────────────────────────────────────────────────────────────── */

static void compact(struct v2_upkeep *self, int64_t revision)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    if (revision <= front_view(self->front)->mvcc->compact_revision)
        return;
    request.revision = revision;
    arena_reset(&self->arena);
    v2_upkeep_propose(self->front, ENTRY_FIELD_COMPACTION,
                      wire_encode_arena(&request.base, &self->arena));
}

/* Each change of the API puts the key of the last one, so its version counts them. */
static struct mark mark_now(struct v2_upkeep *self)
{
    const struct replica_view *view = front_view(self->front);
    struct mvcc_state state;
    bool found;
    struct mark mark = {.revision = view->mvcc->revision,
                        .in_use = view->size_in_use_bytes + view->uncounted_bytes};
    struct bytes log = v2_key(&self->arena, BYTES_LIT("/"));
    if (err_ok(mvcc_view_find(view->mvcc, log, view->mvcc->seq, &state, &found, NULL)) && found &&
        err_ok(mvcc_view_fill(view->mvcc, &state, NULL)))
        mark.changes = state.version;
    return mark;
}

void v2_upkeep_written(struct front *front, bool refused)
{
    struct v2_upkeep *self = service_state(front, &v2_upkeep_service);
    int64_t quota = self->front->config.quota_bytes;
    quota = quota > 0 ? quota : QUOTA_DEFAULT;
    arena_reset(&self->arena);
    struct mark now = mark_now(self);
    if (now.changes < self->newer.changes)
        self->newer = (struct mark){0}; /* somebody deleted the key */
    if (now.in_use < self->newer.in_use)
        self->newer.in_use = now.in_use;
    int64_t changes = now.changes - self->newer.changes;
    int64_t all = now.revision - self->newer.revision;
    if (refused && changes >= all / 4)
        compact(self, now.revision);
    if (changes < KEPT_CHANGES && now.in_use - self->newer.in_use < quota / QUOTA_STEPS)
        return;
    self->older = self->newer;
    self->newer = now;
    if (now.in_use >= quota / 2 && changes >= all / 4)
        compact(self, self->older.revision);
}

/* ── Times and leftovers ────────────────────────────────────────────────────────────────────── */

/* Looks at a directory once for all of its nodes. */
static err enter_dir(struct v2_upkeep *self, const struct mvcc_view *view, struct bytes dir)
{
    struct mvcc_state state;
    bool found;
    if (self->dir.len && bytes_equal(buf_bytes(&self->dir), dir))
        return OK;
    TRY(mvcc_view_find(view, dir, view->seq, &state, &found, NULL));
    buf_clear(&self->dir);
    TRY(buf_append(&self->dir, dir));
    self->dir_is_gone = !found;
    if (!found)
        v2_upkeep_propose(
            self->front, ENTRY_FIELD_TXN,
            v2_plan_leftovers(&self->arena, dir,
                              alarms_has(front_view(self->front)->alarms, ALARM_NOSPACE, 0)));
    return OK;
}

static err look_at(struct v2_upkeep *self, const struct mvcc_view *view, struct bytes key,
                   const struct mvcc_state *state, int64_t now_ns)
{
    size_t prefix = v2_key(&self->arena, BYTES_LIT("/")).len, at = key.len;
    while (at > prefix && key.data[at - 1] != '\0')
        at--;
    if (at > prefix) {
        TRY(enter_dir(self, view, bytes_of(key.data, at - 1)));
        if (self->dir_is_gone)
            return OK;
    }
    struct mvcc_record record;
    struct v2_node node;
    if (state->main > self->led_from)
        return OK; /* its lease is right */
    if (state->has_meta && !state->lease)
        return OK; /* it never expires, so its value may stay on the disk */
    TRY(mvcc_range_read(&self->range, view, state->seq, &record));
    TRY(v2_node_of_kv(record.blob, 0, &node));
    if (!node.lease || node.expiration_ns <= 0 || node.expiration_ns > now_ns)
        return OK;
    revoke_lease(self, node.lease);
    return OK;
}

static void look_at_item(struct v2_upkeep *self, const struct mvcc_view *view, int64_t now_ns)
{
    struct revlog_slice slice;
    revlog_slice_begin(&slice, &self->fetcher.reader, view->log, &self->budget,
                       io_loop_now_ms(self->front->config.loop));
    err e = look_at(self, view, mvcc_range_key(&self->range), &self->range.item, now_ns);
    /* A node that cannot be read is for those who ask for it to be notified of. */
    (void)revlog_slice_end(&slice, e);
    self->item_waits = slice.miss != 0;
}

/* The next so many nodes, as they are now; behind the last one it begins anew. */
static err walk(struct v2_upkeep *self, const struct mvcc_view *view)
{
    struct mvcc_range_options options = {.span = self->nodes, .skip_count = true};
    if (!self->walks)
        mvcc_range_init(&self->range, &options, view->seq);
    self->walks = true;
    self->range.seq = view->seq;
    int64_t now_ns = (int64_t)clock_wall_ns();
    enum mvcc_range_step step = MVCC_RANGE_ITEM;
    if (!self->item_waits)
        self->budget = LOOK_KEYS;
    else if (!revlog_reader_is_waiting(&self->fetcher.reader))
        look_at_item(self, view, now_ns);
    while (self->budget && step != MVCC_RANGE_END && !self->item_waits) {
        TRY(mvcc_range_run(&self->range, view, &self->budget, &step));
        if (step == MVCC_RANGE_ITEM)
            look_at_item(self, view, now_ns);
    }
    mvcc_range_pause(&self->range);
    return step == MVCC_RANGE_END ? ERR_NOT_FOUND : OK;
}

static void end_walk(struct v2_upkeep *self)
{
    if (self->walks)
        mvcc_range_done(&self->range);
    self->walks = self->item_waits = false;
    fetcher_cancel(&self->fetcher);
}

/* True while nodes of etcd's v2 store are being moved. The leader proposes each step. If nothing
 * happens for a while any member does, because the leader may not run the v2 API. */
static bool move_on(struct v2_upkeep *self, const struct replica_view *view)
{
    struct io_loop *loop = self->front->config.loop;
    int64_t progress;
    if (!v2_move_is_due(view, &progress))
        return false;
    uint64_t now_ms = io_loop_now_ms(loop);
    self->led_from = 0; /* the leases of moved nodes are rounded up */
    io_loop_timer_after(loop, &self->timer, MOVE_LOOK_MS);
    bool drives = view->leader_id == view->member_id || self->has_stepped_in;
    if (progress != self->move_progress || !self->move_retry_ms)
        self->move_retry_ms = drives ? now_ms : now_ms + MOVE_RETRY_MS;
    self->move_progress = progress;
    if (now_ms < self->move_retry_ms || !view->leader_id)
        return true;
    self->move_retry_ms = now_ms + MOVE_RETRY_MS;
    self->has_stepped_in = true;
    const struct v2_move_step *step =
        v2_move_plan(view->mvcc, (int64_t)clock_wall_ns(), &self->arena);
    for (size_t i = 0; i < step->grant_count; i++)
        v2_upkeep_propose(self->front, ENTRY_FIELD_LEASE_GRANT, step->grants[i]);
    v2_upkeep_propose(self->front, ENTRY_FIELD_TXN, step->txn);
    return true;
}

static void expire_in_tree(struct v2_upkeep *self, const struct replica_view *view)
{
    uint64_t now_ms = io_loop_now_ms(self->front->config.loop);
    AUTO(buf_done) struct buf path = {0};
    struct v2_tree_node first;
    Etcdserverpb__Request sync = ETCDSERVERPB__REQUEST__INIT;
    sync.method = "SYNC";
    sync.time = (int64_t)clock_wall_ns();
    if (now_ms < self->sync_ms || !v2_tree_first_to_expire(view->mvcc, &path, &first) ||
        first.expiration_ns > sync.time)
        return;
    self->sync_ms = now_ms + SYNC_MS;
    sync.id = front_next_id(self->front);
    struct bytes entry = request_v2(&self->arena, &sync);
    memcpy(front_propose_unasked(self->front, sync.id, entry.len), entry.data, entry.len);
}

static void look(void *ctx)
{
    struct v2_upkeep *self = ctx;
    struct front *front = self->front;
    io_loop_timer_after(front->config.loop, &self->timer, LOOK_MS);
    front_guard_enter(front);
    const struct replica_view *view = front_view(front);
    if (view->leader_id != view->member_id ||
        !replica_view_is_ready(view, io_loop_now_ms(front->config.loop)))
        self->led_from = 0;
    else if (!self->led_from)
        self->led_from = view->mvcc->revision;
    arena_reset(&self->arena);
    buf_clear(&self->dir);
    bool serves = pages_serve_v2(front), is_tree = v2_home_of(view) == V2_HOME_TREE;
    if (is_tree && self->led_from)
        expire_in_tree(self, view);
    if (!is_tree && !serves)
        io_loop_timer_lazy(front->config.loop, &self->timer, IDLE_LOOK_MS);
    if (is_tree || !serves || move_on(self, view) || !self->led_from || walk(self, view->mvcc).code)
        end_walk(self);
    front_guard_leave(front);
}

static void fetched(struct fetcher *fetcher)
{
    look(LIST_ENTRY(fetcher, struct v2_upkeep, fetcher));
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static void *upkeep_new(struct front *front)
{
    struct v2_upkeep *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->front = front;
    arena_init(&self->arena, 1024);
    arena_init(&self->kept, 64);
    buf_init(&self->dir, 0);
    struct bytes log = v2_key(&self->kept, BYTES_LIT("/"));
    uint8_t *first = arena_alloc_bytes(&self->kept, log.len + 1);
    memcpy(first, log.data, log.len);
    first[log.len] = 1; /* the log's own key is no node */
    self->nodes = mvcc_span_of(bytes_of(first, log.len + 1), v2_key_end(&self->kept, log));
    fetcher_init(&self->fetcher, &front->fetching, fetched);
    io_timer_init(&self->timer, look, self);
    io_timer_init(&self->dropped_timer, dropped_are_due, front);
    if (front->config.index == 0)
        io_loop_timer_after(front->config.loop, &self->timer, LOOK_MS);
    return self;
}

static void upkeep_free(void *state)
{
    struct v2_upkeep *self = state;
    io_loop_timer_stop(self->front->config.loop, &self->timer);
    io_loop_timer_stop(self->front->config.loop, &self->dropped_timer);
    end_walk(self);
    arena_done(&self->arena);
    arena_done(&self->kept);
    buf_done(&self->dir);
    free(self);
}

const struct service v2_upkeep_service = {
    .open = upkeep_new,
    .close = upkeep_free,
};
