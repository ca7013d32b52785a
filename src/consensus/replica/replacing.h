/* A member that has lost its log asks another member to replace it under a new ID. This is the side
 * that is asked; datadir/replacement.h is the other.
 *
 *     claim ─> replacing_admit ─> call back ─> read barrier ─> replica_replace_member
 *
 * The asked member keeps no state. It takes the step that the membership shows to be next, and the
 * lost member asks again until it is listed, so either of them may crash at any time:
 *
 *     old ID listed, no new ID yet    only checks that the replacement can be finished
 *     old ID listed                   removes it
 *     old ID removed                  adds the new ID as a learner, with the same peer URLs
 *     new ID listed                   nothing
 *
 *  1. The claim must come from the member's peer URLs, and the member must be disconnected.
 *     Otherwise a host with a copy of its settings would evict it.
 *  2. With authentication on, the claim needs a verified peer certificate.
 *  3. A member is removed only if the others are a majority and a learner can be added afterwards.
 *  4. A claim gets its new ID only after the check, which a removed member fails. So a member that
 *     an operator has removed stays out.
 *
 * Thread: the core's. */
#pragma once

#include "replica/replica.h"

struct replace_claim {
    uint64_t cluster_id, old_id;
    uint64_t new_id; /* 0: only check */
    struct text_list peer_urls;
    uint64_t number; /* random; the process at peer_urls must know it */
    /* What the asked member has found out. */
    bool is_certified, is_called_back;
};

/* Whether the claim is worth a call to its URLs.
 * Fails: ERR_CLUSTER_ID_MISMATCH, ERR_PEER_UNCERTIFIED; ERR_MEMBER_ELSEWHERE if the member has
 * other URLs; ERR_AGAIN if this member has never heard of it. */
err replacing_admit(const struct replica_view *view, const struct replace_claim *claim);

/* Takes the next step. Call it after a read barrier, so that the membership is the cluster's. One
 * REPLY_MEMBER answers. It may fail as replacing_admit and replica_change_members do, with
 * ERR_MEMBER_CONNECTED, or with ERR_MEMBER_NOT_FOUND if somebody else has removed the member. */
void replica_replace_member(struct replica *self, uint64_t token, const struct replace_claim *claim,
                            uint64_t now_ms);

/* Whether this member would be replaced if it stopped now, as far as it can tell.
 * Fails: ERR_UNHEALTHY, ERR_TOO_MANY_LEARNERS, as learners_check_addable; ERR_UNSUPPORTED if no
 * connected member serves claims. */
err replica_check_replaceable(const struct replica *self);

/* Whether a quorum will store writes if this member stops. It found its log damaged at damaged_ms.
 * Another member may be about to stop for the same reason, and neither could start again. So only
 * those count that have reported sound files since they could hear of this damage. Of two damaged
 * members the lower ID goes first, once the other has had the time to learn that it must stay. */
bool replica_may_stop_for_repair(const struct replica *self, uint64_t damaged_ms);
