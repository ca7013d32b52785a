/* An idle cluster rests: its leader sends a heartbeat only twice in an election timeout, and no
 * member ticks in between. Waking up for ticks is nearly all that an idle member costs.
 *
 * Heartbeats and their answers carry a pause in reject_hint, which etcd ignores and leaves at 0:
 *
 *     answer      the longest pause that this member accepts; 0 unless it is idle
 *     heartbeat   the time until the next heartbeat; 0: one tick, as always
 *
 * 1. The leader announces a pause only if it is idle, and every member has accepted one in its
 *    answer to the previous heartbeat. So a cluster with a member of etcd never rests.
 * 2. The leader takes the pause only once every member has answered since it announced the pause.
 *    After a lost message it ticks on.
 * 3. A follower's clock stands still for the pause, so a heartbeat may be as late as ever before
 *    the follower campaigns. The clock goes on at once if the leader sends anything else, or if
 *    the connection to the leader breaks.
 * 4. Ticks are only ever put off. Whatever relies on a follower's loyalty for an election timeout
 *    holds all the more.
 * 5. All followers see a pause end at the same moment, so each goes on after a delay of its own.
 *    With their ticks in step, two that draw the same election timeout would split the vote.
 *
 * The price: if members of a resting cluster fall silent with their connections open, an election,
 * or the leader's stepping down, comes later by up to one pause.
 *
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct rest {
    uint64_t phase_ms;   /* rule 5; at most one tick */
    uint64_t busy_ms;    /* when something other than a heartbeat last happened */
    uint64_t last_index; /* of the log at that time */
    uint64_t beat_ms;    /* when the last heartbeat was sent or heard, */
    uint64_t pause_ms;   /* and what it announced */
    /* Leader: the members that have accepted a pause since then, and the shortest of these. */
    uint64_t willing[RAFT_MEMBERS_MAX];
    size_t willing_count;
    uint64_t accepted_ms;
};

void rest_init(struct replica *self, uint64_t seed);
/* Raft has taken this message. */
void rest_heard(struct replica *self, const struct raft_message *message);
/* The connection to a member has broken. */
void rest_peer_lost(struct replica *self, uint64_t id);
/* At the start of a pass: ends the leader's pause if there is work. */
void rest_watch(struct replica *self);
/* Before raft's tick: decides what the leader's heartbeat announces. */
void rest_tick(struct replica *self);
/* The reject_hint of a heartbeat or of an answer to one. */
uint64_t rest_hint(const struct replica *self, enum raft_message_type type);
/* When the next tick is due. */
uint64_t rest_tick_due_ms(const struct replica *self);
