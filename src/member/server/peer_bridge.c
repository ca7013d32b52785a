#include "server/peer_bridge.h"

#include "base/chronicle.h"
#include "base/log.h"
#include "datadir/remedy.h"
#include "server/event_log.h"
#include "server/isolation.h"
#include "server/member_log.h"
#include "server/supervisor.h"

#include <stdio.h>
#include <unistd.h>

static uint64_t now_ms(const struct peer_bridge *self)
{
    return io_loop_now_ms(self->loop);
}

/* The text has the remedy. The one for damage would blame a disk that is fine. */
__attribute__((noreturn)) static void exit_for(const struct peer_bridge *self, const char *what,
                                               err e, const char *problem)
{
    LOGF("the member cannot go on", LOG_STR("what", what), LOG_STR("file", self->data_dir),
         LOG_ERR(e), LOG_PROBLEM(problem));
    supervisor_exit(problem, what, NULL);
}

static void warn_of_rollback(uint64_t member_id)
{
    CHRONICLE(
        CHRONICLE_REPAIR, LOG_WARN,
        "this member was rolled back; it does not count towards the quorum until it has caught up",
        LOG_HEX("local-member-id", member_id),
        LOG_STR("cause", "it is an older copy, or its disk has dropped synced data"),
        LOG_STR("if-it-lasts", REMEDY_ROLLED_BACK), LOG_PROBLEM("rolled-back"));
}

static void warn_of_fence(uint64_t member_id, uint64_t caller, struct bytes urls)
{
    LOGE("this member is an older copy, and does not lead: its cluster has newer data",
         LOG_HEX("local-member-id", member_id), LOG_HEX("remote-peer-id", caller),
         LOG_BYTES("remote-peer-urls", urls), LOG_STR("way-out", REMEDY_FENCED),
         LOG_PROBLEM("reverted-founder"));
}

/* Without the record, a restart would give the member its vote back. */
static void record_rollback(const struct peer_bridge *self, uint64_t ahead)
{
    err e = self->lost_entries(self->ctx, VERDICT_ROLLED_BACK, peers_urls_of(self->peers, ahead));
    if (err_ok(e)) {
        warn_of_rollback(self->member_id);
        return;
    }
    char what[1024];
    (void)snprintf(what, sizeof(what),
                   "its directories are an older copy, and it cannot record that; member %llx "
                   "has newer data. Make them writable, or " REMEDY_REPLACE,
                   (unsigned long long)ahead);
    exit_for(self, what, e, PROBLEM_ID("rolled-back"));
}

static void end_as_lone_founder(const struct peer_bridge *self, uint64_t caller, struct bytes urls)
{
    (void)self->lost_entries(self->ctx, VERDICT_LOST_CLUSTER, urls); /* it exits anyway */
    char what[1024];
    (void)snprintf(
        what, sizeof(what),
        "it has founded a cluster of one, but member %llx of a larger cluster with the same ID "
        "calls it: its directories were emptied, are an older copy, or their disk is not mounted. "
        "To go on alone with their data, start once with --force-new-cluster. To rejoin, keep a "
        "copy of them, and put the newest directories back or " REMEDY_REPLACE,
        (unsigned long long)caller);
    exit_for(self, what, ERR_CORRUPT, PROBLEM_ID("lost-data"));
}

/* This member has forgotten nothing of its own history, so it may start again. */
static void end_for_former_leader(const struct peer_bridge *self, uint64_t leader)
{
    char what[1024];
    (void)snprintf(
        what, sizeof(what),
        "member %llx still leads the cluster from before this member's restore, bootstrap or "
        "--force-new-cluster. If that cluster has the data that you want, leave it running, "
        "and " REMEDY_REPLACE
        ". Only to discard its data, stop the members of that cluster, "
        "restore or empty them too, and start this one again",
        (unsigned long long)leader);
    exit_for(self, what, ERR_MISMATCH, PROBLEM_ID("former-cluster"));
}

static void step(void *ctx, const struct raft_message *message)
{
    struct peer_bridge *self = ctx;
    bool was_split = replica_sees_split_brain(self->replica);
    enum replica_verdict verdict = replica_step(self->replica, message, now_ms(self));
    if (verdict == VERDICT_OTHER_HISTORY && !was_split)
        LOGE(peer_notice_text(PEER_NOTICE_HISTORY_MISMATCH),
             LOG_HEX("local-member-id", self->member_id), LOG_HEX("remote-peer-id", message->from),
             LOG_STR("way-out", HISTORY_REMEDY), LOG_PROBLEM("split-brain"));
    if (verdict == VERDICT_FORMER_LEADER)
        end_for_former_leader(self, message->from);
    if (verdict == VERDICT_ROLLED_BACK)
        record_rollback(self, message->from);
    if (verdict == VERDICT_LOST_CLUSTER)
        end_as_lone_founder(self, message->from, peers_urls_of(self->peers, message->from));
}

static const struct history *history(void *ctx)
{
    struct peer_bridge *self = ctx;
    return replica_history(self->replica);
}

static bool history_differs(void *ctx, uint64_t peer, struct bytes urls,
                            const struct history *theirs)
{
    struct peer_bridge *self = ctx;
    bool was_fenced = replica_is_fenced(self->replica);
    enum replica_verdict verdict = replica_peer_history(self->replica, peer, theirs);
    if (!was_fenced && replica_is_fenced(self->replica))
        warn_of_fence(self->member_id, peer, urls);
    if (verdict == VERDICT_LOST_CLUSTER)
        end_as_lone_founder(self, peer, urls);
    if (verdict == VERDICT_ROLLED_BACK)
        record_rollback(self, peer);
    return verdict != VERDICT_NONE && verdict != VERDICT_ROLLED_BACK;
}

static void caller_refused(void *ctx)
{
    struct peer_bridge *self = ctx;
    replica_caller_refused(self->replica);
}

static void report(void *ctx, uint64_t peer, enum replica_peer_event event,
                   struct cluster_version version)
{
    struct peer_bridge *self = ctx;
    replica_peer_report(self->replica, peer, event, version, now_ms(self));
}

static void probed(void *ctx, uint64_t peer, const struct probe_report *what)
{
    struct peer_bridge *self = ctx;
    replica_peer_probed(self->replica, peer, what, now_ms(self));
}

static void health(void *ctx, struct health_cluster *ret_cluster)
{
    const struct peer_bridge *self = ctx;
    replica_health(self->replica, ret_cluster);
}

static const struct replica_view *view(void *ctx)
{
    struct peer_bridge *self = ctx;
    return replica_view_get(self->replica); /* the core's own thread needs no guard */
}

static void notice(void *ctx, const struct peer_notice *what)
{
    struct peer_bridge *self = ctx;
    event_log_peer(self->member_id, now_ms(self), what);
    /* While there is a leader, a refusal is the other member's problem. */
    if (what->kind == PEER_NOTICE_ACTIVE || replica_view_get(self->replica)->leader_id)
        self->refusal = NULL;
    else
        self->refusal = isolation_refusal(what->kind) ?: self->refusal;
    if (what->kind == PEER_NOTICE_REMOVED || what->kind == PEER_NOTICE_FORCED_OUT)
        self->removed(self->ctx, what->kind == PEER_NOTICE_FORCED_OUT);
    if (what->kind == PEER_NOTICE_ACTIVE)
        corruption_member_came(self->corruption);
}

/* ── What they ask, and what only the leader among them can answer ──────────────────────────── */

static uint64_t token_of(const struct peer_bridge *self, uint64_t number)
{
    return (uint64_t)self->front << (64 - TOKEN_FRONT_BITS) | (number & TOKEN_REST);
}

static void lease_asked(void *ctx, uint64_t number, enum replica_lease_kind kind, int64_t lease_id)
{
    struct peer_bridge *self = ctx;
    const struct replica_lease_ask ask = {
        .token = token_of(self, number), .kind = kind, .lease_id = lease_id, .from_member = true};
    io_loop_refresh(self->loop); /* the process may have been paused before it read the socket */
    replica_ask_leases(self->replica, &ask, 1, now_ms(self));
    core_wake(self->core);
}

static void lease_answered(void *ctx, uint64_t ask, err error,
                           const struct replica_lease_answer *answer)
{
    struct peer_bridge *self = ctx;
    replica_lease_answered(self->replica, ask, error, answer, now_ms(self));
}

static err check_root(struct peer_bridge *self, struct bytes token)
{
    const struct auth_view *auth = &view(self)->auth;
    struct auth_caller caller = {0};
    if (auth->enabled && token.data)
        TRY(identity_of_token(&self->identity, auth, identity_token(token), now_ms(self), &caller));
    TRY(auth_decide(auth, &caller, AUTH_RULE_ROOT, NULL));
    return identity_check_current(auth, &caller);
}

/* A learner has no token. Root has added it, and its certificate shows that it is a member. */
static void promotion_asked(void *ctx, uint64_t number, uint64_t member_id, struct bytes token,
                            bool is_certified)
{
    struct peer_bridge *self = ctx;
    err refused = is_certified ? OK : check_root(self, token);
    if (refused.code) {
        peers_question_reply(self->peers, number, refused);
        return;
    }
    const struct member_change change = {MEMBER_PROMOTE, {.id = member_id}};
    replica_change_members(self->replica, token_of(self, number), &change, true, now_ms(self));
    core_wake(self->core);
}

static void read_asked(void *ctx, uint64_t number)
{
    struct peer_bridge *self = ctx;
    const uint64_t token = token_of(self, number);
    replica_read(self->replica, &token, 1, now_ms(self));
    core_wake(self->core);
}

static void replacement_asked(void *ctx, uint64_t number, const struct replace_claim *claim)
{
    struct peer_bridge *self = ctx;
    replica_replace_member(self->replica, token_of(self, number), claim, now_ms(self));
    core_wake(self->core);
}

static void promotion_answered(void *ctx, uint64_t ask, err error)
{
    struct peer_bridge *self = ctx;
    if (ask == PROMOTION_OWN)
        member_log_own_promotion(view(self), error);
    replica_promotion_answered(self->replica, ask, error, now_ms(self));
}

static void hash_asked(void *ctx, uint64_t number, int64_t revision)
{
    struct peer_bridge *self = ctx;
    corruption_hash_asked(self->corruption, number, revision);
}

static void hash_answered(void *ctx, uint64_t number, err error, const struct peer_hash *hash)
{
    struct peer_bridge *self = ctx;
    corruption_hash_answered(self->corruption, number, error, hash);
}

void peer_bridge_reply(struct peer_bridge *self, const struct replica_replies *replies)
{
    for (size_t i = 0; i < replies->count; i++) {
        const struct replica_reply *reply = &replies->items[i];
        uint64_t number = reply->token & TOKEN_REST;
        if (reply->kind == REPLY_LEASE)
            peers_lease_reply(self->peers, number, reply->result.error, &reply->lease);
        else
            peers_question_reply(self->peers, number, reply->result.error);
    }
}

/* ── States ─────────────────────────────────────────────────────────────────────────────────── */

static void *snapshot_begin(void *ctx, const struct raft_message *message,
                            struct peer_snapshot_in *from)
{
    struct peer_bridge *self = ctx;
    return snapshot_receiver_begin(self->snapshot_receiver, message, peers_snapshot_origin(from),
                                   peers_snapshot_history(from), from);
}

void peer_bridge_send_snapshot(struct peer_bridge *self, const struct raft_message *message)
{
    const struct peer_snapshot_body body = snapshot_sender_body(&self->snapshot_sender);
    peers_send_snapshot(self->peers, message, &body);
}

void peer_bridge_disconnect(struct peer_bridge *self)
{
    snapshot_receiver_give_up(self->snapshot_receiver);
    peers_free(self->peers);
    self->peers = NULL;
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

static const struct peers_handler handler = {.step = step,
                                             .report = report,
                                             .history = history,
                                             .history_differs = history_differs,
                                             .caller_refused = caller_refused,
                                             .probed = probed,
                                             .health = health,
                                             .lease_asked = lease_asked,
                                             .lease_answered = lease_answered,
                                             .promotion_asked = promotion_asked,
                                             .read_asked = read_asked,
                                             .replacement_asked = replacement_asked,
                                             .promotion_answered = promotion_answered,
                                             .hash_asked = hash_asked,
                                             .hash_answered = hash_answered,
                                             .snapshot_begin = snapshot_begin,
                                             .snapshot_piece = snapshot_receiver_piece,
                                             .snapshot_end = snapshot_receiver_end,
                                             .snapshot_cut = snapshot_receiver_cut,
                                             .view = view,
                                             .notice = notice};

err peer_bridge_open(struct peer_bridge *self, const struct peer_bridge_config *config)
{
    *self = (struct peer_bridge){.loop = config->loop,
                                 .core = config->core,
                                 .replica = config->replica,
                                 .member_id = config->member_id,
                                 .front = config->front,
                                 .data_dir = config->settings->store.data_dir,
                                 .removed = config->removed,
                                 .lost_entries = config->lost_entries,
                                 .ctx = config->ctx};
    if (replica_is_rolled_back(config->replica))
        warn_of_rollback(config->member_id);
    identity_init(&self->identity, config->identity, config->token_cache_bytes);
    snapshot_sender_init(&self->snapshot_sender, config->replica, config->epoch, config->pins);
    self->snapshot_receiver = snapshot_receiver_new(
        &(struct snapshot_receiver_config){.loop = config->loop,
                                           .bulk = config->bulk,
                                           .core = config->core,
                                           .replica = config->replica,
                                           .build = *config->build,
                                           .settings = config->settings->store});
    struct peers_config peers = config->settings->peers;
    peers.loop = config->loop;
    peers.workers = config->workers;
    peers.dialer = config->dialer;
    peers.bulk = config->bulk;
    peers.member_id = config->member_id;
    peers.cluster_id = config->cluster_id;
    peers.origin = config->build->mark.origin;
    return peers_new(&peers, &handler, self, &self->peers);
}

void peer_bridge_close(struct peer_bridge *self)
{
    snapshot_receiver_free(self->snapshot_receiver);
    self->snapshot_receiver = NULL;
    snapshot_sender_done(&self->snapshot_sender);
    identity_done(&self->identity);
}
