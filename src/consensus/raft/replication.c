/* The leader's side of replication (Raft paper, sections 5.3 and 5.4): what it sends to each
 * member, what it learns from the answers, and when it commits. progress.h has a member's states.
 * R1 to R4 are the invariants in raft.h. */
#include "base/bug.h"
#include "raft/raft_internal.h"

#include <inttypes.h>

static void trace_peer(const struct raft *self, const char *what, const struct raft_progress *peer)
{
    if (!self->config.trace)
        return;
    struct raft_peer_status status;
    raft_progress_status(peer, &status);
    char text[160];
    raft_peer_status_text(&status, text, sizeof(text));
    raft_trace(self, RAFT_TRACE_DEBUG, "%" PRIx64 " %s %" PRIx64 " [%s]", self->config.id, what,
               peer->id, text);
}

/* False: nothing was sent. */
static bool send_snapshot(struct raft *self, struct raft_progress *peer)
{
    /* Building and sending a snapshot for a silent member would be wasted. */
    if (!peer->recent_active) {
        trace_peer(self, "sends no snapshot to the silent", peer);
        return false;
    }
    struct raft_snapshot snapshot;
    err e = self->log.storage.snapshot(self->log.storage.ctx, &snapshot);
    /* The member would ignore a snapshot that does not name it, and need another at once. */
    if (!err_ok(e) || snapshot.index == 0 || !raft_conf_state_has(&snapshot.conf_state, peer->id)) {
        raft_trace(self, RAFT_TRACE_DEBUG, "%" PRIx64 " has no snapshot for %" PRIx64 ": %s",
                   self->config.id, peer->id, err_ok(e) ? "it is too old" : err_text(e));
        if (err_ok(e))
            raft_blob_unref(snapshot.blob);
        return false;
    }
    raft_send(self, (struct raft_message){
                        .type = RAFT_MSG_SNAP,
                        .to = peer->id,
                        .snapshot = raft_keep_snapshot(self, &snapshot, true),
                    });
    raft_progress_become_snapshot(peer, snapshot.index);
    trace_peer(self, "sends a snapshot to", peer);
    return true;
}

err raft_renew_peer(struct raft *self, uint64_t id)
{
    struct raft_progress *renewed = raft_tracker_get(&self->tracker, id);
    if (self->role != RAFT_LEADER || !renewed || !raft_progress_is_steady(renewed))
        return ERR_AGAIN;
    if (self->tracker.conf.voters.count == 2 && !renewed->is_learner) {
        TRY(raft_propose(self, BYTES_NONE, NULL));
        renewed->renews_at = raft_log_last_index(&self->log);
        return OK;
    }
    if (!raft_tracker_quorum_has_space(&self->tracker, id))
        return ERR_AGAIN;
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        /* A member without space gets no entries, and may stay behind for good. */
        bool catches_up =
            !raft_progress_is_steady(peer) && raft_progress_active_lately(peer) && !peer->no_space;
        if (peer->renews || catches_up)
            return ERR_AGAIN;
    }
    renewed->renews = true;
    renewed->renewal_ticks = 0;
    err e = raft_propose(self, BYTES_NONE, NULL);
    renewed->renews = renewed->renews && err_ok(e);
    return e;
}

/* The others may answer heartbeats and yet store nothing, as with a hung disk. No write would then
 * be committed for as long as the renewed member is left out. */
void raft_tick_renewals(struct raft *self)
{
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        if (peer->renews && peer->state == RAFT_REPLICATE && self->log.committed < peer->next &&
            ++peer->renewal_ticks >= self->config.election_ticks)
            peer->renews = false;
        if (peer->renews_at && peer->renews_at <= self->log.applied)
            (void)send_snapshot(self, peer);
    }
}

/* Holds back entries until a snapshot is ahead of the member's log, so that the member installs it
 * like any other (raft_renew_peer). */
static bool send_renewal(struct raft *self, struct raft_progress *peer)
{
    if (!raft_tracker_quorum_has_space(&self->tracker, peer->id)) { /* it is needed for commits */
        peer->renews = false;
        return false;
    }
    if (self->log.applied < peer->next)
        return false;
    peer->renews = send_snapshot(self, peer);
    return peer->renews;
}

static bool is_left_out(const struct raft *self, const struct raft_progress *peer)
{
    return peer->no_space && raft_quorum_has_space(self, false);
}

bool raft_peer_gets_entries(const struct raft *self, uint64_t peer)
{
    const struct raft_progress *progress = raft_tracker_peek(&self->tracker, peer);
    return progress && progress->state == RAFT_REPLICATE && !is_left_out(self, progress) &&
           (!raft_inflights_full(&progress->inflights) || BUG(full_window_counts));
}

static bool next_is_withheld(const struct raft *self, const struct raft_progress *peer)
{
    return (peer->next == 1 && self->first_entry_withheld) ||
           (peer->prefers_snapshot && peer->next <= self->config.inherited_index);
}

static bool is_at_hand(const struct raft *self, uint64_t index)
{
    const struct raft_storage *storage = &self->log.storage;
    return !storage->prefetch ||
           storage->prefetch(storage->ctx, index, self->config.max_size_per_msg);
}

/* Sends the entries from peer->next on, with index and term of the one before for the consistency
 * check (paper 5.3). If the log has released them, a snapshot goes instead (paper 7). Returns false
 * if nothing was sent. */
bool raft_send_append_to(struct raft *self, struct raft_progress *peer, bool even_empty)
{
    CHECK(self->role == RAFT_LEADER);
    if (raft_progress_paused(peer) || is_left_out(self, peer))
        return false;
    if (peer->renews)
        return send_renewal(self, peer);
    CHECK(peer->match < peer->next); /* I2 */
    uint64_t before = peer->next - 1;
    uint64_t before_term;
    if (next_is_withheld(self, peer) || !err_ok(raft_log_term(&self->log, before, &before_term)))
        return send_snapshot(self, peer);

    const struct raft_entry *entries = NULL;
    size_t count = 0;
    uint64_t last = raft_log_last_index(&self->log);
    CHECK(peer->match <= last); /* R2: our log still holds what the member has acknowledged */
    /* If the ring is full, send only an empty append. Its answer shows whether messages were
     * lost. */
    bool fits = peer->state != RAFT_REPLICATE || !raft_inflights_full(&peer->inflights);
    /* Repeat an unanswered probe without its entries. They may still be on their way, or the member
     * may be unable to take any yet. Sending them with each heartbeat would overload a slow
     * link. */
    if (self->config.light_probes && peer->probe_out)
        fits = false;
    if (fits && peer->next <= last && is_at_hand(self, peer->next)) {
        err e = raft_log_slice(&self->log, peer->next, last + 1, self->config.max_size_per_msg,
                               &entries, &count);
        /* A damaged entry is as good as gone. */
        if (err_is(e, ERR_COMPACTED_LOG) || err_is(e, ERR_CORRUPT))
            return send_snapshot(self, peer);
        if (!err_ok(e)) {
            raft_trace(self, RAFT_TRACE_WARN, "%" PRIx64 " cannot read entry %" PRIu64 ": %s",
                       self->config.id, peer->next, err_text(e));
            return false;
        }
    }
    if (count == 0 && !even_empty)
        return false;
    raft_send(self, (struct raft_message){
                        .type = RAFT_MSG_APP,
                        .to = peer->id,
                        .index = before,
                        .log_term = before_term,
                        .entries = raft_keep_entries(self, entries, count, true),
                        .entry_count = count,
                        .commit = self->log.committed,
                    });
    raft_progress_sent(peer, count, raft_entries_payload(entries, count));
    peer->sent_commit = self->log.committed;
    return true;
}

/* Sends at once, or with the next ready if group_appends is set. */
static void send_append(struct raft *self, struct raft_progress *peer, bool even_empty)
{
    if (!self->config.group_appends) {
        raft_send_append_to(self, peer, even_empty);
        return;
    }
    peer->append_due = true;
    peer->append_due_empty |= even_empty;
    self->append_due = true;
}

void raft_broadcast_append(struct raft *self)
{
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    if (peer->id != self->config.id)
        send_append(self, peer, true);
}

void raft_flush_appends(struct raft *self)
{
    if (!self->append_due)
        return;
    self->append_due = false;
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        if (!peer->append_due)
            continue;
        bool even_empty = peer->append_due_empty;
        peer->append_due = false;
        peer->append_due_empty = false;
        while (raft_send_append_to(self, peer, even_empty))
            even_empty = false;
    }
}

/* Heartbeats keep followers from campaigning (paper 5.2). If reads wait, they carry the number of
 * the newest one (thesis 6.4). */
void raft_broadcast_heartbeat(struct raft *self, bool to_learners)
{
    CHECK(self->role == RAFT_LEADER);
    uint8_t raw[8];
    struct bytes context = BYTES_NONE;
    uint64_t position = raft_read_only_position(&self->reads);
    if (position != 0 && raft_may_answer_reads(self)) {
        bytes_put_le64(raw, position);
        context = raft_keep_bytes(self, bytes_of(raw, sizeof(raw)));
        self->reads.round_due = false;
    }
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        if (peer->id == self->config.id || (peer->is_learner && !to_learners))
            continue;
        /* Heartbeats can overtake appends, so never announce a commit beyond the member's match. It
         * could commit entries that differ from ours. */
        uint64_t commit = peer->match < self->log.committed && !BUG(commit_beyond_match)
                              ? peer->match
                              : self->log.committed;
        struct raft_message heartbeat = {
            .type = RAFT_MSG_HEARTBEAT, .to = peer->id, .commit = commit, .context = context};
        raft_heartbeat_set_left_out(&heartbeat, is_left_out(self, peer));
        raft_send(self, heartbeat);
        if (peer->sent_commit < commit)
            peer->sent_commit = commit;
    }
}

/* Commits up to the highest index that a quorum has stored, but only if that entry is of our term.
 * An older entry could still be replaced although a quorum has it, which would break R4
 * (paper 5.4.2, figure 8). */
bool raft_try_commit(struct raft *self)
{
    CHECK(self->role == RAFT_LEADER);
    uint64_t index = raft_tracker_committed(&self->tracker);
    if (index > raft_log_last_index(&self->log))
        return false;
    if (!raft_log_matches(&self->log, index, self->term) && !BUG(commit_old_term))
        return false;
    if (!raft_log_commit_to(&self->log, index))
        return false;
    if (!self->committed_in_term) {
        self->committed_in_term = true;
        raft_release_reads(self);
    }
    return true;
}

err raft_recv_beat(struct raft *self, const struct raft_message *m)
{
    (void)m;
    raft_broadcast_heartbeat(self, true);
    return OK;
}

/* Once in each election timeout. A leader that has not heard a quorum steps down, so that its
 * clients look for another (thesis 6.2). */
err raft_recv_check_quorum(struct raft *self, const struct raft_message *m)
{
    (void)m;
    if (!raft_tracker_quorum_active(&self->tracker)) {
        raft_trace(self, RAFT_TRACE_WARN, "%" PRIx64 " steps down: a quorum is silent",
                   self->config.id);
        raft_become_follower(self, self->term, RAFT_NONE);
    }
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        if (peer->install_checks && !peer->recent_active)
            peer->install_checks--;
        if (peer->advance_checks)
            peer->advance_checks--;
        peer->was_active = peer->recent_active;
        if (peer->id != self->config.id)
            peer->recent_active = false;
    }
    return OK;
}

/* The consistency check failed. Goes back and probes, until the two logs agree (paper 5.3). */
static err append_rejected(struct raft *self, struct raft_progress *peer,
                           const struct raft_message *m)
{
    raft_trace(self, RAFT_TRACE_DEBUG,
               "%" PRIx64 " is told by %" PRIx64 " that entry %" PRIu64
               " does not follow (hint: %" PRIu64 "/%" PRIu64 ")",
               self->config.id, m->from, m->index, m->log_term, m->reject_hint);
    /* The member has log_term at the hint. Our entries of higher terms up to there cannot match its
     * log, so skip them too. */
    uint64_t hint = m->reject_hint;
    if (m->log_term > 0) {
        uint64_t term;
        raft_log_find_conflict(&self->log, hint, m->log_term, &hint, &term);
    }
    peer->prefers_snapshot = raft_append_answer_prefers_snapshot(m);
    if (!raft_progress_decrease(peer, m->index, hint))
        return OK;
    if (peer->state == RAFT_REPLICATE)
        raft_progress_become_probe(peer);
    trace_peer(self, "goes back with", peer);
    send_append(self, peer, true);
    return OK;
}

/* The member's log equals ours up to index. Appends are pipelined from here on (thesis 10.2.2), and
 * the commit index may rise. The leader's own durable entries are reported here too
 * (thesis 10.2.1). */
static void append_accepted(struct raft *self, struct raft_progress *peer, uint64_t index)
{
    switch (peer->state) {
    case RAFT_PROBE:
        raft_progress_become_replicate(peer);
        break;
    case RAFT_SNAPSHOT:
        /* Entries would overtake the snapshot of a renewal, and the member would then drop it. */
        if (peer->renews && peer->match < peer->pending_snapshot)
            break;
        /* However the member caught up, our log now reaches back to its match. */
        if (peer->match + 1 >= raft_log_first_index(&self->log)) {
            trace_peer(self, "resumes replication to", peer);
            raft_progress_become_probe(peer);
            raft_progress_become_replicate(peer);
        }
        break;
    case RAFT_REPLICATE:
        raft_inflights_free_to(&peer->inflights, index);
        break;
    }
    bool own = peer->id == self->config.id;
    if (raft_try_commit(self)) {
        raft_broadcast_append(self);
    } else if (!own && raft_progress_can_bump_commit(peer, self->log.committed)) {
        send_append(self, peer, true);
    }
    if (own)
        return;
    /* Space was made in the ring: use it. */
    if (self->config.group_appends)
        send_append(self, peer, false);
    else
        while (raft_send_append_to(self, peer, false))
            continue;
    /* The successor must have our whole log before it campaigns (thesis 3.10). */
    if (self->transferee == peer->id && peer->match == raft_log_last_index(&self->log)) {
        raft_trace(self, RAFT_TRACE_INFO, "%" PRIx64 " tells %" PRIx64 ", now up to date, to lead",
                   self->config.id, peer->id);
        raft_send_timeout_now(self, peer->id);
    }
}

err raft_recv_append_answer(struct raft *self, const struct raft_message *m)
{
    struct raft_progress *peer = raft_tracker_get(&self->tracker, m->from);
    if (!peer)
        return OK;
    peer->recent_active = true;
    if (m->reject)
        return append_rejected(self, peer, m);
    /* In our term the member can have acknowledged only entries that we sent. */
    if (m->index > raft_log_last_index(&self->log))
        return ERR_MISMATCH;
    peer->is_interrupted = false;
    bool news = raft_progress_update(peer, m->index);
    /* A member that is probed although it is up to date must also return to replicating. */
    if (news || (peer->match == m->index && peer->state == RAFT_PROBE))
        append_accepted(self, peer, m->index);
    return OK;
}

err raft_recv_heartbeat_answer(struct raft *self, const struct raft_message *m)
{
    struct raft_progress *peer = raft_tracker_get(&self->tracker, m->from);
    if (!peer)
        return OK;
    peer->recent_active = true;
    peer->no_space = raft_heartbeat_answer_no_space(m);
    peer->unfit = raft_heartbeat_answer_unfit(m);
    raft_forget_stale_match(peer, m);
    peer->flow_paused = false;
    /* Each heartbeat answer unblocks a probe or a full ring; an empty append is enough for that. */
    if (peer->match < raft_log_last_index(&self->log) || peer->state == RAFT_PROBE ||
        peer->is_interrupted)
        send_append(self, peer, true);
    /* The member was still in our term after the reads up to this number began (thesis 6.4). */
    if (m->context.len == 8) {
        uint64_t position = bytes_get_le64(m->context.data);
        bool known = position <= raft_read_only_position(&self->reads);
        if (known && position > peer->read_acked) {
            peer->read_acked = position;
            raft_answer_confirmed_reads(self);
        }
    }
    return OK;
}

/* The transport's report on a snapshot. It does not raise match: only the member's own answer
 * proves what it has stored. */
err raft_recv_snapshot_status(struct raft *self, const struct raft_message *m)
{
    struct raft_progress *peer = raft_tracker_get(&self->tracker, m->from);
    if (!peer || peer->state != RAFT_SNAPSHOT)
        return OK;
    if (m->reject)
        peer->pending_snapshot = 0;
    raft_progress_become_probe(peer);
    peer->install_checks = m->reject ? 0 : RAFT_INSTALL_ELECTIONS;
    trace_peer(self, m->reject ? "failed to bring a snapshot to" : "brought a snapshot to", peer);
    /* Arrived: wait for its answer. Failed: wait for a heartbeat before trying again. */
    peer->flow_paused = true;
    return OK;
}

void raft_report_interrupted(struct raft *self, uint64_t id)
{
    struct raft_progress *peer = raft_tracker_get(&self->tracker, id);
    if (self->role != RAFT_LEADER || !peer)
        return;
    peer->is_interrupted = true;
}

err raft_recv_unreachable(struct raft *self, const struct raft_message *m)
{
    struct raft_progress *peer = raft_tracker_get(&self->tracker, m->from);
    if (!peer)
        return OK;
    raft_report_interrupted(self, peer->id);
    /* The appends in flight are probably lost. */
    if (peer->state == RAFT_REPLICATE)
        raft_progress_become_probe(peer);
    trace_peer(self, "cannot reach", peer);
    return OK;
}
