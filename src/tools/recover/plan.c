#include "recover/plan.h"

#include "state/default_bump.h"

#include <sys/param.h>

/* If the facts have not travelled, the size of the cluster before it was forced is not known. */
#define USUAL_VOTERS 3

#define IN_STATE(what) hosts_in_state(self->facts, RECOVERPB__STATE__##what)

struct planner {
    const Recoverpb__Facts *facts;
    const struct sides *sides;
    const struct side *side;
    int here; /* -1: none */
    host_set all, gone;
    host_set silent; /* and not gone */
    struct plan plan;
};

static int first_of(host_set set)
{
    return set ? __builtin_ctzll(set) : -1;
}

static const Recoverpb__Host *host_at(const struct planner *self, int index)
{
    return self->facts->hosts[index];
}

static struct plan decide(const struct planner *self, enum plan_kind kind, int subject,
                          host_set hosts)
{
    struct plan plan = self->plan;
    plan.kind = kind;
    plan.subject = subject;
    plan.hosts = hosts;
    return plan;
}

static struct plan with_source(struct plan plan, const Recoverpb__Source *source)
{
    plan.source = source;
    return plan;
}

static struct plan lack(const struct planner *self, enum plan_lack what, int subject)
{
    struct plan plan = decide(self, PLAN_CANNOT_TELL, subject, 0);
    plan.lack = what;
    return plan;
}

static struct plan visit(const struct planner *self, host_set set)
{
    return decide(self, PLAN_VISIT, first_of(set), set & self->silent);
}

/* ── Sources ────────────────────────────────────────────────────────────────────────────────── */

static struct newest compare_logs(const Recoverpb__Source *a, const Recoverpb__Source *b,
                                  struct log_end ret_ends[2])
{
    ret_ends[0] =
        (struct log_end){"", a->cluster_id, a->history_id, .term = a->term, .index = a->index};
    ret_ends[1] =
        (struct log_end){"", b->cluster_id, b->history_id, .term = b->term, .index = b->index};
    return newest_choose(ret_ends, 2);
}

/* Of one history, the newest log has every acknowledged write. Recoveries raise the revision, so
 * that orders the rest. At the same revision a disk or a snapshot has more than the archive: the
 * history, and leases without keys. */
static const Recoverpb__Source *better(const Recoverpb__Source *best,
                                       const Recoverpb__Source *other)
{
    struct log_end ends[2];
    if (!best)
        return other;
    const struct newest newest = compare_logs(best, other, ends);
    if (!source_is_backup(best) && !source_is_backup(other) && newest.verdict == NEWEST_FOUND)
        return newest.member == ends ? best : other;
    if (other->revision != best->revision)
        return other->revision > best->revision ? other : best;
    return other->kind < best->kind ? other : best;
}

static bool is_on_side(const struct planner *self, const Recoverpb__Source *source)
{
    HOSTS_FOREACH (i, self->side ? self->side->hosts : 0)
        if (strcmp(host_at(self, i)->name, source->host) == 0)
            return true;
    return false;
}

/* Whether the old cluster has written this revision after the forced member had last heard of it.
 */
static bool is_lost(const struct planner *self, uint64_t cluster_id, int64_t revision)
{
    const int64_t shared = self->plan.shared_revision;
    return shared && (!cluster_id || cluster_id == self->side->newest->cluster_id) &&
           revision > MAX(shared, self->facts->recovered_revision) &&
           revision - shared < BUMP_JUMP_MIN;
}

/* Of the backups, and of the disks that hold the history with that ID; 0: of no disk. */
static const Recoverpb__Source *newest_lost_writes(const struct planner *self, uint64_t history_id)
{
    const Recoverpb__Source *best = NULL;
    for (size_t i = 0; i < self->facts->n_sources; i++) {
        const Recoverpb__Source *source = self->facts->sources[i];
        bool is_old = source_is_backup(source)
                          ? source->history_id != self->side->newest->history_id
                          : history_id && source->history_id == history_id;
        if (is_old && is_lost(self, source->cluster_id, source->revision))
            best = better(best, source);
    }
    return best;
}

static const Recoverpb__Source *newest_backup(const struct planner *self)
{
    const Recoverpb__Source *best = NULL;
    for (size_t i = 0; i < self->facts->n_sources; i++)
        if (source_is_backup(self->facts->sources[i]) && self->facts->sources[i]->revision)
            best = better(best, self->facts->sources[i]);
    return best;
}

/* ── Restores ───────────────────────────────────────────────────────────────────────────────── */

static bool fits_wish(const struct planner *self, const Recoverpb__Source *source)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    if (!wish) /* the operator has chosen a history, or wants all that there is */
        return self->facts->keep[0] && self->side
                   ? SOURCE_IS(source, STORE) && is_on_side(self, source)
                   : source->is_wanted || !source_is_backup(source);
    if (wish->is_before_restore)
        return !SOURCE_IS(source, STORE) && source->revision < self->facts->restore_revision;
    return source->is_wanted && source_is_backup(source);
}

/* A folder with a much lower revision is from an earlier restore. */
static bool folders_differ(const struct planner *self, const Recoverpb__Source *best)
{
    struct log_end ends[2];
    for (size_t i = 0; SOURCE_IS(best, FOLDER) && i < self->facts->n_sources; i++) {
        const Recoverpb__Source *other = self->facts->sources[i];
        if (SOURCE_IS(other, FOLDER) && fits_wish(self, other) &&
            best->revision - other->revision < BUMP_JUMP_MIN &&
            compare_logs(best, other, ends).verdict != NEWEST_FOUND)
            return true;
    }
    return false;
}

/* Returns a plan whose source is set, or one that says what is lacking. */
static struct plan choose_source(const struct planner *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    const Recoverpb__Source *best = NULL, *unread = NULL;
    for (size_t i = 0; i < self->facts->n_sources; i++) {
        const Recoverpb__Source *source = self->facts->sources[i];
        if (!source->revision)
            unread = source;
        else if (fits_wish(self, source))
            best = better(best, source);
    }
    bool is_exact = wish ? !wish->time[0] : self->facts->keep[0] && self->side;
    if (unread && (!best || !is_exact))
        return with_source(lack(self, LACK_PLACE, -1), unread);
    if (!best)
        return lack(self, LACK_BACKUP, -1);
    if (wish && wish->is_before_restore && folders_differ(self, best))
        return lack(self, LACK_FOLDERS, -1);
    return with_source(decide(self, PLAN_RESTORE, -1, 0), best);
}

static struct plan plan_revert(const struct planner *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    if (!self->side || !self->side->has_leader)
        return lack(self, LACK_LEADER, -1);
    const Recoverpb__Host *member = self->side->newest;
    if (wish->revision && !wish->is_file && !wish->timeline &&
        wish->revision >= MAX(member->compact_revision, member->origin_revision))
        return decide(self, PLAN_REVERT, -1, 0);
    struct plan plan = choose_source(self);
    plan.kind = plan.kind == PLAN_RESTORE ? PLAN_REVERT : plan.kind;
    return plan;
}

/* Without a member list, every host that the facts name may be a voter. */
static struct plan plan_restore(const struct planner *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    const struct side *side = self->side;
    bool has_list = side && side->lister;
    host_set voters = 0, unvisited = 0;
    HOSTS_FOREACH (i, (has_list ? side->voters : self->all) & ~self->gone) {
        const Recoverpb__Host *host = host_at(self, i);
        voters |= host->name[0] && host->n_peer_urls && !host->is_read_replica ? HOST_BIT(i) : 0;
        unvisited |= wish && wish->is_before_restore && !host->is_visited ? HOST_BIT(i) : 0;
    }
    const host_set silent = self->silent & (has_list && side->usable ? side->listed : self->all);
    if (silent || unvisited)
        return visit(self, silent ?: unvisited);
    if (!voters)
        return decide(self, PLAN_NOBODY, -1, 0);
    struct plan plan = choose_source(self);
    plan.hosts = voters;
    plan.stops = IN_STATE(RUNS) & ~voters & ~plan.strays;
    return plan;
}

/* ── Without a leader ───────────────────────────────────────────────────────────────────────── */

static struct plan plan_start(const struct planner *self, host_set stopped)
{
    return decide(self, PLAN_START, hosts_newest(self->facts, stopped), stopped);
}

static struct plan plan_force(const struct planner *self)
{
    const struct side *side = self->side;
    const int survivor = hosts_newest(self->facts, side->usable);
    const host_set running = side->usable & IN_STATE(RUNS), own = HOST_BIT(survivor);
    HOSTS_FOREACH (i, running)
        if (host_at(self, i)->is_etcd)
            return lack(self, LACK_LOG_END, i);
    /* Only its own host has its member list, and the settings of a read replica. */
    if (side->lister != host_at(self, survivor) ||
        (host_at(self, survivor)->is_read_replica && survivor != self->here))
        return survivor == self->here ? lack(self, LACK_FILES, survivor) : visit(self, own);
    if (!(side->voters & ~own))
        return decide(self, PLAN_WAIT, -1, 0);
    struct plan plan = decide(self, PLAN_FORCE, survivor, side->voters & ~own);
    plan.stops = side_has_majority(side, running | own) ? running & ~own : 0;
    plan.source = newest_backup(self);
    if (plan.source && plan.source->revision <= host_at(self, survivor)->revision)
        plan.source = NULL;
    return plan;
}

static struct plan plan_for_quorum(const struct planner *self)
{
    const struct side *side = self->side;
    const host_set stopped = side->usable & IN_STATE(STOPPED);
    host_set electors = 0, unasked = 0;
    HOSTS_FOREACH (i, side->usable & IN_STATE(RUNS)) {
        electors |= host_is_rolled_back(host_at(self, i)) ? 0 : HOST_BIT(i);
        unasked |= host_at(self, i)->is_etcd && !host_at(self, i)->revision ? HOST_BIT(i) : 0;
    }
    if (unasked && unasked == electors) /* they may have a leader */
        return lack(self, LACK_LOG_END, first_of(unasked));
    if (side_has_majority(side, electors))
        return decide(self, PLAN_WAIT, -1, 0);
    const host_set silent = self->silent & (side->lister ? side->listed : self->all);
    if (silent)
        return visit(self, silent);
    if (stopped && side_has_majority(side, side->usable))
        return plan_start(self, stopped);
    return plan_force(self);
}

/* ── With a leader ──────────────────────────────────────────────────────────────────────────── */

static bool has_lost_writes(const struct planner *self, int index)
{
    const Recoverpb__Host *host = host_at(self, index);
    return !(self->side->hosts & HOST_BIT(index)) && !HOST_IS(host, RUNS) &&
           is_lost(self, host->cluster_id, host->revision) &&
           !origins_differ(facts_log_end(host).origin, facts_log_end(self->side->newest).origin);
}

/* Lost writes from an older source must not follow those from a newer one, or keys that the old
 * cluster has deleted would return. So the newest source counts, also if its host has rejoined. */
static struct plan plan_rejoin(const struct planner *self)
{
    const Recoverpb__Host *own = host_at(self, self->here);
    const Recoverpb__Source *source = newest_lost_writes(self, own->history_id);
    host_set unvisited = 0;
    if (!has_lost_writes(self, self->here) || !source)
        return decide(self, PLAN_REJOIN, self->here, self->side->listed & self->gone);
    for (size_t i = 0; i < own->n_members; i++) {
        const int peer = facts_find(self->facts, own->members[i]);
        if (peer >= 0 && !host_at(self, peer)->is_visited && !host_at(self, peer)->shared_revision)
            unvisited |= HOST_BIT(peer) & ~self->gone;
    }
    return unvisited ? visit(self, unvisited)
                     : with_source(decide(self, PLAN_LOST_WRITES, -1, 0), source);
}

static struct plan plan_for_own_host(const struct planner *self)
{
    const Recoverpb__Host *own = host_at(self, self->here);
    const Recoverpb__Host *entry = side_entry(self->side, self->facts, self->here);
    bool gets_store = own->lacks_only_store && entry && entry->member_id == own->member_id &&
                      own->cluster_id == self->side->newest->cluster_id;
    if ((self->side->usable & HOST_BIT(self->here)) || gets_store)
        return plan_start(self, HOST_BIT(self->here));
    if (HOST_IS(own, RUNS)) /* only its stopped data shows what it has */
        return decide(self, PLAN_WAIT, self->here, 0);
    return plan_rejoin(self);
}

static struct plan plan_for_members(const struct planner *self)
{
    const struct side *side = self->side;
    const Recoverpb__Source *backup = newest_backup(self);
    HOSTS_FOREACH (i, side->usable) {
        const Recoverpb__Host *host = host_at(self, i), *entry = side_entry(side, self->facts, i);
        if (entry && entry->is_learner && !host->is_read_replica && !host->is_etcd)
            return decide(self, PLAN_PROMOTE, i, 0);
    }
    HOSTS_FOREACH (i, side->usable & IN_STATE(RUNS))
        if (!host_at(self, i)->has_leader && !host_at(self, i)->is_etcd)
            return decide(self, PLAN_WAIT, i, 0);
    HOSTS_FOREACH (i, side->usable)
        if (host_at(self, i)->trouble[0])
            return decide(self, PLAN_UNWELL, i, 0);
    if (backup && side->revision && backup->revision > side->revision)
        return with_source(decide(self, PLAN_BEHIND_BACKUP, -1, 0), backup);
    return decide(self, PLAN_HEALTHY, -1, 0);
}

static struct plan plan_for_cluster(const struct planner *self)
{
    const struct side *side = self->side;
    const host_set serving = side->usable & IN_STATE(RUNS);
    const unsigned voters = (unsigned)__builtin_popcountll(side->voters);
    const unsigned wanted = self->plan.wanted_voters;
    const Recoverpb__Source *lost = newest_lost_writes(self, 0);
    if (lost && voters == 1)
        return with_source(decide(self, PLAN_LOST_WRITES, -1, 0), lost);
    if (self->here >= 0 && !((serving | self->gone) & HOST_BIT(self->here)))
        return plan_for_own_host(self);
    const struct plan of_members = plan_for_members(self);
    if (of_members.kind == PLAN_PROMOTE) /* the cluster may take no second learner */
        return of_members;
    host_set absent = side->listed | self->plan.strays;
    for (unsigned i = 0; i < self->sides->count; i++)
        absent |= self->sides->items[i].hosts;
    absent |= voters < wanted ? self->all : 0;
    absent &= ~serving & ~self->gone;
    if (absent)
        return visit(self, absent);
    if (voters < wanted || (side->listed & self->gone))
        return decide(self, PLAN_GROW, -1, side->listed & self->gone);
    return of_members;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static void take_stock(struct planner *self)
{
    const Recoverpb__Facts *facts = self->facts;
    self->plan.highest_revision = facts->highest_revision;
    for (int i = 0; i < (int)facts->n_hosts; i++) {
        self->all |= HOST_BIT(i);
        self->gone |= facts->hosts[i]->is_gone ? HOST_BIT(i) : 0;
        self->here = facts->hosts[i]->is_here ? i : self->here;
        self->plan.highest_revision = MAX(self->plan.highest_revision, facts->hosts[i]->revision);
    }
    for (size_t i = 0; i < facts->n_sources; i++)
        self->plan.highest_revision = MAX(self->plan.highest_revision, facts->sources[i]->revision);
    self->silent = IN_STATE(SILENT) & ~self->gone;
}

/* NULL if the operator has named no host with data. */
static const struct side *kept_side(const struct planner *self)
{
    for (unsigned at = 0; at < self->sides->count; at++)
        HOSTS_FOREACH (i, self->sides->items[at].hosts)
            if (self->facts->keep[0] && strcmp(host_at(self, i)->name, self->facts->keep) == 0)
                return &self->sides->items[at];
    return NULL;
}

static void keep_side(struct planner *self, const struct side *side)
{
    self->side = self->plan.side = side;
    self->plan.strays = IN_STATE(RUNS) & ~side->usable;
    HOSTS_FOREACH (i, side->usable)
        self->plan.shared_revision =
            MAX(self->plan.shared_revision, host_at(self, i)->shared_revision);
    self->plan.wanted_voters =
        self->facts->wanted_voters ?: (self->gone && self->plan.shared_revision ? USUAL_VOTERS : 0);
    /* The sides that the operator gives up did not part from this one when it was forced. */
    if (self->facts->keep[0])
        self->plan.shared_revision = 0;
}

struct plan plan_make(const Recoverpb__Facts *facts, const struct sides *sides)
{
    struct planner planner = {.facts = facts, .sides = sides, .here = -1}, *self = &planner;
    take_stock(self);
    if (IN_STATE(UNCLEAR) & ~self->gone)
        return lack(self, LACK_FILES, first_of(IN_STATE(UNCLEAR) & ~self->gone));
    if (IN_STATE(STARTING) & ~self->gone)
        return decide(self, PLAN_WAIT, first_of(IN_STATE(STARTING) & ~self->gone), 0);
    const struct side *side = kept_side(self);
    if (!side && facts->keep[0])
        return self->silent ? visit(self, self->silent) : lack(self, LACK_KEPT, -1);
    if (!side && __builtin_popcountll(sides->standing) > 1)
        return decide(self, PLAN_SPLIT, -1, 0);
    if (side || sides->standing)
        keep_side(self, side ?: &sides->items[first_of(sides->standing)]);
    if (facts->wish && facts->wish->has_keys)
        return plan_revert(self);
    if (facts->wish || !self->side || !self->side->usable)
        return plan_restore(self);
    return self->side->has_leader ? plan_for_cluster(self) : plan_for_quorum(self);
}
