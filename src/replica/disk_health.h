/* Trouble with disks: this member's log stalls or is full, and the alarms for full disks.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct disk_health {
    uint64_t alarm_retry_ms;
    uint64_t alarms[MEMBERS_MAX]; /* members whose NOSPACE was raised for a full disk */
    size_t alarm_count;
    bool log_full, store_full;
    bool stalled;    /* a write to the log has taken longer than the election timeout */
    bool unreadable; /* the store could not be read for a follower's snapshot */
};

void disk_health_tick(struct replica *self);
/* Log or store find no room for another file. */
bool disk_is_full(const struct replica *self);
/* True if this member is full and the others go on without it. */
bool disk_stands_back(const struct replica *self);
/* The entry of an alarm was applied. */
void disk_alarm_applied(struct replica *self, uint64_t request_id);
