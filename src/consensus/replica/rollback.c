#include "base/bug.h"
#include "replica/replica_internal.h"

#include <inttypes.h>

/* --- this member has lost entries -------------------------------------------------------- */

bool replica_is_rolled_back(const struct replica *self)
{
    return raft_is_rolled_back(self->raft);
}

/* A heartbeat commits only what this member has acknowledged in the heartbeat's term. That holds in
 * a past term too, whose messages raft ignores. If the member has never been in that term, its
 * uncommitted entries need not be those that it has acknowledged. */
bool rollback_is_shown_by(const struct replica *self, const struct raft_message *message)
{
    bool is_new_term = message->term > raft_term(self->raft);
    return message->type == RAFT_MSG_HEARTBEAT &&
           message->commit > (is_new_term ? raft_commit(self->raft) : raft_last_index(self->raft));
}

/* The proof lifts an alarm that does not exist, which every release applies without effect. A
 * process whose memory was rolled back repeats its requests' IDs, so the index makes it unique. */
void rollback_begin(struct replica *self, uint64_t lost_index)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    struct bytes proof =
        request_alarm(&arena, request_ids_take(self->ids, 1), lost_index, ALARM_NONE, false);
    CHECK(proof.len <= ROLLBACK_PROOF_BYTES_MAX);
    memcpy(self->rollback.proof, proof.data, proof.len);
    self->rollback.proof_len = (uint32_t)proof.len;
    self->rollback.has_logged_proof = false;
    self->rollback.proposed_term = 0;
    raft_set_rolled_back(self->raft, true);
}

/* Release 0.3.0 has marked lone members too. Nobody could commit their proof. */
void rollback_resume(struct replica *self)
{
    const struct raft_conf_state *conf = raft_conf(self->raft);
    if (conf->voters.count != 1 || conf->learners.count || raft_has_pending_change(self->raft) ||
        conf->voters.ids[0] != self->member_id)
        rollback_begin(self, 0);
}

static struct bytes proof_of(const struct replica *self)
{
    return bytes_of(self->rollback.proof, self->rollback.proof_len);
}

static void propose_proof(struct replica *self)
{
    struct rollback *rollback = &self->rollback;
    bool is_due = rollback->proposed_term != raft_term(self->raft) ||
                  self->now_ms >= rollback->proposed_ms + 2 * election_ms(self);
    if (!is_due || raft_leader(self->raft) == RAFT_NONE ||
        cluster_propose_own(self, proof_of(self)).code)
        return;
    rollback->proposed_term = raft_term(self->raft);
    rollback->proposed_ms = self->now_ms;
}

void rollback_logged(struct replica *self, const struct raft_entry *entries, size_t count)
{
    for (size_t i = 0; i < count && replica_is_rolled_back(self); i++)
        self->rollback.has_logged_proof |= bytes_equal(entries[i].data, proof_of(self));
}

bool rollback_awaits_quorum(const struct replica *self)
{
    return replica_is_rolled_back(self) && self->rollback.has_logged_proof;
}

/* Model: rollback.pml. */
void rollback_applied(struct replica *self, const struct raft_entry *entry)
{
    if (replica_is_rolled_back(self) && bytes_equal(entry->data, proof_of(self)))
        raft_set_rolled_back(self->raft, false);
}

/* --- the leader has lost entries --------------------------------------------------------- */

bool rollback_compare_ends(struct replica *self, uint64_t id, const struct history *theirs)
{
    struct rollback *rollback = &self->rollback;
    uint64_t term = raft_term(self->raft);
    struct entry_digest end = theirs->newest;
    if (end.term != term || end.index <= raft_last_index(self->raft) || BUG(rollback_leads_on))
        return false;
    if (raft_role(self->raft) == RAFT_LEADER) {
        tracker_say(&self->tracker, "was rolled back, and steps down: %" PRIx64 " has newer data",
                    id);
        raft_step_down(self->raft);
        self->history.wants_probe = true;
        rollback->resigned_term = term;
        rollback->heir = rollback->heir_index = 0;
        /* By then the heir has compared our last entry with its own, and no other voter campaigns.
         */
        rollback->heir_ms = self->now_ms + election_ms(self) / 2;
    }
    if (rollback->resigned_term != term)
        return false;
    if (theirs->is_rolled_back)
        return !replica_is_rolled_back(self);
    if (theirs->newest.index > rollback->heir_index &&
        raft_conf_state_is_voter(raft_conf(self->raft), id)) {
        rollback->heir = id;
        rollback->heir_index = end.index;
    }
    return false;
}

void rollback_tick(struct replica *self)
{
    struct rollback *rollback = &self->rollback;
    if (replica_is_rolled_back(self))
        propose_proof(self);
    if (rollback->heir && rollback->resigned_term == raft_term(self->raft) &&
        self->now_ms >= rollback->heir_ms) {
        raft_send_timeout_now(self->raft, rollback->heir);
        rollback->heir = 0;
    }
}

bool rollback_disputes(struct replica *self, struct entry_digest theirs)
{
    struct history *known = &self->history.known;
    struct entry_digest ours = known->newest;
    if (!theirs.crc || raft_term_at(self->raft, theirs.index) != theirs.term)
        return false;
    if (ours.index != theirs.index) {
        struct raft_entry entry;
        if (!raft_entry_at(self->raft, theirs.index, &entry))
            return false;
        ours = entry_digest_of(entry.index, entry.term, entry.data);
        raft_entries_unref(&entry, 1);
    }
    if (!entry_digests_conflict(ours, theirs))
        return false;
    self->history.version += known->disputed.index != ours.index;
    known->disputed = ours;
    return true;
}

/* Compares the last entry that raft would skip as one that we have. */
static bool append_conflicts(struct replica *self, const struct raft_message *append)
{
    if (append->index >= raft_last_index(self->raft))
        return false;
    for (size_t i = append->entry_count; i-- > 0;) {
        const struct raft_entry *entry = &append->entries[i];
        if (raft_term_at(self->raft, entry->index) == entry->term)
            return rollback_disputes(self, entry_digest_of(entry->index, entry->term, entry->data));
    }
    return false;
}

bool rollback_refuses(struct replica *self, const struct raft_message *message)
{
    enum raft_message_type type = message->type;
    if (type == RAFT_MSG_APP && message->term >= raft_term(self->raft) &&
        message->term != self->rollback.forked_term && append_conflicts(self, message))
        self->rollback.forked_term = message->term;
    return message->term == self->rollback.forked_term &&
           (type == RAFT_MSG_APP || type == RAFT_MSG_HEARTBEAT || type == RAFT_MSG_TIMEOUT_NOW ||
            type == RAFT_MSG_READ_INDEX_RESP);
}
