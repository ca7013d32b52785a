/* An operator writes to a cluster, saves two snapshots, stops all members and restores them with
 * the same token: all from one snapshot, each from either, or only some. Now and then the old log
 * stays in place. Crashes, cuts and pauses go on throughout.
 *
 * A member's source is the revision of the snapshot that it was restored from, or 0 for old data.
 *
 *  1. a member beside an old log does not start, and every other member does;
 *  2. a member follows only a leader of its own source;
 *  3. a restored member never shows less than its snapshot, nor more than was written since;
 *  4. a majority of one source takes writes in the end, and its members hold the same. */
#include "restores_disk.h"

#include "base/check.h"

#include <stdlib.h>

#define STEP_US   (100 * MS)
#define SNAPSHOTS 2

struct saved {
    struct buf file;
    int64_t revision;
};

struct restores {
    struct saved saved[SNAPSHOTS];
    unsigned saved_count;
    bool is_restored;
    uint64_t writes; /* proposed since the restore */
    struct restored_member {
        const struct saved *from; /* NULL: it has its old data */
        enum { LOG_FITS, LOG_IS_OLD, LOG_WAS_REFUSED } log;
        int64_t healed_revision; /* the first that it showed after the faults ended */
    } members[SIM_FOUNDERS_MAX];
};

static int64_t source_of(const struct restores *self, unsigned at)
{
    return self->members[at].from ? self->members[at].from->revision : 0;
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void save(struct restores *self, struct node *member)
{
    struct saved *next = &self->saved[self->saved_count];
    next->revision = member_revision(member);
    if (next->revision > (self->saved_count ? next[-1].revision : 1) &&
        restores_save(member, &next->file))
        self->saved_count++;
}

static void restore(struct sim *sim, struct node *member, bool keeps_log)
{
    struct restored_member *its = &sim->restores->members[member->at];
    enum restore_tool tool = (enum restore_tool)sim_below(sim, RESTORE_TOOLS);
    sim_say(sim, "m%u is restored to revision %lld by tool %d%s", member->at,
            (long long)its->from->revision, (int)tool, keeps_log ? ", beside its old log" : "");
    restores_write(member, tool, buf_bytes(&its->from->file), keeps_log);
    its->log = keeps_log ? LOG_IS_OLD : LOG_FITS;
    sim->counts->restores++;
    sim->counts->old_logs_left += keeps_log;
}

static void restore_cluster(struct sim *sim)
{
    struct restores *self = sim->restores;
    bool one_snapshot = sim_chance(sim, 500), all_members = sim_chance(sim, 700);
    self->is_restored = true;
    self->writes = 0;
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        member_end(member, false);
        if (!all_members && sim_chance(sim, 500))
            continue;
        self->members[i].from = &self->saved[one_snapshot ? 0 : sim_below(sim, SNAPSHOTS)];
        restore(sim, member, sim_chance(sim, 200));
    }
}

static bool all_are_up(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->plan.members; i++)
        if (sim->members[i]->state != MEMBER_UP)
            return false;
    return true;
}

void restores_event(struct sim *sim)
{
    struct restores *self = sim->restores;
    struct node *member = sim_member_any(sim);
    bool is_ending = sim->healed && sim->now_us > sim->healed_us + sim->plan.calm_us * 3 / 4;
    if (is_ending)
        return;
    sim_at(sim, sim->now_us + sim_around(sim, STEP_US), EVENT_OPERATOR, 0, 0, NULL);
    if (self->members[member->at].log == LOG_WAS_REFUSED)
        restore(sim, member, false);
    if (!member_runs(member))
        return;
    if (self->is_restored || sim->healed || !sim_chance(sim, 100))
        member_put_unique(member, ++self->writes);
    else if (self->saved_count < SNAPSHOTS)
        save(self, member);
    else if (all_are_up(sim))
        restore_cluster(sim);
}

/* ---- checks ---------------------------------------------------------------------------------- */

bool restores_refused(struct sim *sim, struct node *member, err e)
{
    struct restored_member *its = &sim->restores->members[member->at];
    if (its->log == LOG_FITS || !err_is(e, ERR_MISMATCH))
        return false;
    its->log = LOG_WAS_REFUSED;
    return true;
}

void restores_look(struct sim *sim, struct node *member)
{
    struct restores *self = sim->restores;
    struct restored_member *its = &self->members[member->at];
    int64_t source = source_of(self, member->at), revision = member_revision(member);
    struct replica_status status;
    replica_status_get(member_replica(member), &status);
    if (its->log != LOG_FITS)
        sim_fail(sim, "m%u runs on a restored store beside its old log", member->at);
    const struct node *leader = status.leader_id ? network_member(sim, status.leader_id) : member;
    /* Messages of the cluster before the restore may still reach a member with old data. */
    if (source && source_of(self, leader->at) != source)
        sim_fail(sim, "m%u of source %lld follows m%u of source %lld", member->at,
                 (long long)source, leader->at, (long long)source_of(self, leader->at));
    if (source && (revision < source || revision > source + (int64_t)self->writes))
        sim_fail(sim, "m%u shows revision %lld, %llu writes after its restore to %lld", member->at,
                 (long long)revision, (unsigned long long)self->writes, (long long)source);
    if (sim->healed && !its->healed_revision)
        its->healed_revision = revision;
}

void restores_check_last(struct sim *sim)
{
    const struct restores *self = sim->restores;
    if (!all_are_up(sim))
        sim_fail(sim, "not all members are up at the end");
    for (unsigned i = 0; i < sim->plan.members; i++) {
        unsigned alike = 0, equal = 0;
        for (unsigned j = 0; j < sim->plan.members; j++) {
            bool is_alike = source_of(self, i) == source_of(self, j);
            alike += is_alike;
            equal += is_alike && member_hash(sim->members[i], 0) == member_hash(sim->members[j], 0);
        }
        if (alike <= sim->plan.members / 2)
            continue;
        if (equal < alike)
            sim_fail(sim, "m%u differs from others of its source at the end", i);
        if (member_revision(sim->members[i]) <= self->members[i].healed_revision)
            sim_fail(sim, "m%u has a majority of its source, and takes no writes", i);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

void restores_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    plan->clients = plan->watchers = plan->change_permille = 0;
    plan->rate_ms[HIT_error] = plan->rate_ms[HIT_full] = plan->rate_ms[HIT_rot] = 0;
    plan->rate_ms[HIT_move] = plan->rate_ms[HIT_forget] = 0;
    sim->slots = plan->members;
}

void restores_start(struct sim *sim)
{
    sim->restores = calloc(1, sizeof(*sim->restores));
    CHECK(sim->restores);
    /* Allows snapshots. A restored log lacks its first entries, and the answer to a heartbeat of an
     * old term can make a leader go back to those. */
    sim->plan.release_log = true;
    sim_at(sim, SECOND, EVENT_OPERATOR, 0, 0, NULL);
}

void restores_free(struct sim *sim)
{
    for (unsigned i = 0; sim->restores && i < SNAPSHOTS; i++)
        buf_done(&sim->restores->saved[i].file);
    free(sim->restores);
}
