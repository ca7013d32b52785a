/* Read barriers: linearizable reads, confirmed by a quorum in rounds.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct barrier {
    uint64_t token;
    uint64_t start_ms;
    uint64_t round_id; /* of the first request to raft that left after it had arrived */
};

struct barrier_list {
    struct barrier *items;
    size_t count, cap;
};

/* Barriers whose read index is known. They wait until it is applied and published. */
struct read_group {
    struct read_group *next;
    uint64_t index;
    struct barrier_list waiting;
};

struct barriers {
    struct barrier_list collecting; /* for the next round */
    struct barrier_list flying;     /* of the rounds that wait for a read index, oldest first */
    bool leader_is_new;             /* and has not been asked yet */
    uint64_t round_id;              /* of the newest request to raft */
    uint64_t round_sent_ms;
    struct read_group *groups; /* oldest first */
    struct read_group **groups_end;
    /* The groups before this link had to wait at seen_index. They are looked at again when more is
     * applied, and at each tick. NULL: none. */
    struct read_group **unseen;
    uint64_t seen_index;
    unsigned reads_failed, reads_slow;
    /* The core's own barrier, behind replica_view.is_behind. */
    bool catch_up_asked;
    uint64_t catch_up_index; /* its read index; 0: not known yet */
    bool had_caught_up;      /* before it last fell behind */
    bool fell_behind;        /* at least once */
};

void barriers_start_round(struct replica *self);
/* When the collected barriers get their round; UINT64_MAX if there are none. */
uint64_t barriers_deadline_ms(const struct replica *self);
void barriers_confirmed(struct replica *self, struct bytes context, uint64_t index);
void barriers_leader_changed(struct replica *self);
/* Answers clients' barriers with ERR_DECLINED, except those that insist. */
void barriers_decline(struct replica *self);
void barriers_release(struct replica *self);
void barriers_expire(struct replica *self);
void barriers_fail_all(struct replica *self, err error);
void barriers_free(struct replica *self);
/* Adds a barrier of the core's own, whose outcome goes to leases_confirmed. It waits only for the
 * quorum, not for apply. */
void barriers_confirm_leases(struct replica *self);
/* Adds a barrier that waits like a client's. Its outcome goes to learners_barrier_ended. */
void barriers_try_learner(struct replica *self);
/* For the fields of replica_view with these names. */
bool barriers_is_behind(const struct replica *self);
bool barriers_has_caught_up(const struct replica *self);
bool barriers_awaits_leader(const struct replica *self);
bool barriers_is_stranded(const struct replica *self);
