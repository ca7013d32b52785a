#include "front_member.h"

#include "base/check.h"
#include "credentials/password_pool.h"
#include "front/service.h"
#include "mvcc/store.h"
#include "raft/conf_codec.h"
#include "revlog/tail.h"
#include "server/services.h"
#include "state/ids.h"

#include <stdlib.h>
#include <sys/socket.h>

#define HEARTBEAT_MS   100
#define ELECTION_TICKS 10
#define BCRYPT_COST    4

struct lone_member {
    struct io_loop *loop;
    struct epoch epoch;
    struct tail *tail;
    struct revlog *revlog;
    struct mvcc_pins *pins;
    struct membership *members;
    struct buf first_entry;
    struct request_ids ids;
    struct replica *replica;
    struct replica_flushed flushed;
    uint64_t now_ms; /* the core's */
    struct core_inbox inbox;
    struct bounds bounds;
    struct mvcc_sort_budget sort_budget;
    struct io_workers *workers;
    struct password_pool *passwords;
    struct front *front;
};

/* ── The core ───────────────────────────────────────────────────────────────────────────────── */

static void take_batch(struct lone_member *self, struct front_batch *batch)
{
    struct replica *replica = self->replica;
    if (batch->proposal_count)
        replica_propose(replica, batch->proposals, batch->proposal_count, self->now_ms);
    if (batch->read_count)
        replica_read(replica, batch->reads, batch->read_count, self->now_ms);
    for (unsigned i = 0; i < batch->member_count; i++) {
        const struct front_member_request *ask = &batch->members[i];
        if (ask->is_transfer)
            replica_transfer_leader(replica, ask->token, ask->change.member.id, self->now_ms);
        else
            replica_change_members(replica, ask->token, &ask->change, false, self->now_ms);
    }
    if (batch->lease_count)
        replica_ask_leases(replica, batch->leases, batch->lease_count, self->now_ms);
    for (unsigned i = 0; i < batch->defragment_count; i++)
        replica_task_done(replica, batch->defragments[i], OK);
}

/* Once the front has closed, its batches are not read: they point into requests that are gone. */
static bool take_inbox(struct lone_member *self, bool front_is_open)
{
    bool any = false;
    struct mailbox_node *next;
    for (struct mailbox_node *node = mailbox_take(&self->inbox.batches); node; node = next) {
        next = node->next;
        struct front_batch *batch = LIST_ENTRY(node, struct front_batch, node);
        if (front_is_open)
            take_batch(self, batch);
        raft_blob_unref(batch->blob);
        mailbox_post(&front_inbox(self->front)->batches, &batch->node);
        any = true;
    }
    for (struct mailbox_node *node = mailbox_take(&self->inbox.replies_back); node; node = next) {
        next = node->next;
        replica_replies_give_back(self->replica, LIST_ENTRY(node, struct replica_replies, node));
    }
    return any;
}

static bool run_core(struct lone_member *self)
{
    bool asked = take_inbox(self, true);
    const struct replica_effects effects = *replica_pass(self->replica, ++self->now_ms);
    CHECK(err_ok(effects.failure));
    if (effects.view_changed)
        front_view_changed(self->front, replica_view_get(self->replica));
    struct replica_replies *next;
    for (struct replica_replies *replies = effects.replies; replies; replies = next) {
        next = replies->next;
        mailbox_post(&front_inbox(self->front)->replies, &replies->node);
    }
    if (effects.flush) {
        self->flushed.written_seq = effects.flush->open_seq;
        self->flushed.synced_seq = effects.flush->seq;
        self->flushed.written_index = self->flushed.synced_index = effects.flush->index;
    }
    if (effects.append_count)
        replica_log_done(self->replica, effects.appends[effects.append_count - 1]->batch,
                         self->now_ms);
    if (effects.flush)
        replica_flush_done(self->replica, &self->flushed, self->now_ms);
    return asked || effects.more || effects.replies || effects.append_count || effects.flush;
}

/* ── Start ──────────────────────────────────────────────────────────────────────────────────── */

/* The replica's cache holds all entries that an input can make, so the log is never read. */
static uint64_t log_first_index(void *ctx)
{
    return 1;
}

static uint64_t log_first_within(void *ctx, uint64_t bytes)
{
    return 1;
}

static struct state *snapshot_receiver_memory(struct lone_member *self, uint64_t member_id)
{
    const struct tail_limits keeps_all = {(size_t)1 << 40, 0};
    self->tail = tail_new(&self->epoch, 0, &keeps_all);
    self->revlog = revlog_new(&self->epoch, self->tail);
    struct mvcc_store *store = mvcc_store_new(&(struct mvcc_store_config){
        .epoch = &self->epoch, .log = self->revlog, .tail = self->tail});
    CHECK(err_ok(mvcc_store_open(store, 0, 1)));
    self->pins = mvcc_store_pins(store);
    const struct state_config config = {
        .store = store, .epoch = &self->epoch, .member_id = member_id, .learners_max = 1};
    struct state *state;
    CHECK(err_ok(state_new(&config, &state)));
    return state;
}

static struct raft_entry entry_that_adds(const struct member *member, struct buf *data)
{
    struct buf AUTO(buf_done) json = {0};
    CHECK(err_ok(member_put_json(member, &json)));
    const struct raft_conf_change change = {
        .count = 1, .changes = {{RAFT_ADD_NODE, member->id}}, .context = buf_bytes(&json)};
    CHECK(err_ok(raft_conf_change_encode(RAFT_ENTRY_CONF_CHANGE, &change, data)));
    return (struct raft_entry){
        .term = 1, .index = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = buf_bytes(data)};
}

static void make_replica(struct lone_member *self)
{
    static const char *const urls[] = {"http://m:2379"};
    CHECK(err_ok(
        membership_parse_initial(BYTES_LIT("m=http://m:2380"), BYTES_LIT("t"), &self->members)));
    const struct member *member = &self->members->members[0];
    const struct raft_entry first = entry_that_adds(member, &self->first_entry);
    struct state *state = snapshot_receiver_memory(self, member->id);
    request_ids_init(&self->ids, member->id, 1);
    const struct replica_config config = {
        .member_id = member->id,
        .cluster_id = 1,
        .name = "m",
        .client_urls = {urls, 1},
        .boot = self->members,
        .server_version = {3, 7},
        .heartbeat_ms = HEARTBEAT_MS,
        .election_ticks = ELECTION_TICKS,
        .strict_reconfig = true,
        .now_ms = self->now_ms,
        .front_count = 1,
        .apply_ops_max = 8, /* so that short requests take several passes too */
        .flush_ms = 1,
        .state = state,
        .tail = self->tail,
        .log = {.first_index = log_first_index, .first_within = log_first_within},
        .start = {.hard_state = {.term = 1, .commit = 1},
                  .last_index = 1,
                  .entries = &first,
                  .entry_count = 1},
        .ids = &self->ids,
        .epoch = &self->epoch};
    CHECK(err_ok(replica_new(&config, &self->replica)));
}

static void snapshot_begun(uint64_t bytes, const char *version)
{
}

static void make_front(struct lone_member *self, bool has_lists)
{
    static const char *const all[] = {"*", NULL};
    static const char *const hosts[] = {"m", NULL}, *const origins[] = {"http://o", NULL};
    bounds_init(&self->bounds, 1, 0); /* the smallest */
    mvcc_sort_budget_init(&self->sort_budget, self->bounds.sort_bytes);
    mailbox_init(&self->inbox.batches, NULL, NULL);
    mailbox_init(&self->inbox.replies_back, NULL, NULL);
    CHECK(err_ok(io_workers_new(1, &self->workers)));
    self->passwords = password_pool_new(1, PASSWORD_POOL_JOBS_DEFAULT);
    const struct front_config config = {.loop = self->loop,
                                        .epoch = &self->epoch,
                                        .epoch_slot = epoch_register(&self->epoch),
                                        .replica = self->replica,
                                        .pins = self->pins,
                                        .core = &self->inbox,
                                        .ids = &self->ids,
                                        .bounds = &self->bounds,
                                        .sort_budget = &self->sort_budget,
                                        .cluster_id = 1,
                                        .member_id = self->members->members[0].id,
                                        .max_request_bytes = 16 << 10,
                                        .max_txn_ops = 16,
                                        .max_concurrent_streams = UINT32_MAX,
                                        .election_timeout_ms = HEARTBEAT_MS * ELECTION_TICKS,
                                        .snapshot = snapshot_begun,
                                        .workers = self->workers,
                                        .readers = self->workers,
                                        .quota_bytes = 1 << 20,
                                        .watch_progress_ms = 1,
                                        .identity = {.token_kind = TOKEN_KIND_SIMPLE,
                                                     .passwords = self->passwords,
                                                     .bcrypt_cost = BCRYPT_COST,
                                                     .serves_v2 = true},
                                        .gateway = true,
                                        .cors = has_lists ? origins : all,
                                        .host_whitelist = has_lists ? hosts : all};
    CHECK(err_ok(front_new(&config, &self->front)));
}

static bool is_ready(const struct replica_view *view)
{
    return view->is_published && view->version.minor == 7 && view->auth_standing.may_enable;
}

struct lone_member *lone_member_new(bool has_lists)
{
    static bool is_registered;
    if (!is_registered)
        member_services_register(
            &(struct config){.metrics = "basic", .enable_v2 = true, .log.level = LOG_INFO});
    is_registered = true;
    struct lone_member *self = calloc(1, sizeof(*self));
    CHECK(self && err_ok(io_loop_new(&self->loop)));
    self->now_ms = io_loop_now_ms(self->loop);
    epoch_init(&self->epoch);
    make_replica(self);
    make_front(self, has_lists);
    const struct replica_view *view = replica_view_get(self->replica);
    for (unsigned passes = 0; !is_ready(view); passes++) {
        CHECK(passes < 1000);
        if (!run_core(self))
            self->now_ms += HEARTBEAT_MS;
        view = replica_view_get(self->replica);
    }
    return self;
}

/* ── Life and end ───────────────────────────────────────────────────────────────────────────── */

int lone_member_connect(struct lone_member *self)
{
    int fds[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
    front_expect(self->front);
    front_accept(self->front, fds[0], NULL, FRONT_CLIENTS);
    return fds[1];
}

/* A password or a snapshot is with another thread, which will wake the loop. */
static bool waits_for_worker(const struct front *front)
{
    for (size_t i = 0; i < front->requests.slot_count; i++) {
        const struct request *request = front->requests.slots[i].request;
        if (request && request->state == REQUEST_OPEN && request->credit == CREDIT_TAKEN &&
            request_writable(request) &&
            (request->wait || (request->method && strcmp(request->method->name, "Snapshot") == 0)))
            return true;
    }
    return false;
}

bool lone_member_pass(struct lone_member *self, bool with_core)
{
    bool waits = waits_for_worker(self->front);
    uint64_t reads = front_read_count(self->front);
    io_loop_run_once(self->loop, waits);
    bool more = with_core && run_core(self);
    return more || waits || reads != front_read_count(self->front) ||
           !list_empty(&self->front->jobs);
}

void lone_member_skip(struct lone_member *self, uint64_t ms)
{
    for (uint64_t end_ms = self->now_ms + ms; self->now_ms < end_ms; self->now_ms += HEARTBEAT_MS)
        (void)run_core(self);
}

void lone_member_free(struct lone_member *self)
{
    /* As at a real stop, the core goes on after the front's last pass. */
    while (run_core(self))
        ;
    front_close(self->front);
    const struct admission *credit = &self->front->admission;
    CHECK(credit->request_count == 0 && credit->request_bytes == 0);
    CHECK(credit->waiting_bytes == 0 && credit->resting_bytes == 0);
    CHECK(self->sort_budget.small.used_bytes == 0 && self->sort_budget.large.used_bytes == 0);
    CHECK(self->front->remembering_walks == 0);
    CHECK(front_conn_count(self->front) == 0);
    io_workers_free(self->workers);
    password_pool_free(self->passwords);
    io_loop_run_tasks(self->loop);
    (void)take_inbox(self, false);
    replica_free(self->replica);
    front_free(self->front);
    revlog_free(self->revlog);
    tail_free(self->tail);
    epoch_done(&self->epoch);
    io_loop_free(self->loop);
    membership_free(self->members);
    buf_done(&self->first_entry);
    free(self);
}
