/* What one member knows of its own health and of its peers', in one record for each. Connections,
 * probes and heartbeats fill the records in. campaign.h and links.h decide by them who should lead,
 * and every handover begins here.
 *
 * Like raft, it uses no clock, file or thread of its own.
 * Thread: one at a time. */
#pragma once

#include "health/arbiter.h"
#include "health/log_pace.h"
#include "health/quorum.h"
#include "raft/raft.h"

#define TRACKER_HEARD_HEARTBEATS                                    \
    3 /* a member that was heard within so many counts as heard now \
       */

/* Of one peer. A time of 0 means never. */
struct link {
    uint64_t answered_ms, round_trip_us; /* its last answer to a probe */
    uint64_t reported_ms, quorum_us;     /* what it last said of its own time to a quorum */
    uint64_t first_pre_vote_ms, last_pre_vote_ms; /* while this member heard the leader */
};

struct tracker_peer {
    uint64_t id;
    uint64_t connected_ms;               /* since when; 0: not connected */
    bool is_undialable;                  /* it is connected only at a former URL */
    unsigned troubles;                   /* by its last answer to a probe */
    uint64_t answered_term, answered_ms; /* of its last answer to a heartbeat */
    struct link link;
};

/* The owner fills in the first group, and keeps the second up to date. The rest begins as zeros. */
struct tracker {
    struct raft *raft;      /* borrowed */
    const uint64_t *now_ms; /* borrowed: the time of the owner's present event */
    uint64_t member_id;
    unsigned heartbeat_ms, election_ticks;
    bool pre_vote, fast_failover, no_disk_failover;
    void (*trace)(void *ctx, enum raft_trace_level level, const char *line); /* may be NULL */
    void *trace_ctx;

    unsigned troubles; /* this member's */
    struct log_pace log;
    uint64_t inherited_until_ms; /* when the leases that this leader has prolonged end unrenewed */

    struct tracker_peer peers[HEALTH_MEMBERS_MAX];
    size_t peer_count;
    uint64_t leader_term, leader_since_ms;
    uint64_t timed_index, timed_ms; /* an entry that the leader times until the others have it */
    uint64_t others_slow_until_ms;
    struct arbiter arbiter;
};

static inline uint64_t tracker_now_ms(const struct tracker *self)
{
    return *self->now_ms;
}

static inline uint64_t tracker_heartbeats_ms(const struct tracker *self, unsigned count)
{
    return (uint64_t)self->heartbeat_ms * count;
}

static inline uint64_t tracker_election_ms(const struct tracker *self)
{
    return tracker_heartbeats_ms(self, self->election_ticks);
}

/* Tells the operator of a decision. The line begins with this member's ID. */
void tracker_say(const struct tracker *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* --- facts ------------------------------------------------------------------------------- */

/* Makes the record if there is none. */
struct tracker_peer *tracker_peer_of(struct tracker *self, uint64_t id);
void tracker_note_connected(struct tracker *self, uint64_t id);
/* Also for a member that was removed. */
void tracker_note_disconnected(struct tracker *self, uint64_t id);
void tracker_note_probe(struct tracker *self, uint64_t id, uint64_t round_trip_us);
void tracker_tick(struct tracker *self);
/* Raft has a new leader. */
void tracker_note_leader(struct tracker *self);
/* Raft has taken this message. */
void tracker_heard(struct tracker *self, const struct raft_message *message);

/* --- answers ----------------------------------------------------------------------------- */

bool tracker_connected_since(const struct tracker *self, uint64_t id, uint64_t since_ms);
/* True if the peer is connected, and a new connection would reach it too. */
bool tracker_can_dial(const struct tracker *self, uint64_t id);
/* True if this member and the voters that have been connected for so long are a quorum. */
bool tracker_quorum_connected_since(const struct tracker *self, uint64_t since_ms);
/* 0 unless the peer is connected and has answered a probe since then. */
uint64_t tracker_round_trip_us(const struct tracker *self, uint64_t id, uint64_t since_ms);
/* The same, to the slowest member of the nearest quorum. */
uint64_t tracker_quorum_round_trip_us(const struct tracker *self, uint64_t since_ms);
/* For the leader: itself, and the voters that have answered one of the last heartbeats. */
uint32_t tracker_answering_voters(const struct tracker *self);
unsigned tracker_troubles_of_peer(const struct tracker *self, uint64_t id);
/* False while a new leader waits for the first heartbeat answers of its connected peers. Only they
 * tell it what the old leader knew of full disks and silent members. */
bool tracker_knows_peers(const struct tracker *self);
/* True if this member is a voter, and nothing speaks against its leading. */
bool tracker_may_lead(const struct tracker *self);

/* --- handovers --------------------------------------------------------------------------- */

/* True if this leader's troubles call for a handover, and the others can go on without it. */
bool tracker_should_yield(const struct tracker *self, const struct health_cluster *cluster);
/* As raft_heir, but a voter that can be dialled goes first. Followers dial their leader to renew
 * leases. */
uint64_t tracker_heir(const struct tracker *self);
bool tracker_may_hand_over(const struct tracker *self, enum handover_reason reason);
/* A follower names itself, and so asks to lead. False if the handover must wait. */
bool tracker_hand_over(struct tracker *self, enum handover_reason reason, uint64_t to);
/* Begins the pause for a handover that another member has begun. */
void tracker_note_handover(struct tracker *self, enum handover_reason reason);
