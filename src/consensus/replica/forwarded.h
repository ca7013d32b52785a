/* Proposals between members: what the leader announces to its followers, and what it does with the
 * proposals that they forward.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

/* Another member's proposals that wait here. */
struct held {
    struct raft_message *message; /* owned; each entry says its time left, as of since_ms */
    uint64_t since_ms;
    uint64_t end_ms; /* no caller waits any more */
    bool overlaps;   /* it is a change of members, and came during another */
};

struct forwarded {
    struct held *held;
    size_t held_count, held_cap, held_bytes;
    bool has_swept;          /* the held messages, since the last tick */
    uint64_t announced_term; /* the last one whose leader has reported its clock */
    int64_t leader_ahead_ms; /* that clock less ours, at least */
};

/* Steps a MsgProp, without the entries whose callers have given up. It is held first if it arrives
 * during a handover, or if it changes members while another change is under way, because raft would
 * drop it without telling the sender. It is also held while much waits for a log that hangs. */
void forwarded_take(struct replica *self, const struct raft_message *message);
/* Steps the held messages that need wait no longer. */
void forwarded_release(struct replica *self);
void forwarded_free(struct replica *self);

/* Call for each message that leaves, and after raft has stepped one that arrived. */
void forwarded_announce(const struct replica *self, struct raft_message *message);
void forwarded_heard(struct replica *self, const struct raft_message *message);
void forwarded_tick(struct replica *self);
/* Binds a MsgProp to the present term, so that its entries enter a log in that term or never.
 * Returns false if the leader has not announced that it takes such a message. A change of members
 * only gets the leader's time, without which a leader that has stood still would drop it. */
bool forwarded_bind(const struct replica *self, struct raft_message *message);
