/* A member whose store is damaged gets a new one from the leader, and keeps its ID. Its log is
 * sound, so it still knows what it has voted for and acknowledged.
 *
 *  1. Each member names the state of its files when it is probed.
 *  2. A damaged leader hands over.
 *  3. A sound leader sends its store to a member that wants one, to one member at a time and only
 *     while the others are a quorum. Each further try for that member waits twice as long.
 *  4. A leader that runs etcd sends no store on request. A sound member of ours
 *     then asks to lead.
 *  5. Nothing is renewed during the alarm CORRUPT, because the majority could be wrong.
 *  6. A member that needs damaged bytes to apply an entry halts: it applies nothing more and
 *     declines calls, but goes on voting and storing entries until its new store arrives. If it
 *     ended instead, each start would meet the same entry. It does end if no store is to come.
 *  7. A member that starts without a store is halted from the beginning, and wants one. It gets
 *     one in a cluster of two as well, where writes may wait during the transfer.
 *
 * Thread: the core's. */
#pragma once

#include "base/err.h"

#include <stdint.h>

struct replica;

enum files_state {
    FILES_SOUND,
    FILES_DAMAGED,
    FILES_WANT_STORE, /* damaged, and the member is ready for a new store */
    FILES_UNREPORTED, /* of a peer: it runs etcd */
};

void replica_set_files(struct replica *self, enum files_state state);
/* False if the other voters can never be a quorum, as in a cluster of one or two. */
bool replica_can_be_renewed(const struct replica *self);
/* Rule 6. The next pass may end the member, unless it wants a store by then. */
bool replica_is_halted(const struct replica *self);

/* ── For src/consensus/replica ── */

struct renewal {
    enum files_state files;
    uint64_t halted_ms; /* rule 6; 0: it has not halted */
    bool lacks_store;   /* rule 7 */
};

struct renewal_peer {
    enum files_state files;
    bool is_known; /* reported over the present connection */
    bool is_fresh; /* reported since the last tick */
    uint64_t reported_ms;
    unsigned tries;
    uint64_t try_after_ms;
};

/* Rule 7. */
void renewal_begin_halted(struct replica *self);
void renewal_tick(struct replica *self);
/* Applying or sweeping has failed. Halts this member (rule 6), or else makes it end. */
void renewal_halt_or_fail(struct replica *self, err e);
/* A peer has answered a probe. */
void renewal_note_files(struct replica *self, uint64_t id, enum files_state state);
