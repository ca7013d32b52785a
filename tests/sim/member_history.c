/* What the server and its peers do with a member's history: they store it, and compare it when a
 * connection opens and at each probe.
 *
 * Checked here, unless an operator has made a second history: no member finds one. */
#include "histories.h"
#include "member_internal.h"
#include "rollbacks.h"
#include "storage/origin_mark.h"
#include "strays.h"

/* Like etcd, such a member tells and compares nothing, and a later run finds no file. */
static bool knows_no_histories(const struct node *self)
{
    return self->flags.is_older && !sim_swaps_disks(self->sim);
}

void member_store_history(struct node *self)
{
    struct life *life = self->life;
    uint64_t version = replica_view_get(life->replica)->history_version;
    if (version == life->history_version)
        return;
    const struct io_fs *fs = disk_fs(self->disk);
    const char *dir = boot_store_dir(&life->boot, life->boot.store_index);
    bool error_hit = self->error_hit;
    err e = knows_no_histories(self)
                ? store_history_remove(fs, dir)
                : store_history_write(fs, dir, life->boot.log_id, replica_history(life->replica));
    self->error_hit = error_hit; /* a failure here excuses nothing */
    if (err_ok(e))
        life->history_version = version;
}

struct history member_reported_history(const struct node *self)
{
    return knows_no_histories(self) ? (struct history){0} : *replica_history(self->life->replica);
}

static void checked(struct node *self, const struct node *peer, enum replica_verdict verdict)
{
    if (self->sim->rollbacks)
        rollbacks_checked(self, peer, verdict);
    else if (self->sim->strays)
        strays_checked(self, peer, verdict);
    else
        histories_checked(self, peer, verdict);
}

bool member_hear_history(struct node *self, const struct node *peer, const struct history *theirs)
{
    struct sim *sim = self->sim;
    enum replica_verdict verdict = replica_peer_history(self->life->replica, peer->id, theirs);
    self->life->heard_lives[peer->at] = peer->life_number;
    self->life->shuns[peer->at] = verdict != VERDICT_NONE && verdict != VERDICT_ROLLED_BACK;
    if (verdict == VERDICT_NONE)
        return true;
    if (sim_swaps_disks(sim)) {
        checked(self, peer, verdict);
    } else if (!network_refuses(self, peer->life->boot.origin)) {
        char a[HISTORY_TEXT_BYTES], b[HISTORY_TEXT_BYTES];
        sim_fail(sim, "m%u with %s has verdict %d on m%u with %s", self->at,
                 history_format(replica_history(self->life->replica), a), (int)verdict, peer->at,
                 history_format(theirs, b));
    }
    return verdict == VERDICT_ROLLED_BACK;
}

void members_compare_histories(struct node *caller, struct node *called)
{
    bool has_stray = caller->is_stray != called->is_stray;
    if (has_stray && !strays_may_meet(caller, called)) {
        caller->life->shuns[called->at] = called->life->shuns[caller->at] = true;
        return;
    }
    const struct history asked = member_reported_history(caller),
                         answered = member_reported_history(called);
    (void)member_hear_history(called, caller, &asked);
    if (called->state == MEMBER_UP)
        (void)member_hear_history(caller, called, &answered);
    if (has_stray)
        strays_met(caller, called);
}

void member_step(struct node *self, const struct raft_message *message)
{
    enum replica_verdict verdict = replica_step(self->life->replica, message, member_ms(self));
    if (verdict != VERDICT_NONE && sim_swaps_disks(self->sim))
        checked(self, network_member(self->sim, message->from), verdict);
    else if (verdict != VERDICT_NONE && !self->suspect)
        sim_fail(self->sim, "m%u takes its directory for an older copy", self->at);
    if (self->state == MEMBER_UP && verdict != VERDICT_OTHER_HISTORY)
        failover_stepped(self, message);
    member_wake(self);
}
