/* Clients' questions about leases: keepalives, TimeToLive and lists.
 * A part of struct replica; private to this folder. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "replica/replica.h"

struct lease_asks {
    /* How long keepalives of missing leases have waited in the period up to end_ms. */
    struct gone_waits {
        uint64_t end_ms, total_ms;
        uint64_t counted_ms; /* up to when; waits that overlap count once */
    } gone_waits;

    /* Questions that could not be answered at once. */
    struct list waiting;
    uint64_t check_ms;  /* they are not checked again before this time */
    bool owes_checking; /* a pass has left them out */
    struct list away;   /* forwarded to the leader */
    struct map away_by_number;
    bool renewals_queue, others_queue; /* some wait for a place among those, so new ones do too */
    uint64_t ask_number;
    struct replica_lease_forward *forwards;
    size_t forward_count, forward_cap;
    size_t forward_given; /* lent out by the last pass */

    struct map revokes; /* by lease ID: this leader's newest revoke that is not applied yet */
};

void lease_asks_init(struct replica *self);
void lease_asks_free(struct replica *self);
/* These entries are handed to the log. */
void lease_asks_appended(struct replica *self, const struct raft_entry *entries, size_t count);
void lease_asks_applied(struct replica *self, const struct raft_entry *entry);
/* Answers the waiting questions that can be answered now. Call it after leases_run. */
void lease_asks_run(struct replica *self);
/* When lease_asks_run is due without any event; UINT64_MAX: never. */
uint64_t lease_asks_deadline_ms(const struct replica *self);
void lease_asks_fail_all(struct replica *self, err error);
/* Asks forwarded questions again, because the old leader may never answer. */
void lease_asks_leader_changed(struct replica *self);
