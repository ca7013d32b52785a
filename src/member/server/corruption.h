/* Detects members whose data differ: the leader compares its hashes with those of all others.
 *
 *   what                             when                          compared at
 *   the hash a compaction left       --compact-hash-check-time     the newest compaction not yet
 *                                    (gate CompactHashCheck)       agreed on by all
 *   HashKV of everything             --corrupt-check-time, and     the present revision
 *                                    soon after a member came or
 *                                    this one began to lead
 *   the same, before serving         gate InitialCorruptCheck      this member's revision
 *
 * Equal hashes of one revision do not show that members are equal: one may have more revisions. So
 * each answer also tells the member's applied index and revision, which must fit our own. Members
 * of etcd do not tell that.
 *
 * CORRUPT stops a whole cluster. So it is raised only if members differ in two checks, and a
 * majority of all members agrees against the member that the alarm names. A difference without such
 * a majority is only logged. The leader lifts the alarm once that member has been removed.
 *
 * Releases of etcd before 3.6 differ in what a compaction keeps, and so in their hashes. And while
 * no key is live, every etcd also hashes what its compaction has yet to delete. Unless the user has
 * requested the check, a difference is only logged if one side has only such members.
 *
 * Comparing the hashes of compactions costs nothing extra. A full hash runs in slices, and
 * continues from the previous one if nothing was compacted since (mvcc/hash_base.h). The second
 * check is from scratch on every member, so that kept state alone cannot raise an alarm: it asks
 * for the same revision again, and a hash never continues from one of the same revision or from
 * before a compaction.
 *
 * Thread: the core's loop. */
#pragma once

#include "io/loop.h"
#include "mvcc/view_pin.h"
#include "peer/peers.h"

struct corruption;

struct corruption_config {
    struct io_loop *loop;
    struct replica *replica;
    struct peers *peers;
    struct mvcc_pins *pins;
    struct revlog_reader *reader; /* for its hashes */
    uint64_t member_id;
    uint64_t compaction_check_ms; /* 0: never */
    uint64_t full_check_ms;       /* 0: never, nor when a member came */
    /* By a setting, as opposed to running by default. */
    bool compaction_check_is_requested, full_check_is_requested;
    /* Something was proposed: a pass is due. */
    void (*wake)(void *ctx);
    void *ctx;
};

struct corruption *corruption_new(const struct corruption_config *config);
/* peers must be gone. NULL is legal. */
void corruption_free(struct corruption *self);

/* As the handlers of peers. */
void corruption_hash_asked(struct corruption *self, uint64_t number, int64_t revision);
void corruption_hash_answered(struct corruption *self, uint64_t number, err error,
                              const struct peer_hash *hash);

/* Another member has become connected. */
void corruption_member_came(struct corruption *self);
/* The newest view is another one. */
void corruption_view_changed(struct corruption *self);

/* The check before anything is served. Runs the loop until every other member has answered or
 * failed to. Fails: ERR_CORRUPT if more of the comparable members differ from this one than agree
 * with it; ERR_LIMIT. */
err corruption_check_first(struct corruption *self);
/* From here on checks are made when their time comes. */
void corruption_start(struct corruption *self);
