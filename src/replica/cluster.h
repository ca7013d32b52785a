/* Reports about peers, this member's own proposals, disk stalls, handovers and stopping.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct replica_peer {
    uint64_t id;
    uint64_t active_since_ms; /* 0: not connected */
    struct cluster_version version;
    bool version_is_fresh; /* told since the last lost connection and the last downgrade */
};

struct cluster {
    struct replica_peer peers[MEMBERS_MAX];
    size_t peer_count;
    bool first_election_hastened;
    uint64_t publish_retry_ms;
    uint64_t version_check_ms;
    struct replica_versions versions; /* as of the last tick */
    bool was_downgrading;

    /* Trouble with disks. */
    uint64_t alarm_retry_ms;
    uint64_t disk_alarms[MEMBERS_MAX]; /* members whose NOSPACE was raised for a full disk */
    size_t disk_alarm_count;
    bool log_full, store_full;
    bool stalled;
    bool unreadable; /* the store could not be read for a follower's snapshot */

    /* Handing leadership over. A time of 0 means never. */
    uint64_t transfer_token, transfer_target, transfer_start_ms; /* a client's MoveLeader */
    uint64_t stall_transfer_ms; /* the last handover because of the disk */
    uint64_t handover_ms;       /* the last handover because this member is being removed */
    uint64_t stop_ms;
    bool stop_led;
    uint64_t stop_handed_ms; /* when another member was seen to lead */
};

const struct membership *cluster_members(const struct replica *self);
void cluster_tick(struct replica *self);
void cluster_run(struct replica *self);
void cluster_hasten_election(struct replica *self);
/* Gives an entry to raft at once, with no retry and no reply. On a follower raft forwards it. */
MUST err cluster_propose_own(struct replica *self, struct bytes data);
/* Call before this member's removal is proposed. A leader hands over first, or the cluster would
 * have no leader until an election times out. Returns true while that is under way; false if this
 * member does not lead or cannot hand over. */
bool cluster_hands_over(struct replica *self);
/* Drops a removed member from the table of peers. */
void cluster_forget(struct replica *self, uint64_t id);
/* Log or store find no room for another file. */
bool cluster_is_full(const struct replica *self);
/* True if this member is full and the others go on without it. */
bool cluster_stands_back(const struct replica *self);
/* The entry of an alarm was applied. */
void cluster_alarm_applied(struct replica *self, uint64_t request_id);
bool cluster_is_published(const struct replica *self);
bool cluster_connected_since(const struct replica *self, uint64_t id, uint64_t since_ms);
bool cluster_quorum_connected_since(const struct replica *self, uint64_t since_ms);
