/* Trouble with disks: this member's log or store stalls or is full, and the alarms for full disks.
 *
 *     trouble                       election timeouts   this member
 *     the log does not answer       1; 2 if it is slow  hands over, holds writes, and declines
 *                                                       the reads that would wait for the log
 *     an append waits               3                   stands back
 *     the store does not answer     3                   is not chosen as an heir
 *       and the tail is half full   3                   hands over, stands back
 *       or writes wait at the quota
 *       or apply waits to read it
 *     the disk is full              0                   hands over, stands back
 *     a snapshot is on its way      3                   stands back
 *       to replace a damaged store  0
 *
 * A leader whose log is only slow stays, because each new leader prolongs all leases. So does one
 * whose log stalls while the others' logs are slow too (tracker_should_yield).
 * To stand back is to decline writes and reads until the disk works and the member has caught up.
 * A leader never does, because if it could not hand over there may be no better member.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct disk_health {
    uint64_t alarm_retry_ms;
    uint64_t alarms[MEMBERS_MAX]; /* members whose NOSPACE was raised for a full disk */
    size_t alarm_count;
    bool log_full, store_full;
    uint64_t may_write_ms; /* when it last had space or led */
    uint64_t snapshot_ms;  /* when the first began to arrive; 0: it has caught up since */
    bool stood_back;       /* for its disk, in the last pass */
    uint64_t heartbeat_term, first_heartbeat_ms; /* of the newest leader */
    bool reported_left_out; /* the last heartbeat said that it gets no entries */
    bool store_stalled;
    bool unreadable; /* the store could not be read for a follower's snapshot */
};

/* At a start: finds out from the log which of the stored alarms are for a full disk, and
 * which for the quota. */
void disk_recall_alarms(struct replica *self);
void disk_health_tick(struct replica *self);
void disk_health_run(struct replica *self);
/* For health/log_pace.h. */
uint64_t disk_oldest_append_ms(const struct replica *self);
/* Raft has accepted the message. */
void disk_health_heard(struct replica *self, const struct raft_message *message);
/* A new leader learns from the answers to its first heartbeats that this disk is full, and that the
 * others are a quorum. Until then it would send all that this member has missed, and use up the
 * log's reserve. */
bool disk_drops(const struct replica *self, const struct raft_message *message);
/* Log or store find no space for another file. */
bool disk_is_full(const struct replica *self);
/* True if writes wait for a stalled store. While the tail has space the stall hurts nobody, and on
 * a busy machine it is common, because the store's thread yields to all others. */
bool disk_store_hangs(const struct replica *self);
/* True if the others go on without this member. */
bool disk_stands_back(const struct replica *self);
/* True if a read with this read index would wait for this member's disk. A quorum has stored that
 * entry, so the read need not wait elsewhere. */
bool disk_declines_read(const struct replica *self, uint64_t index);
/* True if new writes should wait before raft gets them. There they can still be declined, and no
 * read waits for them. */
bool disk_holds_writes(const struct replica *self);
/* Whether a NOSPACE names this member, for its disk or for the quota. */
bool disk_alarm_is_raised(const struct replica *self, uint64_t member_id);
/* The entry of an alarm was applied. */
void disk_alarm_applied(struct replica *self, uint64_t request_id);
