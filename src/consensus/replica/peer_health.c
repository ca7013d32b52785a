#include "base/bug.h"
#include "replica/replica_internal.h"

const struct replica_peer *peer_health_peek(const struct replica *self, uint64_t id)
{
    for (size_t i = 0; i < self->peers.count; i++) {
        if (self->peers.items[i].id == id)
            return &self->peers.items[i];
    }
    return NULL;
}

struct replica_peer *peer_health_find(struct replica *self, uint64_t id)
{
    const struct replica_peer *peer = peer_health_peek(self, id);
    return peer ? &self->peers.items[peer - self->peers.items] : NULL;
}

/* A late report can bring a removed member back into the table; drop such peers. */
static void forget_strangers(struct replica *self)
{
    const struct membership *members = cluster_members(self);
    size_t kept = 0;
    for (size_t i = 0; i < self->peers.count; i++) {
        if (membership_find(members, self->peers.items[i].id))
            self->peers.items[kept++] = self->peers.items[i];
    }
    self->peers.count = kept < MEMBERS_MAX ? kept : 0;
}

struct replica_peer *peer_health_of(struct replica *self, uint64_t id)
{
    struct replica_peer *p = peer_health_find(self, id);
    if (p)
        return p;
    if (self->peers.count == MEMBERS_MAX)
        forget_strangers(self);
    p = &self->peers.items[self->peers.count++];
    *p = (struct replica_peer){.id = id};
    return p;
}

void peer_health_forget(struct replica *self, uint64_t id)
{
    struct replica_peer *p = peer_health_find(self, id);
    if (p)
        *p = self->peers.items[--self->peers.count];
    tracker_note_disconnected(&self->tracker, id);
}

/* Proposes an empty entry after a snapshot was sent. etcd measures its progress by entries alone.
 * After a snapshot it refuses all requests as too many, even its own publication, until another
 * entry arrives. In an idle cluster none would. */
static void follow_snapshot(struct replica *self)
{
    if (self->leading && raft_role(self->raft) == RAFT_LEADER)
        (void)raft_propose(self->raft, BYTES_NONE, NULL)
            .code; /* refused: others are on their way */
}

void replica_peer_report(struct replica *self, uint64_t id, enum replica_peer_event event,
                         struct cluster_version version, uint64_t now_ms)
{
    self->now_ms = now_ms;
    struct replica_peer *p = peer_health_of(self, id);
    switch (event) {
    case PEER_ACTIVE:
        tracker_note_connected(&self->tracker, id);
        break;
    case PEER_INACTIVE:
        tracker_note_disconnected(&self->tracker, id);
        p->version_is_fresh = p->renewal.is_known = p->renewal.is_fresh = false;
        raft_report_interrupted(self->raft, id);
        leases_doubt_leadership(self);
        if (BUG(silence_counts_as_gone))
            campaign_peer_gone(&self->campaign, id);
        break;
    case PEER_UNDIALABLE:
    case PEER_DIALABLE:
        tracker_peer_of(&self->tracker, id)->is_undialable = event == PEER_UNDIALABLE;
        break;
    case PEER_GONE:
        campaign_peer_gone(&self->campaign, id);
        break;
    case PEER_UNREACHABLE:
        raft_report_unreachable(self->raft, id);
        break;
    case PEER_INTERRUPTED:
        raft_report_interrupted(self->raft, id);
        break;
    case PEER_SNAPSHOT_SENT:
    case PEER_SNAPSHOT_FAILED:
    case PEER_STATE_UNREADABLE:
        self->disk.unreadable |= event == PEER_STATE_UNREADABLE;
        raft_report_snapshot(self->raft, id, event == PEER_SNAPSHOT_SENT);
        if (event == PEER_SNAPSHOT_SENT)
            follow_snapshot(self);
        break;
    case PEER_VERSION:
        p->version = version;
        p->version_is_fresh = true;
        break;
    }
}

void replica_peer_probed(struct replica *self, uint64_t id, const struct probe_report *report,
                         uint64_t now_ms)
{
    self->now_ms = now_ms;
    if (report->parts & PROBE_ROUND_TRIP)
        tracker_note_probe(&self->tracker, id, report->round_trip_us);
    if (report->parts & PROBE_TROUBLES)
        tracker_peer_of(&self->tracker, id)->troubles = report->troubles;
    if (report->parts & PROBE_FILES)
        renewal_note_files(self, id, report->files);
    if (report->parts & PROBE_LEARNERS) {
        struct replica_peer *peer = peer_health_of(self, id);
        peer->learners = report->learners;
        peer->has_reported = true;
    }
    if ((report->parts & PROBE_AUTH) && membership_find(cluster_members(self), id)) {
        struct auth_peer *peer = &peer_health_of(self, id)->auth;
        peer->report = report->auth;
        peer->has_reported = true;
        auth_peers_update(self);
    }
}
