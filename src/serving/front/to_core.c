#include "front/front_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "state/alarms.h"
#include "state/ids.h"

#include <stdlib.h>

/* Each front that falls quiet would otherwise keep its last large writes. */
#define BLOB_WAKING_BYTES ((size_t)256 << 10)

/* ── To the core ────────────────────────────────────────────────────────────────────────────── */

static void blob_release(struct raft_blob *blob)
{
    struct front_blob *self = LIST_ENTRY(blob, struct front_blob, blob);
    struct io_loop *loop = self->loop;
    mailbox_post(&self->home->blobs, &self->node);
    if (loop)
        io_loop_wake(loop);
}

/* The pass's proposals move into a buffer of just their size: log entries keep it for long. */
static void batch_close_blob(struct front *self, struct front_batch *batch)
{
    if (batch->proposal_count == 0)
        return;
    struct front_blob *blob = malloc(sizeof(*blob) + self->to_core.entries.len);
    CHECK(blob);
    blob->blob = (struct raft_blob){.refs = 1, .release = blob_release};
    blob->home = &self->to_core.inbox;
    blob->loop = self->to_core.entries.len >= BLOB_WAKING_BYTES ? self->config.loop : NULL;
    memcpy(blob->data, self->to_core.entries.data, self->to_core.entries.len);
    size_t at = 0;
    for (unsigned i = 0; i < batch->proposal_count; i++) {
        batch->proposals[i].data.data = blob->data + at;
        batch->proposals[i].blob = &blob->blob;
        at += batch->proposals[i].data.len;
    }
    CHECK(at == self->to_core.entries.len);
    batch->blob = &blob->blob;
    buf_clear(&self->to_core.entries);
    if (self->to_core.entries.cap > self->config.bounds->spare_request_bytes)
        buf_done(&self->to_core.entries);
}

/* Tells the other fronts of this front's questions, and returns what those of all count for. */
static size_t share_lease_asks(struct front *self)
{
    size_t bytes = self->to_core.lease_asks * BOUND_ITEM_BYTES;
    return bytes + shared_bound_update(&self->config.bounds->lease_items,
                                       &self->to_core.lease_reported_bytes, bytes);
}

void to_core_flush(struct front *self)
{
    (void)share_lease_asks(self);
    struct front_batch *batch = self->to_core.batch;
    if (!batch)
        return;
    self->to_core.batch = NULL;
    batch_close_blob(self, batch);
    mailbox_post(self->to_core.holds ? &self->to_core.held : &self->config.core->batches,
                 &batch->node);
}

void to_core_hold(struct front *self)
{
    self->to_core.holds = true;
    self->to_core.lease_asks = 0; /* they are lost with the old core */
}

void to_core_let_go(struct front *self)
{
    struct mailbox_node *next;
    for (struct mailbox_node *node = mailbox_take(&self->to_core.held); node; node = next) {
        next = node->next;
        mailbox_post(&self->config.core->batches, node);
    }
    self->to_core.holds = false;
    to_core_flush(self);
}

static struct front_batch *batch_get(struct front *self)
{
    struct front_batch *batch = self->to_core.batch;
    if (batch && batch->proposal_count < FRONT_BATCH_MAX && batch->read_count < FRONT_BATCH_MAX &&
        batch->member_count < FRONT_BATCH_MEMBERS_MAX &&
        batch->lease_count < FRONT_BATCH_LEASES_MAX &&
        batch->defragment_count < FRONT_BATCH_TASKS_MAX &&
        batch->withdrawal_count < FRONT_BATCH_WITHDRAWALS_MAX &&
        self->to_core.entries.len < FRONT_BATCH_BYTES)
        return batch;
    to_core_flush(self);
    batch = self->to_core.spare_batches;
    if (batch) {
        self->to_core.spare_batches = (struct front_batch *)(void *)batch->node.next;
    } else {
        batch = malloc(sizeof(*batch));
        CHECK(batch);
    }
    batch->front = self->config.index;
    batch->proposal_count = batch->read_count = batch->member_count = batch->lease_count = 0;
    batch->defragment_count = batch->withdrawal_count = 0;
    batch->blob = NULL;
    self->to_core.batch = batch;
    return batch;
}

uint64_t front_next_id(struct front *self)
{
    if (self->to_core.ids_left == 0) {
        self->to_core.ids_left = 256;
        self->to_core.next_id = request_ids_take(self->config.ids, self->to_core.ids_left);
    }
    uint64_t id = self->to_core.next_id;
    self->to_core.next_id = request_id_next(id);
    self->to_core.ids_left--;
    return id;
}

static uint8_t *propose(struct front *self, const struct replica_proposal *proposal)
{
    struct front_batch *batch = batch_get(self);
    CHECK(err_ok(buf_reserve(&self->to_core.entries, proposal->data.len)));
    uint8_t *at = self->to_core.entries.data + self->to_core.entries.len;
    self->to_core.entries.len += proposal->data.len;
    /* Where data lies is settled when the batch is closed. */
    batch->proposals[batch->proposal_count++] = *proposal;
    return at;
}

uint8_t *front_propose_unasked(struct front *self, uint64_t request_id, size_t len)
{
    return propose(self, &(struct replica_proposal){.token = TOKEN_NONE,
                                                    .request_id = request_id,
                                                    .data = bytes_of(NULL, len)});
}

static uint64_t token_for_question(struct request *request, enum replica_reply_kind kind)
{
    request->question.token =
        request_token(request) | (refusal_insists(request, kind) ? TOKEN_INSISTS : 0);
    return request->question.token;
}

static void expect_reply(struct request *request, enum replica_reply_kind kind,
                         request_reply_fn *on_reply)
{
    request->question.kind = kind;
    request->on_reply = on_reply;
    request->asked = true;
}

static void wait_for_core(struct request *request, enum replica_reply_kind kind,
                          request_reply_fn *on_reply)
{
    expect_reply(request, kind, on_reply);
    request->state = REQUEST_AT_CORE;
}

static bool takes_replies(const struct request *request)
{
    return request->state == REQUEST_AT_CORE ||
           (request->state == REQUEST_OPEN && request->ask_again);
}

/* For replica_proposal.deadline_ms. */
static uint64_t deadline_of(const struct request *request)
{
    const uint64_t long_past_ms = 1;
    if (request->given_up)
        return long_past_ms;
    if (request->call)
        return rpc_call_deadline_ms(request->call);
    return request->deadline ? request->deadline->deadline.at_ms : 0;
}

static void withdraw(struct request *request)
{
    const struct core_question *question = &request->question;
    struct front_batch *batch = batch_get(request->front);
    batch->withdrawals[batch->withdrawal_count++] = (struct replica_withdrawal){
        .token = question->token,
        .request_id = question->kind == REPLY_RESULT ? question->request_id : 0};
}

static bool asks_for_change(const struct request *request)
{
    return request->question.kind == REPLY_RESULT || request->question.kind == REPLY_MEMBER;
}

void to_core_withdraw(struct request *request)
{
    if (!request->given_up && request->state == REQUEST_AT_CORE && asks_for_change(request))
        withdraw(request);
    request->given_up = true;
}

uint8_t *front_propose(struct front *self, struct request *request, uint64_t request_id, size_t len,
                       request_reply_fn *on_reply)
{
    const struct replica_proposal proposal = {.token = token_for_question(request, REPLY_RESULT),
                                              .request_id = request_id,
                                              .data = bytes_of(NULL, len),
                                              .deadline_ms = deadline_of(request),
                                              .connection = (uintptr_t)request->conn,
                                              .auth_revision = request->auth_revision,
                                              .crowds = request_crowds(request),
                                              .needs_space = request->needs_space,
                                              .until_swept = request->until_swept};
    request->needs_space = false;
    request->auth_revision = 0;
    uint8_t *at = propose(self, &proposal);
    request->question.request_id = request_id;
    request_count_entry(request, len);
    request->tab.counts[TOP_WRITTEN_BYTES] += len;
    if (request->trace.call)
        call_trace_proposal(request);
    wait_for_core(request, REPLY_RESULT, on_reply);
    return at;
}

void front_read_barrier(struct front *self, struct request *request, request_reply_fn *on_reply)
{
    struct front_batch *batch = batch_get(self);
    batch->reads[batch->read_count++] = token_for_question(request, REPLY_READ);
    wait_for_core(request, REPLY_READ, on_reply);
}

/* A leader that runs etcd names whoever differs from itself, without asking for a majority. */
static bool is_outvoted(const struct replica_view *view)
{
    if (!alarms_has(view->alarms, ALARM_CORRUPT, view->member_id))
        return false;
    size_t unnamed = 0;
    for (size_t i = 0; i < view->members->count; i++) {
        const struct member *member = &view->members->members[i];
        unnamed += !member->learner && !alarms_has(view->alarms, ALARM_CORRUPT, member->id);
    }
    return unnamed > membership_voter_count(view->members) / 2;
}

err front_may_read_keys(struct front *self, const struct replica_reply *barrier)
{
    TRY(barrier->result.error);
    return is_outvoted(front_view(self)) ? ERR_CORRUPT_CLUSTER : OK;
}

void front_member_request(struct front *self, struct request *request,
                          const struct front_member_request *what, request_reply_fn *on_reply)
{
    struct front_batch *batch = batch_get(self);
    struct front_member_request *item = &batch->members[batch->member_count++];
    *item = *what;
    item->change.deadline_ms = deadline_of(request) == UINT64_MAX ? 0 : deadline_of(request);
    item->token = token_for_question(request, REPLY_MEMBER);
    wait_for_core(request, REPLY_MEMBER, on_reply);
    if (request->given_up)
        withdraw(request);
}

static void queue_lease_ask(struct request *request, struct replica_lease_ask ask)
{
    struct front_batch *batch = batch_get(request->front);
    ask.token = token_for_question(request, REPLY_LEASE);
    batch->leases[batch->lease_count++] = ask;
    request->front->to_core.lease_asks++;
}

void front_renew_lease(struct request *request, int64_t lease_id, uint32_t number,
                       request_reply_fn *on_reply)
{
    queue_lease_ask(request, (struct replica_lease_ask){
                                 .kind = LEASE_KEEP_ALIVE, .number = number, .lease_id = lease_id});
    expect_reply(request, REPLY_LEASE, on_reply);
}

bool front_has_many_lease_asks(struct front *self)
{
    return share_lease_asks(self) >= self->config.bounds->lease_items.max_bytes;
}

void front_ask_lease(struct front *self, struct request *request, enum replica_lease_kind kind,
                     int64_t lease_id, request_reply_fn *on_reply)
{
    queue_lease_ask(request, (struct replica_lease_ask){.kind = kind, .lease_id = lease_id});
    request->question.lease_kind = kind;
    request->question.lease_id = lease_id;
    wait_for_core(request, REPLY_LEASE, on_reply);
}

void front_defragment(struct front *self, struct request *request, request_reply_fn *on_reply)
{
    struct front_batch *batch = batch_get(self);
    batch->defragments[batch->defragment_count++] = request_token(request);
    wait_for_core(request, REPLY_TASK, on_reply);
}

/* ── From the core ──────────────────────────────────────────────────────────────────────────── */

/* A run of so many answers to one client is sent at once if as many others are still to be made.
 * Otherwise all clients would wait for the last answer, and the member then for all clients. A
 * member with unread requests would not wait, and saves CPU by waking its clients together. */
#define RUN_ANSWERS 8

static bool sends_run(const struct front *self, size_t made, size_t left)
{
    return made >= RUN_ANSWERS && left >= RUN_ANSWERS && list_empty(&self->conns.sockets_ready);
}

/* The replica gives these errors only for a proposal that it has never sent, or knows to be lost.
 */
static bool is_in_no_log(err e)
{
    return err_is(e, ERR_DECLINED) || err_is(e, ERR_CONTEXT_DEADLINE) ||
           err_is(e, ERR_CONTEXT_CANCELED);
}

static void deliver(struct request *request, const struct replica_reply *reply)
{
    struct replica_reply failed;
    request->state = REQUEST_OPEN;
    if (request->trace.call)
        call_trace_reply(request);
    if (!request->call && !request->exchange) {
        request_free(request); /* its client had left */
        return;
    }
    request_count_entry(request, 0);
    if (asks_for_change(request) && !is_in_no_log(reply->result.error)) {
        request->may_have_effect = true;
        if (request->call)
            rpc_call_forbid_repeat(request->call);
    }
    if (!err_ok(reply->result.error)) {
        failed = *reply;
        failed.result.error = refusal_error(request, reply->result.error);
        reply = &failed;
    }
    bool is_page = !request->method;
    access_deliver_reply(request, reply);
    if (is_page && request->state == REQUEST_ANSWERED)
        request_set_credit(request, CREDIT_UNREAD);
}

void to_core_give_up(struct request *request)
{
    const struct core_question question = request->question;
    bool wanted = request->call || request->exchange;
    if (!takes_replies(request))
        return;
    if (wanted && request->ask_again)
        request->ask_again(request);
    else if (wanted && question.kind == REPLY_READ)
        front_read_barrier(request->front, request, request->on_reply);
    else if (wanted && question.kind == REPLY_LEASE)
        front_ask_lease(request->front, request, question.lease_kind, question.lease_id,
                        request->on_reply);
    else
        deliver(request, &(struct replica_reply){.token = request_token(request),
                                                 .kind = question.kind,
                                                 .result.error = ERR_TIMEOUT});
}

static void take_replies(struct front *self, struct replica_replies *replies)
{
    struct front_conn *run_conn = NULL;
    size_t run_begin = 0;
    front_guard_enter_fresh(self, replies->applied_index);
    for (size_t i = 0; i < replies->count; i++) {
        const struct replica_reply *reply = &replies->items[i];
        struct request *request = request_of_token(self, reply->token);
        self->to_core.lease_asks -= reply->kind == REPLY_LEASE;
        if (!request || !takes_replies(request))
            continue;
        if (request->conn != run_conn) {
            if (run_conn && sends_run(self, i - run_begin, replies->count - i))
                client_conn_write_early(&run_conn->base);
            run_conn = request->conn;
            run_begin = i;
        }
        deliver(request, reply);
    }
    front_guard_leave(self);
    mailbox_post(&self->config.core->replies_back, &replies->node);
}

static void take_spent(struct front *self)
{
    struct mailbox_node *next;
    for (struct mailbox_node *node = mailbox_take(&self->to_core.inbox.batches); node;
         node = next) {
        next = node->next;
        struct front_batch *batch = LIST_ENTRY(node, struct front_batch, node);
        batch->node.next = (struct mailbox_node *)(void *)self->to_core.spare_batches;
        self->to_core.spare_batches = batch;
    }
    for (struct mailbox_node *node = mailbox_take(&self->to_core.inbox.blobs); node; node = next) {
        next = node->next;
        struct front_blob *blob = LIST_ENTRY(node, struct front_blob, node);
        free(blob);
    }
}

bool to_core_take_replies(void *ctx)
{
    struct front *self = ctx;
    struct mailbox_node *next;
    self->stage_begin_ns = clock_mono_ns();
    for (struct mailbox_node *node = mailbox_take(&self->to_core.inbox.replies); node;
         node = next) {
        next = node->next;
        take_replies(self, LIST_ENTRY(node, struct replica_replies, node));
    }
    take_spent(self);
    return false;
}

void to_core_init(struct front *self)
{
    buf_init(&self->to_core.entries, 0);
    mailbox_init(&self->to_core.inbox.replies, io_loop_wake_fn, self->config.loop);
    mailbox_init(&self->to_core.held, NULL, NULL);
    /* An empty batch or a small blob is not worth a wake-up. Any later pass takes it. */
    mailbox_init(&self->to_core.inbox.batches, NULL, NULL);
    mailbox_init(&self->to_core.inbox.blobs, NULL, NULL);
}

void to_core_free_spares(struct front *self)
{
    take_spent(self);
    while (self->to_core.spare_batches) {
        struct front_batch *next =
            (struct front_batch *)(void *)self->to_core.spare_batches->node.next;
        free(self->to_core.spare_batches);
        self->to_core.spare_batches = next;
    }
    if (self->to_core.entries.len == 0) /* it is as large as the largest write has been */
        buf_done(&self->to_core.entries);
}

void to_core_done(struct front *self)
{
    (void)to_core_take_replies(self); /* batches and blobs that the core gave back last */
    to_core_free_spares(self);
    buf_done(&self->to_core.entries);
}
