#include "replica/replica_internal.h"

/* The first election after a start need not wait for its whole timeout. A lone voter has no rival,
 * and if a quorum is connected an existing leader would be heard within two ticks. */
void campaign_run(struct replica *self)
{
    if (self->campaign.first_hastened || raft_leader(self->raft) != RAFT_NONE ||
        self->applied_index < self->log.hard_state.commit)
        return;
    const struct raft_conf_state *conf = raft_conf(self->raft);
    if (!raft_id_set_has(&conf->voters, self->member_id))
        return;
    if (conf->voters.count == 1 && conf->voters_outgoing.count == 0) {
        self->campaign.first_hastened = true;
        raft_campaign(self->raft);
        return;
    }
    if (self->now_ms > self->start_ms + FAST_START_MS) {
        self->campaign.first_hastened = true;
        return;
    }
    if (!peer_quorum_connected_since(self, self->now_ms))
        return;
    self->campaign.first_hastened = true;
    for (unsigned i = 0; i + 2 < self->settings.election_ticks; i++)
        raft_tick(self->raft);
}
