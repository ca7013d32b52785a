/* Messages go as etcd's bytes, so that what arrives has passed the production codec. */
#include "sim.h"
#include "tls_links.h"

#include "base/buf.h"
#include "base/check.h"
#include "member_internal.h"
#include "raft/codec.h"
#include "rollbacks.h"
#include "torn.h"

#include <stdlib.h>

#define SMALL_REJECTED_MAX 500000
#define PROBE_S            4

struct packet {
    unsigned from, to;
    uint64_t from_id, to_id;
    uint64_t from_life, to_life, sent_us;
    struct origin origin;
    struct raft_blob *blob;
    struct bytes bytes;
};

struct node *network_member(struct sim *sim, uint64_t id)
{
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->members[i]->id == id)
            return sim->members[i];
    return NULL;
}

void network_drop(void *packet)
{
    struct packet *self = packet;
    raft_blob_unref(self->blob);
    free(self);
}

static void post(struct sim *sim, unsigned from, unsigned to, struct raft_blob *blob,
                 struct bytes bytes)
{
    struct packet *packet = calloc(1, sizeof(*packet));
    CHECK(packet);
    *packet = (struct packet){.from = from,
                              .to = to,
                              .from_id = sim->members[from]->id,
                              .to_id = sim->members[to]->id,
                              .from_life = sim->members[from]->life_number,
                              .to_life = sim->members[to]->life_number,
                              .sent_us = sim->now_us,
                              .origin = sim->members[from]->life->boot.origin,
                              .blob = raft_blob_ref(blob),
                              .bytes = bytes};
    uint64_t delay_us = 50 + sim->plan.delay_us + sim_below(sim, sim->plan.jitter_us + 1);
    delay_us += failover_delay_us(sim, from, to);
    if (sim_chance(sim, sim->plan.reorder_permille)) {
        /* A few come when everybody has long gone on. */
        delay_us += sim_below(sim, sim_chance(sim, 100) ? 4 * SECOND : 300 * MS);
        sim->counts->message_reordered++;
    }
    sim->counts->message_delayed += delay_us > 20 * MS;
    sim_at(sim, sim->now_us + delay_us, EVENT_PACKET, to, 0, packet);
}

void network_reset(struct node *member)
{
    struct sim *sim = member->sim;
    member->reset_us = sim->now_us;
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->members[i]->state == MEMBER_UP)
            member->life->heard_lives[i] = sim->members[i]->life->heard_lives[member->at] = 0;
}

bool network_joins(const struct node *a, const struct node *b)
{
    return !a->sim->cut[a->at][b->at] && !a->sim->cut[b->at][a->at] && a->is_stray == b->is_stray;
}

void network_calm(struct sim *sim)
{
    sim->plan.loss_permille = sim->plan.duplicate_permille = sim->plan.reorder_permille = 0;
    /* Streams deliver in order. Else small appends overtake each other and are rejected, and
     * followers take about one entry in a round trip. */
    sim->plan.jitter_us = 0;
}

/* For each append that is lost or overtaken, a leader sends its whole window again. Of a backlog
 * that is 16 messages of the real size, but 512 small ones, so catching up can cost a thousand
 * events an entry. A run that has had enough of that gets a calm network. A storm that goes on
 * there, or is made of messages of the real size, still fails the run. */
static void note_rejection(struct sim *sim, const struct node *leader)
{
    if (!leader->flags.message_bytes || ++sim->small_rejected != SMALL_REJECTED_MAX)
        return;
    sim_say(sim, "the network is calm from here on");
    sim->counts->networks_calmed++;
    network_calm(sim);
}

static void send_one(struct node *from, const struct raft_message *message)
{
    struct sim *sim = from->sim;
    if (sim->rollbacks)
        rollbacks_sent(from, message);
    if (member_is_checked(from))
        oracle_send(sim->oracle, from, message);
    failover_send(from, message);
    struct node *to = network_member(sim, message->to);
    if (!to || (!member_reaches(from, to->id) && from->heard[to->at] != to->id))
        return;
    sim_note(sim, message->type, message->to ^ message->index << 8 ^ message->term << 40);
    if (message->type == RAFT_MSG_APP_RESP && message->reject)
        note_rejection(sim, to);
    if (sim->cut[from->at][to->at] || to->state != MEMBER_UP) {
        sim->counts->message_cut++;
        if (sim_chance(sim, 250))
            replica_peer_report(member_replica(from), to->id, PEER_UNREACHABLE,
                                (struct cluster_version){0, 0}, member_ms(from));
        return;
    }
    if (torn_withholds(from, to, message) || nemesis_withholds(sim, to, message) ||
        sim_chance(sim, sim->plan.loss_permille)) {
        sim->counts->message_lost++;
        return;
    }
    struct buf buf;
    buf_init(&buf, 0);
    err e = raft_codec_message_encode(message, &buf);
    CHECK(err_ok(e));
    struct bytes bytes;
    struct raft_blob *blob = raft_blob_copy(buf_bytes(&buf), &bytes);
    post(sim, from->at, to->at, blob, bytes);
    if (message->type != RAFT_MSG_PROP && sim_chance(sim, sim->plan.duplicate_permille)) {
        sim->counts->message_duplicated++;
        post(sim, from->at, to->at, blob, bytes);
    }
    raft_blob_unref(blob);
    buf_done(&buf);
}

void network_send(struct node *from, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++)
        send_one(from, &messages[i]);
}

bool network_refuses(const struct node *to, struct origin origin)
{
    if (!origins_differ(to->life->boot.origin, origin))
        return false;
    if (!to->sim->restores)
        sim_fail(to->sim, "m%u refuses a member of its own cluster for its origin", to->at);
    to->sim->counts->origins_refused++;
    return true;
}

/* A connection ends with either process, and begins with a comparison of histories. */
static bool is_connected(struct node *from, struct node *to, const struct packet *packet)
{
    if (from->state != MEMBER_UP || from->life_number != packet->from_life ||
        to->life_number != packet->to_life || packet->sent_us <= from->reset_us ||
        packet->sent_us <= to->reset_us)
        return false;
    if (to->life->heard_lives[from->at] != from->life_number)
        members_compare_histories(from, to);
    return to->state == MEMBER_UP && !to->life->shuns[from->at];
}

/* Who was removed is told so, as a POST is answered; whom it takes for another hears nothing. */
static bool accepts(struct node *to, const struct packet *packet)
{
    struct sim *sim = to->sim;
    struct node *from = sim->members[packet->from];
    if (to->id != packet->to_id || network_refuses(to, packet->origin) ||
        (sim_swaps_disks(sim) && !is_connected(from, to, packet)))
        return false;
    const struct replica_view *view = member_view_enter(to);
    bool removed = membership_was_removed(view->members, packet->from_id);
    member_view_leave(to);
    if (removed && from->id == packet->from_id && !sim->cut[packet->to][packet->from])
        member_learn_removal(from);
    return !removed;
}

void network_deliver(struct sim *sim, const struct event *event)
{
    struct packet *packet = event->what;
    struct node *to = sim->members[packet->to];
    if (to->state == MEMBER_UP && !sim->cut[packet->from][packet->to] && accepts(to, packet) &&
        (!sim->tls || tls_links_carry(sim->tls, sim->members[packet->from], to, packet->bytes))) {
        struct arena arena;
        struct raft_message message;
        arena_init(&arena, 4096);
        err e = raft_codec_message_decode(packet->bytes, &arena, &message);
        CHECK(err_ok(e));
        to->heard[packet->from] = packet->from_id;
        for (size_t i = 0; i < message.entry_count; i++)
            ((struct raft_entry *)(uintptr_t)message.entries)[i].blob = packet->blob;
        member_step(to, &message);
        arena_done(&arena);
    } else {
        sim->counts->message_cut++;
    }
    network_drop(packet);
}

/* Streams go to those whom a member knows, and are refused to whom the other knows as removed. */
static bool dials(struct node *from, struct node *to, bool up)
{
    bool known = member_reaches(from, to->id);
    if (!known || !up)
        return known;
    const struct replica_view *view = member_view_enter(to);
    bool removed = membership_was_removed(view->members, from->id);
    member_view_leave(to);
    if (removed)
        member_learn_removal(from);
    return !removed;
}

/* What connections would notice, some time after it has happened. */
void network_links(struct sim *sim)
{
    for (unsigned a = 0; a < sim->slots; a++) {
        for (unsigned b = 0; b < sim->slots; b++) {
            struct node *from = sim->members[a], *to = sim->members[b];
            if (a == b || !member_runs(from))
                continue;
            bool up = member_runs(to) && !sim->cut[a][b] && !sim->cut[b][a];
            if ((sim->changes || sim->losses) && !dials(from, to, up))
                continue;
            if (up && (!sim->linked[a][b] || sim->now_us / SECOND % PROBE_S == 0))
                members_compare_histories(from, to);
            if (from->state != MEMBER_UP)
                break;
            up = up && to->state == MEMBER_UP && !from->life->shuns[b];
            if (up == sim->linked[a][b])
                continue;
            sim->linked[a][b] = up;
            member_report(from, to->id, up);
            if (!up)
                failover_link_down(from, to);
        }
    }
}

/* ---- questions about leases -------------------------------------------------------------------
 */

struct question {
    uint64_t probe_us; /* when a probe was sent; 0: this is none */
    bool is_promotion;
    unsigned from, to;
    uint64_t life; /* of who is answered */
    uint64_t ask;
    enum replica_lease_kind kind;
    int64_t lease_id;
    bool is_answer;
    err error;
    struct replica_lease_answer answer;
};

static void post_question(struct sim *sim, const struct question *what)
{
    struct question *question = malloc(sizeof(*question));
    CHECK(question);
    *question = *what;
    uint64_t delay_us = 100 + sim->plan.delay_us + sim_below(sim, sim->plan.jitter_us + 1);
    delay_us += failover_delay_us(sim, what->from, what->to);
    if (sim_chance(sim, sim->plan.loss_permille)) { /* sent again by what lies below */
        delay_us += 200 * MS;
        sim->counts->message_delayed++;
    }
    sim_at(sim, sim->now_us + delay_us, EVENT_ASK, what->to, 0, question);
}

void network_ask(struct node *from, const struct replica_lease_forward *ask)
{
    const struct node *to = network_member(from->sim, ask->leader_id);
    if (!to)
        return;
    post_question(from->sim, &(struct question){.from = from->at,
                                                .to = to->at,
                                                .life = from->life_number,
                                                .ask = ask->ask,
                                                .kind = ask->kind,
                                                .lease_id = ask->lease_id});
}

void network_ask_promotion(struct node *from, const struct replica_promote_forward *ask)
{
    const struct node *to = network_member(from->sim, ask->leader_id);
    struct question question = {.is_promotion = true,
                                .from = from->at,
                                .to = to ? to->at : from->at,
                                .life = from->life_number,
                                .ask = ask->ask,
                                .lease_id = (int64_t)ask->member_id};
    if (to)
        post_question(from->sim, &question);
}

void network_probe(struct node *from)
{
    struct sim *sim = from->sim;
    for (unsigned to = 0; to < sim->slots; to++)
        if (sim->linked[from->at][to])
            post_question(sim, &(struct question){.probe_us = sim->now_us,
                                                  .from = from->at,
                                                  .to = to,
                                                  .life = from->life_number});
}

static void deliver_probe(struct sim *sim, const struct question *probe)
{
    struct node *to = sim->members[probe->to];
    if (!probe->is_answer)
        post_question(sim, &(struct question){.probe_us = probe->probe_us,
                                              .from = probe->to,
                                              .to = probe->from,
                                              .life = probe->life,
                                              .is_answer = true});
    else if (to->life_number == probe->life)
        failover_probed(to, sim->members[probe->from], sim->now_us - probe->probe_us);
    if (sim_swaps_disks(sim) && sim->members[probe->from]->state == MEMBER_UP)
        members_compare_histories(sim->members[probe->from], to);
}

void network_answer(struct node *from, const struct served_ask *served, err error,
                    const struct replica_lease_answer *answer)
{
    struct question question = {.is_promotion = served->is_promotion,
                                .from = from->at,
                                .to = served->from,
                                .life = served->from_life,
                                .ask = served->ask,
                                .is_answer = true,
                                .error = error,
                                .answer = *answer};
    question.answer.ids = NULL;
    question.answer.id_count = 0;
    post_question(from->sim, &question);
}

static void answered(struct node *whom, const struct question *question, err error)
{
    if (question->is_promotion)
        member_promotion_answered(whom, question->life, question->ask, error);
    else
        member_lease_answered(whom, question->life, question->ask, error, &question->answer);
}

void network_deliver_ask(struct sim *sim, const struct event *event)
{
    struct question *question = event->what;
    struct node *to = sim->members[question->to];
    bool arrives = to->state == MEMBER_UP && !sim->cut[question->from][question->to] &&
                   to->is_stray == sim->members[question->from]->is_stray;
    if (question->probe_us) {
        if (arrives)
            deliver_probe(sim, question);
    } else if (arrives && question->is_answer) {
        answered(to, question, question->error);
    } else if (arrives && question->is_promotion) {
        member_serve_promotion(to, question->from, question->life, question->ask,
                               (uint64_t)question->lease_id);
    } else if (arrives) {
        member_serve_lease(to, question->from, question->life, question->ask, question->kind,
                           question->lease_id);
    } else {
        sim->counts->message_cut++;
        /* The connection's end is noticed after a while, by who asked. */
        unsigned asker = question->is_answer ? question->to : question->from;
        question->answer = (struct replica_lease_answer){0};
        answered(sim->members[asker], question, ERR_TIMEOUT);
    }
    free(question);
}
